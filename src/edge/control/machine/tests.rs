//! Tests of `/machine/register`.

mod auth_keys;
mod logins;
mod logout;

use super::testing::{TestResponse, machine_router, post, set_disabled};
use crate::testing::cluster;
use axum::Router;
use http::StatusCode;
use quorumscale_cluster::Cluster;
use quorumscale_state::{
    AuthId, Command, Done, Expiry, LoginDecision, Node, NodeId, Owner, RegisterMethod, SecretHash, Tag, Time, UserId,
};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const MACHINE: MachineKey = MachineKey([1; 32]);
const OTHER_MACHINE: MachineKey = MachineKey([2; 32]);
/// A generous timeout that passing tests never reach.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Two replicas of one cluster, with helpers for admin operations.
struct World {
    cluster: Cluster,
    one: Router,
    two: Router,
}

impl World {
    fn new() -> Self {
        Self::with_timeout(TIMEOUT)
    }

    /// Creates a cluster that holds followup requests for `time_limit`.
    fn with_timeout(time_limit: Duration) -> Self {
        let cluster = cluster();
        let one = machine_router(&cluster, "http://127.0.0.1:8080", time_limit);
        let two = machine_router(&cluster, "http://127.0.0.2:8080/", time_limit);
        Self { cluster, one, two }
    }

    async fn write(&self, command: Command) -> Done {
        self.cluster.write(command).await.unwrap()
    }

    fn only_dns_name(&self) -> String {
        format!("{}.{}", self.only_node().given_name, self.cluster.view().settings().unwrap().base_domain)
    }

    async fn user(&self, name: &str) -> UserId {
        let command = Command::CreateUser {
            name: name.into(),
            display_name: String::new(),
            email: String::new(),
            profile_pic_url: String::new(),
        };
        match self.write(command).await {
            Done::User(user) => user.id,
            other => panic!("{other:?}"),
        }
    }

    async fn key(&self, owner: Owner, reusable: bool, ephemeral: bool) -> String {
        let (prefix, secret) = (hex::encode(rand::random::<[u8; 6]>()), hex::encode(rand::random::<[u8; 32]>()));
        let hash = SecretHash::of(&secret);
        let expiration = Some(Time::now() + Duration::from_secs(3600));
        self.write(Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable,
            ephemeral,
            expiration,
            note: Default::default(),
            preapproved: false,
        })
        .await;
        format!("hskey-auth-{prefix}-{secret}")
    }

    async fn approve(&self, id: &AuthId, user: UserId, owner: Owner) {
        let policy_version = self.cluster.view().policy_version();
        let method = RegisterMethod::Cli;
        self.write(Command::ApproveLogin {
            auth_id: id.clone(),
            user,
            owner,
            method,
            policy_version,
            seed: 1,
            v4_pools: Vec::new(),
            provider_expiry: None,
        })
        .await;
    }

    fn node(&self, key: NodeKey) -> Option<Arc<Node>> {
        self.cluster.view().node_by_key(&key).cloned()
    }

    fn only_node(&self) -> Arc<Node> {
        let view = self.cluster.view();
        assert_eq!(view.node_count(), 1);
        view.nodes().next().unwrap().clone()
    }
}

fn node_key(byte: u8) -> NodeKey {
    NodeKey([byte; 32])
}

fn tags(names: &[&str]) -> Owner {
    Owner::Tags(names.iter().map(|name| name.parse::<Tag>().unwrap()).collect::<BTreeSet<_>>())
}

/// Builds a request as the Go client does. Fields in `overrides` replace the defaults.
fn request(key: NodeKey, overrides: Value) -> String {
    let mut request = json!({
        "Version": 142, "NodeKey": key, "OldNodeKey": NodeKey([0; 32]), "Expiry": "0001-01-01T00:00:00Z",
        "Followup": "", "Hostinfo": {"OS": "linux", "Hostname": "web1"}, "NodeKeySignature": null
    });
    request.as_object_mut().unwrap().extend(overrides.as_object().unwrap().clone());
    request.to_string()
}

async fn register(router: &Router, machine: MachineKey, key: NodeKey, overrides: Value) -> Value {
    post(router, machine, "/machine/register", request(key, overrides)).await.json()
}

fn with_key(text: &str) -> Value {
    json!({"Auth": {"AuthKey": text}})
}

fn login_id(response: &Value) -> AuthId {
    let url = response["AuthURL"].as_str().unwrap();
    url.rsplit('/').next().unwrap().parse().unwrap_or_else(|error| panic!("{url}: {error}"))
}

fn assert_logged_in(response: &Value, user: &str) {
    assert_eq!(response["Error"], "");
    assert_eq!(response["AuthURL"], "");
    assert_eq!(response["MachineAuthorized"], true);
    assert_eq!(response["NodeKeyExpired"], false);
    assert_eq!(response["Login"]["LoginName"], user);
}

/// Yields until a spawned followup request has started waiting.
async fn yield_until_waiting() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn registration_is_idempotent() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), false, false).await;
    for router in [&world.one, &world.two, &world.one] {
        assert_logged_in(&register(router, MACHINE, node_key(1), with_key(&key)).await, "alice");
    }
    assert_eq!(world.only_node().id, NodeId(1));
}

#[tokio::test]
async fn reconnect_leaves_node_unchanged() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    let before = world.only_node();
    assert_logged_in(&register(&world.two, MACHINE, node_key(1), json!({})).await, "alice");
    assert_eq!(world.only_node(), before);
}

#[tokio::test]
async fn second_node_inherits_home_relay() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    let key = world.key(Owner::User(alice), false, false).await;
    let mut overrides = with_key(&key);
    overrides["Hostinfo"] = json!({"Hostname": "h", "NetInfo": {"PreferredDERP": 902}});
    register(&world.one, MACHINE, node_key(1), overrides).await;
    let key = world.key(Owner::User(bob), false, false).await;
    assert_logged_in(&register(&world.one, MACHINE, node_key(2), with_key(&key)).await, "bob");
    let carol = world.user("carol").await;
    let pending = register(&world.two, MACHINE, node_key(3), json!({})).await;
    world.approve(&login_id(&pending), carol, Owner::User(carol)).await;
    for key in [2, 3] {
        let node = world.node(node_key(key)).unwrap();
        assert_eq!(node.hostinfo.preferred_derp, Some(902));
        assert!(node.hostinfo.net_info.is_some());
    }
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, OTHER_MACHINE, node_key(4), with_key(&key)).await;
    assert_eq!(
        world.node(node_key(4)).unwrap().hostinfo.preferred_derp,
        None,
        "another machine must be treated separately"
    );
}

#[tokio::test]
async fn ephemeral_flag_applies_to_all_methods() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), true, false).await;
    let mut overrides = with_key(&key);
    overrides["Ephemeral"] = json!(true);
    assert_logged_in(&register(&world.one, MACHINE, node_key(1), overrides).await, "alice");
    let pending = register(&world.one, OTHER_MACHINE, node_key(2), json!({"Ephemeral": true})).await;
    world.approve(&login_id(&pending), alice, Owner::User(alice)).await;
    let ephemeral: Vec<bool> = world.cluster.view().nodes().map(|node| node.ephemeral).collect();
    assert_eq!(ephemeral, [true, true]);
}

/// With `Retry-After`, clients with capability version 147 or later show "rate limited" instead of the reason.
#[tokio::test]
async fn no_quorum_returns_reason_without_delay() {
    let world = World::new();
    world.cluster.set_quorum(false);
    let response = post(&world.one, MACHINE, "/machine/register", request(node_key(1), json!({"Version": 152}))).await;
    assert_eq!(response.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(response.text.contains("the cluster has no leader"), "{}", response.text);
    assert!(!response.headers.contains_key("retry-after"));
}

#[tokio::test]
async fn responses_have_all_fields_and_no_escapes() {
    let world = World::new();
    let command = Command::CreateUser {
        name: "alice".into(),
        display_name: "Alice \"A\" \\ Liddell\n".into(),
        email: "alice@example.org".into(),
        profile_pic_url: String::new(),
    };
    let Done::User(alice) = world.write(command).await else { panic!("a user") };
    let key = world.key(Owner::User(alice.id), false, false).await;
    let pending = post(&world.one, MACHINE, "/machine/register", request(node_key(1), json!({}))).await;
    let refused = post(&world.one, MACHINE, "/machine/register", request(node_key(1), with_key("x"))).await;
    let joined = post(&world.one, MACHINE, "/machine/register", request(node_key(1), with_key(&key))).await;
    for response in [&pending, &refused, &joined] {
        let response = response.json();
        let keys: Vec<_> = response.as_object().unwrap().keys().map(String::as_str).collect();
        let all = ["AuthURL", "Error", "Login", "MachineAuthorized", "NodeKeyExpired", "NodeKeySignature", "User"];
        assert_eq!(keys, all);
        assert!(response["Login"]["Provider"].is_string() && response["Login"]["ID"].is_u64(), "{response}");
    }
    assert!(!joined.text.contains('\\'), "{}", joined.text);
    assert_eq!(joined.json()["Login"]["LoginName"], "alice@example.org");
    assert_eq!(joined.json()["User"]["DisplayName"], "Alice 'A' / Liddell ");
}

#[tokio::test]
async fn malformed_requests_change_nothing() {
    let world = World::new();
    let index = world.cluster.view().index();
    let old = request(node_key(1), json!({"Version": 112}));
    let response = post(&world.one, MACHINE, "/machine/register", old).await;
    assert_eq!(response.status, StatusCode::BAD_REQUEST);
    assert_eq!(response.text, "unsupported client version 112: Tailscale 1.80 or newer is needed");
    for body in ["", "{", "[]", "{\"Version\":142}", "{\"Version\":142,\"NodeKey\":\"nodekey:00\"}"] {
        let response = post(&world.one, MACHINE, "/machine/register", body).await;
        assert_eq!(response.status, StatusCode::BAD_REQUEST, "{body}");
    }
    assert_eq!(world.cluster.view().index(), index);
}

#[tokio::test]
async fn new_node_uses_policy_ip_pool() {
    let world = World::new();
    let alice = world.user("alice").await;
    let text = r#"{"nodeAttrs": [{"target": ["alice@"], "ipPool": ["100.81.0.0/16"]}]}"#.to_owned();
    world.write(Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }).await;
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    assert_eq!(world.only_node().ipv4, Some("100.81.0.1".parse().unwrap()));
}

#[tokio::test]
async fn exceeded_limit_is_shown_to_the_user() {
    let world = World::new();
    let response =
        register(&world.one, MACHINE, node_key(1), json!({"Hostinfo": {"Hostname": "x".repeat(250_000)}})).await;
    let expected = "field Hostinfo.Hostname: 250000 bytes in a string exceed this server's limit of 255";
    assert_eq!(response["Error"], expected);
    assert_eq!(world.cluster.view().logins().count(), 0);
}

#[tokio::test]
async fn errors_are_one_bounded_line() {
    let world = World::new();
    let key = world.key(tags(&["tag:a"]), true, false).await;
    let requested: Vec<_> = (0..100).map(|n| format!("tag:{n}\nforged{}", "x".repeat(200))).collect();
    let overrides = json!({"Auth": {"AuthKey": key}, "Hostinfo": {"RequestTags": requested}});
    let refused = register(&world.one, MACHINE, node_key(1), overrides).await["Error"].as_str().unwrap().to_owned();
    let feature = json!({"Feature": "x".repeat(4000)}).to_string();
    let unknown = post(&world.one, MACHINE, "/machine/feature/query", feature).await.text;
    for text in [&refused, unknown.trim_end()] {
        assert!(text.len() < 1100 && !text.contains('\n') && text.ends_with("more bytes)"), "{text}");
    }
}
