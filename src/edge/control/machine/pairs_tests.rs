//! Authorization tests for every pair of requesting machine and target node. A machine may act only on its own node.

use super::testing::{TestResponse, get, machine_router, post, revocations};
use super::{certificates, maps};
use crate::testing::cluster;
use axum::Router;
use futures::StreamExt;
use http::StatusCode;
use quorumscale_cluster::Cluster;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_netmap::{Environment, Hub};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{
    AuthId, Command, Done, LoginDecision, Node, NodeId, Owner, RegisterMethod, Registration, SecretHash, Time, UserId,
};
use quorumscale_tailcfg::{CapVer, DerpMap, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The machines under test. All except `Unregistered` have a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TestClient {
    AlicesLaptop = 1,
    AlicesPhone = 2,
    BobsLaptop = 3,
    TaggedServer = 4,
    OtherTaggedServer = 5,
    Unregistered = 6,
}
use TestClient::*;

const ALL: [TestClient; 6] = [AlicesLaptop, AlicesPhone, BobsLaptop, TaggedServer, OtherTaggedServer, Unregistered];
const WITH_NODES: [TestClient; 5] = [AlicesLaptop, AlicesPhone, BobsLaptop, TaggedServer, OtherTaggedServer];

impl TestClient {
    fn machine(self) -> MachineKey {
        MachineKey([self as u8; 32])
    }

    fn node_key(self) -> NodeKey {
        NodeKey([self as u8; 32])
    }

    /// Returns a new node key for the machine's next login.
    fn next_key(self) -> NodeKey {
        NodeKey([100 + self as u8; 32])
    }

    fn hostname(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Returns the prefix of the machine's reusable auth key. `Unregistered` uses alice's.
    fn auth_key(self) -> &'static str {
        match self {
            AlicesLaptop | AlicesPhone | Unregistered => "aaaaaaaaaaaa",
            BobsLaptop => "bbbbbbbbbbbb",
            TaggedServer => "cccccccccccc",
            OtherTaggedServer => "dddddddddddd",
        }
    }
}

const SECRET: &str = "0000000000000000000000000000000000000000000000000000000000000000";

struct World {
    cluster: Cluster,
    router: Router,
    _hub: Hub,
}

impl World {
    async fn new() -> Self {
        let cluster = cluster();
        let hub = Hub::start(Environment {
            cluster: cluster.clone(),
            policies: Arc::new(CompiledPolicies::default()),
            derp_map: watch::channel(Arc::new(DerpMap::default())).1,
            dns: watch::channel(Arc::new(DnsSettings::default())).1,
            domain: "127.0.0.1".into(),
            taildrop: true,
            logtail: false,
            auto_update: false,
            offline_grace: Duration::ZERO,
            messages: Default::default(),
        });
        let router = machine_router(&cluster, "http://127.0.0.1:8080", Duration::from_millis(50)).merge(maps(
            &cluster,
            &hub,
            Default::default(),
            Default::default(),
            "http://127.0.0.1:8080".into(),
        ));
        let world = Self { cluster, router, _hub: hub };
        let (alice, bob) = (world.user("alice").await, world.user("bob").await);
        let tag = |name: &str| Owner::Tags([name.parse().unwrap()].into());
        let owners = [Owner::User(alice), Owner::User(bob), tag("tag:web"), tag("tag:db")];
        for (client, owner) in [AlicesLaptop, BobsLaptop, TaggedServer, OtherTaggedServer].into_iter().zip(owners) {
            world.auth_key(client.auth_key(), owner).await;
        }
        for client in WITH_NODES {
            world.join(client).await;
        }
        world
    }

    async fn user(&self, name: &str) -> UserId {
        let create = Command::CreateUser {
            name: name.into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        };
        let Ok(Done::User(user)) = self.cluster.write(create).await else { panic!("a user") };
        user.id
    }

    async fn auth_key(&self, prefix: &str, owner: Owner) {
        let (prefix, hash) = (prefix.to_owned(), SecretHash::of(SECRET));
        let (reusable, ephemeral, expiration) = (true, false, None);
        self.cluster
            .write(Command::CreatePreAuthKey {
                prefix,
                hash,
                owner,
                reusable,
                ephemeral,
                expiration,
                note: Default::default(),
                preapproved: false,
            })
            .await
            .unwrap();
    }

    async fn join(&self, client: TestClient) {
        let registration = Registration {
            seed: client as u64,
            ..Registration::new(
                client.machine(),
                client.node_key(),
                Hostinfo { hostname: client.hostname(), ..Hostinfo::default() },
                CapVer(142),
            )
        };
        let (prefix, hash) = (client.auth_key().to_owned(), SecretHash::of(SECRET));
        self.cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.unwrap();
    }

    fn node(&self, target: TestClient) -> Arc<Node> {
        self.cluster.view().node_by_key(&target.node_key()).unwrap_or_else(|| panic!("{target:?} has no node")).clone()
    }

    async fn register(&self, client: TestClient, key: NodeKey, overrides: Value) -> Value {
        let mut request =
            json!({"Version": 142, "NodeKey": key, "Hostinfo": {"OS": "linux", "Hostname": client.hostname()}});
        request.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
        post(&self.router, client.machine(), "/machine/register", request.to_string()).await.json()
    }

    async fn map(&self, client: TestClient, key: NodeKey, overrides: Value) -> TestResponse {
        let mut request =
            json!({"Version": 142, "NodeKey": key, "DiscoKey": DiscoKey([66; 32]), "Hostinfo": {"Hostname": "evil"}});
        request.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
        post(&self.router, client.machine(), "/machine/map", request.to_string()).await
    }

    async fn approve(&self, id: &AuthId, user: u64) -> Result<Done, quorumscale_cluster::WriteError> {
        let (user, policy_version) = (UserId(user), self.cluster.view().policy_version());
        let (owner, method) = (Owner::User(user), RegisterMethod::Cli);
        let auth_id = id.clone();
        let (seed, v4_pools) = (1, Vec::new());
        self.cluster
            .write(Command::ApproveLogin {
                auth_id,
                user,
                owner,
                method,
                policy_version,
                seed,
                v4_pools,
                provider_expiry: None,
            })
            .await
    }
}

fn with_auth_key(key: &str) -> Value {
    json!({"Auth": {"AuthKey": format!("hskey-auth-{key}-{SECRET}")}})
}

fn login_id(response: &Value) -> AuthId {
    response["AuthURL"].as_str().unwrap().rsplit('/').next().unwrap().parse().unwrap()
}

/// Runs `attempt` for each machine against every other machine's node, and checks that the node is unchanged.
async fn for_every_pair(attempt: impl AsyncFn(&World, TestClient, TestClient)) {
    let world = World::new().await;
    for caller in ALL {
        for target in WITH_NODES.into_iter().filter(|target| *target != caller) {
            let before = world.node(target);
            attempt(&world, caller, target).await;
            assert_eq!(world.node(target), before, "{caller:?} changed the node of {target:?}");
            assert!(!world.cluster.view().is_online(before.id), "{caller:?} brought the node of {target:?} online");
        }
    }
}

#[tokio::test]
async fn cannot_reconnect_as_other_machine() {
    for_every_pair(async |world, caller, target| {
        let response = world.register(caller, target.node_key(), json!({})).await;
        assert_eq!(response["Error"], "machine key does not match", "{caller:?} as {target:?}");
        assert_eq!((&response["MachineAuthorized"], &response["Login"]["LoginName"]), (&json!(false), &json!("")));
    })
    .await;
}

#[tokio::test]
async fn auth_key_cannot_take_over_node_key() {
    for_every_pair(async |world, caller, target| {
        for key in ["aaaaaaaaaaaa", "bbbbbbbbbbbb", "cccccccccccc", "dddddddddddd"] {
            let response = world.register(caller, target.node_key(), with_auth_key(key)).await;
            assert_eq!(response["Error"], "node key already in use by another machine", "{caller:?} as {target:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn cannot_log_out_other_machine() {
    for_every_pair(async |world, caller, target| {
        for overrides in [json!({}), with_auth_key(caller.auth_key())] {
            let mut past = json!({"Expiry": "1970-01-01T00:02:03Z"});
            past.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
            let response = world.register(caller, target.node_key(), past).await;
            assert_eq!(response["Error"], "machine key does not match", "{caller:?} for {target:?}");
        }
    })
    .await;
}

#[tokio::test]
async fn cannot_shorten_other_machines_expiry() {
    let soon = (Time::now() + Duration::from_secs(3600)).to_string();
    for_every_pair(async |world, caller, target| {
        let response = world.register(caller, target.node_key(), json!({"Expiry": soon})).await;
        assert_eq!(response["Error"], "machine key does not match", "{caller:?} for {target:?}");
    })
    .await;
}

#[tokio::test]
async fn cannot_rotate_other_machines_key() {
    for_every_pair(async |world, caller, target| {
        let overrides = json!({"OldNodeKey": target.node_key()});
        let response = world.register(caller, NodeKey([200 + caller as u8; 32]), overrides).await;
        // The client gets a login for its own machine.
        assert_eq!(response["Error"], "");
        let view = world.cluster.view();
        assert_eq!(view.login(&login_id(&response)).unwrap().machine_key, caller.machine());
    })
    .await;
}

#[tokio::test]
async fn followup_is_bound_to_its_machine() {
    let world = World::new().await;
    for caller in ALL {
        for target in WITH_NODES.into_iter().filter(|target| *target != caller) {
            // One machine logs in again, and the other has obtained its login URL and new node key.
            let key = NodeKey([target as u8 * 8 + caller as u8; 32]);
            let started = world.register(target, key, json!({})).await;
            let id = login_id(&started);
            let stolen = world.register(caller, key, json!({"Followup": started["AuthURL"]})).await;
            assert_ne!(stolen["AuthURL"], started["AuthURL"], "{caller:?} should get a separate login");
            assert_eq!(stolen["MachineAuthorized"], false);
            assert_eq!(world.cluster.view().login(&id).unwrap().verdict, LoginDecision::Waiting);
            world.cluster.write(Command::DecideLogin { auth_id: id, approve: false }).await.unwrap();
            let stolen = world.register(caller, key, json!({"Followup": started["AuthURL"]})).await;
            assert_eq!(stolen["Error"], "", "the decision should not leak to another machine");
            world.cluster.write(Command::DecideLogin { auth_id: login_id(&stolen), approve: false }).await.unwrap();
        }
    }
}

#[tokio::test]
async fn login_cannot_take_over_node_key() {
    let world = World::new().await;
    for caller in ALL {
        for target in WITH_NODES.into_iter().filter(|target| *target != caller) {
            let key = target.next_key();
            let pending = world.register(caller, key, json!({})).await;
            // Meanwhile, the key's real owner rotates to it.
            let node = world.node(target);
            let joined = world.register(target, key, with_auth_key(target.auth_key())).await;
            assert_eq!((&joined["Error"], &joined["MachineAuthorized"]), (&json!(""), &json!(true)), "{joined}");
            let refused = world.approve(&login_id(&pending), 1).await.unwrap_err().to_string();
            assert_eq!(refused, "node key already in use by another machine", "{caller:?} for {target:?}");
            assert_eq!(world.cluster.view().node_by_key(&key).unwrap().id, node.id);
            let restored = world.register(target, target.node_key(), with_auth_key(target.auth_key())).await;
            assert_eq!(restored["MachineAuthorized"], true);
        }
    }
}

#[tokio::test]
async fn map_requires_owning_machine() {
    let modes = [
        json!({}),
        json!({"Stream": true}),
        json!({"OmitPeers": true}),
        json!({"ReadOnly": true}),
        json!({"ReadOnly": true, "OmitPeers": true}),
        json!({"Stream": true, "Endpoints": ["192.0.2.66:1"], "EndpointTypes": [1]}),
    ];
    for_every_pair(async |world, caller, target| {
        for mode in &modes {
            let response = world.map(caller, target.node_key(), mode.clone()).await;
            let actual = (response.status, response.text.as_str());
            assert_eq!(actual, (StatusCode::NOT_FOUND, "node not found"), "{caller:?} as {target:?}: {mode}");
        }
    })
    .await;
    let world = World::new().await;
    for own in WITH_NODES {
        assert_eq!(world.map(own, own.node_key(), json!({"ReadOnly": true})).await.status, StatusCode::OK);
    }
}

#[tokio::test]
async fn ssh_action_requires_destination_machine() {
    for_every_pair(async |world, caller, target| {
        for source in WITH_NODES {
            let path = format!("/machine/ssh/action/{}/to/{}", world.node(source).id, world.node(target).id);
            let response = get(&world.router, caller.machine(), &path).await;
            let actual = (response.status, response.text.as_str());
            assert_eq!(actual, (StatusCode::UNAUTHORIZED, "machine key does not match"), "{caller:?} for {target:?}");
        }
    })
    .await;
    let world = World::new().await;
    let path = format!("/machine/ssh/action/{}/to/{}", world.node(BobsLaptop).id, NodeId(99));
    assert_eq!(get(&world.router, BobsLaptop.machine(), &path).await.status, StatusCode::NOT_FOUND);
}

/// Returns a client's request to publish a challenge response for this node.
fn record(target: &Node, key: NodeKey) -> Value {
    let name = format!("_acme-challenge.{}.tailnet.internal", target.given_name);
    json!({"Version": 142, "NodeKey": key, "Name": name, "Type": "TXT", "Value": "a".repeat(43)})
}

#[tokio::test]
async fn cannot_set_other_machines_challenge() {
    for_every_pair(async |world, caller, target| {
        let node = world.node(target);
        let with_target_key =
            post(&world.router, caller.machine(), "/machine/set-dns", record(&node, target.node_key()).to_string());
        assert_eq!(with_target_key.await.status, StatusCode::NOT_FOUND, "{caller:?} as {target:?}");
        let with_own_key =
            post(&world.router, caller.machine(), "/machine/set-dns", record(&node, caller.node_key()).to_string());
        let refused = if caller == Unregistered { StatusCode::NOT_FOUND } else { StatusCode::FORBIDDEN };
        assert_eq!(with_own_key.await.status, refused, "{caller:?} for {target:?}");
        assert!(world.cluster.view().acme_challenges(node.id).is_empty());
    })
    .await;
}

impl World {
    /// Creates `svc:shop` and approves these hosts.
    async fn add_shop(&self, hosts: &[TestClient]) {
        use quorumscale_state::{HostDecision, ServiceEdit, ServiceName, ServicePrecondition};
        let (name, expect) = ("svc:shop".parse::<ServiceName>().unwrap(), ServicePrecondition::Absent);
        let approve = |host: &TestClient| ServiceEdit::DecideHost {
            name: name.clone(),
            node: self.node(*host).id,
            decision: HostDecision::Approve,
        };
        let mut edits: Vec<_> = hosts.iter().map(approve).collect();
        edits.insert(0, ServiceEdit::Put { name, rename_to: None, addresses: vec![], spec: Box::default(), expect });
        for edit in edits {
            self.cluster.write(Command::EditServices { edit }).await.unwrap();
        }
    }
}

/// Publishes a challenge response for `svc:shop` that is unique to the client.
async fn set_shop_challenge(router: &Router, client: TestClient) -> StatusCode {
    let (name, value) = ("_acme-challenge.Shop.tailnet.internal.", (client as u8).to_string().repeat(43));
    let request = json!({"Version": 142, "NodeKey": client.node_key(), "Name": name, "Type": "TXT", "Value": value});
    post(router, client.machine(), "/machine/set-dns", request.to_string()).await.status
}

#[tokio::test]
async fn only_approved_hosts_set_a_service_challenge() {
    let world = World::new().await;
    world.add_shop(&[TaggedServer]).await;
    for client in WITH_NODES {
        let expected = if client == TaggedServer { StatusCode::OK } else { StatusCode::FORBIDDEN };
        assert_eq!(set_shop_challenge(&world.router, client).await, expected, "{client:?}");
    }
    assert_eq!(world.cluster.view().service_acme_challenges("svc:shop", Time::now()).len(), 1);
    let id = world.node(TaggedServer).id;
    world.cluster.write(Command::SetNodeApproval { id, approved: false }).await.unwrap();
    assert_eq!(set_shop_challenge(&world.router, TaggedServer).await, StatusCode::FORBIDDEN);
}

#[tokio::test]
async fn slow_update_keeps_another_hosts_challenge() {
    use std::os::unix::fs::PermissionsExt;
    let world = World::new().await;
    world.add_shop(&[TaggedServer, OtherTaggedServer]).await;
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| directory.path().join(name);
    // The update with a single value finishes only after the one with both values.
    let script = r#"#!/bin/sh
        touch "$0.started"
        while [ $# = 2 ] && [ -e "$0" ] && [ ! -e "$0.record" ]; do sleep 0.05; done
        echo "$@" > "$0.record""#;
    std::fs::write(file("publish"), script).unwrap();
    std::fs::set_permissions(file("publish"), std::fs::Permissions::from_mode(0o700)).unwrap();
    let router = certificates(
        &world.cluster,
        Default::default(),
        Certificates::Command(file("publish"), Default::default()).into(),
        Default::default(),
        Default::default(),
        Default::default(),
    );
    let second = async {
        while !file("publish.started").exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        set_shop_challenge(&router, OtherTaggedServer).await
    };
    let both = futures::future::join(set_shop_challenge(&router, TaggedServer), second);
    assert_eq!(tokio::time::timeout(Duration::from_secs(60), both).await.unwrap(), (StatusCode::OK, StatusCode::OK));
    let expected = format!("_acme-challenge.shop.tailnet.internal {} {}\n", "4".repeat(43), "5".repeat(43));
    assert_eq!(std::fs::read_to_string(file("publish.record")).unwrap(), expected);
}

#[tokio::test]
async fn no_certificate_covers_a_name_of_the_server() {
    let world = World::new().await;
    let node = world.node(BobsLaptop);
    let body = record(&node, BobsLaptop.node_key()).to_string();
    let query = json!({"Feature": "serve", "NodeKey": BobsLaptop.node_key()}).to_string();
    for (host, is_denied) in [
        ("bobslaptop.tailnet.internal", true),
        ("vpn.bobslaptop.tailnet.internal", true),
        ("not-bobslaptop.tailnet.internal", false),
    ] {
        let names: Vec<quorumscale_state::DnsName> = vec![host.parse().unwrap()];
        let router = certificates(
            &world.cluster,
            Default::default(),
            Certificates::NameServer.into(),
            Default::default(),
            names.into(),
            Default::default(),
        );
        let response = post(&router, BobsLaptop.machine(), "/machine/set-dns", body.clone()).await;
        assert_eq!(response.status.as_u16(), if is_denied { 403 } else { 200 }, "{host}: {}", response.text);
        assert_eq!(world.cluster.view().acme_challenges(node.id).is_empty(), is_denied, "{host}");
        let response = post(&router, BobsLaptop.machine(), "/machine/feature/query", query.clone()).await;
        assert_eq!(response.text.contains("the control server uses this name"), is_denied, "{host}");
    }
}

#[tokio::test]
async fn set_dns_allows_only_own_challenge() {
    let world = World::new().await;
    let node = world.node(BobsLaptop);
    let set = async |field: &str, value: Value| {
        let mut request = record(&node, BobsLaptop.node_key());
        request[field] = value;
        let response = post(&world.router, BobsLaptop.machine(), "/machine/set-dns", request.to_string()).await;
        (response.status.as_u16(), response.text)
    };
    for (field, value, status, expected) in [
        (
            "Name",
            json!("bobslaptop.tailnet.internal"),
            403,
            "only set TXT records for _acme-challenge.bobslaptop.tailnet.internal",
        ),
        ("Name", json!("_acme-challenge.tailnet.internal"), 403, "may only set"),
        ("Name", json!("_acme-challenge.x.bobslaptop.tailnet.internal"), 403, "may only set"),
        ("Name", json!(""), 403, "may only set"),
        ("Type", json!("A"), 403, "may only set"),
        ("Value", json!("v=spf1 -all"), 400, "\"v=spf1 -all\" is not the digest of an ACME challenge"),
        ("Value", json!(7), 400, "invalid DNS record request"),
        ("NodeKey", json!("x"), 400, "invalid DNS record request"),
    ] {
        let (actual, text) = set(field, value.clone()).await;
        assert_eq!(actual, status, "{field} {value}: {text}");
        assert!(text.contains(expected), "{field} {value}: {text}");
    }
    assert!(world.cluster.view().acme_challenges(node.id).is_empty());
    let name = "_ACME-challenge.BobsLaptop.tailnet.internal.";
    assert_eq!(set("Name", json!(name)).await, (200, "{}".into()));
    assert_eq!(world.cluster.view().acme_challenges(node.id).len(), 1);

    world.cluster.write(Command::SetNodeExpiry { id: node.id, expiry: quorumscale_state::Expiry::Now }).await.unwrap();
    let (status, text) = set("Value", json!("b".repeat(43))).await;
    assert!(status == 403 && text.contains("tailscale up"), "{status} {text}");
}

#[tokio::test]
async fn disabled_certificates_suggest_alternative() {
    let router = certificates(
        &cluster(),
        Default::default(),
        Certificates::Nowhere.into(),
        Default::default(),
        Default::default(),
        Default::default(),
    );
    let send = async |path: &str, body: Value| post(&router, BobsLaptop.machine(), path, body.to_string()).await;
    let response = send("/machine/set-dns", json!({})).await;
    assert_eq!(response.status, StatusCode::NOT_IMPLEMENTED);
    assert!(response.text.contains("dns https enable"), "{}", response.text);
    for (feature, expected) in [("serve", "tailscale serve --http=80 TARGET"), ("funnel", "Funnel is not enabled")] {
        let response = send("/machine/feature/query", json!({"Feature": feature})).await.json();
        assert!(response["Text"].as_str().is_some_and(|text| text.contains(expected)), "{feature}: {response}");
        assert_eq!((response.get("Complete"), response.get("ShouldWait")), (None, None));
    }
    assert_eq!(send("/machine/feature/query", json!({})).await.status, StatusCode::NOT_IMPLEMENTED);
}

#[tokio::test]
async fn funnel_query_names_the_missing_piece() {
    use quorumscale_state::{FunnelEdit, ReplicaId, testing};
    let world = World::new().await;
    let body = json!({"Feature": "funnel", "NodeKey": AlicesLaptop.node_key()}).to_string();
    let query = async |router: &Router, machine| post(router, machine, "/machine/feature/query", body.clone()).await;
    let text = json!({"nodeAttrs": [{"target": ["*"], "attr": ["funnel"]}]}).to_string();
    let report = FunnelEdit::Report { replica: ReplicaId(2), report: testing::ingress_report(2, 1) };
    for (command, expected) in [
        (Command::ReplicaUp(testing::replica(2, 1)), "quorumscale funnel enable"),
        (Command::EditFunnel { edit: FunnelEdit::Enable { by: "alice".into() } }, "nodeAttrs"),
        (
            Command::PutPolicy { text, author: "alice".into(), expected_version: None, restores: None },
            "no replica listens",
        ),
        (Command::EditFunnel { edit: report }, r#"{"Complete":true}"#),
    ] {
        world.cluster.write(command).await.unwrap();
        let response = query(&world.router, AlicesLaptop.machine()).await.text;
        assert!(response.contains(expected), "{response}");
    }
    assert_eq!(query(&world.router, BobsLaptop.machine()).await.status, StatusCode::NOT_FOUND);
    let router = certificates(
        &world.cluster,
        Default::default(),
        Certificates::Nowhere.into(),
        Default::default(),
        Default::default(),
        Default::default(),
    );
    assert!(query(&router, AlicesLaptop.machine()).await.text.contains("dns https enable"));
}

#[tokio::test]
async fn node_without_access_gets_a_map_but_no_certificate() {
    for revocation in revocations(NodeId(1), UserId(1)) {
        let world = World::new().await;
        let (node, key) = (world.node(AlicesLaptop), AlicesLaptop.node_key());
        let send = async |path: &str, body: Value| post(&world.router, node.machine_key, path, body.to_string()).await;
        let serve = json!({"Feature": "serve", "NodeKey": key});
        assert_eq!(send("/machine/feature/query", serve.clone()).await.json(), json!({"Complete": true}));
        let other = post(&world.router, Unregistered.machine(), "/machine/feature/query", serve.to_string()).await;
        assert_eq!(other.status, StatusCode::NOT_FOUND);

        world.cluster.write(revocation).await.unwrap();
        let refused = send("/machine/set-dns", record(&node, key)).await;
        assert_eq!(refused.status, StatusCode::FORBIDDEN);
        assert_eq!(send("/machine/feature/query", serve).await.json(), json!({"Text": refused.text}));
        let stream = json!({"Version": 142, "NodeKey": key, "Stream": true}).to_string();
        let stream = super::testing::request(&world.router, node.machine_key, "/machine/map", stream).await;
        assert_eq!(stream.status(), StatusCode::OK);
    }
}

#[tokio::test]
async fn canceled_requests_start_no_extra_programs() {
    use std::os::unix::fs::PermissionsExt;
    let world = World::new().await;
    let dir = tempfile::tempdir().unwrap();
    let [program, running, release] =
        ["publish", "publish.running", "publish.release"].map(|name| dir.path().join(name));
    // The program fails if another instance is running, and runs until the test releases it.
    let script = "#!/bin/sh\nmkdir \"$0.running\" || exit 1\n\
                  until [ -e \"$0.release\" ] || [ ! -e \"$0\" ]; do sleep 0.01; done\nrmdir \"$0.running\"\n";
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    let router = certificates(
        &world.cluster,
        Default::default(),
        Certificates::Command(program, Default::default()).into(),
        Default::default(),
        Default::default(),
        Default::default(),
    );
    let body = record(&world.node(BobsLaptop), BobsLaptop.node_key()).to_string();
    let send = async || post(&router, BobsLaptop.machine(), "/machine/set-dns", body.clone()).await.status;
    let started = async {
        while !running.exists() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        status = send() => panic!("got {status} before the program was released"),
        () = started => {}
    }
    let mut requests: futures::stream::FuturesUnordered<_> = (0..60).map(|_| send()).collect();
    for _ in 0..57 {
        assert_eq!(requests.next().await, Some(StatusCode::TOO_MANY_REQUESTS));
    }
    std::fs::write(release, "").unwrap();
    assert_eq!(requests.collect::<Vec<_>>().await, [StatusCode::OK; 3]);
}

#[tokio::test]
async fn nodes_report_only_their_own_disconnections() {
    let report = async |router: &Router, caller: TestClient, target: TestClient| {
        let body =
            json!({"Version": 142, "NodeKey": target.node_key(), "Action": "DISCONNECT_NODE", "Details": "lunch"});
        post(router, caller.machine(), "/machine/audit-log", body.to_string()).await.status
    };
    for_every_pair(async |world, caller, target| {
        assert_eq!(report(&super::audit_log::router(&world.cluster), caller, target).await, StatusCode::FORBIDDEN);
    })
    .await;

    let world = World::new().await;
    let router = super::audit_log::router(&world.cluster);
    for _ in 0..10 {
        assert_eq!(report(&router, BobsLaptop, BobsLaptop).await, StatusCode::OK);
    }
    assert_eq!(report(&router, BobsLaptop, BobsLaptop).await, StatusCode::TOO_MANY_REQUESTS);
    assert!(
        world.cluster.view().audit().any(|entry| entry.action == "node.disconnect" && entry.detail.contains("lunch"))
    );
}

#[tokio::test]
async fn duplicate_hostname_gets_own_name_and_ips() {
    let world = World::new().await;
    for (number, target) in (0..).zip(WITH_NODES) {
        let before = world.node(target);
        let impostor = MachineKey([220 + number; 32]);
        let request = json!({
            "Version": 142, "NodeKey": NodeKey([220 + number; 32]), "Hostinfo": {"Hostname": target.hostname()},
            "Auth": with_auth_key(Unregistered.auth_key())["Auth"]
        });
        post(&world.router, impostor, "/machine/register", request.to_string()).await.json();
        let view = world.cluster.view();
        let node = view.node_by_key(&NodeKey([220 + number; 32])).unwrap();
        assert_ne!(node.given_name, before.given_name);
        assert!(node.ipv4 != before.ipv4 && node.ipv6 != before.ipv6);
        assert_eq!(world.node(target), before);
        assert_eq!(view.node_by_name(&before.given_name).unwrap().id, before.id);
    }
}

#[tokio::test]
async fn other_users_key_creates_separate_node() {
    let world = World::new().await;
    let alices = world.node(AlicesLaptop);
    let pending = world.register(AlicesLaptop, AlicesLaptop.node_key(), with_auth_key(BobsLaptop.auth_key())).await;
    let actual = (&pending["Error"], &pending["NodeKeyExpired"], &pending["MachineAuthorized"]);
    assert_eq!(
        actual,
        (&json!(""), &json!(true), &json!(false)),
        "the client should be prompted to retry with a new node key"
    );
    let response = world.register(AlicesLaptop, AlicesLaptop.next_key(), with_auth_key(BobsLaptop.auth_key())).await;
    assert_eq!(response["Login"]["LoginName"], "bob");
    let view = world.cluster.view();
    let bobs = view.node_by_key(&AlicesLaptop.next_key()).unwrap();
    assert_eq!(bobs.owner, Owner::User(UserId(2)));
    assert!(bobs.id != alices.id && bobs.ipv4 != alices.ipv4);
    assert_eq!(world.node(AlicesLaptop), alices);
}

#[tokio::test]
async fn machine_can_manage_own_node() {
    let world = World::new().await;
    for own in WITH_NODES {
        let id = world.node(own).id;
        assert_eq!(world.register(own, own.node_key(), json!({})).await["MachineAuthorized"], true, "reconnect");
        let rotated = world.register(own, own.next_key(), with_auth_key(own.auth_key())).await;
        assert_eq!(rotated["MachineAuthorized"], true, "key rotation");
        assert_eq!(world.cluster.view().node_by_key(&own.next_key()).unwrap().id, id);
        assert_eq!(world.map(own, own.node_key(), json!({"ReadOnly": true})).await.status, StatusCode::NOT_FOUND);
        let logout = world.register(own, own.next_key(), json!({"Expiry": "1970-01-01T00:02:03Z"})).await;
        assert_eq!((&logout["Error"], &logout["NodeKeyExpired"]), (&json!(""), &json!(true)), "logout");
    }
}
