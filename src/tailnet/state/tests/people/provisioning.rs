use super::*;
use crate::lifecycle::{ACME, acme, host, write};
use quorumscale_state::tailnets::{PackedTailnet, TailnetEdit};
use quorumscale_state::trash::TrashEdit;

fn connected() -> World {
    connect(World::new())
}

fn connect(mut world: World) -> World {
    let (token, issuer) = (Some(SecretHash::of("token")), "https://id.example.com".to_owned());
    let directory = Directory { token, issuer, link_by: LinkBy::Email, creator: None, is_confined: false };
    edit(&mut world, PeopleEdit::Directory(DirectoryEdit::Connect("example.com".into(), directory))).unwrap();
    world
}

/// Creates or updates the only provisioned user.
fn put_carol(world: &mut World, is_active: bool) -> UserId {
    let carol =
        |world: &World| directory::users(&world.state, "example.com").next().map(|(id, it)| (id, (it.id, it.version)));
    let (replaces, attributes) = (carol(world).map(|(_, version)| version), format!(r#"{{"active":{is_active}}}"#));
    let revision = Revision { replaces, attributes, name: "carol".into(), external_id: String::new() };
    let profile = Profile { display_name: String::new(), email: "carol@example.com".into(), is_active };
    let (token, change) = (SecretHash::of("token"), Box::new(Provision::PutUser(revision, profile)));
    edit(world, PeopleEdit::Directory(DirectoryEdit::Provision { token, change })).unwrap();
    carol(world).unwrap().0
}

#[test]
fn reactivation_does_not_override_an_end_date() {
    let mut world = connected();
    let carol = put_carol(&mut world, false);
    set_end_date(&mut world, carol, 60);
    advance(&mut world, 60);
    put_carol(&mut world, true);
    assert!(is_disabled(&world, carol));
}

#[test]
fn reactivation_does_not_override_an_admin_who_disabled_the_user_later() {
    for decisions in [vec![true], vec![false, true]] {
        let mut world = connected();
        let user = put_carol(&mut world, false);
        for disabled in decisions {
            world.ok(Command::SetUserDisabled { user, disabled });
        }
        put_carol(&mut world, true);
        assert!(is_disabled(&world, user));
    }
}

#[test]
fn provisioning_decides_about_a_user_who_is_waiting_for_approval() {
    for is_active in [true, false] {
        let mut world = connected();
        edit(&mut world, PeopleEdit::RequireApproval(true)).unwrap();
        let carol = log_in(&mut world, "1", "carol", "carol@example.com").id;
        assert_eq!(put_carol(&mut world, is_active), carol);
        assert_eq!((is_disabled(&world, carol), person(&world.state, carol).needs_approval), (!is_active, false));
        put_carol(&mut world, true);
        assert!(!is_disabled(&world, carol));
    }
}

#[test]
fn login_is_linked_by_issuer_and_address_but_not_by_name() {
    let mut world = connected();
    let carol = put_carol(&mut world, true);
    assert_ne!(log_in(&mut world, "1", "carol", "mallory@example.com").id, carol);
    assert_eq!(log_in(&mut world, "2", "c", "Carol@example.com").id, carol);

    let mut world = connected();
    let carol = put_carol(&mut world, true);
    assert_ne!(log_in(&mut world, "other-realm/2", "c", "carol@example.com").id, carol);
}

#[test]
fn audit_log_names_changes_and_omits_repeated_requests() {
    let mut world = connected();
    for is_active in [true, true, false, false, true] {
        put_carol(&mut world, is_active);
    }
    let entries = world.state.audit().filter(|entry| entry.action == "scim.update");
    assert_eq!(entries.map(|entry| entry.detail).collect::<Vec<_>>(), ["reactivated", "deactivated", "added"]);
}

/// Creates a group, or replaces the one named `old`.
fn put_group(world: &mut World, old: Option<&str>, name: &str, members: &[u64]) {
    try_put_group(world, old, name, members).unwrap();
}

fn try_put_group(world: &mut World, old: Option<&str>, name: &str, members: &[u64]) -> Outcome {
    let old = directory::groups(&world.state, "example.com").find(|group| Some(group.name.as_str()) == old);
    let replaces = old.map(|group| (group.id, group.version));
    let revision = Revision { replaces, attributes: String::new(), name: name.into(), external_id: String::new() };
    let change = Box::new(Provision::PutGroup(revision, members.iter().copied().collect()));
    edit(world, PeopleEdit::Directory(DirectoryEdit::Provision { token: SecretHash::of("token"), change }))
}

#[test]
fn memberships_are_limited_after_the_upgrade() {
    let [a, b] = ["a", "b"].map(|letter| letter.repeat(8192 - "group:@example.com".len()));
    let members: Vec<u64> = (1000..).take(2049).collect();
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        let mut world = connect(World::with_format(settings(), format));
        put_group(&mut world, None, &a, &members[1..]);
        put_group(&mut world, None, &b, &members[1..]);
        let growth = try_put_group(&mut world, Some(&b), &b, &members);
        if format == COMMAND_FORMAT {
            assert_refused(growth, "limited to 32 MiB");
        } else {
            growth.unwrap();
        }
        put_group(&mut world, Some(&a), &a, &members[2..]);
        put_group(&mut world, Some(&b), &b, &members);
    }
}

#[test]
fn restored_user_counts_toward_the_limit_on_memberships() {
    let [a, b] = ["a", "b"].map(|letter| letter.repeat(8192 - "group:@example.com".len()));
    let members: Vec<u64> = (1000..).take(4096).collect();
    let mut world = connected();
    let carol = put_carol(&mut world, true);
    let member = directory::user(&world.state, carol).unwrap().id;
    put_group(&mut world, None, &a, &[member]);
    world.ok(Command::DeleteUser { id: carol });
    put_group(&mut world, None, &b, &members);
    let restore = || Command::Trash(TrashEdit::Restore(vec![format!("user:{carol}")]));
    assert_refused(world.edit(restore()), "limited to 32 MiB");
    assert!(world.state.user(carol).is_none());
    put_group(&mut world, Some(&b), &b, &members[1..]);
    world.ok(restore());
    assert_eq!(world.state.user(carol).unwrap().access.groups.len(), 1);
}

/// Provisions users, and returns their IDs and those of their resources.
fn add_members(world: &mut World, count: usize) -> (Vec<UserId>, Vec<u64>) {
    for name in (0..count).map(|number| format!("member{number}")) {
        let revision = Revision { replaces: None, attributes: String::new(), name, external_id: String::new() };
        let profile = Profile { display_name: String::new(), email: String::new(), is_active: true };
        let (token, change) = (SecretHash::of("token"), Box::new(Provision::PutUser(revision, profile)));
        edit(world, PeopleEdit::Directory(DirectoryEdit::Provision { token, change })).unwrap();
    }
    directory::users(&world.state, "example.com").map(|(id, it)| (id, it.id)).unzip()
}

#[test]
fn oversized_audit_entry_does_not_shorten_earlier_ones() {
    let mut world = connected();
    let (users, members) = add_members(&mut world, 70);
    put_group(&mut world, None, "small", &members);
    let earlier = world.state.index();
    assert!(!world.state.audit_changes(earlier).is_empty());
    put_group(&mut world, None, &"a".repeat(256 << 10), &members);
    assert!(world.state.audit_facts(world.state.index()).unwrap().changes.is_empty());
    assert!(!world.state.audit_changes(earlier).is_empty());
    assert!(users.iter().all(|id| world.state.user(*id).unwrap().access.groups.len() == 2));
}

#[test]
fn users_who_are_restored_together_rejoin_their_own_groups() {
    let mut world = connected();
    let (users, members) = add_members(&mut world, 3);
    put_group(&mut world, None, "all", &members);
    put_group(&mut world, None, "some", &members[1..]);
    let memberships = |world: &World| {
        let of_groups: Vec<_> = directory::groups(&world.state, "example.com").map(|it| it.content.clone()).collect();
        let of_users: Vec<_> = users.iter().map(|id| world.state.user(*id).unwrap().access.groups.clone()).collect();
        (of_groups, of_users)
    };
    let before = memberships(&world);
    for &id in &users[..2] {
        world.ok(Command::DeleteUser { id });
    }
    assert!(directory::groups(&world.state, "example.com").all(|group| group.content.len() == 1));
    world.ok(Command::Trash(TrashEdit::Restore(users[..2].iter().map(|id| format!("user:{id}")).collect())));
    assert_eq!(memberships(&world), before);
}

#[test]
fn import_cannot_grow_memberships_beyond_the_limit() {
    let mut old = World::with_format(settings(), PREVIOUS_FORMAT);
    host(&mut old);
    let name = "a".repeat(8192);
    let revision = Revision { replaces: None, attributes: String::new(), name, external_id: String::new() };
    let change = Box::new(Provision::PutGroup(revision, (1000..).take(4096).collect()));
    let provision = DirectoryEdit::Provision { token: SecretHash::of("t"), change };
    write(&mut old, ACME, Command::People(PeopleEdit::Directory(provision))).unwrap();
    let content = PackedTailnet::of(acme(&old));
    let import = |world: &mut World| {
        let edit =
            TailnetEdit::Import { content: content.clone(), sealed_key: String::new(), name: None, replace: true };
        write(world, TailnetId::DEFAULT, Command::Tailnet(edit))
    };
    assert_refused(import(&mut World::new()), "limited to 32 MiB");
    old.format = COMMAND_FORMAT;
    write(&mut old, TailnetId::DEFAULT, Command::Tick).unwrap();
    import(&mut old).unwrap();
}

#[test]
fn group_edit_audits_only_the_difference_after_the_upgrade() {
    let [a, b, c] = ["a", "b", "c"].map(|name| format!("group:{name}@example.com"));
    for (format, expected) in [
        (PREVIOUS_FORMAT, serde_json::json!([["groups", [a, b], [a, c]]])),
        (COMMAND_FORMAT, serde_json::json!([["scimGroups", [b], [c]]])),
    ] {
        let mut world = connect(World::with_format(settings(), format));
        let carol = put_carol(&mut world, true);
        let member = directory::user(&world.state, carol).unwrap().id;
        put_group(&mut world, None, "a", &[member]);
        put_group(&mut world, None, "b", &[member]);
        put_group(&mut world, Some("b"), "c", &[member]);
        let changes = world.state.audit_changes(world.state.index()).into_iter();
        let own = changes.filter(|change| change.target == quorumscale_state::AuditTarget::User(carol));
        let own: Vec<_> = own.map(|change| (change.field, change.before, change.after)).collect();
        assert_eq!(serde_json::json!(own), expected);
        assert!(world.state.user(carol).unwrap().access.groups.iter().eq([&a, &c]));
    }
}

#[test]
fn member_keeps_a_policy_name_that_two_groups_share() {
    let mut world = connected();
    let carol = put_carol(&mut world, true);
    let member = directory::user(&world.state, carol).unwrap().id;
    // Only the conversion of a whole word yields a final sigma.
    let names = ["ΑΣ", "ας"];
    for name in names {
        put_group(&mut world, None, name, &[member]);
    }
    for (name, remaining) in names.into_iter().zip([1, 0]) {
        put_group(&mut world, Some(name), name, &[]);
        assert_eq!(world.state.user(carol).unwrap().access.groups.len(), remaining);
    }
}

#[test]
fn lookups_follow_a_renamed_user() {
    let put = |world: &mut World, replaces: Option<(u64, u64)>, name: &str| {
        let revision = Revision { replaces, attributes: String::new(), name: name.into(), external_id: String::new() };
        let profile = Profile { display_name: String::new(), email: name.into(), is_active: true };
        let (token, change) = (SecretHash::of("token"), Box::new(Provision::PutUser(revision, profile)));
        edit(world, PeopleEdit::Directory(DirectoryEdit::Provision { token, change }))
    };
    for restarts in [false, true] {
        let mut world = connected();
        let Ok(Done::Provisioned(id)) = put(&mut world, None, "Carol@example.com") else { panic!("not created") };
        let version = directory::user_by_id(&world.state, "example.com", id).unwrap().1.version;
        put(&mut world, Some((id, version)), "Dana@example.com").unwrap();
        if restarts {
            world.state = State::load(world.rows.clone()).unwrap();
        }
        assert!(directory::user_by_id(&world.state, "example.org", id).is_none());
        assert!(put(&mut world, None, "dana@EXAMPLE.com").is_err());
        assert!(world.run(create_user("dana@example.com")).is_err());
        put(&mut world, None, "carol@example.com").unwrap();
        assert!(world.state.user_by_name("carol@example.com").is_some());
    }
}
