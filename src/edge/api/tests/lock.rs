//! Tailnet lock's consent and status.

use super::*;
use quorumscale_state::tka::Action;
use quorumscale_state::tka::testing::Signer;
use quorumscale_state::{LockCredentials, LockEdit};

const LAPTOP: NodeId = NodeId(1);
const WEB: NodeId = NodeId(2);

async fn edit(world: &World, edit: LockEdit) {
    world.cluster.write(Command::EditLock { edit }).await.unwrap();
}

async fn get(world: &World, path: &str) -> Value {
    world.ok("GET", path, Value::Null).await
}

async fn device(world: &World, id: NodeId) -> Value {
    send(&world.api, Request::get(format!("/api/v2/device/{id}")).body(Body::empty()).unwrap()).await.json()
}

fn node_key(world: &World, id: NodeId) -> NodeKey {
    world.cluster.view().node(id).unwrap().node_key
}

async fn join(world: &World, name: &str, signer: &Signer) {
    let id = world.join(name, Owner::User(UserId(1))).await;
    let node = world.cluster.view().node(id).unwrap().clone();
    let credentials = LockCredentials { key: Some(signer.key()), signature: None };
    edit(world, LockEdit::Present { node_key: node.node_key, machine_key: node.machine_key, credentials }).await;
}

/// Returns a tailnet in which `laptop` holds the trusted key and `web` is locked out, and the keys of both.
async fn locked() -> (World, Signer, Signer) {
    let (world, laptop, web) = (World::new(), Signer::new(1), Signer::new(2));
    world.user("alice").await;
    join(&world, "laptop", &laptop).await;
    world.ok("POST", "/lock/consent", Value::Null).await;
    edit(&world, LockEdit::BeginInit { node: LAPTOP, genesis: laptop.genesis() }).await;
    let signature = laptop.sign_node(node_key(&world, LAPTOP), Some(laptop.key()));
    for step in LockEdit::finish_init(LAPTOP, laptop.genesis().hash(), &[signature]) {
        edit(&world, step).await;
    }
    join(&world, "web", &web).await;
    (world, laptop, web)
}

#[tokio::test]
async fn consent_is_given_and_withdrawn() {
    let world = World::new();
    world.join("laptop", Owner::User(world.user("alice").await)).await;
    for (body, status) in [(json!({"node": "9"}), 404), (json!({"node": "x"}), 400), (json!({"nodeId": "1"}), 422)] {
        assert_eq!(world.error("POST", "/lock/consent", body).await.0, status);
    }
    assert_eq!(world.error("DELETE", "/lock/consent", Value::Null).await.0, 409);

    let status = world.ok("POST", "/lock/consent", json!({"node": 1})).await;
    assert_eq!(status["consent"]["node"], json!({"id": "1", "name": "laptop"}));
    assert_eq!(status["withoutRotationKey"]["total"], 1);
    world.ok("DELETE", "/lock/consent", Value::Null).await;
    assert_eq!(get(&world, "/lock").await["consent"], Value::Null);
    let audit = get(&world, "/audit").await;
    assert_eq!([&audit["records"][1]["action"], &audit["records"][0]["action"]], ["lock.allow", "lock.disallow"]);
}

#[tokio::test]
async fn sign_command_stays_until_rotation_works() {
    let (world, laptop, web) = locked().await;
    let command = json!(format!("tailscale lock sign {} {}", node_key(&world, WEB), web.key()));
    let list = get(&world, "/machines?status=locked-out").await;
    assert_eq!((&list["total"], &list["machines"][0]["signCommand"]), (&json!(1), &command));

    for (rotation_key, expected) in [(None, &command), (Some(laptop.key()), &command), (Some(web.key()), &Value::Null)]
    {
        let signature = laptop.sign_node(node_key(&world, WEB), rotation_key);
        edit(&world, LockEdit::Sign { node: LAPTOP, signature }).await;
        let machine = &get(&world, "/node/2/details").await["machine"];
        assert_eq!((&machine["lockedOut"], &machine["signCommand"]), (&json!(false), expected));
        assert_eq!(machine["signedBy"], laptop.key().to_string());
        assert_eq!(get(&world, "/lock").await["withoutRotationKey"]["total"], u64::from(!expected.is_null()));
    }
}

#[tokio::test]
async fn sign_command_always_has_a_rotation_key() {
    let (world, ..) = locked().await;
    let id = world.join("imported", Owner::User(UserId(1))).await;
    let command = format!("tailscale lock sign {} tlpub:02{}", node_key(&world, id), "00".repeat(31));
    assert_eq!(get(&world, "/node/3/details").await["machine"]["signCommand"], command);
}

#[tokio::test]
async fn devices_report_key_and_error() {
    let (world, laptop, web) = locked().await;
    assert_eq!(device(&world, WEB).await["tailnetLockKey"], web.key().to_string());
    assert_eq!(device(&world, WEB).await["tailnetLockError"], "the node key is not signed");
    assert_eq!(device(&world, LAPTOP).await["tailnetLockError"], "");

    let add = laptop.update(laptop.genesis().hash(), Action::AddKey(web.trusted(1)));
    let remove = web.update(add.hash(), Action::RemoveKey(laptop.key()));
    edit(&world, LockEdit::Append { node: WEB, entries: vec![add, remove] }).await;
    assert!(device(&world, LAPTOP).await["tailnetLockError"].as_str().unwrap().ends_with("no longer trusted"));
}

#[tokio::test]
async fn status_lists_few_holders() {
    let (world, laptop, _) = locked().await;
    for number in 0..12 {
        join(&world, &format!("clone-{number}"), &laptop).await;
    }
    let status = get(&world, "/lock").await;
    let key = &status["keys"][0];
    assert_eq!(
        [&status["signed"], &status["lockedOut"], &key["signedNodes"], &key["holders"]["total"]],
        [1, 13, 1, 13]
    );
    assert_eq!(key["holders"]["nodes"].as_array().unwrap().len(), 10);
    assert_eq!(world.error("POST", "/lock/consent", Value::Null).await.0, 409);
}

#[tokio::test]
async fn preview_warns_about_the_last_signing_node() {
    let (world, ..) = locked().await;
    let preview = async |target: &str| world.ok("POST", "/impact", json!({"targets": [target]})).await.to_string();
    for target in ["node:1", "user:1"] {
        let text = preview(target).await;
        assert!(text.contains("last signing nodes for tailnet lock: laptop"), "{text}");
    }
    assert!(!preview("node:2").await.contains("sign"));
}

#[tokio::test]
async fn online_node_has_no_access_until_it_is_signed() {
    let (world, laptop, web) = locked().await;
    world.come_online(WEB, &[]).await;
    let node = get(&world, "/node/2").await["node"].take();
    assert_eq!(json!([node["online"], node["noAccess"]["reason"]]), json!([true, "locked-out"]));
    assert!(world.cluster.view().authorized(WEB).is_none());

    let signature = laptop.sign_node(node_key(&world, WEB), Some(web.key()));
    edit(&world, LockEdit::Sign { node: LAPTOP, signature }).await;
    assert_eq!(get(&world, "/node/2").await["node"]["noAccess"], Value::Null);
    assert!(world.cluster.view().authorized(WEB).is_some());
}
