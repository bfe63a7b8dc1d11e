//! Users from an identity provider.

use super::*;

fn profile(subject: &str, name: Option<&str>, email: Option<&str>) -> ProviderUser {
    ProviderUser {
        provider_id: format!("https://id.example.com/{subject}"),
        name: name.map(Into::into),
        display_name: "A Person".into(),
        email: email.map(Into::into),
        profile_pic_url: String::new(),
        shares_name: false,
    }
}

impl World {
    #[track_caller]
    fn put_user(&mut self, user: ProviderUser) -> User {
        match self.ok(Command::PutProviderUser(user)) {
            Done::User(user) => user,
            other => panic!("not a user: {other:?}"),
        }
    }
}

#[test]
fn identity_survives_profile_changes() {
    let mut world = World::new();
    let carol = world.put_user(profile("7", Some("carol"), Some("carol@example.com")));
    assert_eq!((&*carol.name, &*carol.provider, carol.created), ("carol", "oidc", world.now));
    assert_eq!(world.changes, [Change::UserChanged(carol.id)]);
    world.wait(60);
    let same = world.put_user(profile("7", Some("carol"), Some("carol@example.com")));
    assert_eq!((same, world.changes.len()), (carol.clone(), 0), "an unchanged profile should not be written");
    let renamed = world.put_user(profile("7", Some("carolyn"), Some("c@example.org")));
    let expected = User { name: "carolyn".into(), email: "c@example.org".into(), ..carol.clone() };
    assert_eq!(renamed, expected);
    let untrusted = world.put_user(profile("7", None, None));
    assert_eq!(untrusted, expected, "missing claims should keep the stored values");
    assert_eq!(world.state.user_by_provider_id("https://id.example.com/7").map(|user| user.id), Some(carol.id));
    assert_eq!(world.state.user_by_provider_id("https://id.example.com/"), None);
}

#[test]
fn name_or_email_never_merges_users() {
    let mut world = World::new();
    let alice = world.state.user_by_name("alice").expect("alice").clone();
    let other = world.put_user(profile("1", Some("alice"), Some("alice@example.com")));
    assert_ne!(other.id, alice.id);
    assert_eq!(other.name, "alice@example.com");
    assert_eq!(world.state.user_by_name("alice"), Some(&alice), "the local user should be unchanged");
    let third = world.put_user(profile("2", Some("alice@example.com"), Some("alice@example.com")));
    assert_eq!(third.name, format!("user-{}", third.id), "another user's email address should not become a name");
    let fourth = world.put_user(profile("3", Some("https://id.example.com/1"), None));
    assert_eq!(fourth.name, format!("user-{}", fourth.id));
    assert_eq!(world.state.users().count(), 5);
}

#[test]
fn provider_user_can_share_local_name() {
    let mut world = World::new();
    let local = world.state.user_by_name("alice").expect("alice").clone();
    let sharing = |user: ProviderUser| ProviderUser { shares_name: true, ..user };

    // A user who first logged in before names could be shared gets their preferred name at the next login.
    let before = world.put_user(profile("1", Some("alice"), Some("alice@example.com")));
    assert_eq!(before.name, "alice@example.com");
    let after = world.put_user(sharing(profile("1", Some("alice"), Some("alice@example.com"))));
    assert_eq!((after.id, &*after.name), (before.id, "alice"));
    assert_eq!(world.state.user_by_name("alice"), Some(&local), "the name should resolve to the local user");
    let older = world.put_user(profile("1", Some("alice"), Some("alice@example.com")));
    assert_eq!(older.name, "alice", "a login through an older replica should keep the name");
    let second = world.put_user(sharing(profile("2", Some("alice"), None)));
    assert_eq!(second.name, format!("user-{}", second.id), "two provider users should not share a name");
    let third = world.put_user(sharing(profile("3", Some("alice@example.com"), None)));
    assert_eq!(third.name, format!("user-{}", third.id), "another user's email address should not become a name");
    world.ok(Command::DeleteUser { id: local.id });
    assert_eq!(world.state.user_by_name("alice").map(|user| user.id), Some(after.id));
}

#[test]
fn invalid_provider_name_is_not_used() {
    let mut world = World::new();
    for (subject, name) in [("1", ""), ("2", "tagged-devices"), ("3", "a b"), ("4", "bob@")] {
        let user = world.put_user(profile(subject, Some(name), None));
        assert_eq!(user.name, format!("user-{}", user.id));
    }
    world.refused(Command::PutProviderUser(ProviderUser { provider_id: String::new(), ..profile("", None, None) }));
}

#[test]
fn deleted_user_needs_approval_and_gets_a_new_id() {
    let mut world = World::new();
    let before = world.put_user(profile("1", Some("carol"), None));
    world.ok(Command::DeleteUser { id: before.id });
    let after = world.put_user(profile("1", Some("carol"), None));
    assert!(after.id > before.id && after.name == "carol");
    let admission = quorumscale_state::people::admission::of(&world.state, after.id);
    assert_eq!(admission, Err(quorumscale_state::people::admission::Exclusion::AwaitingApproval));
}

#[test]
fn provider_expiry_is_the_default() {
    let mut world = World::new();
    let until = world.now + Duration::from_secs(600);
    let requested = world.now + Duration::from_secs(60);
    for (n, expiry, expected) in [(1, None, until), (2, Some(requested), requested), (3, Some(Time(1)), until)] {
        let login = PendingLogin { expiry, ..login(world.now, n, &n.to_string()) };
        world.ok(Command::StartLogin(login.clone()));
        let done = world.ok(Command::ApproveLogin {
            auth_id: login.id.clone(),
            user: UserId(1),
            owner: Owner::User(UserId(1)),
            method: RegisterMethod::Oidc,
            policy_version: 0,
            seed: 0,
            v4_pools: Vec::new(),
            provider_expiry: Some(until),
        });
        let Done::Node(id) = done else { panic!("not a node: {done:?}") };
        assert_eq!(world.get(id).expiry, Some(expected), "machine {n}");
        assert_eq!(world.get(id).register_method, RegisterMethod::Oidc);
    }
}

#[test]
fn address_has_one_provider_user() {
    let mut world = World::new();
    world.put_user(profile("1", Some("boss"), Some("boss@example.com")));
    assert_eq!(world.put_user(profile("2", Some("eve"), Some("BOSS@example.com"))).email, "");
    assert_eq!(world.put_user(profile("1", Some("boss"), Some("Boss@example.com"))).email, "Boss@example.com");
}
