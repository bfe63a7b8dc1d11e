//! Revoked keys, notes and OAuth clients.

use super::*;

fn revoke(id: u64) -> Command {
    Command::RevokePreAuthKey { id: AuthKeyId(id) }
}

#[test]
fn revoked_key_is_rejected_then_deleted() {
    let mut world = World::new();
    world.key("ci", Owner::Tags(tags(&["tag:ci"])), true, false);
    let node = world.register("ci", registration(1));
    world.wait(60);
    world.ok(revoke(1));
    assert_eq!(world.refused(with_key("ci", registration(2))), Refused::AuthKeyRevoked);
    assert_eq!(world.refused(revoke(1)), Refused::AuthKeyNotFound, "a second revocation should not find the key");
    assert_eq!(world.register("ci", registration(1)), node, "a registered node should stay logged in");
    let key = world.state.pre_auth_key(AuthKeyId(1)).expect("a revoked key should remain visible");
    assert_eq!((key.revoked, key.expiration), (Some(world.now), Some(world.now)));

    let week = 7 * 24 * 60 * 60;
    world.wait(week - 1);
    world.tick();
    assert!(world.state.pre_auth_key(AuthKeyId(1)).is_some());
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(1)));
    world.wait(1);
    world.tick();
    assert!(world.state.pre_auth_key(AuthKeyId(1)).is_none());
    assert_eq!(world.get(node).auth_key, None);
}

#[test]
fn note_needs_valid_creator() {
    let key = |note: KeyNote| Command::CreatePreAuthKey {
        prefix: "ci".into(),
        hash: SecretHash::of("ci"),
        owner: Owner::Tags(tags(&["tag:ci"])),
        reusable: false,
        ephemeral: false,
        expiration: None,
        note,
        preapproved: false,
    };
    let by = |user: u64| KeyNote { creator: Some(UserId(user)), ..KeyNote::default() };

    let mut world = World::new();
    assert_eq!(world.refused(key(by(9))), Refused::UserNotFound);
    world.ok(key(by(1)));
    // The key belongs to its tags, so it survives the deletion of its creator.
    world.ok(Command::DeleteUser { id: UserId(1) });
    assert_eq!(world.state.pre_auth_keys().count(), 1);
}

#[test]
fn oauth_client_create_and_delete() {
    let mut world = World::new();
    let create = || Command::CreateOauthClient {
        id: "0123456789ab".into(),
        hash: SecretHash::of("s"),
        scopes: BTreeSet::from(["all".parse().expect("a scope")]),
        tags: tags(&["tag:ci"]),
        note: KeyNote::default(),
    };
    let delete = || Command::DeleteOauthClient { id: "0123456789ab".into() };
    assert_eq!(world.refused(delete()), Refused::OauthClientNotFound);
    world.ok(create());
    assert_eq!(world.state.oauth_client("0123456789ab").map(|client| client.created), Some(world.now));
    assert_eq!(world.refused(create()), Refused::KeyPrefixTaken);
    world.ok(delete());
    assert_eq!(world.state.oauth_clients().count(), 0);
}

#[test]
fn disposable_keys_are_deleted() {
    let hour = 60 * 60;
    let mut world = World::new();
    for (prefix, disposable) in [("used", true), ("unused", true), ("kept", false)] {
        let command = Command::CreatePreAuthKey {
            prefix: prefix.into(),
            hash: SecretHash::of(prefix),
            owner: Owner::Tags(tags(&["tag:ci"])),
            reusable: false,
            ephemeral: false,
            expiration: Some(world.now + Duration::from_secs(hour)),
            note: KeyNote { disposable, ..KeyNote::default() },
            preapproved: false,
        };

        world.ok(command);
    }
    let exists =
        |world: &World| ["used", "unused", "kept"].map(|key| world.state.pre_auth_key_by_prefix(key).is_some());
    let nodes = [world.register("used", registration(1)), world.register("kept", registration(2))];

    world.wait(hour + REVOKED_KEPT.as_secs() - 1);
    world.tick();
    assert_eq!(exists(&world), [true, true, true]);
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(1)));
    world.wait(1);
    world.tick();
    assert_eq!(exists(&world), [true, false, true]);
    assert_eq!(world.register("used", registration(1)), nodes[0], "a restarted node should stay logged in");

    for id in nodes {
        world.ok(Command::DeleteNode { id });
    }
    assert_eq!(exists(&world), [false, false, true]);
}

#[test]
fn session_without_issuer_ends_at_a_revocation_or_the_upgrade() {
    let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
    let start = |id: &str, issuer| {
        let (id, hash, kind) = (id.into(), SecretHash::of(id), ConsoleSessionKind::Browser);
        let (owner, created, expires) = ("alice".into(), Time::default(), Time(i64::MAX));
        let session = ConsoleSession { id, hash, kind, role: Role::Admin, owner, created, expires, issuer };
        Command::StartConsoleSession { session, link: None }
    };
    let sessions = |world: &World| world.state.console_sessions().map(|it| it.id.clone()).collect::<Vec<_>>();
    world.ok(start("new", Some(Issuer::Socket)));
    world.ok(start("old", None));
    world.tick();
    assert_eq!(sessions(&world), ["new", "old"]);

    let mut revoked = world.clone();
    let (prefix, hash, owner) = ("0123456789ab".into(), SecretHash::of("key"), String::new());
    revoked.ok(Command::CreateApiKey { prefix, hash, expiration: None, role: Role::Admin, owner, user: None });
    revoked.ok(Command::DeleteApiKey { id: ApiKeyId(1) });
    assert_eq!(sessions(&revoked), ["new"]);

    world.format = COMMAND_FORMAT;
    world.tick();
    assert_eq!(sessions(&world), ["new"]);
    assert_eq!(world.refused(start("old", None)), Refused::CredentialRevoked);
}

#[test]
fn supplied_key_is_added_only_once() {
    let mut world = World::new();
    let hash = SecretHash::of("supplied");
    let (prefix, owner) = (hash.supplied_prefix(), String::new());
    let create = Command::CreateApiKey { prefix, hash, expiration: None, role: Role::Admin, owner, user: None };
    assert!(!quorumscale_state::previous_release::understands(&create) && !world.state.has_had_api_key());
    world.ok(create.clone());
    world.ok(Command::DeleteApiKey { id: ApiKeyId(1) });
    assert_eq!(world.refused(create), Refused::from(quorumscale_state::Conflict::KeySupplied(hash.supplied_prefix())));
    assert!(world.state.has_had_api_key());
}
