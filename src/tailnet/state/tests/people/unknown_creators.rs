//! Tests the notice of credentials that depend on no one, or whose creator an earlier release did not record.

use super::*;
use crate::lifecycle::{ACME, acme, host, write};
use quorumscale_state::people::assets::AssetId;

pub(super) const NOTICE: u64 = suspension::HANDOVER.as_secs();

pub(super) fn with_admin_bob(format: u32) -> World {
    let mut world = World::with_format(settings(), format);
    set_role(&mut world, BOB, Role::Admin);
    world
}

fn upgrade(world: &mut World) {
    world.format = COMMAND_FORMAT;
    world.tick();
}

pub(super) fn disable(user: UserId, disabled: bool) -> Command {
    Command::SetUserDisabled { user, disabled }
}

pub(super) fn new_key(prefix: &str) -> Command {
    let (prefix, hash, owner) = (prefix.to_owned(), SecretHash::of("secret"), String::new());
    Command::CreateApiKey { owner, prefix, hash, expiration: None, role: Role::Admin, user: None }
}

/// Runs a command that the audit log attributes to `actor`.
fn audited(world: &mut World, actor: &str, envelope: Envelope) {
    let origin = Some(Origin { actor: Some(Actor::Operator(actor.into())), ..Origin::new(actor, "192.0.2.1") });
    let proposal = Proposal { origin, ..world.proposal(envelope) };
    world.apply(&proposal).unwrap();
}

/// Stores the rows of the commands that [`write`] has applied.
pub(super) fn store_rows(world: &mut World) {
    world.rows = world.state.rows().map(|row| (row.key, row.value.unwrap())).collect();
}

pub(super) fn deadlines(state: &State) -> Vec<Option<Time>> {
    suspension::orphans(state).iter().map(|orphan| orphan.works_until).collect()
}

#[test]
fn any_admins_departure_suspends_unattributed_credentials_after_notice() {
    let endings: [fn(&mut World); 4] = [
        |world| _ = world.ok(disable(BOB, true)),
        |world| _ = world.ok(Command::DeleteUser { id: BOB }),
        |world| set_role(world, BOB, Role::Auditor),
        |world| _ = edit(world, PeopleEdit::Merge { from: BOB, into: ALICE }).unwrap(),
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        let unknown = api_key(&mut world, None, "");
        let (older, adopted) = (oauth_client(&mut world, unknown), api_key(&mut world, None, ""));
        request(&mut world, Caller::default(), new_key("socket")).unwrap();
        let from_socket = world.state.api_key_by_prefix("socket").unwrap().id;
        upgrade(&mut world);
        let newer = oauth_client(&mut world, unknown);
        advance(&mut world, 2 * NOTICE);
        assert_eq!(deadlines(&world.state), [], "ending {number}");

        end(&mut world);
        let deadline = world.state.clock() + suspension::HANDOVER;
        assert_eq!(deadlines(&world.state), [Some(deadline); 5], "ending {number}");
        adopt(&mut world, &format!("api-key:{adopted}")).unwrap();
        for (seconds, expected) in [(NOTICE - HOUR, true), (HOUR, false)] {
            advance(&mut world, seconds);
            let working = [works(&world, unknown), client_works(&world, &older), client_works(&world, &newer)];
            assert_eq!(working, [expected; 3], "ending {number}");
            assert_eq!([adopted, from_socket].map(|key| works(&world, key)), [true, expected], "ending {number}");
        }
        assert_eq!(deadlines(&world.state), [None; 4], "ending {number}");
    }
}

#[test]
fn admin_who_left_before_the_upgrade_cannot_use_the_notice_to_return() {
    let mut world = with_admin_bob(PREVIOUS_FORMAT);
    let key = api_key(&mut world, None, "");
    world.ok(disable(BOB, true));
    upgrade(&mut world);
    assert_refused(world.run_as(through(Some(key)), disable(BOB, false)), "rights back");
    advance(&mut world, NOTICE);
    assert!(!works(&world, key));
}

#[test]
fn upgrade_gives_notice_for_an_admin_who_was_demoted() {
    let mut world = with_admin_bob(PREVIOUS_FORMAT);
    let key = api_key(&mut world, None, "");
    let access = UserAccess { role: Role::Member, ..UserAccess::default() };
    let demotion = Command::SetUserAccess { user: BOB, access, token: None, used_token: None };
    request(&mut world, Caller::default(), demotion).unwrap();
    upgrade(&mut world);
    assert!(works(&world, key) && deadlines(&world.state).len() == 1);
    advance(&mut world, NOTICE + HOUR);
    assert!(!works(&world, key));
}

#[test]
fn notice_ends_when_all_admins_are_back() {
    let absences: [fn(&mut World, bool); 3] = [
        |world, is_away| _ = world.ok(disable(BOB, is_away)),
        |world, is_away| set_role(world, BOB, if is_away { Role::Member } else { Role::Admin }),
        |world, is_away| {
            let outcome = if is_away { world.edit(Command::DeleteUser { id: BOB }) } else { restore(world, BOB) };
            outcome.unwrap();
        },
    ];
    for (number, set_away) in absences.into_iter().enumerate() {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        set_role(&mut world, ALICE, Role::Admin);
        let key = api_key(&mut world, None, "");
        upgrade(&mut world);
        set_away(&mut world, true);
        world.ok(disable(ALICE, true));
        world.ok(disable(ALICE, false));
        assert_eq!(deadlines(&world.state).len(), 1, "absence {number}");

        set_away(&mut world, false);
        assert!(deadlines(&world.state).is_empty(), "absence {number}");
        advance(&mut world, NOTICE + HOUR);
        assert!(works(&world, key), "absence {number}");
    }
}

#[test]
fn later_notice_does_not_revive_the_credentials_of_the_handover() {
    let mut world = with_admin_bob(PREVIOUS_FORMAT);
    let bobs_key = api_key(&mut world, None, "bob");
    let (client, unknown) = (oauth_client(&mut world, bobs_key), api_key(&mut world, None, ""));
    set_role(&mut world, BOB, Role::Member);
    set_role(&mut world, ALICE, Role::Admin);
    upgrade(&mut world);
    advance(&mut world, NOTICE / 2);
    world.ok(disable(ALICE, true));
    for expected in [[false, true], [false, false]] {
        advance(&mut world, NOTICE / 2);
        assert_eq!([client_works(&world, &client), works(&world, unknown)], expected);
    }
}

#[test]
fn upgrade_finds_the_creators_of_destinations_in_the_audit_log() {
    for actor in ["user 2", "API key 1"] {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        api_key(&mut world, None, "bob");
        let stream = Command::EditLogStream { edit: crate::log_stream::config("https://logs.example.com") };
        for command in [stream, store_setting(&world, "cluster.backup.s3.url", "s3://backups")] {
            audited(&mut world, actor, command.into());
        }
        let mail = store_setting(&world, "smtp.host", "mail.example.org");
        audited(&mut world, actor, mail.into());
        upgrade(&mut world);
        for disabled in [false, true] {
            world.ok(disable(BOB, disabled));
            let ids = [AssetId::LogStream, AssetId::BackupBucket, AssetId::MailServer];
            assert_eq!(ids.map(|id| suspension::is_suspended(&world.state, &id)), [disabled; 3], "{actor}");
        }
    }
}

pub(super) fn hosted_key_works(world: &World) -> bool {
    let key = acme(world).api_key_by_prefix("hosted").unwrap().id;
    Credential::ApiKey(key, Role::Admin).is_valid(acme(world), world.now)
}

#[test]
fn upgrade_finds_the_operators_behind_hosted_credentials() {
    for has_left_before in [false, true] {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        host(&mut world);
        store_rows(&mut world);
        audited(&mut world, "cluster operator user 2", Envelope { tailnet: ACME, ..new_key("hosted").into() });
        world.ok(disable(BOB, has_left_before));
        upgrade(&mut world);
        assert!(hosted_key_works(&world));
        if has_left_before {
            advance(&mut world, NOTICE);
        } else {
            world.ok(disable(BOB, true));
        }
        assert!(!hosted_key_works(&world), "{has_left_before}");
    }
}

fn create_hosted_key(world: &mut World, operator: Credential) {
    write(world, ACME, Envelope { caller: Caller::operator(Some(operator)), ..new_key("hosted").into() }).unwrap();
}

#[test]
fn hosted_credential_shares_the_notice_of_the_key_that_created_it() {
    for (has_left_before, returns) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        let key = api_key(&mut world, None, "");
        upgrade(&mut world);
        host(&mut world);
        write(&mut world, TailnetId::DEFAULT, disable(BOB, has_left_before)).unwrap();
        create_hosted_key(&mut world, Credential::ApiKey(key, Role::Admin));
        write(&mut world, TailnetId::DEFAULT, disable(BOB, true)).unwrap();
        // The other one is the directory's token, which comes from the socket.
        assert!(hosted_key_works(&world) && deadlines(acme(&world)).len() == 2, "{has_left_before}");
        write(&mut world, TailnetId::DEFAULT, disable(BOB, !returns)).unwrap();
        store_rows(&mut world);
        advance(&mut world, NOTICE + HOUR);
        assert_eq!(hosted_key_works(&world), returns, "{has_left_before}");
    }
}

#[test]
fn hosted_credential_ends_with_the_handover_of_the_client_that_created_it() {
    let mut world = with_admin_bob(PREVIOUS_FORMAT);
    let key = api_key(&mut world, None, "bob");
    let client = oauth_client(&mut world, key);
    world.ok(disable(BOB, true));
    upgrade(&mut world);
    host(&mut world);
    let operator = token(&world, &client).unwrap();
    create_hosted_key(&mut world, operator);
    store_rows(&mut world);
    assert!(hosted_key_works(&world));
    advance(&mut world, NOTICE + HOUR);
    assert!(!hosted_key_works(&world));
}

/// Hosts a tailnet with a key, a SCIM token and a session from the admin socket.
pub(super) fn host_from_socket(world: &mut World) {
    host(world);
    write(world, ACME, Envelope { caller: Caller::operator(None), ..new_key("hosted").into() }).unwrap();
    let start = start_session(world, "root", Issuer::Socket);
    write(world, ACME, Envelope { caller: Caller::operator(None), ..start.into() }).unwrap();
}

pub(super) fn set_access(user: UserId, role: Role) -> Command {
    Command::SetUserAccess { user, access: UserAccess { role, ..UserAccess::default() }, token: None, used_token: None }
}

#[test]
fn operators_departure_reaches_the_sockets_secrets_in_hosted_tailnets() {
    let offboarding = offboarding::Offboarding { user: BOB, transfer: None, revoke: BTreeSet::new() };
    let endings = [
        Command::People(PeopleEdit::Offboard(offboarding)),
        disable(BOB, true),
        Command::DeleteUser { id: BOB },
        set_access(BOB, Role::Auditor),
    ];
    for (number, ending) in endings.into_iter().enumerate() {
        let mut world = with_admin_bob(COMMAND_FORMAT);
        host_from_socket(&mut world);
        write(&mut world, TailnetId::DEFAULT, disable(ALICE, true)).unwrap();
        assert!(deadlines(acme(&world)).is_empty() && acme(&world).console_session("root").is_some());

        let previewed = |user| offboarding::Departure::of(&world.state, world.state.user(user).unwrap()).tailnets;
        assert!(previewed(BOB) == ["acme"] && previewed(ALICE).is_empty());
        let done = write(&mut world, TailnetId::DEFAULT, ending).unwrap();
        assert!(number > 0 || format!("{done:?}").contains("--tailnet acme users orphans"), "{done:?}");
        let deadline = world.state.clock() + suspension::HANDOVER;
        assert_eq!(deadlines(acme(&world)), [Some(deadline); 2], "ending {number}");
        assert!(hosted_key_works(&world) && acme(&world).console_session("root").is_none(), "ending {number}");
        store_rows(&mut world);
        advance(&mut world, NOTICE + HOUR);
        assert!(!hosted_key_works(&world), "ending {number}");
    }
}

/// Runs a command a minute later, as the admin socket does.
fn on_socket(world: &mut World, command: Command) {
    world.wait(60);
    request(world, Caller::default(), command).unwrap();
}

fn socket_key(world: &mut World, prefix: &str) -> ApiKeyId {
    on_socket(world, new_key(prefix));
    world.state.api_key_by_prefix(prefix).unwrap().id
}

#[test]
fn upgrade_gives_notice_to_the_sockets_secrets_from_before_a_departure() {
    let offboarding = offboarding::Offboarding { user: BOB, transfer: None, revoke: BTreeSet::new() };
    let endings = [
        Command::People(PeopleEdit::Offboard(offboarding)),
        disable(BOB, true),
        set_access(BOB, Role::Member),
        Command::DeleteUser { id: BOB },
    ];
    for (number, ending) in endings.into_iter().enumerate() {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        let older = socket_key(&mut world, "older");
        world.ok(start_session(&world, "older", Issuer::Socket));
        on_socket(&mut world, ending);
        let (newer, derived) = (socket_key(&mut world, "newer"), oauth_client(&mut world, older));
        world.ok(start_session(&world, "newer", Issuer::Socket));
        assert!(suspension::handover_end(&world.state).is_none(), "ending {number}");

        upgrade(&mut world);
        let deadline = world.state.clock() + suspension::HANDOVER;
        assert_eq!(deadlines(&world.state), [Some(deadline); 2], "ending {number}");
        let open = ["older", "newer"].map(|id| world.state.console_session(id).is_some());
        assert_eq!(open, [false, true], "ending {number}");
        if world.state.user(BOB).is_some() {
            let comeback = if is_disabled(&world, BOB) { disable(BOB, false) } else { set_access(BOB, Role::Admin) };
            assert_refused(world.run_as(through(Some(older)), comeback), "rights back");
        }
        for (seconds, expected) in [(NOTICE - HOUR, true), (HOUR, false)] {
            advance(&mut world, seconds);
            let working = [works(&world, older), client_works(&world, &derived), works(&world, newer)];
            assert_eq!(working, [expected, expected, true], "ending {number}");
        }
    }
}

#[test]
fn upgrade_gives_notice_to_the_successor_of_a_key_from_before_a_departure() {
    let mut world = with_admin_bob(PREVIOUS_FORMAT);
    let older = socket_key(&mut world, "older");
    on_socket(&mut world, disable(BOB, true));
    world.wait(60);
    request(&mut world, through(Some(older)), new_key("successor")).unwrap();
    on_socket(&mut world, Command::DeleteApiKey { id: older });
    upgrade(&mut world);
    assert_eq!(deadlines(&world.state).len(), 1);
}

#[test]
fn upgrade_leaves_the_sockets_secrets_alone_if_no_admin_has_left_since() {
    let histories = [
        (vec![], vec![disable(ALICE, true)]),
        (vec![], vec![disable(BOB, true), disable(BOB, false)]),
        (vec![set_access(BOB, Role::Member)], vec![disable(BOB, true)]),
        (vec![disable(BOB, true)], vec![Command::DeleteUser { id: BOB }]),
    ];
    for (number, (before, after)) in histories.into_iter().enumerate() {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        before.into_iter().for_each(|command| on_socket(&mut world, command));
        let key = socket_key(&mut world, "socket");
        world.ok(start_session(&world, "root", Issuer::Socket));
        after.into_iter().for_each(|command| on_socket(&mut world, command));
        upgrade(&mut world);
        assert!(world.state.console_session("root").is_some(), "history {number}");
        advance(&mut world, NOTICE + HOUR);
        assert!(works(&world, key) && deadlines(&world.state).is_empty(), "history {number}");
    }
}

#[test]
fn upgrade_gives_notice_in_hosted_tailnets_for_an_operator_who_has_left() {
    for returns in [false, true] {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        host_from_socket(&mut world);
        store_rows(&mut world);
        on_socket(&mut world, disable(BOB, true));
        upgrade(&mut world);
        assert!(hosted_key_works(&world) && acme(&world).console_session("root").is_none());
        assert_eq!(deadlines(acme(&world)).len(), 2);
        world.ok(disable(BOB, !returns));
        advance(&mut world, NOTICE + HOUR);
        assert_eq!(hosted_key_works(&world), returns);
    }
}

#[test]
fn hosted_notice_ends_when_all_operators_and_admins_are_back() {
    for last in 0..3 {
        let mut world = with_admin_bob(COMMAND_FORMAT);
        set_role(&mut world, ALICE, Role::Admin);
        host_from_socket(&mut world);
        let Ok(Done::User(carol)) = write(&mut world, ACME, create_user("carol")) else { panic!("not a user") };
        write(&mut world, ACME, set_access(carol.id, Role::Admin)).unwrap();
        let mut admins = [(TailnetId::DEFAULT, BOB), (ACME, carol.id), (TailnetId::DEFAULT, ALICE)];
        admins.rotate_left(last);
        for (tailnet, user) in admins {
            write(&mut world, tailnet, disable(user, true)).unwrap();
        }
        let first = deadlines(acme(&world));
        assert_eq!(first.len(), 2);
        for (tailnet, user) in admins {
            assert_eq!(deadlines(acme(&world)), first, "order {last}");
            write(&mut world, tailnet, disable(user, false)).unwrap();
        }
        assert!(deadlines(acme(&world)).is_empty(), "order {last}");
    }
}

#[test]
fn clock_correction_restores_the_notice_that_a_jump_ended() {
    let mut world = with_admin_bob(COMMAND_FORMAT);
    let key = api_key(&mut world, None, "");
    world.ok(disable(BOB, true));
    let before = deadlines(&world.state);
    advance(&mut world, NOTICE + HOUR);
    assert!(!works(&world, key));
    set_back(&mut world, NOTICE + HOUR);
    assert!(works(&world, key));
    assert_eq!(deadlines(&world.state), before);
    advance(&mut world, NOTICE);
    assert!(!works(&world, key));
}

#[test]
fn clock_correction_keeps_the_suspensions_that_the_jump_did_not_cause() {
    let mut world = with_admin_bob(COMMAND_FORMAT);
    set_role(&mut world, ALICE, Role::Admin);
    let client = oauth_client_as(&mut world, Caller::default());
    world.ok(disable(ALICE, true));
    advance(&mut world, NOTICE + HOUR);
    let key = api_key(&mut world, None, "");
    offboard(&mut world, BOB, &[]).unwrap();
    advance(&mut world, YEAR);
    set_back(&mut world, YEAR);
    assert_eq!([works(&world, key), client_works(&world, &client)], [false, false]);
}

#[test]
fn clock_correction_restores_the_handover_unless_the_leaver_was_disabled_since() {
    for is_disabled_since in [false, true] {
        let mut world = with_admin_bob(PREVIOUS_FORMAT);
        let key = api_key(&mut world, None, "bob");
        let client = oauth_client(&mut world, key);
        set_role(&mut world, BOB, Role::Member);
        upgrade(&mut world);
        advance(&mut world, NOTICE + HOUR);
        assert!(!client_works(&world, &client));
        world.ok(disable(BOB, is_disabled_since));
        set_back(&mut world, NOTICE + HOUR);
        assert_eq!(client_works(&world, &client), !is_disabled_since);
        advance(&mut world, NOTICE);
        assert!(!client_works(&world, &client));
    }
}

#[test]
fn clock_correction_ends_the_notice_for_a_hosted_admin_whose_end_date_it_restores() {
    let mut world = World::new();
    host_from_socket(&mut world);
    let Ok(Done::User(carol)) = write(&mut world, ACME, create_user("carol")) else { panic!("not a user") };
    write(&mut world, ACME, set_access(carol.id, Role::Admin)).unwrap();
    let end_date = AccessEdit::SetEndDate { user: carol.id, end: Some(world.now + Duration::from_secs(YEAR)) };
    write(&mut world, ACME, Command::People(PeopleEdit::Access(end_date))).unwrap();
    store_rows(&mut world);
    advance(&mut world, 2 * YEAR);
    assert_eq!(deadlines(acme(&world)).len(), 2);
    set_back(&mut world, 2 * YEAR);
    assert!(deadlines(acme(&world)).is_empty());
}

#[test]
fn identity_that_admits_anyone_works_only_for_a_notice() {
    let trust = |subject: &str| TrustRules {
        issuer: "https://token.actions.githubusercontent.com".into(),
        subject: subject.into(),
        audience: "tailnet".into(),
        claims: BTreeMap::new(),
    };
    let settings_of_identity =
        || OauthSettings { scopes: BTreeSet::new(), tags: BTreeSet::new(), description: String::new() };
    let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
    for (id, subject) in [("fed-open", "repo:*"), ("fed-own", "repo:acme/*")] {
        let edit = FederationEdit::Create { trust: trust(subject), settings: settings_of_identity(), creator: None };
        world.ok(Command::EditFederatedIdentity { id: id.into(), edit });
    }
    let suspended =
        |world: &World| ["fed-open", "fed-own"].map(|id| suspension::is_suspended(&world.state, &AssetId::client(id)));
    upgrade(&mut world);
    assert_eq!((suspended(&world), deadlines(&world.state).len()), ([false, false], 1));
    advance(&mut world, NOTICE);
    for (subject, is_suspended) in [("repo:a*", true), ("repo:acme/*", false)] {
        let edit = FederationEdit::Update { trust: trust(subject), settings: settings_of_identity() };
        world.ok(Command::EditFederatedIdentity { id: "fed-open".into(), edit });
        assert_eq!(suspended(&world), [is_suspended, false], "{subject}");
    }
}

#[test]
fn offboarding_an_admin_offers_the_credentials_without_a_creator() {
    let mut world = with_admin_bob(COMMAND_FORMAT);
    let keys = ["", "", "alice"].map(|owner| api_key(&mut world, None, owner));
    let listed = |world: &World, user| {
        let assets = offboarding::without_creator(&world.state, world.state.user(user).unwrap());
        assets.iter().map(|asset| asset.id.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(listed(&world, BOB), ["api-key:1", "api-key:2"]);
    assert!(listed(&world, ALICE).is_empty());
    assert_refused(offboard(&mut world, BOB, &["api-key:3"]), "api-key:3");
    offboard(&mut world, BOB, &["api-key:1"]).unwrap();
    assert_eq!(keys.map(|key| works(&world, key)), [false, false, true]);
    assert_eq!(listed(&world, BOB), ["api-key:2"], "the other key should only be suspended");
}
