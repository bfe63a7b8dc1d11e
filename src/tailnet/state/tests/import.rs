//! Imports are atomic, happen once, and require an empty cluster.

use super::*;

fn node(id: u64) -> Node {
    let byte = u8::try_from(id).expect("a small number");
    Node {
        id: NodeId(id),
        machine_key: MachineKey([byte; 32]),
        node_key: NodeKey([byte; 32]),
        disco_key: None,
        owner: Owner::User(UserId(7)),
        given_name: format!("box-{id}"),
        renamed: true,
        ipv4: Some([100, 64, 3, byte].into()),
        ipv6: None,
        hostinfo: Hostinfo { hostname: "box".into(), ..Hostinfo::default() },
        endpoints: Vec::new(),
        cap_ver: CapVer::MIN,
        created: Time(1_600_000_000_000),
        expiry: None,
        expired: false,
        last_seen: None,
        register_method: RegisterMethod::Cli,
        auth_key: None,
        ephemeral: false,
        idle_since: None,
        approved_routes: BTreeSet::new(),
        silent_in: None,
        last_failure: None,
        version: 99,
        awaits_approval: false,
        never_approved: false,
        expiry_set_by_admin: false,
        expiry_switch: None,
        notice_expiry: None,
        rejected: false,
        rejected_routes: Default::default(),
        wireguard: None,
        ingress: false,
    }
}

fn slow(filler: &str) -> KeyHash {
    KeyHash::try_from(format!("$2a$10${}", filler.repeat(53))).expect("a hash")
}

fn content() -> Import {
    let created = Time(1_600_000_000_000);
    Import {
        source: "Headscale 0.29.2".into(),
        settings: Settings { base_domain: "old.example.net".into(), ..settings() },
        noise_public: MachineKey([0xaa; 32]),
        users: vec![User {
            id: UserId(7),
            name: "grete".into(),
            display_name: String::new(),
            email: "grete@example.net".into(),
            profile_pic_url: String::new(),
            provider: "oidc".into(),
            provider_id: "https://id.example.net/grete".into(),
            created,
            access: Default::default(),
            suspended: false,
        }],
        pre_auth_keys: vec![PreAuthKey {
            id: AuthKeyId(3),
            prefix: "0123456789ab".into(),
            hash: slow("a"),
            owner: Owner::User(UserId(7)),
            reusable: true,
            ephemeral: true,
            used: false,
            expiration: None,
            created,
            note: KeyNote::default(),
            revoked: None,
            preapproved: false,
        }],
        api_keys: vec![ApiKey {
            id: ApiKeyId(1),
            prefix: "ba9876543210".into(),
            hash: slow("b"),
            expiration: None,
            created,
            role: Role::Admin,
            owner: String::new(),
            last_used: None,
            user: None,
        }],
        nodes: vec![node(4), node(9)],
        policy: Some("{\"acls\":[]}".into()),
        last: LastNumbers { users: 8, nodes: 12, pre_auth_keys: 5, api_keys: 2 },
        oauth_clients: Vec::new(),
    }
}

fn import(content: Import) -> Command {
    let (sealed, author) = ("resealed".into(), "root on replica 1".into());
    Command::Import { content: PackedImport::of(&content), sealed, with_policy: true, author }
}

fn empty() -> World {
    let mut world = World::blank();
    world.ok(Command::Bootstrap { settings: settings(), keys: server_keys() });
    world
}

#[test]
fn import_preserves_ids_and_keys() {
    let mut world = empty();
    let before = world.state.server_keys().expect("keys").clone();
    world.ok(import(content()));
    let state = &world.state;
    let imported = state.node(NodeId(9)).expect("the node");
    assert_eq!((imported.given_name.as_str(), imported.ipv4), ("box-9", Some([100, 64, 3, 9].into())));
    assert_eq!(imported.node_key, NodeKey([9; 32]));
    assert_eq!(state.user_by_name("grete").expect("the user").id, UserId(7));
    assert_eq!(state.policy().expect("a policy").text, "{\"acls\":[]}");
    assert_eq!(state.settings().expect("settings").base_domain, "old.example.net");
    let keys = state.server_keys().expect("keys");
    assert_eq!((keys.noise_public, keys.sealed.as_str()), (MachineKey([0xaa; 32]), "resealed"));
    assert_eq!((&keys.wrapped_data_key, &keys.cluster_id), (&before.wrapped_data_key, &before.cluster_id));
    assert!(world.changes.contains(&Change::SettingsChanged) && world.changes.contains(&Change::NodeAdded(NodeId(4))));
}

#[test]
fn imported_user_keeps_identity() {
    let mut world = empty();
    world.ok(import(content()));
    let Done::User(grete) = world.ok(Command::PutProviderUser(ProviderUser {
        provider_id: "https://id.example.net/grete".into(),
        name: Some("grete".into()),
        display_name: "Grete".into(),
        email: None,
        profile_pic_url: String::new(),
        shares_name: false,
    })) else {
        panic!("expected a user")
    };
    assert_eq!((grete.id, &*grete.email), (UserId(7), "grete@example.net"));
}

#[test]
fn ids_are_not_reused_after_import() {
    let mut world = empty();
    world.ok(import(content()));
    let Done::User(next) = world.ok(create_user("new")) else { panic!("expected a user") };
    assert_eq!(next.id, UserId(9), "the ID of a deleted user should not be reused");
}

#[test]
fn import_forgets_the_bindings_of_deleted_users() {
    let bound = |world: &World| quorumscale_state::policy_names::bound_user(&world.state, "grete");
    let (mut world, text) = (empty(), r#"{"groups": {"group:a": ["grete@"]}}"#);
    world.ok(Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None });
    world.ok(create_user("grete"));
    world.ok(Command::DeleteUser { id: UserId(1) });
    assert_eq!(bound(&world), Some(UserId(1)));
    world.ok(import(Import { policy: Some(text.into()), ..content() }));
    assert_eq!(bound(&world), Some(UserId(7)));
}

#[test]
fn only_identical_import_can_repeat() {
    let mut world = empty();
    world.ok(import(content()));
    world.ok(Command::DeleteNode { id: NodeId(4) });
    assert_eq!(world.ok(import(content())), Done::Nothing);
    assert_eq!(world.state.node_count(), 1, "a repeated import should not restore deleted nodes");
    let other = Import { nodes: vec![node(4)], ..content() };
    assert!(matches!(world.refused(import(other)), Refused::ImportedBefore { .. }));
}

#[test]
fn import_requires_empty_cluster() {
    let mut world = World::new();
    let refused = world.refused(import(content()));
    assert_eq!(refused, Refused::ImportNeedsEmpty { kind: "users".into(), count: 2 });
    assert_eq!(
        world.state.server_keys().expect("keys").sealed,
        server_keys().sealed,
        "a rejected import should not change the keys"
    );
}

#[test]
fn existing_api_keys_keep_their_ids() {
    let mut world = empty();
    let own = Command::CreateApiKey {
        prefix: "aaaaaaaaaaaa".into(),
        hash: SecretHash([1; 32]),
        expiration: None,
        role: Role::Admin,
        user: None,
        owner: String::new(),
    };
    world.ok(own);
    let Done::Changes(changes) = world.ok(import(content())) else { panic!("expected a list of changes") };
    assert!(changes[0].contains("has the number 3"), "{changes:?}");
    let id = |prefix: &str| world.state.api_key_by_prefix(prefix).expect("the key").id;
    assert_eq!((id("aaaaaaaaaaaa"), id("ba9876543210")), (ApiKeyId(1), ApiKeyId(3)));
}

#[test]
fn invalid_import_is_rejected_atomically() {
    let broken: [fn(&mut Import); 9] = [
        |import| import.nodes[1].node_key = NodeKey([4; 32]),
        |import| import.nodes[1].given_name = "box-4".into(),
        |import| import.nodes[1].ipv4 = Some([100, 64, 3, 4].into()),
        |import| import.nodes[1].owner = Owner::User(UserId(8)),
        |import| import.nodes[1].owner = Owner::Tags(BTreeSet::new()),
        |import| import.nodes[1].auth_key = Some(AuthKeyId(4)),
        |import| import.nodes[1].id = NodeId(0),
        |import| import.users[0].id = UserId::TAGGED_DEVICES,
        |import| import.users.push(import.users[0].clone()),
    ];
    for corrupt in broken {
        let mut world = empty();
        let mut broken = content();
        corrupt(&mut broken);
        let refused = world.refused(import(broken));
        assert!(matches!(refused, Refused::ImportInvalid(_)), "{refused:?}");
        assert_eq!((world.state.node_count(), world.state.users().count()), (0, 0));
        world.ok(import(content()));
    }
}

#[test]
fn import_sets_idle_time_and_expiry() {
    let mut world = empty();
    let past = Some(Time(1_600_000_000_001));
    let nodes = vec![Node { ephemeral: true, ..node(4) }, Node { expiry: past, ..node(9) }];
    world.ok(import(Import { nodes, ..content() }));
    world.wait(12 * 60 * 60);
    world.ok(Command::Tick);
    assert_eq!(world.state.node_count(), 2);
    assert!(world.state.node(NodeId(9)).expect("the node").expired);
}

#[test]
fn used_key_switches_to_fast_hash() {
    let mut world = empty();
    world.ok(import(content()));
    let secret = SecretHash::of("the secret");
    for key in [AdoptedKey::Api(ApiKeyId(1)), AdoptedKey::PreAuth(AuthKeyId(3))] {
        world.ok(Command::AdoptKey { key: key.clone(), hash: secret });
        // A second adoption has no effect, even with a different hash.
        world.ok(Command::AdoptKey { key, hash: SecretHash([0; 32]) });
    }
    assert!(world.state.api_key(ApiKeyId(1)).expect("the key").hash.is(&secret));
    assert!(world.state.pre_auth_key(AuthKeyId(3)).expect("the key").hash.is(&secret));
}

#[test]
fn import_drops_pending_logins() {
    let mut world = empty();
    let (machine_key, node_key) = (MachineKey([50; 32]), NodeKey([50; 32]));
    let login = PendingLogin {
        id: AuthId::generate(),
        machine_key,
        node_key,
        hostinfo: Hostinfo::default(),
        cap_ver: CapVer::MIN,
        expiry: None,
        source: [192, 0, 2, 1].into(),
        created: world.now,
        deadline: world.now + Duration::from_secs(900),
        verdict: LoginDecision::Waiting,
        ephemeral: false,
        lock: Default::default(),
    };
    world.ok(Command::StartLogin(login.clone()));
    world.ok(import(content()));
    assert!(world.state.login(&login.id).is_none());
}

#[test]
fn oauth_client_is_imported_and_adopted() {
    let hash = format!("$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHQ${}", "A".repeat(43));
    let client = OauthClient {
        rotations: 0,
        id: "0123456789ab".into(),
        hash: KeyHash::try_from(hash).expect("a hash"),
        scopes: BTreeSet::from(["all".parse().expect("a scope")]),
        tags: BTreeSet::new(),
        created: Time(7),
        note: KeyNote::default(),
    };
    let command = import(Import { oauth_clients: vec![client.clone()], ..content() });
    assert_eq!(prefix_of(&command), "2");
    let mut world = empty();
    world.ok(command);
    assert_eq!(world.state.oauth_client("0123456789ab").map(|client| &**client), Some(&client));
    let (key, secret) = (AdoptedKey::OauthClient(client.id), SecretHash::of("the secret"));
    world.ok(Command::AdoptKey { key, hash: secret });
    assert!(world.state.oauth_client("0123456789ab").expect("the client").hash.is(&secret));
}

#[test]
fn extended_tags_get_the_prefix_that_the_previous_release_expects() {
    let of = |tag: &str| Owner::Tags(super::tags(&[tag]));
    let with = |tag: &str| {
        let mut import = content();
        import.pre_auth_keys[0].owner = of(tag);
        import
    };
    assert_eq!(prefix_of(&import(with("tag:web-1"))), "");
    for tag in ["tag:location:sgp1", "tag:Web", "tag:web_1"] {
        let command = import(with(tag));
        assert_eq!(prefix_of(&command), "3", "{tag}");
        empty().ok(command);
    }
}

fn prefix_of(command: &Command) -> String {
    let json = serde_json::to_value(command).unwrap();
    json["Import"]["content"].as_str().unwrap().split_once(':').map_or("", |(prefix, _)| prefix).into()
}

#[test]
fn imported_tagged_key_gets_notice_when_its_user_is_disabled() {
    let (mut world, mut content, user) = (empty(), content(), UserId(7));
    let key = &mut content.pre_auth_keys[0];
    (key.owner, key.note.creator) = (Owner::Tags(tags(&["tag:ci"])), Some(user));
    world.ok(import(content));
    let is_usable =
        |world: &World| world.state.check_auth_key_owner(world.state.pre_auth_key(AuthKeyId(3)).unwrap()).is_ok();
    world.ok(Command::SetUserDisabled { user, disabled: true });
    assert!(is_usable(&world));
    world.wait(quorumscale_state::people::suspension::HANDOVER.as_secs());
    world.tick();
    assert!(!is_usable(&world));
    world.ok(Command::SetUserDisabled { user, disabled: false });
    assert!(is_usable(&world));
}
