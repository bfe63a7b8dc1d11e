//! Tests that a credential under notice gives no access that outlasts it.

use super::*;
use crate::lifecycle::{ACME, acme, host, write};

const REFUSAL: &str = "someone unauthorized: use another one";
const CAROL: UserId = UserId(3);

/// Returns a world with the admins Alice and Bob, the member Carol, and a key from the admin socket.
fn with_socket_key() -> (World, ApiKeyId) {
    let mut world = World::new();
    world.ok(create_user("carol"));
    set_role(&mut world, ALICE, Role::Admin);
    set_role(&mut world, BOB, Role::Admin);
    let key = api_key(&mut world, None, "");
    (world, key)
}

fn disable(user: UserId, disabled: bool) -> Command {
    Command::SetUserDisabled { user, disabled }
}

pub(super) fn invitation(name: &str, role: Option<Role>, resets: bool) -> Command {
    let (id, secret, email) = (name.to_owned(), String::new(), String::new());
    let invites = vec![NewInvite { id, secret, name: name.into(), email, role, resets, is_guest: false }];
    Command::People(PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites }))
}

fn promotion(role: Role) -> Command {
    let access = UserAccess { role, ..UserAccess::default() };
    Command::SetUserAccess { user: CAROL, access, token: None, used_token: None }
}

fn policy(text: &str) -> Command {
    Command::PutPolicy { text: text.into(), author: String::new(), expected_version: None, restores: None }
}

fn retag(world: &World, id: NodeId) -> Command {
    Command::SetTags { id, tags: tags(&["tag:prod"]), policy_version: world.state.policy_version() }
}

fn route(id: NodeId) -> Command {
    Command::SetApprovedRoutes { id, routes: ["10.0.0.0/24".parse().unwrap()].into() }
}

#[test]
fn every_lasting_grant_is_refused_only_during_the_notice() {
    let (mut world, key) = with_socket_key();
    let client = oauth_client(&mut world, key);
    world.ok(start_session(&world, "from-key", Issuer::ApiKey(key)));
    set_end_date(&mut world, ALICE, YEAR);
    let (dan, erin) = (UserId(4), UserId(5));
    for (name, user) in [("dan", dan), ("erin", erin)] {
        world.ok(create_user(name));
        set_role(&mut world, user, Role::NetworkAdmin);
    }
    world.ok(disable(dan, true));
    world.edit(Command::DeleteUser { id: erin }).unwrap();
    let frank = UserId(6);
    world.ok(create_user("frank"));
    world.ok(disable(frank, true));
    let (laptop, revoked, expired) = (world.node(1), world.node(2), world.node(3));
    world.ok(Command::SetNodeApproval { id: revoked, approved: false });
    world.ok(Command::SetNodeExpiry { id: expired, expiry: Expiry::Now });
    let in_group = UserAccess { groups: ["group:ops@oidc".to_owned()].into(), ..UserAccess::default() };
    let (display_name, profile_pic_url) = Default::default();
    let (hash, expires) = (SecretHash::of("replica"), world.now + Duration::from_secs(HOUR));
    let issue = InvitationStep::Issue { hash, expires, replaces: None };
    let directory =
        Directory { token: Some(hash), issuer: MAIN.into(), link_by: LinkBy::Email, creator: None, is_confined: false };
    let mut grants = vec![
        policy("{}"),
        invitation("eve", None, false),
        invitation("carol", None, false),
        Command::CreateUser { name: "eve".into(), email: "eve@example.com".into(), display_name, profile_pic_url },
        Command::SetUserAccess { user: CAROL, access: in_group, token: None, used_token: None },
        disable(frank, false),
        Command::RenameUser { id: CAROL, name: "oncall".into() },
        retag(&world, laptop),
        route(laptop),
        Command::SetNodeOwner { id: laptop, user: CAROL },
        Command::SetNodeApproval { id: revoked, approved: true },
        Command::SetNodeExpiry { id: expired, expiry: Expiry::Never },
        invitation("eve", Some(Role::Admin), false),
        invitation("alice", None, false),
        invitation("alice", None, true),
        promotion(Role::Admin),
        promotion(Role::Auditor),
        disable(dan, false),
        Command::Trash(quorumscale_state::trash::TrashEdit::Restore(vec![format!("user:{erin}")])),
        Command::RenameUser { id: ALICE, name: "eve@example.com".into() },
        Command::People(PeopleEdit::Access(AccessEdit::SetEndDate { user: ALICE, end: None })),
        Command::People(PeopleEdit::Merge { from: CAROL, into: ALICE }),
        Command::People(PeopleEdit::Directory(DirectoryEdit::Connect("example.com".into(), directory))),
        Command::AdvanceInvitation { id: "1".into(), step: issue },
    ];
    let settings = ["oidc.issuer", "oidc.roles.admin", "smtp.host", "cluster.backup.s3.url"];
    grants.extend(settings.map(|name| store_setting(&world, name, "value")));
    let session = Caller::from(Credential::Session("from-key".into(), Role::Admin));
    let callers = [through(Some(key)), with_token(&world, &client), session];
    for has_left in [true, false] {
        world.ok(disable(BOB, has_left));
        for caller in &callers {
            assert_eq!(
                quorumscale_state::people::under_notice::check_download(&world.state, caller).is_err(),
                has_left
            );
            for grant in &grants {
                let outcome = world.clone().run_as(caller.clone(), grant.clone());
                if has_left {
                    assert_refused(outcome, REFUSAL);
                } else {
                    assert!(outcome.is_ok(), "{grant:?}: {outcome:?}");
                }
            }
        }
    }
}

#[test]
fn automation_keeps_running_and_its_credentials_share_the_deadline() {
    let (mut world, key) = with_socket_key();
    let alices = api_key(&mut world, None, "alice");
    let node = world.node(1);
    world.ok(policy("{}"));
    world.ok(disable(BOB, true));
    let (prefix, hash) = ("adopted".to_owned(), SecretHash::of("new"));
    let adoption =
        suspension::Adoption { credential: format!("api-key:{alices}"), prefix, hash, nodes: Default::default() };
    for command in [
        policy("{}"),
        create_user("dan"),
        disable(CAROL, true),
        Command::SetNodeApproval { id: node, approved: false },
        Command::SetNodeExpiry { id: node, expiry: Expiry::Now },
        Command::DeleteNode { id: node },
        Command::People(PeopleEdit::Adopt(adoption)),
    ] {
        world.run_as(through(Some(key)), command).unwrap();
    }
    let (labeled, client) = (api_key(&mut world, Some(key), "alice"), oauth_client(&mut world, key));
    for derived in [alices, labeled] {
        assert_refused(world.run_as(through(Some(derived)), promotion(Role::Admin)), REFUSAL);
    }
    advance(&mut world, suspension::HANDOVER.as_secs());
    assert_eq!([works(&world, alices), works(&world, labeled), client_works(&world, &client)], [false; 3]);
    adopt(&mut world, &format!("api-key:{key}")).unwrap();
    world.run_as(through(Some(key)), promotion(Role::Admin)).unwrap();
}

#[test]
fn nodes_that_join_during_the_notice_expire_with_it() {
    let (mut world, key) = with_socket_key();
    let auth_key = |prefix| crate::access::key(prefix, Owner::Tags(tags(&["tag:db"])), false, None);
    world.ok(auth_key("old"));
    let earlier = world.register("old", registration(1));
    world.ok(disable(BOB, true));
    let deadline = Some(world.now + suspension::HANDOVER);
    world.run_as(through(Some(key)), auth_key("new")).unwrap();
    world.run_as(through(Some(key)), crate::access::key("own", Owner::User(CAROL), false, None)).unwrap();
    let logins = [("old", 2), ("new", 3), ("own", 4)];
    let added = logins.map(|(prefix, n)| world.register(prefix, registration(n)));

    // Containers present their key again at every start.
    advance(&mut world, HOUR);
    for (prefix, n) in logins.into_iter().chain([("old", 1)]) {
        world.register(prefix, registration(n));
    }
    for command in [retag(&world, added[1]), route(added[1])] {
        world.run_as(through(Some(key)), command).unwrap();
    }
    for id in added {
        assert_eq!(world.get(id).expiry, deadline);
        assert_refused(world.run_as(through(Some(key)), Command::SetNodeExpiry { id, expiry: Expiry::Never }), REFUSAL);
    }
    assert_refused(world.run_as(through(Some(key)), route(added[2])), REFUSAL);

    world.ok(Command::SetNodeExpiry { id: added[0], expiry: Expiry::Never });
    assert!(world.state.node_warnings().is_empty());
    advance(&mut world, suspension::HANDOVER.as_secs() / 2);
    let expiring = format!("these tagged nodes expire within 7 days: {}. ", world.get(added[1]).given_name);
    assert!(world.state.node_warnings()[0].starts_with(&expiring), "{:?}", world.state.node_warnings());
    advance(&mut world, suspension::HANDOVER.as_secs() / 2);
    assert!(world.state.node_warnings().is_empty());
    let expired = [earlier, added[0], added[1], added[2]].map(|id| world.get(id).is_expired(world.now));
    assert_eq!(expired, [false, false, true, true]);
}

#[test]
fn end_of_the_notice_restores_only_the_expiries_that_it_shortened() {
    let adoptions_checking = |ids: &[&str], last_node: u64| -> Vec<Command> {
        let adoption = |id: &&str| {
            let (credential, prefix) = ((*id).to_owned(), format!("new-{id}"));
            let (hash, nodes) = (SecretHash::of("new"), (1..=last_node).map(NodeId).collect());
            Command::People(PeopleEdit::Adopt(suspension::Adoption { credential, prefix, hash, nodes }))
        };
        ids.iter().map(adoption).collect()
    };
    let adoptions = |ids: &[&str]| adoptions_checking(ids, 5);
    // The nodes joined with the old key, with the new one, as Carol's, and with the old key before they got a route.
    for (commands, restored) in [
        (adoptions(&["auth-key:1"]), [true, false, false, false]),
        (adoptions(&["auth-key:2"]), [false, true, false, false]),
        (adoptions(&["api-key:1"]), [false, true, true, false]),
        (adoptions(&["api-key:1", "auth-key:1"]), [true; 4]),
        (adoptions_checking(&["api-key:1", "auth-key:1"], 2), [true, true, false, false]),
        ([adoptions_checking(&["auth-key:1"], 0), vec![disable(BOB, false)]].concat(), [false, true, true, false]),
        (vec![disable(BOB, false)], [true; 4]),
        (vec![Command::DeleteApiKey { id: ApiKeyId(1) }], [false; 4]),
    ] {
        let (mut world, key) = with_socket_key();
        let auth_key = |prefix| crate::access::key(prefix, Owner::Tags(tags(&["tag:db"])), false, None);
        world.run_as(through(Some(key)), auth_key("old")).unwrap();
        world.ok(disable(BOB, true));
        let deadline = world.state.clock() + suspension::HANDOVER;
        advance(&mut world, HOUR);
        world.run_as(through(Some(key)), auth_key("new")).unwrap();
        world.run_as(through(Some(key)), crate::access::key("own", Owner::User(CAROL), false, None)).unwrap();
        let requested = Some(world.now + Duration::from_secs(YEAR));
        let logins = [("old", 1), ("new", 2), ("own", 3), ("old", 4), ("old", 5)];
        let [added @ .., chosen] =
            logins.map(|(prefix, n)| world.register(prefix, Registration { expiry: requested, ..registration(n) }));
        world.run_as(through(Some(key)), route(added[3])).unwrap();
        world.ok(Command::SetNodeExpiry { id: chosen, expiry: Expiry::At(deadline) });

        for command in &commands {
            request(&mut world, Caller::default(), command.clone()).unwrap();
        }
        for ((id, normal), is_restored) in added.into_iter().zip([None, None, requested, None]).zip(restored) {
            assert_eq!(
                world.get(id).expiry,
                if is_restored { normal } else { Some(deadline) },
                "node {id}: {commands:?}"
            );
        }
        assert_eq!(world.get(chosen).expiry, Some(deadline), "{commands:?}");
    }
}

fn tagged_key(prefix: &str) -> Command {
    crate::access::key(prefix, Owner::Tags(tags(&["tag:db"])), false, None)
}

fn adoption_of(credential: &str, nodes: &[NodeId]) -> Command {
    let (prefix, hash, nodes) = (format!("new-{credential}"), SecretHash::of("new"), nodes.iter().copied().collect());
    Command::People(PeopleEdit::Adopt(suspension::Adoption { credential: credential.into(), prefix, hash, nodes }))
}

fn orphaned_nodes(state: &State) -> Vec<String> {
    let orphans = notice_expiry::awaiting_adoption(state);
    orphans.iter().map(|it| it.asset.id.to_string()).filter(|id| id.starts_with("node:")).collect()
}

#[test]
fn node_that_was_in_the_trash_during_the_adoption_needs_its_own() {
    let (mut world, key) = with_socket_key();
    world.ok(tagged_key("servers"));
    world.ok(disable(BOB, true));
    let id = world.register("servers", registration(1));
    let (deadline, target) = (world.get(id).expiry, format!("node:{id}"));
    assert!(deadline.is_some() && orphaned_nodes(&world.state).is_empty());
    world.edit(Command::DeleteNode { id }).unwrap();
    world.edit(adoption_of("auth-key:1", &[])).unwrap();
    world.edit(Command::Trash(quorumscale_state::trash::TrashEdit::Restore(vec![target.clone()]))).unwrap();
    assert_refused(request(&mut world, through(Some(key)), adoption_of(&target, &[])), REFUSAL);

    // Ending a later notice doesn't confirm this node.
    for disabled in [false, true, false] {
        world.ok(disable(BOB, disabled));
        assert_eq!((world.get(id).expiry, orphaned_nodes(&world.state)), (deadline, vec![target.clone()]));
        assert_eq!(notice_expiry::next_deadline(&world.state), deadline);
    }
    world.edit(adoption_of(&target, &[])).unwrap();
    assert_eq!((world.get(id).expiry, orphaned_nodes(&world.state).len()), (None, 0));
    assert_refused(world.edit(adoption_of(&target, &[])), "no credential");
}

#[test]
fn adopting_an_operators_key_keeps_the_checked_nodes_of_hosted_tailnets() {
    let (mut world, key) = with_socket_key();
    host(&mut world);
    write(&mut world, TailnetId::DEFAULT, disable(BOB, true)).unwrap();
    let caller = Caller::operator(Some(Credential::ApiKey(key, Role::Admin)));
    write(&mut world, ACME, Envelope { caller, ..tagged_key("servers").into() }).unwrap();
    let nodes = [1, 2].map(|n| match write(&mut world, ACME, with_key("servers", registration(n))) {
        Ok(Done::Node(id)) => id,
        other => panic!("not a node: {other:?}"),
    });
    let listed = notice_expiry::LimitedNodes::of(&world.state).through(&assets::AssetId::ApiKey(key));
    assert_eq!(listed.into_keys().collect::<Vec<_>>(), nodes);

    write(&mut world, TailnetId::DEFAULT, adoption_of(&format!("api-key:{key}"), &nodes[..1])).unwrap();
    assert_eq!(nodes.map(|id| acme(&world).node(id).unwrap().expiry.is_some()), [false, true]);
}

#[test]
fn return_of_someone_who_left_before_the_upgrade_restores_the_expiries() {
    // Bob has created the key, or it only names him and is used up.
    for is_creator in [true, false] {
        let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
        set_role(&mut world, BOB, if is_creator { Role::Admin } else { Role::Member });
        let issuer = is_creator.then(|| api_key(&mut world, None, "bob"));
        let (prefix, hash, owner) = ("servers".to_owned(), SecretHash::of("servers"), Owner::Tags(tags(&["tag:db"])));
        let (reusable, ephemeral, preapproved) = (is_creator, false, false);
        let note = KeyNote { creator: Some(BOB), ..KeyNote::default() };
        let create =
            Command::CreatePreAuthKey { prefix, hash, owner, reusable, ephemeral, expiration: None, note, preapproved };
        request(&mut world, through(issuer), create).unwrap();
        world.ok(disable(BOB, true));
        world.format = COMMAND_FORMAT;
        world.tick();
        let id = world.register("servers", registration(1));
        assert!(world.get(id).expiry.is_some(), "{is_creator}");
        world.ok(disable(BOB, false));
        assert_eq!(world.get(id).expiry, None, "{is_creator}");
    }
}

#[test]
fn former_admin_gets_no_approved_node_that_they_could_renew() {
    let (mut world, key) = with_socket_key();
    world.ok(Command::ReplicaUp(Replica { device_approval: true, ..replica(1, 1) }));
    set_role(&mut world, BOB, Role::Member);
    world.run_as(through(Some(key)), crate::access::key("own", Owner::User(BOB), true, None)).unwrap();
    assert_refused(world.run(with_key("own", registration(1))), REFUSAL);
}

#[test]
fn operators_key_under_notice_invites_no_admin_to_a_hosted_tailnet() {
    let (mut world, key) = with_socket_key();
    host(&mut world);
    write(&mut world, TailnetId::DEFAULT, disable(BOB, true)).unwrap();
    let caller = Caller::operator(Some(Credential::ApiKey(key, Role::Admin)));
    let invite = Envelope { caller, ..invitation("eve", Some(Role::Admin), false).into() };
    assert_refused(write(&mut world, ACME, invite), REFUSAL);
}

#[test]
fn directory_under_notice_only_deactivates_users() {
    let put =
        |world: &mut World, record: Record<'_>| put_record(world, with_providers(MAIN, ""), "example.com", record);
    let (mut world, _) = with_socket_key();
    connect(&mut world, "example.com", MAIN);
    let record = Record { name: "dan", email: "dan@example.com", ..Record::default() };
    let record = Record { id: put(&mut world, record).ok(), ..record };
    let dan = world.state.user_by_name("dan").unwrap().id;
    set_role(&mut world, dan, Role::Admin);
    world.ok(disable(BOB, true));

    put(&mut world, record).unwrap();
    let erin = Record { name: "erin", email: "erin@example.com", ..Record::default() };
    for grant in [erin, Record { external_id: "eve", ..record }, Record { email: "eve@example.com", ..record }] {
        assert_refused(put(&mut world, grant).map(|_| Done::Nothing), REFUSAL);
    }
    put(&mut world, Record { is_inactive: true, ..record }).unwrap();
    assert_refused(put(&mut world, record).map(|_| Done::Nothing), REFUSAL);
    assert!(is_disabled(&world, dan));
}
