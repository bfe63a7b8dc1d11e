//! Interactive logins.

use super::*;

fn approve(login: &PendingLogin, user: u64, owner: Owner) -> Command {
    Command::ApproveLogin {
        auth_id: login.id.clone(),
        user: UserId(user),
        owner,
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    }
}

fn alice() -> Owner {
    Owner::User(UserId(1))
}

fn server() -> Owner {
    Owner::Tags(tags(&["tag:server"]))
}

impl World {
    #[track_caller]
    fn log_in(&mut self, login: &PendingLogin, user: u64, owner: Owner) -> NodeId {
        self.ok(Command::StartLogin(login.clone()));
        match self.ok(approve(login, user, owner)) {
            Done::Node(id) => id,
            other => panic!("not a node: {other:?}"),
        }
    }
}

#[test]
fn approval_registers_node_and_notifies() {
    let mut world = World::new();
    let login = login(world.now, 1, "1");
    world.ok(Command::StartLogin(login.clone()));
    assert_eq!(world.changes, []);
    let Done::Node(id) = world.ok(approve(&login, 1, alice())) else { panic!("not a node") };
    assert_eq!(world.changes, [Change::NodeAdded(id), Change::LoginDecided(login.id.clone())]);
    assert_eq!(
        world.state.login(&login.id).expect("a decided login should be kept").verdict,
        LoginDecision::Registered(id)
    );
    let node = world.get(id);
    assert_eq!((node.register_method, &node.owner, node.auth_key), (RegisterMethod::Cli, &alice(), None));
    assert_eq!(world.refused(approve(&login, 1, alice())), Refused::LoginDecided);
}

#[test]
fn approval_checks_login_user_and_policy() {
    let mut world = World::new();
    let login = login(world.now, 1, "1");
    assert_eq!(world.refused(approve(&login, 1, alice())), Refused::LoginNotFound);
    world.ok(Command::StartLogin(login.clone()));
    assert_eq!(world.refused(approve(&login, 9, alice())), Refused::UserNotFound);
    assert_eq!(world.refused(approve(&login, 9, server())), Refused::UserNotFound);
    assert_eq!(world.refused(approve(&login, 1, Owner::Tags(BTreeSet::new()))), Refused::NoTags);
    world.ok(Command::PutPolicy { text: "{}".into(), author: String::new(), expected_version: None, restores: None });
    assert_eq!(world.refused(approve(&login, 1, alice())), Refused::Stale);
    assert_eq!(world.state.node_count(), 0);
    world.wait(900);
    assert_eq!(
        world.refused(Command::DecideLogin { auth_id: login.id.clone(), approve: true }),
        Refused::LoginNotFound
    );
}

#[test]
fn verdict_without_node_is_stored() {
    let mut world = World::new();
    for (n, approve, verdict) in [(1, true, LoginDecision::Approved), (2, false, LoginDecision::Rejected)] {
        let login = login(world.now, n, &n.to_string());
        world.ok(Command::StartLogin(login.clone()));
        world.ok(Command::DecideLogin { auth_id: login.id.clone(), approve });
        assert_eq!(world.changes, [Change::LoginDecided(login.id.clone())]);
        assert_eq!(world.state.login(&login.id).expect("a decided login should be kept").verdict, verdict);
    }
    assert_eq!(world.state.node_count(), 0);
}

#[test]
fn login_expires_and_wakes_waiters() {
    let mut world = World::new();
    let login = login(world.now, 1, "1");
    world.ok(Command::StartLogin(login.clone()));
    assert_eq!(world.state.login(&login.id).expect("the login should be pending").deadline, login.deadline);
    world.wait(899);
    world.tick();
    assert!(world.state.login(&login.id).is_some());
    world.wait(1);
    world.tick();
    assert!(world.state.login(&login.id).is_none());
    assert_eq!(world.changes, [Change::LoginDecided(login.id)]);
}

#[test]
fn login_limit_is_per_address() {
    let mut world = World::new();
    for n in 0..64 {
        world.wait(1);
        world.ok(Command::StartLogin(login(world.now, 1, &n.to_string())));
    }
    let refused = world.refused(Command::StartLogin(login(world.now, 1, "99")));
    assert_eq!(refused, Refused::TooManyLogins(900 - 63 + 1));
    let elsewhere = PendingLogin { source: "192.0.2.2".parse().expect("an address"), ..login(world.now, 2, "aa") };
    world.ok(Command::StartLogin(elsewhere));
    let decided = login(world.now, 1, "63").id;
    world.ok(Command::DecideLogin { auth_id: decided, approve: false });
    world.ok(Command::StartLogin(login(world.now, 1, "99")));
}

#[test]
fn reauthentication_preserves_node() {
    let mut world = World::new();
    let id = world.log_in(&login(world.now, 1, "1"), 1, alice());
    world.ok(Command::RenameNode { id, given_name: "kept".into() });
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::Now });
    let again = PendingLogin { node_key: NodeKey([7; 32]), ..login(world.now, 1, "2") };
    assert_eq!(world.log_in(&again, 1, alice()), id);
    let node = world.get(id);
    assert_eq!(
        (node.given_name.as_str(), node.node_key, node.expiry, node.expired),
        ("kept", NodeKey([7; 32]), None, false)
    );
    assert_eq!(world.change_of(id), Some(key_change()));
}

#[test]
fn login_switches_between_user_and_tags() {
    let mut world = World::with(Settings { node_expiry: Duration::from_secs(600), ..settings() });
    let rotated =
        |world: &World, n: u8| PendingLogin { node_key: NodeKey([n; 32]), ..login(world.now, 1, &n.to_string()) };
    let first = rotated(&world, 1);
    let id = world.log_in(&first, 1, alice());
    assert!(world.get(id).expiry.is_some());
    let tagged = rotated(&world, 2);
    assert_eq!(world.log_in(&tagged, 1, server()), id);
    assert_eq!((&world.get(id).owner, world.get(id).expiry), (&server(), None));
    assert_eq!(world.change_of(id), Some(NodeChange { key: true, record: true, ..Default::default() }));
    let back = rotated(&world, 3);
    world.permit(id, &back, 2);
    assert_eq!(world.log_in(&back, 2, Owner::User(UserId(2))), id);
    assert_eq!(world.get(id).owner, Owner::User(UserId(2)));
    assert!(world.get(id).expiry.is_some());
}

#[test]
fn second_user_gets_second_node() {
    let mut world = World::new();
    let alices = world.log_in(&login(world.now, 1, "1"), 1, alice());
    let other = PendingLogin { node_key: NodeKey([7; 32]), ..login(world.now, 1, "2") };
    let bobs = world.log_in(&other, 2, Owner::User(UserId(2)));
    assert_ne!(alices, bobs);
    assert_eq!(world.get(alices).owner, alice());
}

#[test]
fn approval_rejects_stolen_node_key() {
    let mut world = World::new();
    world.node(1);
    let thief = PendingLogin { node_key: NodeKey([1; 32]), ..login(world.now, 2, "1") };
    world.ok(Command::StartLogin(thief.clone()));
    assert_eq!(world.refused(approve(&thief, 1, alice())), Refused::NodeKeyInUse);
}

/// Found by `fuzz_apply`: subtracting two extreme timestamps must not overflow.
#[test]
fn extreme_deadline_does_not_panic() {
    let mut world = World::new();
    let (first, last) = (Time(i64::MIN), Time(i64::MAX));
    let login = PendingLogin { created: first, deadline: last, ..login(world.now, 1, "a") };
    world.run(Command::StartLogin(login)).unwrap();
    assert_eq!(last.since(first), Duration::from_millis(i64::MAX as u64));
    assert_eq!(first.since(last), Duration::ZERO);
}

#[test]
fn login_limits_can_be_raised() {
    let mut world = World::new();
    let start = |world: &World, n: usize, per_source: u64, in_all: u64| Command::StartBoundedLogin {
        login: login(world.now, 1, &n.to_string()),
        per_source,
        in_all,
    };
    for n in 0..70 {
        let command = start(&world, n, 70, u64::MAX);
        world.ok(command);
    }
    let one_more = start(&world, 70, 70, u64::MAX);
    assert!(matches!(world.refused(one_more), Refused::TooManyLogins(_)));
    let in_all = start(&world, 70, 1_000, 70);
    assert!(matches!(world.refused(in_all), Refused::TooManyLogins(_)));
}

#[test]
fn machine_keeps_one_pending_login() {
    let mut world = World::new();
    let logins: Vec<_> = (10..30).map(|n| login(world.now, 1, &n.to_string())).collect();
    logins.iter().for_each(|login| _ = world.ok(Command::StartLogin(login.clone())));
    assert_eq!(world.state.pending_logins(world.now).count(), 1);
    assert!(world.refused(approve(&logins[18], 1, alice())).to_string().contains("superseded"));
    world.ok(approve(&logins[19], 1, alice()));
    world.wait(901);
    world.ok(Command::Tick);
    assert!(!joining::superseded::contains(&world.state, &logins[0].id));
}
