//! Tests what happens to the credentials that a person or another credential has created.

use super::*;
use quorumscale_state::people::assets::AssetId;
use quorumscale_state::people::offboarding::Offboarding;

/// Returns a world in which the admin Bob has created an OAuth client, which has created another, an auth key with the
/// prefix `tagged`, and a SCIM token.
fn with_bobs_secrets(format: u32) -> (World, [String; 2]) {
    let mut world = World::with_format(settings(), format);
    set_role(&mut world, BOB, Role::Admin);
    let key = api_key(&mut world, None, "bob");
    let first = oauth_client(&mut world, key);
    let caller = with_token(&world, &first);
    let second = oauth_client_as(&mut world, caller.clone());
    let (prefix, hash, owner) = ("tagged".to_owned(), SecretHash::of("tagged"), Owner::Tags(tags(&["tag:db"])));
    let (reusable, ephemeral, preapproved, note) = (true, false, false, KeyNote::default());
    let create =
        Command::CreatePreAuthKey { prefix, hash, owner, reusable, ephemeral, expiration: None, note, preapproved };
    request(&mut world, caller, create).unwrap();
    let (token, issuer) = (Some(SecretHash::of("scim")), MAIN.into());
    let directory = Directory { token, issuer, link_by: LinkBy::Email, creator: None, is_confined: false };
    let connect = PeopleEdit::Directory(DirectoryEdit::Connect("example.com".into(), directory));
    world.run_as(through(Some(key)), Command::People(connect)).unwrap();
    (world, [first, second])
}

/// Returns whether each of those credentials works.
fn working(world: &World, clients: &[String; 2]) -> [bool; 4] {
    let key = world.state.pre_auth_key(AuthKeyId(1)).unwrap();
    [
        client_works(world, &clients[0]),
        client_works(world, &clients[1]),
        key.revoked.is_none() && world.state.check_auth_key_owner(key).is_ok(),
        directory::authenticate(&world.state, SecretHash::of("scim")).is_some(),
    ]
}

pub(super) fn reset(world: &mut World, name: &str) {
    let (id, secret, email) = ("reset".to_owned(), String::new(), String::new());
    let invites = vec![NewInvite { id, secret, name: name.into(), email, role: None, resets: true, is_guest: false }];
    edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites })).unwrap();
}

#[test]
fn every_way_of_leaving_suspends_the_whole_chain_until_it_is_adopted() {
    let endings: [fn(&mut World); 7] = [
        |world| _ = world.ok(Command::SetUserDisabled { user: BOB, disabled: true }),
        |world| _ = world.ok(Command::DeleteUser { id: BOB }),
        |world| set_role(world, BOB, Role::NetworkAdmin),
        |world| reset(world, "bob"),
        |world| {
            set_end_date(world, BOB, 1);
            advance(world, 1);
        },
        |world| {
            let access = UserAccess { role: Role::Admin, disabled: true, ..UserAccess::default() };
            world.ok(Command::SetUserAccess { user: BOB, access, token: None, used_token: None });
        },
        |world| _ = edit(world, PeopleEdit::Merge { from: BOB, into: ALICE }).unwrap(),
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
        let (before, old_token) = (world.state.clone(), with_token(&world, &clients[0]));
        assert_eq!(working(&world, &clients), [true; 4]);
        assert_eq!(suspension::depending_on(&before, before.user(BOB).unwrap()).len(), 4);
        end(&mut world);
        assert_eq!(working(&world, &clients), [false; 4], "ending {number}");
        assert!(world.state.has_revoked_since(&before), "ending {number}");
        assert_eq!(suspension::orphans(&world.state).len(), 4, "ending {number}");

        adopt(&mut world, &format!("oauth-client:{}", clients[0])).unwrap();
        adopt(&mut world, "auth-key:1").unwrap();
        assert_eq!(working(&world, &clients), [true, false, true, false], "ending {number}");
        assert!(world.state.pre_auth_key_by_prefix("tagged").is_none());
        let enable = Command::SetUserDisabled { user: ALICE, disabled: false };
        assert_eq!(world.run_as(old_token, enable), Err(Refused::CredentialRevoked));
    }
}

#[test]
fn demotion_closes_the_links_of_shares() {
    use quorumscale_state::sharing::{ShareEdit, Terms};
    let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
    let (node, email) = (world.node(1), String::new());
    let terms = Terms { node, is_multi_use: true, allows_exit_node: false, email, sharer: None, ports: vec![(22, 22)] };
    world.run_as(with_token(&world, &clients[1]), Command::Share(ShareEdit::Invite(vec![terms]))).unwrap();
    assert!(world.state.shares().any(|share| share.is_open(world.now)));
    set_role(&mut world, BOB, Role::Auditor);
    assert!(!world.state.shares().any(|share| share.is_open(world.now)));
}

#[test]
fn enabling_a_user_resumes_their_credentials() {
    let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
    for disabled in [true, false] {
        world.ok(Command::SetUserDisabled { user: BOB, disabled });
        assert_eq!(working(&world, &clients), [!disabled; 4]);
    }
}

#[test]
fn transferred_secret_waits_for_a_new_one() {
    let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
    let id = format!("oauth-client:{}", clients[0]);
    let transfer = Some((ALICE, [id.clone()].into()));
    let results = edit(&mut world, PeopleEdit::Offboard(Offboarding { user: BOB, transfer, revoke: [].into() }));
    assert!(format!("{results:?}").contains(&format!("users adopt {id}")), "{results:?}");
    assert_eq!(working(&world, &clients), [false; 4]);
    adopt(&mut world, &id).unwrap();
    assert_eq!(working(&world, &clients), [true, false, false, false]);
    assert_refused(adopt(&mut world, "auth-key:1"), "no credential \"auth-key:1\"");
}

#[test]
fn transferred_personal_key_waits_for_a_new_secret_whoever_created_it() {
    for creator in [None, Some("alice"), Some("bob")] {
        let mut world = World::with_format(settings(), COMMAND_FORMAT);
        let issuer = creator.map(|name| api_key(&mut world, None, name));
        request(&mut world, through(issuer), crate::access::key("own", Owner::User(BOB), false, None)).unwrap();
        let is_usable =
            |world: &World| world.state.check_auth_key_owner(world.state.pre_auth_key(AuthKeyId(1)).unwrap()).is_ok();
        assert!(is_usable(&world), "{creator:?}");

        let transfer = Some((ALICE, ["auth-key:1".to_owned()].into()));
        edit(&mut world, PeopleEdit::Offboard(Offboarding { user: BOB, transfer, revoke: [].into() })).unwrap();
        assert!(!is_usable(&world), "{creator:?}");
        world.ok(Command::SetUserDisabled { user: BOB, disabled: false });
        assert!(!is_usable(&world), "{creator:?}: Bob could add nodes as Alice");
        adopt(&mut world, "auth-key:1").unwrap();
        assert!(is_usable(&world), "{creator:?}");
    }
}

#[test]
fn reset_revokes_the_persons_keys_but_not_the_new_link() {
    let (mut world, _) = with_bobs_secrets(COMMAND_FORMAT);
    let other = api_key(&mut world, None, "alice");
    let derived = api_key(&mut world, Some(ApiKeyId(1)), "ci");
    world.key("own", Owner::User(BOB), true, false);
    reset(&mut world, "bob");
    assert_eq!([ApiKeyId(1), derived, other].map(|key| works(&world, key)), [false, false, true]);
    assert!(world.state.pre_auth_key_by_prefix("own").unwrap().revoked.is_some());
    assert!(invites::get(&world.state, "reset", world.now).is_ok());
}

#[test]
fn revoking_a_credential_ends_what_it_created() {
    for is_deleted in [false, true] {
        let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
        let id = ApiKeyId(1);
        world.run_as(through(Some(id)), Command::ExpireApiKey { id }).unwrap();
        assert_eq!(working(&world, &clients), [true; 4], "a key that expires itself is being rotated");
        assert_eq!(chain::descendants(&world.state, &AssetId::ApiKey(id)).len(), 4);
        world.ok(if is_deleted { Command::DeleteApiKey { id } } else { Command::ExpireApiKey { id } });
        assert_eq!(working(&world, &clients), [false; 4]);
    }
    let (mut world, clients) = with_bobs_secrets(COMMAND_FORMAT);
    world.ok(Command::DeleteOauthClient { id: clients[0].clone() });
    assert_eq!(working(&world, &clients), [false, false, false, true]);
}

#[test]
fn successor_that_revokes_its_predecessor_keeps_only_its_own_descendants() {
    let mut world = World::new();
    let old = api_key(&mut world, None, "");
    let (successor, sibling) = (api_key(&mut world, Some(old), ""), api_key(&mut world, Some(old), ""));
    let child = api_key(&mut world, Some(successor), "");
    world.run_as(through(Some(successor)), Command::DeleteApiKey { id: old }).unwrap();
    assert_eq!([successor, child, sibling].map(|key| works(&world, key)), [true, true, false]);
}

#[test]
fn upgrade_gives_notice_before_it_suspends_a_leavers_credentials() {
    for has_issuances in [true, false] {
        let (mut world, clients) = with_bobs_secrets(PREVIOUS_FORMAT);
        world.ok(Command::SetUserDisabled { user: BOB, disabled: true });
        // Before format 12, only the audit log shows which credential created another.
        world.rows.retain(|key, _| has_issuances || quorumscale_state::testing::table_of(key) != "issuances");
        world.state = State::load(world.rows.clone()).unwrap();
        world.format = COMMAND_FORMAT;
        world.tick();
        assert_eq!(working(&world, &clients), [true; 4]);
        let end = Some(world.now + suspension::HANDOVER);
        let orphans = suspension::orphans(&world.state);
        assert!(orphans.len() >= 3 && orphans.iter().all(|orphan| orphan.works_until == end), "{has_issuances}");
        let comeback = Command::SetUserDisabled { user: BOB, disabled: false };
        assert_refused(world.run_as(with_token(&world, &clients[1]), comeback), "rights back");
        advance(&mut world, suspension::HANDOVER.as_secs());
        assert_eq!(working(&world, &clients), [false; 4]);
    }
}

#[test]
fn reset_makes_the_persons_nodes_log_in_again() {
    let mut world = World::new();
    world.key("old", Owner::User(BOB), true, false);
    let (other, own) = (world.node(1), world.register("old", registration(2)));
    reset(&mut world, "bob");
    assert_eq!([other, own].map(|id| world.get(id).is_expired(world.now)), [false, true]);
    assert_eq!(world.refused(with_key("old", registration(2))), Refused::AuthKeyRevoked);
    world.key("new", Owner::User(BOB), false, false);
    assert_eq!(world.register("new", registration(2)), own);
    assert!(!world.get(own).is_expired(world.now));
}

#[test]
fn reset_expires_wireguard_peers_that_the_person_could_add() {
    for role in [Role::Member, Role::Admin] {
        let mut world = World::new();
        set_role(&mut world, BOB, role);
        let peer = WireguardPeer {
            name: "gateway".into(),
            public_key: NodeKey([8; 32]),
            owner: Owner::User(BOB),
            endpoints: Vec::new(),
            hostinfo: hostinfo("gateway"),
            settings: Wireguard::default(),
            v4_pools: Vec::new(),
        };
        let put =
            || Command::PutWireguardPeers { peers: vec![peer.clone()], replace: true, seed: 0, policy_version: 0 };
        let is_expired = |world: &World| world.state.node_by_name("gateway").unwrap().expired;
        world.ok(put());
        reset(&mut world, "bob");
        assert_eq!(is_expired(&world), role == Role::Admin);
        world.ok(put());
        assert!(!is_expired(&world));
    }
}

#[test]
fn destinations_are_suspended_until_they_are_adopted() {
    let endings: [fn(&mut World); 4] = [
        |world| _ = world.ok(Command::SetUserDisabled { user: BOB, disabled: true }),
        |world| _ = world.ok(Command::ExpireApiKey { id: ApiKeyId(1) }),
        |world| _ = offboard(world, BOB, &[]).unwrap(),
        |world| reset(world, "bob"),
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let mut world = World::new();
        set_role(&mut world, BOB, Role::Admin);
        let caller = through(Some(api_key(&mut world, None, "bob")));
        let stream = Command::EditLogStream { edit: crate::log_stream::config("https://logs.example.com") };
        let bucket = store_setting(&world, "cluster.backup.s3.url", "s3://backups");
        for command in [stream, bucket] {
            world.run_as(caller.clone(), command).unwrap();
        }
        let mail = store_setting(&world, "smtp.host", "mail.example.org");
        world.run_as(caller, mail).unwrap();
        let ids = [AssetId::LogStream, AssetId::BackupBucket, AssetId::MailServer];
        let suspended = |world: &World| ids.iter().filter(|id| suspension::is_suspended(&world.state, id)).count();
        assert_eq!(suspended(&world), 0);
        end(&mut world);
        assert_eq!((suspended(&world), suspension::orphans(&world.state).len()), (3, 3), "ending {number}");
        for id in &ids {
            adopt(&mut world, &id.to_string()).unwrap();
        }
        assert!(suspended(&world) == 0 && world.state.log_stream().is_some(), "ending {number}");
    }
}

#[test]
fn operators_credentials_in_hosted_tailnets_follow_their_rights() {
    use crate::lifecycle::{ACME, acme, host, write};
    let mut world = World::new();
    set_role(&mut world, BOB, Role::Admin);
    let own = Credential::ApiKey(api_key(&mut world, None, "bob"), Role::Admin);
    host(&mut world);
    let keys = [("bob", Some(own)), ("socket", None)].map(|(prefix, credential)| {
        let (prefix, hash, owner) = (prefix.to_owned(), SecretHash::of("secret"), String::new());
        let create = Command::CreateApiKey { owner, prefix, hash, expiration: None, role: Role::Admin, user: None };
        let envelope = Envelope { caller: Caller::operator(credential), ..Envelope::from(create) };
        let Ok(Done::ApiKey(key)) = write(&mut world, ACME, envelope) else { panic!("not a key") };
        key.id
    });
    for disabled in [true, false] {
        write(&mut world, TailnetId::DEFAULT, Command::SetUserDisabled { user: BOB, disabled }).unwrap();
        let valid = keys.map(|id| Credential::ApiKey(id, Role::Admin).is_valid(acme(&world), world.now));
        assert_eq!(valid, [!disabled, true]);
        // The socket's key and the directory's token get notice.
        let orphans = suspension::orphans(acme(&world));
        let with_notice = orphans.iter().filter(|it| it.works_until.is_some()).count();
        assert_eq!((orphans.len(), with_notice), if disabled { (3, 2) } else { (0, 0) });
    }
}

#[test]
fn older_export_keeps_a_former_operators_credentials_suspended() {
    use crate::lifecycle::{ACME, acme, host, write};
    use quorumscale_state::tailnets::{PackedTailnet, TailnetEdit};
    for (disabled, is_deleted) in [(false, false), (true, false), (true, true)] {
        let mut world = World::new();
        set_role(&mut world, BOB, Role::Admin);
        let own = Credential::ApiKey(api_key(&mut world, None, "bob"), Role::Admin);
        host(&mut world);
        let (prefix, hash, owner) = ("bob".to_owned(), SecretHash::of("secret"), String::new());
        let create = Command::CreateApiKey { owner, prefix, hash, expiration: None, role: Role::Admin, user: None };
        let envelope = Envelope { caller: Caller::operator(Some(own)), ..Envelope::from(create) };
        let Ok(Done::ApiKey(key)) = write(&mut world, ACME, envelope) else { panic!("not a key") };
        let content = PackedTailnet::of(acme(&world));
        write(&mut world, TailnetId::DEFAULT, Command::SetUserDisabled { user: BOB, disabled }).unwrap();
        if is_deleted {
            write(&mut world, ACME, Command::DeleteApiKey { id: key.id }).unwrap();
        }
        let import = TailnetEdit::Import { content, sealed_key: String::new(), name: None, replace: true };
        write(&mut world, TailnetId::DEFAULT, Command::Tailnet(import)).unwrap();
        assert_eq!(Credential::ApiKey(key.id, Role::Admin).is_valid(acme(&world), world.now), !disabled);
    }
}

#[test]
fn revoking_an_operators_key_suspends_what_it_created_in_hosted_tailnets() {
    use crate::lifecycle::{ACME, acme, host, write};
    let create = |world: &mut World, caller: Caller| {
        let (prefix, hash, owner) = (world.state.index().to_string(), SecretHash::of("secret"), String::new());
        let create = Command::CreateApiKey { owner, prefix, hash, expiration: None, role: Role::Admin, user: None };
        let Ok(Done::ApiKey(key)) = write(world, ACME, Envelope { caller, ..Envelope::from(create) }) else {
            panic!("not a key")
        };
        key.id
    };
    // The key is revoked on the socket, by itself, by its successor, and by an unrelated key.
    for (revoker, expected) in [
        (None, [false, false, true, false]),
        (Some(0), [true; 4]),
        (Some(1), [false, true, true, false]),
        (Some(2), [false, false, true, false]),
    ] {
        let mut world = World::new();
        let old = api_key(&mut world, None, "");
        let own = [old, api_key(&mut world, Some(old), ""), api_key(&mut world, None, "")];
        host(&mut world);
        let [first, second, third] =
            own.map(|id| create(&mut world, Caller::operator(Some(Credential::ApiKey(id, Role::Admin)))));
        let derived = create(&mut world, through(Some(first)));
        assert_eq!(quorumscale_state::people::operators::tailnets_below(&world.state, &AssetId::ApiKey(old)).len(), 1);
        let caller = through(revoker.map(|position: usize| own[position]));
        let revoke = Envelope { caller, ..Envelope::from(Command::ExpireApiKey { id: old }) };
        write(&mut world, TailnetId::DEFAULT, revoke).unwrap();
        let is_valid = |id| Credential::ApiKey(id, Role::Admin).is_valid(acme(&world), world.now);
        assert_eq!([first, second, third, derived].map(is_valid), expected, "{revoker:?}");
        assert_eq!(suspension::orphans(acme(&world)).len(), expected.iter().filter(|valid| !**valid).count());
    }
}
