//! The use count of auth keys.

use super::*;

fn uses(world: &World, prefix: &str) -> Option<u64> {
    world.state.auth_key_uses(world.state.pre_auth_key_by_prefix(prefix).expect("the key should exist"))
}

#[test]
fn counts_each_node_once() {
    let mut world = World::new();
    world.key("once", Owner::User(UserId(1)), false, false);
    assert_eq!(uses(&world, "once"), Some(0));
    world.register("once", registration(1));
    let id = world.node(2);
    world.ok(Command::DeleteNode { id });
    for node_key in [8, 9] {
        world.register("alice", Registration { node_key: NodeKey([node_key; 32]), ..registration(1) });
    }
    assert_eq!((uses(&world, "once"), uses(&world, "alice")), (Some(1), Some(2)));
    world.ok(Command::DeleteUserWithNodes { id: UserId(1) });
    assert!(keys_in(&world.state, "auth_key_uses").is_empty());
}

#[test]
fn keys_from_before_the_upgrade_have_no_count() {
    let mut world = World::from_fixture("9-used-auth-key");
    world.node(2);
    assert_eq!((uses(&world, "alice"), world.state.auth_key_node_count(AuthKeyId(1))), (None, 2));
    assert!(keys_in(&world.state, "auth_key_uses").is_empty());
}
