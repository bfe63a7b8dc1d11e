//! Tests that importing a tailnet gives back no access that was taken away since the export.

use super::unknown_creators::{
    NOTICE, deadlines, disable, host_from_socket, hosted_key_works, new_key, set_access, store_rows, with_admin_bob,
};
use super::*;
use crate::lifecycle::{ACME, acme, host, write};
use quorumscale_state::people::accounts::{AccountEdit, MethodChange, Proof, SecondFactor, Totp};
use quorumscale_state::tailnets::transfer::Terms;
use quorumscale_state::tailnets::{PackedTailnet, TailnetEdit};

fn replace_with(world: &mut World, content: PackedTailnet) {
    let import = TailnetEdit::Import { content, sealed_key: String::new(), name: None, replace: true };
    write(world, TailnetId::DEFAULT, Command::Tailnet(import)).unwrap();
}

fn write_audited(world: &mut World, command: Command) {
    let mut proposal = world.proposal(Envelope { tailnet: ACME, ..command.into() });
    proposal.origin = Some(Origin::new("root", "socket"));
    world.wait(1);
    world.state.apply(world.state.index() + 1, &proposal).outcome.unwrap();
}

#[test]
fn older_export_keeps_the_notice_of_the_sockets_secrets() {
    let mut world = with_admin_bob(COMMAND_FORMAT);
    host_from_socket(&mut world);
    let content = PackedTailnet::of(acme(&world));
    write(&mut world, TailnetId::DEFAULT, disable(BOB, true)).unwrap();
    let before = deadlines(acme(&world));
    replace_with(&mut world, content);
    assert_eq!((before.len(), deadlines(acme(&world))), (2, before));
    assert!(acme(&world).console_session("root").is_none());
}

#[test]
fn older_export_brings_back_no_secret_from_the_socket_without_notice() {
    let endings: [fn(&mut World); 4] = [
        |_| {},
        |world| _ = write(world, ACME, Command::DeleteApiKey { id: ApiKeyId(1) }).unwrap(),
        |world| {
            let (credential, prefix, hash) = ("api-key:1".into(), "new".into(), SecretHash::of("new"));
            let adoption = suspension::Adoption { credential, prefix, hash, nodes: Default::default() };
            write(world, ACME, Command::People(PeopleEdit::Adopt(adoption))).unwrap();
        },
        |world| {
            let purge = quorumscale_state::trash::TrashEdit::Empty;
            let delete = TailnetEdit::Delete { id: ACME, by: String::new() };
            for command in [Command::Tailnet(delete), Command::Trash(purge)] {
                write(world, TailnetId::DEFAULT, command).unwrap();
            }
        },
    ];
    for (number, end) in endings.into_iter().enumerate() {
        for has_left in [false, true] {
            let mut world = with_admin_bob(COMMAND_FORMAT);
            host_from_socket(&mut world);
            let content = PackedTailnet::of(acme(&world));
            write(&mut world, TailnetId::DEFAULT, disable(BOB, has_left)).unwrap();
            end(&mut world);
            replace_with(&mut world, content);
            assert_eq!(hosted_key_works(&world), [0, 3].contains(&number), "ending {number}");
            store_rows(&mut world);
            advance(&mut world, NOTICE + HOUR);
            assert_eq!(hosted_key_works(&world), !has_left && [0, 3].contains(&number), "ending {number}, {has_left}");
        }
    }
}

fn adopt_hosted(credential: &str) -> Command {
    let (credential, prefix, hash) = (credential.into(), "new".into(), SecretHash::of("new"));
    Command::People(PeopleEdit::Adopt(suspension::Adoption { credential, prefix, hash, nodes: Default::default() }))
}

#[test]
fn older_export_suspends_what_was_revoked_since_until_it_is_adopted() {
    let endings = [
        ("api-key:1", Command::ExpireApiKey { id: ApiKeyId(1) }),
        ("api-key:1", Command::DeleteApiKey { id: ApiKeyId(1) }),
        ("auth-key:1", Command::ExpirePreAuthKey { id: AuthKeyId(1) }),
        ("auth-key:1", Command::RevokePreAuthKey { id: AuthKeyId(1) }),
        ("oauth-client:k", Command::DeleteOauthClient { id: "k".into() }),
        ("oauth-client:k", adopt_hosted("oauth-client:k")),
        ("scim-token:a.test", adopt_hosted("scim-token:a.test")),
    ];
    let suspended = |world: &World| -> Vec<String> {
        let all = suspension::orphans(acme(world)).into_iter().map(|it| it.asset.id);
        all.filter(|id| suspension::is_suspended(acme(world), id)).map(|id| id.to_string()).collect()
    };
    for (credential, ending) in endings {
        let mut world = World::new();
        host_from_socket(&mut world);
        let Ok(Done::User(carol)) = write(&mut world, ACME, create_user("carol")) else { panic!("not a user") };
        let (hash, (scopes, tags, note)) = (SecretHash::of("secret"), Default::default());
        write(&mut world, ACME, Command::CreateOauthClient { id: "k".into(), hash, scopes, tags, note }).unwrap();
        let auth_key = Command::CreatePreAuthKey {
            prefix: "join".into(),
            hash,
            owner: Owner::User(carol.id),
            reusable: true,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        write(&mut world, ACME, auth_key).unwrap();
        let content = PackedTailnet::of(acme(&world));
        write(&mut world, ACME, ending).unwrap();
        write(&mut world, ACME, Command::EndConsoleSession { id: "root".into() }).unwrap();
        // The second import replaces a state that has the old secret again.
        for _ in 0..2 {
            replace_with(&mut world, content.clone());
            assert_eq!(suspended(&world), [credential]);
            assert_eq!(hosted_key_works(&world), credential != "api-key:1");
            assert!(acme(&world).console_session("root").is_none());
        }
        write(&mut world, ACME, adopt_hosted(credential)).unwrap();
        assert!(suspended(&world).is_empty(), "{credential}");
    }
}

#[test]
fn older_export_keeps_even_the_last_admin_disabled() {
    for is_deleted in [false, true] {
        let mut world = World::new();
        host(&mut world);
        let Ok(Done::User(carol)) = write(&mut world, ACME, create_user("carol")) else { panic!("not a user") };
        write(&mut world, ACME, set_access(carol.id, Role::Admin)).unwrap();
        let content = PackedTailnet::of(acme(&world));
        write(&mut world, ACME, disable(carol.id, true)).unwrap();
        if is_deleted {
            write(&mut world, ACME, Command::DeleteUser { id: carol.id }).unwrap();
        }
        replace_with(&mut world, content);
        assert_eq!(admission::of(acme(&world), carol.id), Err(admission::Exclusion::Admin));
        write(&mut world, ACME, disable(carol.id, false)).unwrap();
        assert_eq!(admission::of(acme(&world), carol.id), Ok(Role::Admin));
    }
}

fn set_password(text: &str) -> Vec<MethodChange> {
    vec![MethodChange::SetPassword(text.into())]
}

fn account(edit: AccountEdit) -> Command {
    Command::People(PeopleEdit::Account(edit.into()))
}

fn session(world: &World, user: UserId, name: &str) -> ConsoleSession {
    ConsoleSession {
        id: name.into(),
        hash: SecretHash::of("secret"),
        kind: ConsoleSessionKind::Member(user),
        role: Role::Auditor,
        owner: name.into(),
        created: world.now,
        expires: world.now + Duration::from_secs(HOUR),
        issuer: None,
    }
}

/// Adds an admin with a password to the hosted tailnet.
fn add_admin(world: &mut World, name: &str) -> UserId {
    write(world, ACME, super::under_notice::invitation(name, None, false)).unwrap();
    let user = acme(world).user_by_name(name).unwrap().id;
    let session = session(world, user, name);
    let create = AccountEdit::Create { invite: name.into(), methods: set_password("old"), session };
    for command in [account(create), set_access(user, Role::Admin)] {
        write(world, ACME, command).unwrap();
    }
    user
}

#[test]
fn import_does_not_take_away_the_last_admin() {
    for restores_carol in [true, false] {
        let mut world = World::new();
        host(&mut world);
        let [carol, dan] = ["carol", "dan"].map(|name| add_admin(&mut world, name));
        write(&mut world, ACME, set_access(dan, Role::Member)).unwrap();
        let content = PackedTailnet::of(acme(&world));
        for command in [set_access(dan, Role::Admin), set_access(carol, Role::Member)] {
            write(&mut world, ACME, command).unwrap();
        }
        let import =
            TailnetEdit::Import { content: content.clone(), sealed_key: String::new(), name: None, replace: true };
        assert_refused(write(&mut world, TailnetId::DEFAULT, Command::Tailnet(import)), "disable dan");
        assert_eq!(admission::of(acme(&world), dan), Ok(Role::Admin));

        let remedy = if restores_carol { set_access(carol, Role::Admin) } else { disable(dan, true) };
        write(&mut world, ACME, remedy).unwrap();
        replace_with(&mut world, content);
        assert_eq!(admission::of(acme(&world), carol) == Ok(Role::Admin), restores_carol);
    }
}

#[test]
fn older_export_gives_no_user_their_former_access() {
    for expected in [
        "carol: auditor instead of admin (to restore it, run \"quorumscale --tailnet acme users set-role --id ID admin\")",
        "carol: keeps the newer sign-in methods",
        "carol: not in group:oncall",
        "carol: disabled; not in group:oncall; needs an invitation to sign in",
    ] {
        let mut world = World::new();
        host(&mut world);
        let user = add_admin(&mut world, "carol");
        let grant =
            AccessEdit::Grant { user, group: "group:oncall".into(), duration: Duration::from_secs(YEAR), by: None };
        write(&mut world, ACME, Command::People(PeopleEdit::Access(grant))).unwrap();
        let (exported, content) = (acme(&world).clone(), PackedTailnet::of(acme(&world)));
        let change = if expected.contains("auditor") {
            set_access(user, Role::Auditor)
        } else if expected.contains("newer") {
            account(AccountEdit::Change { user, changes: set_password("new"), session: String::new() })
        } else if expected.contains("disabled") {
            Command::DeleteUser { id: user }
        } else {
            Command::People(PeopleEdit::Access(AccessEdit::Close {
                id: person(&exported, user).requests[0].id,
                by: None,
            }))
        };
        write(&mut world, ACME, change).unwrap();
        let latest = accounts::get(acme(&world), user).cloned();
        for _ in 0..2 {
            replace_with(&mut world, content.clone());
            assert_eq!(revocations::held_back(&exported, acme(&world)), [expected.replace("ID", &user.to_string())]);
            assert_eq!(accounts::get(acme(&world), user), latest.as_ref(), "{expected}");
        }
        if expected.contains("newer") {
            // Another copy has a later password, although the replaced tailnet has the last write.
            let mut away = World::new();
            host(&mut away);
            replace_with(&mut away, PackedTailnet::of(acme(&world)));
            away.wait(HOUR);
            let change = AccountEdit::Change { user, changes: set_password("newest"), session: String::new() };
            write(&mut away, ACME, account(change)).unwrap();
            world.wait(2 * HOUR);
            write(&mut world, ACME, create_user("dan")).unwrap();
            replace_with(&mut world, PackedTailnet::of(acme(&away)));
            assert_eq!(accounts::get(acme(&world), user).unwrap().password.as_deref(), Some("newest"));
        }
    }
}

#[test]
fn password_from_a_clock_jump_does_not_outrank_a_later_one() {
    let (mut home, mut away) = (World::new(), World::new());
    host(&mut home);
    host(&mut away);
    store_rows(&mut home);
    advance(&mut home, YEAR);
    let user = add_admin(&mut home, "carol");
    store_rows(&mut home);
    set_back(&mut home, YEAR);
    replace_with(&mut away, PackedTailnet::of(acme(&home)));
    away.wait(HOUR);
    let change = AccountEdit::Change { user, changes: set_password("new"), session: String::new() };
    write(&mut away, ACME, account(change)).unwrap();
    home.wait(2 * HOUR);
    write(&mut home, ACME, create_user("dan")).unwrap();
    replace_with(&mut home, PackedTailnet::of(acme(&away)));
    assert_eq!(accounts::get(acme(&home), user).unwrap().password.as_deref(), Some("new"));
}

#[test]
fn newer_export_keeps_the_credentials_that_the_replaced_tailnet_never_had() {
    let (mut home, mut away) = (World::new(), World::new());
    host(&mut home);
    host(&mut away);
    away.wait(HOUR);
    write(&mut away, ACME, new_key("hosted")).unwrap();
    replace_with(&mut home, PackedTailnet::of(acme(&away)));
    assert!(hosted_key_works(&home));
}

#[test]
fn newer_export_keeps_only_the_revocations_that_it_has_not_seen() {
    for is_diverged in [false, true] {
        let (mut home, mut away) = (World::new(), World::new());
        host(&mut home);
        host(&mut away);
        let [carol, dan, _] = ["carol", "dan", "erin"].map(|name| add_admin(&mut home, name));
        write_audited(&mut home, disable(carol, true));
        away.wait(HOUR);
        replace_with(&mut away, PackedTailnet::of(acme(&home)));
        write_audited(&mut away, disable(carol, false));
        write_audited(&mut home, if is_diverged { disable(dan, true) } else { create_user("frank") });
        replace_with(&mut home, PackedTailnet::of(acme(&away)));
        let expected = if is_diverged { vec!["carol: disabled", "dan: disabled"] } else { Vec::new() };
        assert_eq!(revocations::held_back(acme(&away), acme(&home)), expected);
    }
}

/// Returns two copies of a tailnet, and its admin Carol, who has the recovery codes `a` and `b`.
fn two_copies() -> ([World; 2], UserId) {
    let (mut home, mut away) = (World::new(), World::new());
    host(&mut home);
    let [user, _] = ["carol", "dan"].map(|name| add_admin(&mut home, name));
    let totp = Totp { secret: "app".into(), last_step: 0, recovery_codes: ["a", "b"].map(SecretHash::of).into() };
    let change = AccountEdit::Change { user, changes: vec![MethodChange::SetTotp(totp)], session: String::new() };
    write(&mut home, ACME, account(change)).unwrap();
    away.now = home.now;
    replace_with(&mut away, PackedTailnet::of(acme(&home)));
    ([home, away], user)
}

/// Replaces the first copy with the second, which gets the last write.
fn reunite([mut home, mut away]: [World; 2]) -> World {
    away.now = away.now.max(home.now);
    write_audited(&mut away, create_user("frank"));
    home.now = away.now;
    replace_with(&mut home, PackedTailnet::of(acme(&away)));
    home
}

#[test]
fn recovery_code_that_either_copy_has_used_stays_used() {
    let (mut copies, user) = two_copies();
    for (world, code) in copies.iter_mut().zip(["a", "b"]) {
        let factor = SecondFactor::RecoveryCode(SecretHash::of(code));
        let proof = Proof::Password { stored: SecretHash::of("old"), factor, buckets: Vec::new() };
        let session = session(world, user, code);
        write_audited(world, account(AccountEdit::SignIn { user, proof, session }));
    }
    let world = reunite(copies);
    assert!(accounts::get(acme(&world), user).unwrap().totp.as_ref().unwrap().recovery_codes.is_empty());
}

#[test]
fn reset_in_either_copy_outranks_a_later_change_in_the_other() {
    for (reset, other) in [(0, 1), (1, 0)] {
        let (mut copies, user) = two_copies();
        let (id, name, (secret, email)) = ("again".into(), "carol".into(), Default::default());
        let invites = vec![NewInvite { id, secret, name, email, role: None, resets: true, is_guest: false }];
        let session = session(&copies[reset], user, "again");
        for command in [
            Command::People(PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites })),
            account(AccountEdit::Create { invite: "again".into(), methods: set_password("reset"), session }),
        ] {
            write_audited(&mut copies[reset], command);
        }
        copies[other].wait(HOUR);
        let change = AccountEdit::Change { user, changes: set_password("intruder"), session: String::new() };
        write_audited(&mut copies[other], account(change));
        let world = reunite(copies);
        assert_eq!(accounts::get(acme(&world), user).unwrap().password.as_deref(), Some("reset"), "copy {reset}");
    }
}

#[test]
fn import_lists_the_account_that_loses_in_either_copy() {
    for order in [[0, 1], [1, 0]] {
        let (mut copies, user) = two_copies();
        for (copy, (password, delay)) in order.into_iter().zip([("earlier", HOUR), ("later", 2 * HOUR)]) {
            copies[copy].wait(delay);
            let change = AccountEdit::Change { user, changes: set_password(password), session: String::new() };
            write_audited(&mut copies[copy], account(change));
        }
        let [replaced, exported] = copies.each_ref().map(|world| acme(world).clone());
        let world = reunite(copies);
        assert_eq!(accounts::get(acme(&world), user).unwrap().password.as_deref(), Some("later"));
        let lists =
            [revocations::overwritten(&replaced, acme(&world)), revocations::held_back(&exported, acme(&world))];
        let expected = [
            "carol: now has the export's password, second factor and passkeys",
            "carol: keeps the newer sign-in methods",
        ];
        let [loser, winner] = order;
        assert_eq!(lists[loser], [expected[loser]]);
        assert!(lists[winner].is_empty(), "{lists:?}");
    }
}

#[test]
fn import_lists_the_access_that_it_discards() {
    let mut world = World::new();
    host(&mut world);
    let Ok(Done::User(carol)) = write(&mut world, ACME, create_user("carol")) else { panic!("not a user") };
    let content = PackedTailnet::of(acme(&world));
    let (user, group, duration) = (carol.id, "group:oncall".into(), Duration::from_secs(YEAR));
    let grant = Command::People(PeopleEdit::Access(AccessEdit::Grant { user, group, duration, by: None }));
    for command in [grant, create_user("dan"), new_key("hosted")] {
        write(&mut world, ACME, command).unwrap();
    }
    let replaced = acme(&world).clone();
    replace_with(&mut world, content);
    let expected = [
        "carol: not in group:oncall",
        "dan: removed, because the export does not have this user",
        "api-key:1: no longer works",
    ];
    assert_eq!(revocations::overwritten(&replaced, acme(&world)), expected);
}

#[test]
fn revocation_that_a_rollback_has_kept_survives_a_newer_export() {
    let ([mut home, away], user) = two_copies();
    let older = PackedTailnet::of(acme(&home));
    write_audited(&mut home, disable(user, true));
    replace_with(&mut home, older);
    assert!(acme(&reunite([home, away])).user(user).unwrap().is_disabled());
}

#[test]
fn import_does_not_confuse_the_users_that_two_copies_have_added() {
    let (mut home, mut away) = (World::new(), World::new());
    host(&mut home);
    host(&mut away);
    for name in ["dan", "erin"] {
        write(&mut away, ACME, create_user(name)).unwrap();
    }
    home.wait(HOUR);
    // Frank gets Dan's ID, and no one gets Erin's.
    write(&mut home, ACME, create_user("frank")).unwrap();
    replace_with(&mut home, PackedTailnet::of(acme(&away)));
    assert_eq!(revocations::held_back(acme(&away), acme(&home)), ["dan: disabled"]);
}

#[test]
fn younger_cluster_keeps_the_whole_history() {
    let history = |world: &World| -> Vec<_> {
        acme(world).audit().map(|entry| (entry.id, entry.action, acme(world).audit_facts(entry.id).is_some())).collect()
    };
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        let mut old = World::with_format(settings(), format);
        host(&mut old);
        (0..50).for_each(|n| write_audited(&mut old, create_user(&format!("user{n}"))));
        let terms = Terms { name: None, domain: None, quotas: Default::default() };
        let error = terms.apply(acme(&old), &World::with_format(settings(), PREVIOUS_FORMAT).state).map(drop);
        assert!(error.unwrap_err().to_string().contains("upgrade all"));
        // Each move is to a cluster with a shorter log.
        for name in ["carol", "dan"] {
            let mut young = World::new();
            young.now = old.now;
            replace_with(&mut young, PackedTailnet::of(acme(&old)));
            write_audited(&mut young, create_user(name));
            let entries = history(&young);
            assert_eq!(entries[2..], history(&old));
            assert!(entries.is_sorted_by(|a, b| a.0 > b.0) && entries[0].2, "{:?}", &entries[..3]);
            old = young;
        }
    }
}

#[test]
fn edited_export_is_refused_or_continues_after_its_own_ids() {
    let mut old = World::new();
    host(&mut old);
    (0..20).for_each(|n| write_audited(&mut old, create_user(&format!("user{n}"))));
    for (kind, field, number, is_valid) in [
        ("clock", "index", 1, true),
        ("clock", "index", u64::MAX, false),
        ("counters", "serial_offset", 1 << 40, true),
        ("counters", "serial_offset", u64::MAX, false),
        ("counters", "users", ACME.id_base(), false),
        ("counters", "nodes", 0, false),
        ("counters", "nodes", TailnetId(ACME.0 + 1).id_base() - 1, false),
        ("audit", "id", u64::MAX, false),
    ] {
        let rows = acme(&old).rows().map(|row| {
            let mut value: serde_json::Value = serde_json::from_slice(&row.value.unwrap()).unwrap();
            if Row::kind(&row.key) == kind {
                value[field] = number.into();
            }
            (row.key, serde_json::to_vec(&value).unwrap())
        });
        let (edited, mut young) = (State::load(rows).unwrap(), World::new());
        let terms = Terms { name: None, domain: None, quotas: Default::default() };
        assert_eq!(terms.apply(&edited, &young.state).is_ok(), is_valid, "{kind}: {field} is {number}");
        if is_valid {
            young.now = old.now;
            replace_with(&mut young, PackedTailnet::of(&edited));
            write_audited(&mut young, create_user("carol"));
            assert!(acme(&young).audit().is_sorted_by(|a, b| a.id > b.id), "{kind}: {field} is {number}");
        }
    }
}

#[test]
fn operators_credential_needs_adoption_in_another_cluster() {
    let (mut old, mut young) = (with_admin_bob(COMMAND_FORMAT), World::new());
    let own = Credential::ApiKey(api_key(&mut old, None, "bob"), Role::Admin);
    host(&mut old);
    write(&mut old, ACME, Envelope { caller: Caller::operator(Some(own)), ..new_key("hosted").into() }).unwrap();
    let (content, sealed_key) = (PackedTailnet::of(acme(&old)), String::new());
    let import = TailnetEdit::Import { content, sealed_key, name: None, replace: false };
    write(&mut young, TailnetId::DEFAULT, Command::Tailnet(import)).unwrap();
    store_rows(&mut young);
    assert!(hosted_key_works(&young) && deadlines(acme(&young)).len() == 1);
    advance(&mut young, NOTICE + HOUR);
    assert!(!hosted_key_works(&young));
}
