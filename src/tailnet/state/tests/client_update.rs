//! Tests of the record of client updates.

use super::*;

#[test]
fn update_runs_until_the_version_changes_or_ten_minutes_pass() {
    let mut world = World::new();
    let id = world.node(1);
    let mut node = Node::clone(world.state.node(id).unwrap());
    let command = Command::RecordClientUpdate { id, from_version: node.hostinfo.ipn_version.clone() };
    assert!(!world.state.is_updating_client(&node, world.state.clock()));
    world.ok(command.clone());
    let after = |seconds| world.state.clock() + std::time::Duration::from_secs(seconds);
    assert!(world.state.is_updating_client(&node, after(599)));
    assert!(!world.state.is_updating_client(&node, after(600)));
    node.hostinfo.ipn_version = "1.999.0".into();
    assert!(!world.state.is_updating_client(&node, after(0)));

    world.ok(Command::DeleteNode { id });
    assert!(keys_in(&world.state, "client_updates").is_empty());
    assert_eq!(world.refused(command), Refused::NodeNotFound);
}
