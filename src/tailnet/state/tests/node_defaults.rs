//! Undoing an admin's choice of a node's key expiry or name.

use super::*;

const DAY: Duration = Duration::from_secs(86_400);

fn disable(id: NodeId) -> Command {
    Command::SetNodeExpiry { id, expiry: Expiry::Never }
}

fn world_with_expiry() -> World {
    World::with(Settings { node_expiry: DAY, ..settings() })
}

#[test]
fn enabling_restores_the_earlier_expiry() {
    let mut world = world_with_expiry();
    let id = world.node(1);
    let expiry = world.now + 3 * DAY;
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::At(expiry) });
    world.ok(disable(id));
    world.ok(disable(id));
    assert_eq!((world.get(id).expiry, world.get(id).nominal_expiry()), (None, Some(expiry)));
    for _ in 0..2 {
        world.wait(60);
        world.ok(Command::EnableNodeExpiry { id });
        let node = world.get(id);
        assert_eq!((node.expiry, node.expiry_set_by_admin, node.expiry_switch), (Some(expiry), true, None));
    }
}

#[test]
fn restored_expiry_may_have_passed() {
    let mut world = world_with_expiry();
    let id = world.node(1);
    world.ok(disable(id));
    world.wait(2 * DAY.as_secs());
    world.tick();
    assert!(!world.get(id).expired);
    world.ok(Command::EnableNodeExpiry { id });
    assert!(world.get(id).expired);
}

#[test]
fn login_discards_the_earlier_expiry() {
    let mut world = World::with(Settings { node_expiry: Duration::ZERO, ..settings() });
    let id = world.node(1);
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::Now });
    world.ok(disable(id));
    assert_eq!(world.register("alice", Registration { node_key: NodeKey([9; 32]), ..registration(1) }), id);
    world.ok(Command::EnableNodeExpiry { id });
    assert_eq!(world.get(id).expiry, None);
    assert!(!world.state.is_expiry_disabled(world.get(id)));
}

#[test]
fn expiry_that_an_earlier_format_disabled_can_be_enabled() {
    let (mut world, id) = (World::from_fixture("9-disabled-expiry"), NodeId(1));
    assert_eq!(world.get(id).expiry_switch, None);

    world.wait(60);
    world.ok(Command::EnableNodeExpiry { id });
    assert_eq!(world.get(id).expiry, Some(world.now + DAY));
}

#[test]
fn reset_name_follows_the_host_name() {
    let mut world = World::new();
    let (id, other) = (world.node(1), world.node(2));
    let rename = |id, name: &str| Command::RenameNode { id, given_name: name.into() };
    for (name, name_of_other, expected) in [
        ("desk", "other", "host-1"),
        ("host-1", "other", "host-1"),
        ("host-1-7", "other", "host-1"),
        ("desk", "host-1", "host-1-1"),
        ("host-1-1", "host-1", "host-1-1"),
    ] {
        world.ok(rename(id, name));
        world.ok(rename(other, name_of_other));
        world.ok(Command::ResetNodeName { id });
        assert_eq!((world.get(id).given_name.as_str(), world.get(id).renamed), (expected, false), "{name}");
    }
    world.report(vec![ClientReport::Update(NodeUpdate { hostinfo: Some(hostinfo("new")), ..world.update(id) })]);
    assert_eq!(world.get(id).given_name, "new");
    assert_eq!(world.refused(Command::ResetNodeName { id: NodeId(9) }), Refused::NodeNotFound);
}
