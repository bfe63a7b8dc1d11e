//! Logout, key expiry and reauthentication.

use super::*;

#[tokio::test]
async fn logout_expires_key_and_is_idempotent() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), true, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    // Clients include their auth key when they log out.
    let mut overrides = with_key(&key);
    overrides["Expiry"] = json!("1970-01-01T00:02:03Z");
    for router in [&world.one, &world.two] {
        let response = register(router, MACHINE, node_key(1), overrides.clone()).await;
        assert_eq!((&response["Error"], &response["NodeKeyExpired"]), (&json!(""), &json!(true)), "{response}");
    }
    let node = world.only_node();
    assert!(node.expiry.is_some_and(|expiry| expiry <= Time::now() && expiry > Time::now() - TIMEOUT), "{node:?}");
    // On its next start, the client finds its node key expired and registers a new one.
    let response = register(&world.one, MACHINE, node_key(1), json!({})).await;
    assert_eq!(response["NodeKeyExpired"], true);
    assert_logged_in(&register(&world.one, MACHINE, node_key(2), with_key(&key)).await, "alice");
    assert_eq!(world.only_node().id, node.id);
}

#[tokio::test]
async fn ephemeral_logout_deletes_node_for_good() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), true, true).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    let mut overrides = with_key(&key);
    overrides["Expiry"] = json!("1970-01-01T01:02:03+01:00");
    for _ in 0..2 {
        let response = register(&world.one, MACHINE, node_key(1), overrides.clone()).await;
        assert_eq!((&response["Error"], &response["NodeKeyExpired"]), (&json!(""), &json!(true)), "{response}");
        assert_eq!(world.cluster.view().node_count(), 0);
    }
}

#[tokio::test]
async fn cannot_log_out_or_take_over_other_node() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), true, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    let before = world.only_node();
    let logout = json!({"Expiry": "1970-01-01T00:02:03Z"});
    let response = register(&world.one, OTHER_MACHINE, node_key(1), logout).await;
    assert_eq!(response["Error"], "machine key does not match");
    let response = register(&world.one, OTHER_MACHINE, node_key(1), json!({})).await;
    assert_eq!(response["Error"], "machine key does not match");
    let response = register(&world.one, OTHER_MACHINE, node_key(1), with_key(&key)).await;
    assert_eq!(response["Error"], "node key already in use by another machine");
    assert_eq!(world.only_node(), before);
}

#[tokio::test]
async fn reauthentication_keeps_same_node() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    let node = world.only_node();
    world.write(Command::SetNodeExpiry { id: node.id, expiry: Expiry::Now }).await;

    let expired = register(&world.two, MACHINE, node_key(1), json!({})).await;
    assert_eq!((&expired["NodeKeyExpired"], &expired["AuthURL"]), (&json!(true), &json!("")), "{expired}");
    let pending = register(&world.two, MACHINE, node_key(2), json!({"OldNodeKey": node_key(1)})).await;
    // The old key remains until the login is approved.
    assert!(world.node(node_key(1)).is_some());
    world.approve(&login_id(&pending), alice, Owner::User(alice)).await;
    let response = register(&world.one, MACHINE, node_key(2), json!({"Followup": pending["AuthURL"]})).await;
    assert_logged_in(&response, "alice");
    let renewed = world.only_node();
    assert_eq!((renewed.id, renewed.node_key, renewed.ipv4), (node.id, node_key(2), node.ipv4));
    assert!(world.node(node_key(1)).is_none());
}

#[tokio::test]
async fn client_can_only_shorten_expiry() {
    let world = World::new();
    let alice = world.user("alice").await;
    let key = world.key(Owner::User(alice), false, false).await;
    register(&world.one, MACHINE, node_key(1), with_key(&key)).await;
    let id = world.only_node().id;
    let in_a_day = Time::now() + Duration::from_secs(86_400);
    world.write(Command::SetNodeExpiry { id, expiry: Expiry::At(in_a_day) }).await;
    let in_two_days = (in_a_day + Duration::from_secs(86_400)).to_string();
    let response = register(&world.one, MACHINE, node_key(1), json!({"Expiry": in_two_days})).await;
    assert_eq!(response["Error"], "extending key is not allowed");
    let in_an_hour = Time::now() + Duration::from_secs(3600);
    assert_logged_in(
        &register(&world.one, MACHINE, node_key(1), json!({"Expiry": in_an_hour.to_string()})).await,
        "alice",
    );
    assert_eq!(world.only_node().expiry, Some(in_an_hour));
}
