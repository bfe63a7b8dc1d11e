//! Logins cannot undo an admin's decision.

use super::*;

const HOUR: Duration = Duration::from_secs(3600);
const ALICE: Owner = Owner::User(UserId(1));

/// Runs a scenario with device approval and `node.expiry: 1h`.
fn with_approval<T>(scenario: impl Fn(&mut World) -> T) -> T {
    let mut world = World::with(Settings { node_expiry: HOUR, ..settings() });
    world.ok(Command::ReplicaUp(Replica { device_approval: true, ..replica(1, 1) }));
    scenario(&mut world)
}

pub(super) fn key(prefix: &str, owner: Owner, preapproved: bool, creator: Option<UserId>) -> Command {
    let (prefix, hash, note) = (prefix.to_owned(), SecretHash::of(prefix), KeyNote { creator, ..KeyNote::default() });
    Command::CreatePreAuthKey {
        prefix,
        hash,
        owner,
        reusable: true,
        ephemeral: false,
        expiration: None,
        note,
        preapproved,
    }
}

/// Returns a registration for machine 1 with a different node key.
fn again(node_key: u8) -> Registration {
    Registration { node_key: NodeKey([node_key; 32]), ..registration(1) }
}

fn approve_login(world: &mut World, login: PendingLogin, owner: Owner, provider_expiry: Option<Time>) -> Outcome {
    let auth_id = login.id.clone();
    world.ok(Command::StartLogin(login));
    let (user, method, v4_pools) = (UserId(1), RegisterMethod::Oidc, Vec::new());
    world.run(Command::ApproveLogin {
        auth_id,
        user,
        owner,
        method,
        policy_version: 0,
        seed: 0,
        v4_pools,
        provider_expiry,
    })
}

#[test]
fn clients_can_only_shorten_expiry() {
    let hours = with_approval(|world| {
        let (now, far) = (world.now, Some(world.now + HOUR * 87_600));
        world.ok(key("key", ALICE, true, None));
        world.register("key", Registration { expiry: far, ..registration(1) });
        let renewed = world.register("key", registration(2));
        assert_eq!(world.register("key", Registration { expiry: far, ..registration(2) }), renewed);
        approve_login(world, PendingLogin { expiry: far, ..login(now, 3, "3") }, ALICE, None).unwrap();
        approve_login(world, PendingLogin { expiry: far, ..login(now, 4, "4") }, ALICE, Some(now + HOUR * 8)).unwrap();
        world.register("key", Registration { expiry: Some(now + HOUR / 2), ..registration(5) });
        world.state.nodes().map(|node| node.expiry.unwrap().since(now).as_secs_f32() / 3600.0).collect::<Vec<_>>()
    });
    assert_eq!(hours, [1.0, 1.0, 1.0, 8.0, 0.5]);
}

#[test]
fn only_an_admin_restores_a_revoked_approval() {
    let waits = with_approval(|world| {
        world.ok(key("first", ALICE, true, None));
        world.ok(key("other", ALICE, false, None));
        world.ok(key("bob", Owner::User(UserId(2)), true, None));
        let id = world.register("first", registration(1));
        world.ok(Command::SetNodeApproval { id, approved: false });
        world.register("other", again(2));
        let as_bob = world.register("bob", again(3));
        world.register("first", again(4));
        world.register("bob", again(5));
        (world.get(id).awaits_approval, world.get(as_bob).awaits_approval)
    });
    assert_eq!(waits, (true, true));
}

#[test]
fn revoked_machine_cannot_return_as_a_new_one() {
    for owner in [ALICE, Owner::Tags(tags(&["tag:server"]))] {
        for (device_approval, preapproved) in [(false, false), (false, true), (true, true)] {
            let mut world = World::new();
            world.ok(Command::ReplicaUp(Replica { device_approval, ..replica(1, 1) }));
            world.ok(key("fleet", owner.clone(), preapproved, None));
            world.ok(key("other", owner.clone(), preapproved, None));
            let waits = |world: &mut World, key: &str, machine: u8| {
                let id = world.register(key, registration(machine));
                world.get(id).awaits_approval
            };
            let id = world.register("fleet", registration(1));
            assert!(!waits(&mut world, "fleet", 2));

            world.ok(Command::SetNodeApproval { id, approved: false });
            let logins = [("fleet", 2), ("fleet", 3), ("fleet", 3), ("other", 4)];
            assert_eq!(logins.map(|(key, machine)| waits(&mut world, key, machine)), [false, true, true, false]);
            world.ok(Command::SetNodeApproval { id, approved: true });
            assert!(!waits(&mut world, "fleet", 5));

            world.ok(Command::SetNodeApproval { id, approved: false });
            world.ok(Command::DeleteNode { id });
            for machine in [1, 6] {
                assert_eq!(world.refused(with_key("fleet", registration(machine))), Refused::AuthKeyExpired);
            }
            assert!(!waits(&mut world, "fleet", 2), "a running node should keep its access");
        }
    }
}

#[test]
fn revocation_before_the_upgrade_or_a_new_secret_does_not_stop_a_fleet() {
    use quorumscale_state::people::{PeopleEdit, suspension::Adoption};
    for format in [PREVIOUS_FORMAT, COMMAND_FORMAT] {
        let mut world = World::with_format(settings(), format);
        world.ok(key("fleet", ALICE, false, None));
        let ids = [1, 2].map(|machine| world.register("fleet", registration(machine)));
        for id in ids {
            world.ok(Command::SetNodeApproval { id, approved: false });
        }
        world.format = COMMAND_FORMAT;
        let mut secret = "fleet";
        if format == COMMAND_FORMAT {
            secret = "new";
            let adoption = Adoption {
                credential: "auth-key:1".into(),
                prefix: secret.into(),
                hash: SecretHash::of(secret),
                nodes: Default::default(),
            };
            world.edit(Command::People(PeopleEdit::Adopt(adoption))).unwrap();
        }
        world.ok(Command::DeleteNode { id: ids[0] });
        let before = world.register(secret, registration(3));
        world.ok(Command::SetNodeApproval { id: ids[1], approved: false });
        let after = world.register(secret, registration(4));
        assert_eq!([before, after].map(|id| world.get(id).awaits_approval), [false, true], "{format}");
    }
}

#[test]
fn routine_deletions_keep_the_auth_key() {
    with_approval(|world| {
        world.ok(key("preapproved", ALICE, true, None));
        world.ok(key("plain", ALICE, false, None));
        let retired = world.register("preapproved", registration(1));
        let rejected = world.register("plain", registration(2));
        world.ok(Command::RejectNode { id: rejected });
        for id in [retired, rejected] {
            world.ok(Command::DeleteNode { id });
        }
        let ids = [world.register("preapproved", registration(3)), world.register("plain", registration(4))];
        assert_eq!(ids.map(|id| world.get(id).awaits_approval), [false, true]);
    });
}

#[test]
fn preapproved_key_gives_the_first_approval() {
    let waits = with_approval(|world| {
        world.ok(key("plain", ALICE, false, None));
        world.ok(key("preapproved", ALICE, true, None));
        let id = world.register("plain", registration(1));
        world.register("plain", again(2));
        let before = world.get(id).awaits_approval;
        world.register("preapproved", again(3));
        (before, world.get(id).awaits_approval)
    });
    assert_eq!(waits, (true, false));
}

#[test]
fn new_owner_needs_new_approval_and_routes() {
    let outcomes = with_approval(|world| {
        let routes = BTreeSet::from(["10.0.0.0/8".parse().unwrap()]);
        let standing =
            |world: &World| (world.get(NodeId(1)).awaits_approval, world.get(NodeId(1)).approved_routes.len());
        world.ok(key("server", Owner::Tags(tags(&["tag:server"])), true, None));
        world.ok(key("router", Owner::Tags(tags(&["tag:router"])), true, None));
        let id = world.register("server", registration(1));
        world.ok(Command::SetApprovedRoutes { id, routes: routes.clone() });
        world.register("server", again(2));
        let same_owner = standing(world);
        world.register("router", again(3));
        let preapproved = standing(world);
        world.ok(Command::SetApprovedRoutes { id, routes });
        let login = login(world.now, 1, "1");
        world.permit(id, &login, 1);
        approve_login(world, login, ALICE, None).unwrap();
        [same_owner, preapproved, standing(world)]
    });
    assert_eq!(outcomes, [(false, 1), (false, 0), (true, 0)]);
}

#[test]
fn tagging_does_not_revive_an_expired_node() {
    let access = with_approval(|world| {
        world.ok(key("key", ALICE, true, None));
        let id = world.register("key", registration(1));
        world.wait(3601);
        world.ok(Command::SetTags { id, tags: tags(&["tag:server"]), policy_version: 0 });
        world.state.node_access(world.get(id), world.now)
    });
    assert_eq!(access, NodeAccess::Expired);
}

#[test]
fn member_key_keeps_admin_expiry() {
    let outcomes = with_approval(|world| {
        world.ok(key("own", ALICE, false, Some(UserId(1))));
        let (id, end) = (world.register("own", registration(1)), world.now + HOUR / 4);
        world.ok(Command::SetNodeExpiry { id, expiry: Expiry::At(end) });
        world.register("own", registration(1));
        let is_kept = world.get(id).expiry == Some(end);
        let is_refused = world.run(with_key("own", again(2))).is_err();
        approve_login(world, login(world.now, 1, "1"), ALICE, None).unwrap();
        world.register("own", again(3));
        (is_kept, is_refused)
    });
    assert_eq!(outcomes, (true, true));
}

#[test]
fn disabled_user_cannot_log_in_or_route() {
    let mut world = World::new();
    let route = "10.0.0.0/8".parse().unwrap();
    world.ok(key("bob", Owner::User(UserId(2)), false, None));
    world.ok(key("alice", ALICE, false, None));
    let routers = [("alice", 1), ("bob", 2)].map(|(key, n)| {
        let hostinfo = Hostinfo { routable_ips: vec![route], ..hostinfo(key) };
        let id = world.register(key, Registration { hostinfo, ..registration(n) });
        world.ok(Command::SetApprovedRoutes { id, routes: [route].into() });
        world.open(id, 1);
        id
    });
    assert_eq!(world.state.primary_routes(routers[0]), [route]);
    world.ok(Command::SetUserDisabled { user: UserId(1), disabled: true });
    assert_eq!(world.state.primary_routes(routers[1]), [route]);
    assert!(world.state.needs_login(world.get(routers[0]), world.now));
    let login = login(world.now, 3, "3");
    let refused = approve_login(&mut world, login, Owner::Tags(tags(&["tag:server"])), None).unwrap_err();
    assert!(refused.to_string().contains("alice is disabled"), "{refused}");
}

#[test]
fn member_keys_and_nodes_are_bounded() {
    let mut world = World::new();
    let (state, now) = (&mut world.state, &mut world.now);
    let apply = |state: &mut State, time, command: Command| {
        state.apply(state.index() + 1, &Proposal::after(state, time, command)).outcome
    };
    let own = |n: usize| key(&format!("own-{n}"), ALICE, false, Some(UserId(1)));
    assert_eq!((0..60).filter(|n| apply(state, *now, own(*n)).is_ok()).count(), 50);
    for id in 2..=50 {
        apply(state, *now, Command::ExpirePreAuthKey { id: AuthKeyId(id) }).unwrap();
    }
    *now = *now + REVOKED_KEPT;
    apply(state, *now, own(60)).unwrap();
    assert_eq!(state.pre_auth_keys().count(), 2, "keys that expired a week ago should be deleted");

    let joins = |n: &u16| {
        let mut bytes = [0; 32];
        bytes[..2].copy_from_slice(&n.to_be_bytes());
        let registration = Registration::new(MachineKey(bytes), NodeKey(bytes), hostinfo("host"), CapVer::MIN);
        apply(state, *now, with_key("own-0", registration)).is_ok()
    };
    assert_eq!((0..1005).filter(joins).count(), 1000);
}
