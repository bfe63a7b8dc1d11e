//! Tests of custom posture attributes.

use super::*;
use serde_json::json;

fn setting(value: i64, expiry: Option<Time>) -> Option<PostureSetting> {
    Some(PostureSetting { value: PostureValue::Number(value), expiry })
}

fn edit(changes: &[(NodeId, &str, Option<PostureSetting>)]) -> PostureEdit {
    let mut edit = PostureEdit::default();
    for (node, name, setting) in changes {
        edit.nodes.entry(*node).or_default().insert(name.parse().expect("a name"), setting.clone());
    }
    edit
}

fn command(changes: &[(NodeId, &str, Option<PostureSetting>)]) -> Command {
    Command::EditPostureAttributes { edit: edit(changes) }
}

fn names(world: &World, node: NodeId) -> Vec<&str> {
    world.state.posture_attributes(node).map(|(name, _)| name.as_str()).collect()
}

#[test]
fn names_and_values_are_validated() {
    assert!("custom:Team_1:a".parse::<PostureName>().is_ok());
    for name in ["oncall", "node:os", "Custom:a", "custom:", "custom:a b", &format!("custom:{}", "a".repeat(122))] {
        assert!(name.parse::<PostureName>().is_err(), "{name}");
    }
    assert_eq!(PostureValue::try_from(json!(-87.0)), Ok(PostureValue::Number(-87)));
    assert_eq!(PostureValue::try_from(json!((1u64 << 53) - 1)), Ok(PostureValue::Number(PostureValue::MAX_NUMBER)));
    for value in [json!(1.5), json!(1u64 << 53), json!("a\n"), json!("é"), json!("a".repeat(129)), json!([1])] {
        assert!(PostureValue::try_from(value.clone()).is_err(), "{value}");
    }
}

#[test]
fn attributes_expire_one_by_one() {
    let mut world = World::new();
    let (node, start) = (world.node(1), world.now);
    let after = |seconds| Some(start + Duration::from_secs(seconds));
    world.ok(command(&[
        (node, "custom:a", setting(1, after(10))),
        (node, "custom:b", setting(1, after(20))),
        (node, "custom:c", setting(1, None)),
    ]));
    assert_eq!(world.changes, [Change::PostureChanged(node)]);
    // A new leader or a restored backup has only the rows.
    world.state = State::load(world.rows.clone()).expect("the rows should load");
    assert_eq!(world.state.next_due(), after(10));
    world.wait(9);
    world.tick();
    assert_eq!(world.changes, []);
    world.wait(1);
    world.tick();
    assert_eq!(world.changes, [Change::PostureChanged(node)]);
    assert_eq!((names(&world, node), world.state.next_due()), (vec!["custom:b", "custom:c"], after(20)));

    world.ok(command(&[(node, "custom:b", setting(1, None))]));
    world.wait(10);
    world.tick();
    assert_eq!(names(&world, node), ["custom:b", "custom:c"], "setting an attribute should replace its expiry");
}

#[test]
fn invalid_edit_changes_no_node() {
    let mut world = World::new();
    let (a, b) = (world.node(1), world.node(2));
    let valid = (a, "custom:a", setting(1, None));
    assert_eq!(world.refused(command(&[valid.clone(), (NodeId(9), "custom:a", None)])), Refused::NodeNotFound);
    let past = command(&[valid.clone(), (b, "custom:a", setting(1, Some(world.now)))]);
    assert!(world.refused(past).to_string().contains("in the past"));
    let many: Vec<_> = (0..=MAX_POSTURE_ATTRIBUTES).map(|n| format!("custom:n{n}")).collect();
    let many: Vec<_> = many.iter().map(|name| (b, name.as_str(), setting(1, None))).chain([valid.clone()]).collect();
    assert!(world.refused(command(&many)).to_string().contains("the limit is 64"));
    let stale = PostureEdit { policy_version: 1, ..edit(&[valid]) };
    assert_eq!(world.refused(Command::EditPostureAttributes { edit: stale }), Refused::Stale);
    assert!(names(&world, a).is_empty());
}

#[test]
fn node_needs_its_key_and_access() {
    let mut world = World::new();
    let id = world.node(1);
    let by = |key| Command::EditPostureAttributes {
        edit: PostureEdit { by_node: Some(NodeKey([key; 32])), ..edit(&[(id, "custom:a", setting(1, None))]) },
    };
    assert_eq!(world.refused(by(2)), Refused::NodeKeyUnknown);
    world.ok(by(1));
    assert!(world.state.posture_attribute(id, "custom:a").expect("an attribute").set_by_node);
    world.ok(Command::SetNodeApproval { id, approved: false });
    assert_eq!(world.refused(by(1)), Refused::CredentialRevoked);
}

#[test]
fn login_as_another_owner_clears_attributes() {
    let mut world = World::new();
    let id = world.node(1);
    let set = command(&[(id, "custom:a", setting(1, None))]);
    world.ok(set.clone());
    let with_node_key = |key| Registration { node_key: NodeKey([key; 32]), ..registration(1) };
    assert_eq!(world.register("alice", with_node_key(7)), id);
    assert_eq!(names(&world, id), ["custom:a"]);

    world.key("tagged", Owner::Tags(tags(&["tag:web"])), true, false);
    assert_eq!(world.register("tagged", with_node_key(8)), id);
    assert!(names(&world, id).is_empty());

    world.ok(set);
    world.ok(Command::SetTags { id, tags: tags(&["tag:db"]), policy_version: 0 });
    assert_eq!(names(&world, id), ["custom:a"], "an admin's change of tags should keep the attributes");
    world.ok(Command::DeleteNode { id });
    assert!(names(&world, id).is_empty());
}

#[test]
fn only_changes_are_audited() {
    let mut world = World::new();
    let (a, b) = (world.node(1), world.node(2));
    let mut audited = |changes: &[(NodeId, &str, Option<PostureSetting>)]| {
        world.wait(1);
        let edit = PostureEdit { comment: "INC-7".into(), ..edit(changes) };
        let proposal = world.proposal(Command::EditPostureAttributes { edit });
        world.apply(&Proposal { origin: Some(Origin::new("carol", "socket")), ..proposal }).expect("a valid edit");
        let entry = world.state.audit().find(|entry| entry.id == world.state.index());
        entry.map(|entry| format!("{} | {} | {}", entry.action, entry.subject, entry.detail))
    };
    let grant = [(a, "custom:a", setting(1, Some(Time(1_800_000_000_000))))];
    assert_eq!(
        audited(&grant).as_deref(),
        Some("node.attributes | node 1 (host-1) | custom:a = 1 until 2027-01-15T08:00:00Z; comment: INC-7")
    );
    assert_eq!(audited(&grant), None);
    assert_eq!(audited(&[(b, "custom:a", None)]), None);
    assert_eq!(
        audited(&[(a, "custom:a", None), (b, "custom:b", setting(2, None))]).as_deref(),
        Some("node.attributes | 2 nodes: 1, 2 | custom:a deleted, custom:b = 2; comment: INC-7")
    );
}
