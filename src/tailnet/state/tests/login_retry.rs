//! A machine that restarts its login presents its single-use auth key again, with a new node key.

use super::*;

const ALICE: UserId = UserId(1);
const MACHINE: MachineKey = MachineKey([1; 32]);
const KEY: AuthKeyId = AuthKeyId(1);
const NODE: NodeId = NodeId(1);

/// Returns a world in which machine 1 has just registered with the single-use key "once".
fn registered(mut world: World) -> World {
    world.key("once", Owner::User(ALICE), false, false);
    assert_eq!(world.register("once", registration(1)), NODE);
    world
}

/// Returns a registration for machine 1 with another node key.
fn restarted(node_key: u8) -> Registration {
    Registration { node_key: NodeKey([node_key; 32]), ..registration(1) }
}

#[test]
fn retry_replaces_only_the_node_key() {
    let mut world = registered(World::with(Settings { node_expiry: Duration::from_secs(600), ..settings() }));
    let first = world.get(NODE).clone();
    for node_key in [8, 9] {
        world.wait(60);
        assert_eq!(world.register("once", restarted(node_key)), NODE);
        assert_eq!(world.change_of(NODE), Some(key_change()));
        let expected = Node { node_key: NodeKey([node_key; 32]), version: world.state.index(), ..first.clone() };
        assert_eq!(world.get(NODE), &expected);
    }
    assert_eq!(world.state.node_count(), 1);
    assert!(world.state.node_by_key(&first.node_key).is_none(), "the abandoned node key should stop working");
}

#[test]
fn retries_end_five_minutes_after_first_use() {
    let mut world = registered(World::new());
    world.wait(299);
    world.register("once", restarted(8));
    world.wait(1);
    assert_eq!(world.refused(with_key("once", restarted(9))), Refused::AuthKeyUsed);
}

#[test]
fn map_request_ends_retries() {
    let requests: [fn(&mut World); 3] = [
        |world| world.open(NODE, 1),
        |world| {
            world.open(NODE, 1);
            world.close(NODE, 1);
        },
        |world| assert_eq!(world.report(vec![ClientReport::Update(world.update(NODE))]), [Ok(())]),
    ];
    for request in requests {
        let mut world = registered(World::new());
        request(&mut world);
        assert_eq!(world.refused(with_key("once", restarted(9))), Refused::AuthKeyUsed);
        assert_eq!(world.state.login_retry_deadline(NODE), None);
    }
}

#[test]
fn other_machines_cannot_retry() {
    let mut world = registered(World::new());
    assert_eq!(world.refused(with_key("once", registration(2))), Refused::AuthKeyUsed);
    let same_node_key = Registration { node_key: NodeKey([1; 32]), ..registration(2) };
    assert_eq!(world.refused(with_key("once", same_node_key)), Refused::NodeKeyInUse);
    // Machine 2 can retry its own login, but only with its own key.
    world.key("other", Owner::User(ALICE), false, false);
    world.register("other", registration(2));
    let rotated = Registration { node_key: NodeKey([9; 32]), ..registration(2) };
    assert_eq!(world.refused(with_key("once", rotated)), Refused::AuthKeyUsed);
    assert_eq!(world.refused(with_key("once", restarted(2))), Refused::NodeKeyInUse);
}

#[test]
fn retry_needs_the_secret() {
    let mut world = registered(World::new());
    let guess =
        Command::RegisterWithKey { prefix: "once".into(), hash: SecretHash::of("guess"), registration: restarted(9) };
    assert_eq!(world.refused(guess), Refused::AuthKeyInvalid);
}

#[test]
fn revocation_ends_retries() {
    let cases = [
        (Command::RevokePreAuthKey { id: KEY }, Refused::AuthKeyRevoked),
        (Command::ExpirePreAuthKey { id: KEY }, Refused::AuthKeyExpired),
        (Command::DeletePreAuthKey { id: KEY }, Refused::AuthKeyInvalid),
        (Command::DeleteNode { id: NODE }, Refused::AuthKeyUsed),
        (Command::SetNodeExpiry { id: NODE, expiry: Expiry::Now }, Refused::AuthKeyUsed),
        (Command::Logout { node_key: NodeKey([1; 32]), machine_key: MACHINE }, Refused::AuthKeyUsed),
    ];
    for (command, expected) in cases {
        let (mut world, name) = (registered(World::new()), command.name());
        world.ok(command);
        assert_eq!(world.refused(with_key("once", restarted(9))), expected, "after {name}");
    }
}

#[test]
fn disabled_user_cannot_retry() {
    let mut world = registered(World::new());
    world.key("unused", Owner::User(ALICE), false, false);
    world.ok(Command::SetUserDisabled { user: ALICE, disabled: true });
    let expected = world.refused(with_key("unused", registration(2)));
    assert_eq!(world.refused(with_key("once", restarted(9))), expected);
}

#[test]
fn retry_keeps_admin_changes() {
    let mut world = registered(World::new());
    world.ok(Command::SetTags { id: NODE, tags: tags(&["tag:given"]), policy_version: 0 });
    world.ok(Command::SetNodeApproval { id: NODE, approved: false });
    world.ok(Command::SetNodeExpiry { id: NODE, expiry: Expiry::At(world.now + Duration::from_secs(60)) });
    let before = world.get(NODE).clone();
    world.register("once", restarted(9));
    assert_eq!(world.get(NODE), &Node { node_key: NodeKey([9; 32]), version: world.state.index(), ..before });
}

#[test]
fn retry_does_not_approve_node() {
    let mut world = World::new();
    world.ok(Command::ReplicaUp(Replica { device_approval: true, ..replica(2, 1) }));
    let mut world = registered(world);
    assert_eq!(world.register("once", restarted(9)), NODE);
    assert!(world.get(NODE).awaits_approval);
}

#[test]
fn retry_changes_only_the_node_of_its_key() {
    let mut world = registered(World::new());
    world.key("bob", Owner::User(UserId(2)), false, false);
    let other = world.register("bob", restarted(7));
    assert_ne!(other, NODE);
    assert_eq!(world.register("once", restarted(8)), NODE);
    assert_eq!(world.register("bob", restarted(9)), other);
    assert_eq!([NODE, other].map(|id| world.get(id).node_key), [NodeKey([8; 32]), NodeKey([9; 32])]);
}

#[test]
fn existing_node_can_retry_its_new_login() {
    let mut world = registered(World::new());
    world.open(NODE, 1);
    world.ok(Command::SetNodeExpiry { id: NODE, expiry: Expiry::Now });
    world.key("second", Owner::User(ALICE), false, false);
    let late = world.update(NODE);
    world.register("second", restarted(7));
    // A request with the previous node key doesn't show that the response arrived.
    assert_eq!(world.report(vec![ClientReport::Update(late)]), [Err(Refused::NodeKeyUnknown)]);
    assert_eq!(world.refused(with_key("once", restarted(8))), Refused::AuthKeyUsed);
    assert_eq!(world.register("second", restarted(8)), NODE);
    world.open(NODE, 2);
    assert_eq!(world.refused(with_key("second", restarted(9))), Refused::AuthKeyUsed);
}

#[test]
fn login_with_same_node_key_allows_no_retry() {
    let mut world = registered(World::new());
    world.key("web", Owner::Tags(tags(&["tag:web"])), false, false);
    world.register("web", registration(1));
    for key in ["once", "web"] {
        assert_eq!(world.refused(with_key(key, restarted(9))), Refused::AuthKeyUsed, "{key}");
    }
}

#[test]
fn retry_survives_a_restart() {
    let mut world = registered(World::new());
    world.state = State::load(world.rows.clone()).expect("the stored rows should load");
    assert_eq!(world.register("once", restarted(9)), NODE);
}
