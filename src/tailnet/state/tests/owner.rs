//! Transferring a node to a user.

use super::*;

const DAY: Duration = Duration::from_secs(86_400);
const BOB: UserId = UserId(2);

fn give_to_bob(id: NodeId) -> Command {
    Command::SetNodeOwner { id, user: BOB }
}

#[test]
fn changes_only_the_owner() {
    let mut world = World::with(Settings { node_expiry: DAY, ..settings() });
    let id = world.router(1, &["10.0.0.0/8"]);
    world.ok(Command::SetNodeApproval { id, approved: false });
    let before = world.get(id).clone();
    world.wait(60);
    let entry = world.audited(give_to_bob(id));
    assert_eq!(entry.as_deref(), Some("node.owner: now of user 2 (bob); before of user 1 (alice)"));
    assert_eq!(world.change_of(id), Some(record()));
    assert_eq!(*world.get(id), Node { owner: Owner::User(BOB), version: world.state.index(), ..before });
    assert_eq!(world.audited(give_to_bob(id)), None);
    world.ok(Command::DeleteUser { id: UserId(1) });
}

#[test]
fn attributes_are_cleared() {
    let mut world = World::new();
    let id = world.node(1);
    let setting = Some(PostureSetting { value: PostureValue::Number(1), expiry: None });
    let mut edit = PostureEdit::default();
    edit.nodes.entry(id).or_default().insert("custom:oncall".parse().unwrap(), setting);
    world.ok(Command::EditPostureAttributes { edit });
    world.ok(Command::SetNodeOwner { id, user: UserId(1) });
    assert_eq!(world.state.posture_attributes(id).count(), 1, "the owner has not changed");
    world.ok(give_to_bob(id));
    assert_eq!(world.state.posture_attributes(id).count(), 0);
}

#[test]
fn tagged_node_gets_an_expiry_and_stops_hosting() {
    let mut world = World::with(Settings { node_expiry: DAY, ..settings() });
    world.ok(services::put(services::WEB));
    let (host, expired) = (world.service_host(1), world.tagged_node(2));
    world.ok(Command::SetNodeExpiry { id: expired, expiry: Expiry::Now });
    world.ok(give_to_bob(host));
    world.ok(give_to_bob(expired));
    assert_eq!(world.get(host).expiry, Some(world.now + DAY));
    assert_eq!(world.state.service_hosts(services::WEB).count(), 0);
    assert_eq!(world.state.node_access(world.get(expired), world.now), NodeAccess::Expired);
}

#[test]
fn restart_with_the_old_key_keeps_the_transfer() {
    for owner in [Owner::User(UserId(1)), Owner::Tags(tags(&["tag:web"]))] {
        let mut world = World::with(Settings { node_expiry: DAY, ..settings() });
        world.key("old", owner, true, false);
        let id = world.register("old", registration(1));
        world.ok(give_to_bob(id));
        let before = world.get(id).clone();
        world.wait(60);
        assert_eq!(world.register("old", registration(1)), id);
        assert_eq!(*world.get(id), before);
    }
}

#[test]
fn former_owner_cannot_renew_the_node() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(give_to_bob(id));
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::Now });
    assert_eq!(world.refused(with_key("alice", registration(1))), Refused::NodeKeyOfOtherOwner);
    let other = world.register("alice", Registration { node_key: NodeKey([9; 32]), ..registration(1) });
    assert!(world.get(id).expired);
    assert!(world.refused(give_to_bob(other)).to_string().contains("bob already owns node 1"));
}

#[test]
fn needs_a_node_and_an_enabled_user() {
    let mut world = World::new();
    let id = world.node(1);
    assert_eq!(world.refused(give_to_bob(NodeId(9))), Refused::NodeNotFound);
    assert_eq!(world.refused(Command::SetNodeOwner { id, user: UserId::TAGGED_DEVICES }), Refused::UserNotFound);
    world.ok(Command::SetUserDisabled { user: BOB, disabled: true });
    assert!(world.refused(give_to_bob(id)).to_string().contains("bob is disabled"));
}
