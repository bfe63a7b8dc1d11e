use super::*;
use quorumscale_state::people::{assets::Asset, offboarding::Offboarding};

fn ids(assets: Vec<Asset>) -> Vec<String> {
    assets.iter().map(|asset| asset.id.to_string()).collect()
}

/// Creates an auth key for each owner with an API key that belongs to bob. Their secrets are `0`, `1` and so on.
fn create_keys_as_bob(world: &mut World, owners: Vec<Owner>) {
    let (prefix, hash, role) = ("bob".to_owned(), SecretHash::of("secret"), Role::Admin);
    world.ok(Command::CreateApiKey { owner: prefix.clone(), prefix, hash, expiration: None, role, user: None });
    for (number, owner) in owners.into_iter().enumerate() {
        let (prefix, hash, note) = (number.to_string(), SecretHash::of(&number.to_string()), KeyNote::default());
        let (reusable, ephemeral, preapproved) = (true, false, false);
        let create =
            Command::CreatePreAuthKey { prefix, hash, owner, reusable, ephemeral, expiration: None, note, preapproved };
        let command = Envelope { caller: Credential::ApiKey(ApiKeyId(1), role).into(), ..create.into() };
        let proposal = world.proposal(command);
        let applied = world.state.apply(world.state.index() + 1, &proposal);
        applied.outcome.unwrap();
    }
    world.rows = world.state.rows().map(|row| (row.key, row.value.unwrap())).collect();
}

#[test]
fn offboarding_revokes_keys_and_invitations_that_the_user_created_for_others() {
    let mut world = World::new();
    create_keys_as_bob(&mut world, vec![Owner::Tags(tags(&["tag:db"])), Owner::User(ALICE)]);
    invite(&mut world, Some(BOB), "carol").unwrap();
    let assets = |world: &World| ids(offboarding::assets(&world.state, world.state.user(BOB).unwrap()));
    assert_eq!(assets(&world), ["auth-key:1", "auth-key:2", "api-key:1", "invitation:carol"]);
    offboard(&mut world, BOB, &[]).unwrap();
    assert!(assets(&world).is_empty() && world.state.pre_auth_keys().all(|key| key.revoked.is_some()));
    let issuances = keys_in(&world.state, "issuances").len();
    world.ok(Command::DeletePreAuthKey { id: AuthKeyId(1) });
    assert_eq!(keys_in(&world.state, "issuances").len(), issuances - 1);
}

#[test]
fn upgrade_keeps_the_people_behind_keys() {
    for has_issuances in [true, false] {
        let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
        create_keys_as_bob(&mut world, vec![Owner::Tags(tags(&["tag:db"]))]);
        let copies = |world: &World| ["api_key_owners", "auth_key_creators"].map(|it| keys_in(&world.state, it).len());
        assert_eq!(copies(&world), [1, 1]);
        // Keys from before format 12 have only the copies.
        world.rows.retain(|key, _| has_issuances || quorumscale_state::testing::table_of(key) != "issuances");
        world.state = State::load(world.rows.clone()).unwrap();

        world.format = COMMAND_FORMAT;
        world.ok(Command::RenameUser { id: BOB, name: "robert".into() });
        assert_eq!(copies(&world), [0, 0]);
        assert_eq!(ids(offboarding::assets(&world.state, world.state.user(BOB).unwrap())), ["auth-key:1", "api-key:1"]);
        world.ok(Command::SetUserDisabled { user: BOB, disabled: true });
        assert_eq!(world.state.key_authority(world.state.api_key(ApiKeyId(1)).unwrap(), world.state.clock()), None);
    }
}

#[test]
fn credential_is_revoked_with_whoever_redirected_or_widened_it() {
    let fields = |subject: &str, scope: &str, description: &str| {
        let (issuer, audience) = ("https://issuer.example.com".into(), "api".into());
        let scopes = [scope.parse().unwrap()].into();
        (
            TrustRules { issuer, subject: subject.into(), audience, claims: Default::default() },
            OauthSettings { scopes, tags: Default::default(), description: description.into() },
        )
    };
    let command = |edit| Command::EditFederatedIdentity { id: "fed-1".into(), edit };
    for (subject, scope, is_kept) in
        [("repo:acme", "dns", true), ("repo:bob", "dns", false), ("repo:acme", "all", false)]
    {
        for is_leak in [false, true] {
            let mut world = World::new();
            create_keys_as_bob(&mut world, Vec::new());
            let (trust, settings) = fields("repo:acme", "dns", "");
            world.ok(command(FederationEdit::Create { trust, settings, creator: Some(ALICE) }));
            let (trust, settings) = fields(subject, scope, "edited");
            let bob = Credential::ApiKey(ApiKeyId(1), Role::Admin);
            world.run_as(bob.into(), command(FederationEdit::Update { trust, settings })).unwrap();
            match is_leak {
                true => edit(&mut world, PeopleEdit::RevokeChain(ApiKeyId(1))).unwrap(),
                false => offboard(&mut world, BOB, &[]).unwrap(),
            };
            assert_eq!(world.state.federated_identity("fed-1").is_some(), is_kept, "{subject} {scope} {is_leak}");
        }
    }
}

#[test]
fn transferred_key_keeps_registering_nodes_for_the_same_user() {
    let mut world = World::new();
    create_keys_as_bob(&mut world, vec![Owner::User(ALICE)]);
    let carol = log_in(&mut world, "1", "carol", "carol@example.com");
    let transfer = Some((carol.id, ["auth-key:1".to_owned()].into()));
    edit(&mut world, PeopleEdit::Offboard(Offboarding { user: BOB, transfer, revoke: Default::default() })).unwrap();
    assert_eq!(ids(offboarding::assets(&world.state, &carol)), ["auth-key:1"]);
    adopt(&mut world, "auth-key:1").unwrap();
    let prefix = world.state.pre_auth_key(AuthKeyId(1)).unwrap().prefix.clone();
    let register = Command::RegisterWithKey { prefix, hash: SecretHash::of("new"), registration: registration(1) };
    let Done::Node(node) = world.ok(register) else { panic!("not a node") };
    assert_eq!(world.get(node).owner, Owner::User(ALICE));
}

#[test]
fn deleted_user_needs_approval_after_they_have_left_the_trash() {
    use quorumscale_state::trash::{TrashEdit, TrashLimits};
    let endings: [fn(&mut World); 2] = [
        |world| _ = world.edit(Command::Trash(TrashEdit::Empty)).unwrap(),
        |world| {
            let limits = TrashLimits { retention: Duration::from_secs(100), max_bytes: 1 << 20 };
            world.edit(Command::Trash(TrashEdit::SetLimits(limits))).unwrap();
            advance(world, 100);
        },
    ];
    let logins = [("1", "new@example.com", true), ("2", "Carol@example.com", true), ("2", "dan@example.com", false)];
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        for end in endings {
            for (subject, address, needs_approval) in logins {
                let mut world = World::with_format(settings(), format);
                let id = log_in(&mut world, "1", "carol", "carol@example.com").id;
                world.ok(Command::DeleteUser { id });
                world.format = COMMAND_FORMAT;
                end(&mut world);
                assert!(restore(&mut world, id).is_err());
                let user = log_in(&mut world, subject, "carol", address);
                let found = (user.is_disabled(), person(&world.state, user.id).needs_approval);
                assert_eq!(found, (needs_approval, needs_approval), "{format} {subject} {address}");
            }
        }
    }
}

#[test]
fn tagged_nodes_are_listed_and_revoked_only_on_request() {
    let mut world = World::new();
    create_keys_as_bob(&mut world, vec![Owner::Tags(tags(&["tag:db"])), Owner::User(BOB)]);
    let (server, laptop) = (world.register("0", registration(1)), world.register("1", registration(2)));
    world.ok(Command::SetTags { id: laptop, tags: tags(&["tag:db"]), policy_version: 0 });
    assert_eq!(ids(offboarding::tagged_nodes(&world.state, BOB)), ["node:1", "node:2"]);
    assert_refused(offboard(&mut world, ALICE, &["node:2"]), "node:2");
    assert!(!is_disabled(&world, ALICE));
    let Ok(Done::Changes(results)) = offboard(&mut world, BOB, &["node:2"]) else { panic!("no results") };
    assert!(results.contains(&"Kept node:1 (host-1), which is tagged".to_owned()), "{results:?}");
    assert!(world.state.node(server).is_some() && world.state.node(laptop).is_none());
    assert_eq!(keys_in(&world.state, "tagged_node_creators").len(), 1);
}

#[test]
fn namesake_from_a_provider_does_not_affect_a_local_users_webhooks() {
    let mut world = World::new();
    let create = WebhookEdit::Create {
        url: WebhookUrl { origin: "https://hooks.example.com".into(), sealed: "c2VhbGVk".into() },
        url_digest: String::new(),
        provider: WebhookProvider::Generic,
        subscriptions: vec!["nodeCreated".to_owned().try_into().unwrap()],
        creator: "alice".into(),
    };
    world.ok(Command::EditWebhooks { edit: create });
    for name in ["alice", "mallory"] {
        log_in(&mut world, "1", name, "mallory@example.com");
    }
    let namesake = log_in(&mut world, "1", "alice", "mallory@example.com");
    offboard(&mut world, namesake.id, &[]).unwrap();
    assert_eq!(ids(offboarding::assets(&world.state, world.state.user(ALICE).unwrap())), ["webhook:1"]);
}

#[test]
fn admin_merges_a_login_that_is_waiting_for_approval() {
    let mut world = World::new();
    edit(&mut world, PeopleEdit::RequireApproval(true)).unwrap();
    let second = log_in(&mut world, "1", "bob", "bob@example.com");
    edit(&mut world, PeopleEdit::Merge { from: second.id, into: BOB }).unwrap();
    let bob = log_in(&mut world, "1", "robert", "bob@example.com");
    assert_eq!((bob.id, bob.name.as_str(), bob.is_disabled()), (BOB, "bob", false));
    assert_eq!(world.state.users().count(), 2);
}

#[test]
fn merge_does_not_enable_a_disabled_user() {
    let mut world = World::new();
    world.ok(Command::SetUserDisabled { user: BOB, disabled: true });
    for (from, into) in [(ALICE, BOB), (BOB, ALICE)] {
        assert_refused(edit(&mut world, PeopleEdit::Merge { from, into }), "bob is disabled");
    }
}

#[test]
fn notices_stay_in_order_until_their_recipient_leaves() {
    use quorumscale_state::outbox::{self, Delivery, Message, OutboxEdit, Topic};
    let mut world = World::new();
    let carol = log_in(&mut world, "1", "carol", "carol@example.com");
    let notice = |id: &str| Message {
        id: id.into(),
        topic: Topic::Notice,
        to: carol.email.clone(),
        subject: id.into(),
        text: id.into(),
    };
    let queue = |id| OutboxEdit::Queue(vec![notice(id)]);
    let fail = || OutboxEdit::Record { key: "c".into(), id: "c".into(), delivery: Delivery::Retrying("421".into()) };
    for (step, order) in [
        (queue("c"), "c"),
        (queue("b"), "cb"),
        (fail(), "cb"),
        (queue("a"), "cba"),
        (fail(), "cba"),
        (OutboxEdit::RetryNow, "cba"),
    ] {
        world.edit(Command::Outbox(step)).unwrap();
        assert_eq!(String::from_iter(outbox::waiting(&world.state).map(|email| &*email.message.id)), order);
    }
    assert!(notice("a").is_current(&world.state, world.state.clock()));
    offboard(&mut world, carol.id, &[]).unwrap();
    assert!(!notice("a").is_current(&world.state, world.state.clock()));
}

fn purge_carol(world: &mut World) {
    let id = log_in(world, "1", "carol", "carol@example.com").id;
    world.ok(Command::DeleteUser { id });
    world.edit(Command::Trash(quorumscale_state::trash::TrashEdit::Empty)).unwrap();
}

#[test]
fn each_new_account_of_a_purged_user_needs_approval() {
    let mut world = World::new();
    purge_carol(&mut world);
    for (subject, name) in [("2", "second"), ("3", "third")] {
        assert!(log_in(&mut world, subject, name, "carol@example.com").is_disabled(), "{name}");
    }
}

#[test]
fn purged_user_needs_approval_under_the_providers_new_url() {
    for same_subjects in [true, false] {
        let mut world = World::new();
        log_in(&mut world, "2", "dan", "dan@example.com");
        purge_carol(&mut world);
        let change = moving::ProviderMove { from: MAIN.into(), to: PARTNER.into(), same_subjects };
        edit(&mut world, PeopleEdit::MoveProvider(change)).unwrap();
        let user = log_in_as(&mut world, Caller::default(), format!("{PARTNER}/1"), "carol", None);
        assert_eq!(user.is_disabled(), same_subjects);
    }
}
