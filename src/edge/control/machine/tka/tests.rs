use super::{EXPENSIVE_PER_MINUTE, FINISH_PATH, extra_body_size, router};
use crate::machine::testing::{TestResponse, get_with_body, machine_router, post, revocations};
use axum::Router;
use quorumscale_cluster::Cluster;
use quorumscale_state::tka::testing::{SECRET, Signer};
use quorumscale_state::tka::{Action, Aum, NodeKeySignature};
use quorumscale_state::{AuthId, Command, Expiry, LockEdit, NodeId, Owner, SecretHash, UserId};
use quorumscale_tailcfg::tka::Base64;
use quorumscale_tailcfg::{MachineKey, NlKey, NodeKey};
use serde_json::{Value, json};
use std::time::Duration;

const PATHS: [&str; 8] =
    ["init/begin", "init/finish", "bootstrap", "sync/offer", "sync/send", "sign", "affected-sigs", "disable"];
const KEY_PREFIX: &str = "0123456789ab";

/// Returns the lock key of machine `n`.
fn signer(n: u8) -> Signer {
    Signer::new(n.into())
}

fn node_key(n: u8) -> NodeKey {
    NodeKey([n; 32])
}

/// Returns node 1's signature of node `n`.
fn signature(n: u8) -> NodeKeySignature {
    signer(1).sign_node(node_key(n), Some(signer(n).key()))
}

fn base64(bytes: &[u8]) -> String {
    Base64(bytes).to_string()
}

fn auth() -> Value {
    json!({"AuthKey": format!("tskey-auth-{KEY_PREFIX}-{}", "f".repeat(64))})
}

fn merged(mut defaults: Value, fields: Value) -> String {
    defaults.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    defaults.to_string()
}

fn genesis() -> Value {
    json!({"GenesisAUM": base64(signer(1).genesis().as_bytes())})
}

fn signatures() -> Value {
    json!({"1": base64(signature(1).as_bytes()), "2": base64(signature(2).as_bytes())})
}

fn entries(entries: &[&Aum]) -> Value {
    json!({"MissingAUMs": entries.iter().map(|entry| base64(entry.as_bytes())).collect::<Vec<_>>()})
}

/// A replica with nodes 1 and 2.
struct World {
    cluster: Cluster,
    router: Router,
}

impl World {
    async fn new() -> Self {
        let cluster = crate::testing::cluster();
        let (display_name, email, profile_pic_url) = Default::default();
        cluster
            .write(Command::CreateUser { name: "alice".into(), display_name, email, profile_pic_url })
            .await
            .unwrap();
        let key = Command::CreatePreAuthKey {
            prefix: KEY_PREFIX.into(),
            hash: SecretHash::of(&"f".repeat(64)),
            owner: Owner::User(UserId(1)),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        cluster.write(key).await.unwrap();
        let registrations = machine_router(&cluster, "http://127.0.0.1:8080", Duration::ZERO);
        let world = Self {
            router: registrations
                .merge(crate::machine::declared_audit::checked(router(&cluster, Default::default()), &cluster)),
            cluster,
        };
        for n in [1, 2] {
            assert_eq!(world.register(n, n, json!({"Auth": auth()})).await["MachineAuthorized"], true);
        }
        world
    }

    async fn locked() -> Self {
        let world = Self::new().await;
        world.allow_init().await;
        world.call(1, "init/begin", genesis()).await.json();
        world.call(1, "init/finish", json!({"Signatures": signatures()})).await.json();
        world
    }

    async fn allow_init(&self) {
        let edit = LockEdit::AllowInit { node: None, by: "admin".into() };
        self.cluster.write(Command::EditLock { edit }).await.unwrap();
    }

    async fn register(&self, machine: u8, key: u8, fields: Value) -> Value {
        let nl_key = NlKey(signer(machine).key().0);
        let body = json!({"Version": 142, "NodeKey": node_key(key), "NLKey": nl_key, "Hostinfo": {"Hostname": "web"}});
        post(&self.router, MachineKey([machine; 32]), "/machine/register", merged(body, fields)).await.json()
    }

    async fn call(&self, n: u8, path: &str, fields: Value) -> TestResponse {
        let body = merged(json!({"Version": 142, "NodeKey": node_key(n)}), fields);
        get_with_body(&self.router, MachineKey([n; 32]), &format!("/machine/tka/{path}"), body).await
    }

    /// Checks that a request returns this status and writes nothing.
    async fn check(&self, n: u8, path: &str, fields: Value, status: u16) {
        let index = self.cluster.view().index();
        let response = self.call(n, path, fields).await;
        assert_eq!((response.status.as_u16(), self.cluster.view().index()), (status, index), "{path}: {response:?}");
    }
}

#[tokio::test]
async fn requests_need_node_with_access() {
    for revocation in revocations(NodeId(2), UserId(1)) {
        let world = World::locked().await;
        world.cluster.write(revocation).await.unwrap();
        for path in PATHS {
            world.check(9, path, json!({}), 404).await;
            world.check(2, path, json!({"NodeKey": node_key(1)}), 404).await;
            world.check(2, path, json!({}), 403).await;
        }
    }
}

#[tokio::test]
async fn requests_need_quorum() {
    let world = World::locked().await;
    world.cluster.set_quorum(false);
    world.check(1, "bootstrap", json!({}), 503).await;
}

#[tokio::test]
async fn init_needs_consent_and_valid_signatures() {
    let world = World::new().await;
    let may_be_large = |n, path| extra_body_size(&world.cluster, &MachineKey([n; 32]), path) > 0;
    world.check(1, "init/begin", genesis(), 403).await;
    world.allow_init().await;
    world.check(1, "init/finish", json!({"Signatures": signatures()}), 409).await;
    world.check(1, "init/begin", json!({"GenesisAUM": "AAAA"}), 400).await;
    assert!(!may_be_large(1, FINISH_PATH));

    let listed = world.call(1, "init/begin", genesis()).await.json();
    let second = json!({"NodeID": 2, "NodePublic": node_key(2), "RotationPubkey": base64(&signer(2).key().0)});
    assert_eq!(listed["NeedSignatures"][1], second);
    assert!(may_be_large(1, FINISH_PATH) && !may_be_large(2, FINISH_PATH) && !may_be_large(1, "/machine/map"));
    let untrusted = base64(signer(2).sign_node(node_key(2), None).as_bytes());
    world.check(2, "init/finish", json!({"Signatures": signatures()}), 403).await;
    world.check(1, "init/finish", json!({"Signatures": {"2": untrusted}}), 403).await;
    world.check(1, "init/finish", json!({"Signatures": {"2": "AAAA"}}), 400).await;
    world.check(1, "init/finish", json!({"Signatures": signatures(), "SupportDisablement": "AAAA"}), 400).await;

    assert_eq!(world.call(1, "init/finish", json!({"Signatures": signatures()})).await.json(), json!({}));
    assert!(world.cluster.view().is_signed(NodeId(2)) && !may_be_large(1, FINISH_PATH));
}

#[tokio::test]
async fn sync_stores_only_new_trusted_entries() {
    let world = World::locked().await;
    let (first, add) = (signer(1).genesis().hash(), |n| Action::AddKey(signer(n).trusted(1)));
    let trusted = signer(1).update(first, add(2));
    world.check(2, "sync/send", entries(&[&trusted, &signer(3).update(trusted.hash(), add(3))]), 409).await;
    world.check(2, "sync/send", json!({"MissingAUMs": ["not base64"]}), 400).await;
    assert_eq!(world.call(2, "sync/send", entries(&[&trusted])).await.json()["Head"], trusted.hash().to_string());
    world.check(2, "sync/send", entries(&[&trusted]), 200).await;
    world.check(2, "sync/send", json!({"MissingAUMs": null}), 200).await;

    let offer = world.call(1, "sync/offer", json!({"Head": first.to_string(), "Ancestors": null})).await.json();
    assert_eq!(offer["MissingAUMs"], entries(&[&trusted])["MissingAUMs"]);
    world.check(1, "sync/offer", json!({"Head": "x"}), 400).await;
}

#[tokio::test]
async fn only_rejected_signatures_are_expensive() {
    let world = World::locked().await;
    let request = |signature: NodeKeySignature| json!({"Signature": base64(signature.as_bytes())});
    let untrusted = request(signer(2).sign_node(node_key(2), None));
    for _ in 0..2 * EXPENSIVE_PER_MINUTE {
        world.check(1, "sign", request(signature(2)), 200).await;
    }
    let mut statuses = Vec::new();
    for _ in 0..2 * EXPENSIVE_PER_MINUTE {
        statuses.push(world.call(2, "sign", untrusted.clone()).await.status.as_u16());
    }
    assert!(statuses[0] == 403 && statuses.contains(&429), "{statuses:?}");
    world.check(2, "bootstrap", json!({}), 200).await;
}

#[tokio::test]
async fn alternating_signatures_are_rate_limited() {
    let world = World::locked().await;
    let add = signer(1).update(signer(1).genesis().hash(), Action::AddKey(signer(3).trusted(1)));
    world.call(1, "sync/send", entries(&[&add])).await.json();
    let both = [signer(3).sign_node(node_key(2), Some(signer(2).key())), signature(2)];
    let mut statuses = Vec::new();
    for signature in both.iter().cycle().take(20) {
        statuses.push(world.call(2, "sign", json!({"Signature": base64(signature.as_bytes())})).await.status.as_u16());
    }
    assert!(statuses[..2] == [200, 200] && statuses.contains(&429), "{statuses:?}");
}

#[tokio::test]
async fn bootstrap_reveals_secret_after_disable() {
    let head = json!({"Head": signer(1).genesis().hash().to_string()});
    assert!(World::new().await.call(1, "bootstrap", head.clone()).await.text.contains("local-disable"));
    let (world, secret) = (World::locked().await, json!({"DisablementSecret": base64(&SECRET)}));
    world.check(2, "disable", json!({"DisablementSecret": "AAAA"}), 403).await;
    assert_eq!(world.call(1, "bootstrap", head.clone()).await.json(), genesis());
    world.call(2, "disable", secret.clone()).await.json();
    assert_eq!(world.call(1, "bootstrap", head).await.json(), secret);
}

#[tokio::test]
async fn rotation_request_writes_nothing() {
    let world = World::locked().await;
    let (index, old) = (world.cluster.view().index(), node_key(2));
    let removed_auth_key = base64(signer(7).sign_with_credential(&signer(8), node_key(3)).as_bytes());
    for fields in [
        json!({"OldNodeKey": old}),
        json!({"OldNodeKey": old, "Auth": auth()}),
        json!({"OldNodeKey": old, "Auth": auth(), "NodeKeySignature": removed_auth_key}),
        json!({"OldNodeKey": old, "Followup": format!("http://127.0.0.1:8080/register/{}", AuthId::generate())}),
    ] {
        assert_eq!(world.register(2, 3, fields).await["NodeKeySignature"], base64(signature(2).as_bytes()));
    }
    assert_eq!(world.cluster.view().index(), index);

    let rotated = signer(2).rotate(&signature(2), node_key(4));
    // The second request is that of a restarted client.
    for sent in [Some(base64(rotated.as_bytes())), None] {
        let response = world.register(2, 4, json!({"OldNodeKey": old, "Auth": auth(), "NodeKeySignature": sent})).await;
        assert_eq!(response["NodeKeySignature"], Value::Null);
        assert_eq!(world.cluster.view().node_signature(NodeId(2)), Some(&rotated));
    }
}

#[tokio::test]
async fn node_with_other_lock_key_joins_unsigned() {
    let world = World::locked().await;
    let fields = json!({"OldNodeKey": node_key(2), "Auth": auth(), "NLKey": NlKey(signer(9).key().0)});
    assert_eq!(world.register(2, 3, fields).await["MachineAuthorized"], true);
    assert!(world.cluster.view().is_locked_out(NodeId(2)));
    let key = base64(&signer(1).key().0);
    world.check(2, "affected-sigs", json!({"NodeKey": node_key(3), "KeyID": key}), 403).await;
    let listed = world.call(1, "affected-sigs", json!({"KeyID": key})).await.json();
    assert_eq!(listed["Signatures"], json!([base64(signature(1).as_bytes())]));
}

#[tokio::test]
async fn expired_key_is_returned_with_signature() {
    let world = World::locked().await;
    world.cluster.write(Command::SetNodeExpiry { id: NodeId(2), expiry: Expiry::Now }).await.unwrap();
    let response = world.register(2, 2, json!({})).await;
    assert_eq!(response["NodeKeyExpired"], true);
    assert_eq!(response["NodeKeySignature"], base64(signature(2).as_bytes()));
    let logout = world.register(1, 1, json!({"Expiry": "1970-01-01T00:02:03Z"})).await;
    assert_eq!(logout["NodeKeySignature"], Value::Null);
}

#[tokio::test]
async fn invalid_signature_rejects_registration() {
    let world = World::locked().await;
    let response = world.register(3, 3, json!({"Auth": auth(), "NodeKeySignature": "AAAA"})).await;
    assert!(response["Error"].as_str().unwrap().starts_with("invalid tailnet lock signature"), "{response}");
    assert_eq!(world.cluster.view().node_count(), 2);
}

#[tokio::test]
async fn reconnect_stores_missing_lock_key() {
    let world = World::new().await;
    world.register(3, 3, json!({"Auth": auth(), "NLKey": null})).await;
    assert_eq!(world.cluster.view().lock_key(NodeId(3)), None);
    world.register(3, 3, json!({})).await;
    let stored = async {
        while world.cluster.view().lock_key(NodeId(3)) != Some(signer(3).key()) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), stored).await.unwrap();
}
