//! Invariants that hold for any sequence of commands.

use super::*;
use proptest::prelude::*;
use std::collections::HashSet;

/// A random command. Its arguments are small so that different commands often affect the same records.
#[derive(Clone, Debug)]
struct Draw {
    kind: u8,
    a: u8,
    b: u8,
    seconds: u64,
    repeat: bool,
    /// Selects a [`Command`] that follows the command.
    feature: u8,
}

fn draws() -> impl Strategy<Value = Vec<Draw>> {
    let draw =
        (0u8..40, 0u8..6, 0u8..6, prop_oneof![9 => 0u64..3, 1 => 50u64..400], prop::bool::weighted(0.1), 0u8..24);
    prop::collection::vec(
        draw.prop_map(|(kind, a, b, seconds, repeat, feature)| Draw { kind, a, b, seconds, repeat, feature }),
        1..80,
    )
}

fn draw_settings() -> impl Strategy<Value = Settings> {
    let v4 = prop_oneof![Just("10.0.0.0/29"), Just("100.64.0.0/10"), Just("100.100.100.96/28")];
    (v4, any::<bool>(), prop_oneof![Just(0u64), Just(60)]).prop_map(|(v4, random, expiry)| Settings {
        prefix_v4: Some(v4.parse().expect("a prefix")),
        allocation: if random { Allocation::Random } else { Allocation::Sequential },
        node_expiry: Duration::from_secs(expiry),
        ..settings()
    })
}

fn owner(n: u8) -> Owner {
    match n {
        0..=2 => Owner::User(UserId(u64::from(n) + 1)),
        3 => Owner::Tags(tags(&["tag:a"])),
        _ => Owner::Tags(tags(&["tag:a", "tag:b"])),
    }
}

fn routes(n: u8) -> Vec<ipnet::IpNet> {
    let all = ["10.1.0.0/16", "10.2.0.0/16", "0.0.0.0/0", "::/0"];
    all.iter().skip(usize::from(n) % 3).take(2).map(|route| route.parse().expect("a route")).collect()
}

fn named(n: u8, routes_of: u8) -> Hostinfo {
    let hostname = ["web", "web-1", "Web.local", "", "x y", "db"][usize::from(n) % 6];
    Hostinfo { routable_ips: routes(routes_of), ..hostinfo(hostname) }
}

fn random_registration(a: u8, b: u8) -> Registration {
    let ephemeral = a.is_multiple_of(4);
    Registration { node_key: NodeKey([b; 32]), hostinfo: named(b, a), ephemeral, ..registration(a) }
}

fn command(world: &World, draw: &Draw) -> Command {
    let (a, b) = (draw.a, draw.b);
    let nodes: Vec<NodeId> = world.state.nodes().map(|node| node.id).collect();
    let id = nodes.get(usize::from(a) % nodes.len().max(1)).copied().unwrap_or(NodeId(u64::from(a)));
    let node_key = world.state.node(id).map_or(NodeKey([b; 32]), |node| node.node_key);
    let machine_key = world.state.node(id).map_or(MachineKey([b; 32]), |node| node.machine_key);
    let auth_key = AuthKeyId(u64::from(a) + 4);
    let session = SessionId { replica: ReplicaId(u64::from(b % 3)), ..session(id, u64::from(b)) };
    let node_update = NodeUpdate {
        node: id,
        node_key,
        cap_ver: CapVer(142),
        disco_key: disco(b),
        endpoints: None,
        hostinfo: (a % 2 == 0).then(|| named(b, a)),
    };
    let secret = a.to_string();
    match draw.kind {
        0 => create_user(["carol", "dave", "alice", "", "x@", "erin"][usize::from(a)]),
        1 => Command::RenameUser { id: UserId(u64::from(a)), name: ["carol", "zoe"][usize::from(b % 2)].into() },
        2 => Command::DeleteUser { id: UserId(u64::from(a)) },
        3..=5 => Command::CreatePreAuthKey {
            hash: SecretHash::of(&secret),
            prefix: secret,
            owner: owner(b),
            reusable: b % 2 == 0,
            ephemeral: b % 3 == 0,
            expiration: (b % 2 == 1).then(|| world.now + Duration::from_secs(60)),
            note: Default::default(),
            preapproved: false,
        },
        6 if b % 2 == 0 => Command::RevokePreAuthKey { id: auth_key },
        6 => Command::ExpirePreAuthKey { id: auth_key },
        7 => Command::DeletePreAuthKey { id: auth_key },
        8 => Command::CreateApiKey {
            hash: SecretHash::of(&secret),
            prefix: secret,
            expiration: None,
            role: Role::Admin,
            user: None,
            owner: String::new(),
        },
        9 if b == 0 => Command::CreateOauthClient {
            hash: SecretHash::of(&secret),
            id: secret,
            scopes: BTreeSet::from(["all".parse().expect("a scope")]),
            tags: BTreeSet::new(),
            note: KeyNote { creator: Some(UserId(u64::from(a))), ..KeyNote::default() },
        },
        9 if b == 1 => Command::DeleteOauthClient { id: secret },
        9 => Command::DeleteApiKey { id: ApiKeyId(u64::from(a)) },
        10..=14 => with_key(&secret, random_registration(b, a ^ b)),
        15 if b % 2 == 0 => Command::StartLogin(login(world.now, b, &a.to_string())),
        16 | 17 | 36 => Command::ApproveLogin {
            auth_id: login(world.now, a, &a.to_string()).id,
            user: UserId(u64::from(b % 3) + 1),
            owner: owner(b),
            method: RegisterMethod::Cli,
            policy_version: world.state.policy_version(),
            seed: u64::from(b),
            v4_pools: Vec::new(),
            provider_expiry: None,
        },
        15 if b == 5 => Command::PutProviderUser(ProviderUser {
            provider_id: format!("https://id.example.com/{}", a % 3),
            name: (a % 2 == 0).then(|| format!("user-{}", a % 5)),
            display_name: String::new(),
            email: (a % 4 == 0).then(|| format!("user-{}", a % 7)),
            profile_pic_url: String::new(),
            shares_name: a % 3 == 0,
        }),
        15 => Command::StartSshCheck(ssh_check(world, id, NodeId(u64::from(b)), a)),
        18 if b % 3 == 0 => {
            let auth_id = ssh_check(world, id, id, a).id;
            Command::DecideSshCheck { auth_id, approve: b % 2 == 0, by: secret }
        }
        18 => Command::DecideLogin { auth_id: login(world.now, a, &a.to_string()).id, approve: b % 2 == 0 },
        19 => Command::Logout { node_key, machine_key },
        20 => Command::ShortenExpiry { node_key, machine_key, expiry: world.now + Duration::from_secs(10) },
        21 => Command::SetNodeExpiry {
            id,
            expiry: [Expiry::Now, Expiry::Never, Expiry::At(world.now)][usize::from(b % 3)],
        },
        22 => Command::RenameNode {
            id,
            given_name: ["web", "web-1", "web-2", "Bad!", "node", "q"][usize::from(b)].into(),
        },
        23 => Command::SetTags { id, tags: tags(&["tag:b"]), policy_version: world.state.policy_version() },
        24 | 37 => Command::SetApprovedRoutes { id, routes: routes(b).into_iter().collect() },
        38 => Command::ApproveRoutes {
            id,
            owner: world.state.node(id).map_or(Owner::User(UserId(1)), |node| node.owner.clone()),
            routes: routes(b).into_iter().collect(),
            policy_version: world.state.policy_version(),
        },
        25 => Command::DeleteNode { id },
        26 => Command::BackfillIps { seed: u64::from(a) },
        27 if b % 2 == 0 => {
            let author = secret.clone();
            Command::PutPolicy { text: secret, author, expected_version: None, restores: None }
        }
        27 => Command::PutPolicy { text: secret, author: String::new(), expected_version: None, restores: None },
        33..=35 => with_key(&format!("first-{}", a % 4), random_registration(b, a ^ b)),
        28..=30 => Command::Report(vec![
            ClientReport::Open { session, update: node_update.clone() },
            ClientReport::Update(node_update),
        ]),
        31 => Command::Report(vec![ClientReport::Close { session }]),
        32 => match b {
            0 => Command::ReplicaUp(replica(u64::from(a), u64::from(b))),
            1 => Command::ReplicaRemoved(ReplicaId(u64::from(a))),
            2 => Command::SetStanding {
                replica: ReplicaId(u64::from(a)),
                incarnation: 0,
                standing: [Standing::Away, Standing::Serving, Standing::Leaving][usize::from(a) % 3],
            },
            3 | 4 => Command::Probed(vec![Probe { session, answered: b == 4 }]),
            _ => Command::CloseSessionsOf { replica: ReplicaId(u64::from(a)), incarnation: 1 },
        },
        39 if b < 5 => {
            let hash = SecretHash::of(&secret);
            let step = match b {
                0 | 1 => InvitationStep::Issue { hash, expires: world.now + Duration::from_secs(60), replaces: None },
                2 => InvitationStep::Accept {
                    hash,
                    replica: ReplicaId(u64::from(a)),
                    address: "192.0.2.1:7946".into(),
                    applicant: hash,
                    replaces: None,
                },
                3 => InvitationStep::Settle,
                _ => InvitationStep::Revoke,
            };
            Command::AdvanceInvitation { id: secret, step }
        }
        39 => Command::PutAcmeChallenge {
            node: id,
            digest: format!("{:0>43}", a % 16).parse().expect("a digest"),
            lifetime: Duration::from_secs(u64::from(a)),
        },
        _ => Command::Tick,
    }
}

fn feature_command(world: &mut World, draw: &Draw) -> Option<Command> {
    let (replica, node) = (ReplicaId(draw.a.into()), NodeId(draw.a.into()));
    Some(match draw.feature {
        0 => {
            let real_time = world.now + Duration::from_secs(1);
            world.wait(3600 << draw.b);
            world.ok(Command::Tick);
            world.now = real_time;
            Command::CorrectClock { observer: replica }
        }
        1 => {
            let withdrawal =
                Withdrawal { client_port: (draw.b < 2).then(String::new), relay: (draw.b < 4).then(String::new) };
            Command::SetWithdrawal { replica, withdrawal }
        }
        2 => Command::FlagDuplicate { session: world.state.sessions().next()? },
        3 => Command::RecordLoginUrl { node, is_former: draw.b < 3 },
        4 => {
            let auth_id = login(world.now, draw.b, &draw.b.to_string()).id;
            let permit = TakeoverPermit::new(&world.state, world.state.node(node)?, &auth_id, UserId(1));
            Command::PermitTakeover { node, permit }
        }
        _ => return None,
    })
}

fn ssh_check(world: &World, source: NodeId, destination: NodeId, n: u8) -> SshCheck {
    SshCheck {
        id: login(world.now, n, &n.to_string()).id,
        source,
        destination,
        local_user: "root".into(),
        period: Duration::from_secs(20),
        policy_version: world.state.policy_version(),
        created: world.now,
        deadline: world.now + Duration::from_secs(30),
        verdict: SshVerdict::Waiting,
    }
}

fn check(world: &World, deleted: &HashSet<NodeId>) {
    let state = &world.state;
    let count = |is: &dyn Fn(&Node) -> bool| state.nodes().filter(|node| is(node)).count();
    assert_eq!(state.online_count(), count(&|node| state.is_shown_online(node)));
    assert_eq!(state.expired_count(), count(&|node| node.expired));
    assert_eq!(state.ephemeral_count(), count(&|node| node.ephemeral));
    assert_eq!(state.nodes_awaiting_approval().count(), count(&|node| node.awaits_approval));
    let (mut keys, mut names, mut ips) = (HashSet::new(), HashSet::new(), HashSet::new());
    for node in state.nodes() {
        assert!(!deleted.contains(&node.id), "node ID {} was reused", node.id);
        assert!(keys.insert(node.node_key), "two nodes share a key");
        assert!(names.insert(&node.given_name), "two nodes share a name");
        assert!(node.ipv4.is_some() && node.ipv6.is_some(), "a node has no address");
        let v4 = node.ipv4.map(std::net::IpAddr::V4);
        let v6 = node.ipv6.map(std::net::IpAddr::V6);
        for ip in [v4, v6].into_iter().flatten() {
            assert!(ips.insert(ip), "two nodes share an address");
            assert_eq!(state.node_by_ip(ip).map(|node| node.id), Some(node.id));
        }
        assert_eq!(state.node_by_key(&node.node_key).map(|node| node.id), Some(node.id));
        assert_eq!(state.node_by_name(&node.given_name).map(|node| node.id), Some(node.id));
        assert!(state.nodes_of_machine(&node.machine_key).any(|other| other.id == node.id));
        match &node.owner {
            Owner::User(user) => assert!(state.user(*user).is_some(), "a node belongs to a nonexistent user"),
            Owner::Tags(tags) => assert!(!tags.is_empty(), "a tagged node has no tags"),
        }
        assert!(
            node.auth_key.is_none_or(|key| state.pre_auth_key(key).is_some()),
            "a node refers to a nonexistent auth key"
        );
        assert_eq!(node.idle_since.is_some(), node.ephemeral && !state.is_online(node.id));
        check_routes(world, node);
    }
    assert!(
        state.sessions().all(|session| state.node(session.node).is_some()),
        "a session belongs to a nonexistent node"
    );
    let node_id = |key: Vec<u8>| NodeId(u64::from_be_bytes(key.try_into().expect("a node ID")));
    assert!(
        keys_in(state, "login_retry_deadlines").into_iter().all(|key| state.node(node_id(key)).is_some()),
        "a retry deadline belongs to a nonexistent node"
    );
}

/// Checks that a command's reported changes match the differences between the states before and after it.
fn check_changes(before: &State, world: &World) {
    let (after, changes) = (&world.state, &world.changes);
    for id in before.nodes().chain(after.nodes()).map(|node| node.id) {
        assert_eq!(changes.contains(&Change::NodeAdded(id)), before.node(id).is_none());
        assert_eq!(changes.contains(&Change::NodeRemoved(id)), after.node(id).is_none());
        let (Some(old), Some(new)) = (before.node(id), after.node(id)) else { continue };
        let what = changes.iter().find_map(|change| match change {
            Change::NodeChanged { node, what } if *node == id => Some(*what),
            _ => None,
        });
        let what = what.unwrap_or_default();
        let is_seen_later = !after.is_online(id) && old.last_seen != new.last_seen;
        assert_eq!(what.online, before.is_online(id) != after.is_online(id) || is_seen_later);
        let context = |state: &State, node| (state.is_authorized(node), state.primary_routes(id));
        assert!(what.record || context(before, old) == context(after, new), "node {id} changed without a notification");
    }
    for session in before.sessions().chain(after.sessions()) {
        assert_eq!(changes.contains(&Change::SessionClosed(session)), !after.sessions().any(|open| open == session));
    }
}

/// Checks that every route with an available router has exactly one primary, and that the primary is available.
fn check_routes(world: &World, node: &Node) {
    let state = &world.state;
    let can_serve = |node: &Node| state.is_online(node.id) && node.expiry.is_none_or(|time| time > state.clock());
    for route in state.effective_routes(node).into_iter().filter(|route| route.prefix_len() > 0) {
        let routers: Vec<_> = state.nodes().filter(|node| state.effective_routes(node).contains(&route)).collect();
        let primaries: Vec<_> = routers.iter().filter(|node| state.primary_routes(node.id).contains(&route)).collect();
        // An expiry that has not been applied yet does not trigger a failover.
        let settled = state.nodes().all(|node| node.expired || node.expiry.is_none_or(|time| time > state.clock()));
        assert!(primaries.len() <= 1, "a route has two primary routers");
        if settled && routers.iter().any(|node| can_serve(node)) {
            assert!(
                primaries.iter().any(|node| can_serve(node)),
                "a route with an available router has no available primary"
            );
        }
    }
    for route in state.primary_routes(node.id) {
        assert!(state.effective_routes(node).contains(&route), "a primary router does not serve its route");
    }
}

const CASES: u32 = if cfg!(debug_assertions) { 16 } else { 64 };

proptest! {
    #![proptest_config(ProptestConfig {
        cases: CASES,
        failure_persistence: None,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    /// After every command, names, keys, addresses and IDs are unique, owners exist, and the stored rows load into an
    /// equal state. A freshly loaded replica also behaves exactly like one that has been running all along.
    #[test]
    fn invariants_hold_for_random_commands(settings in draw_settings(), draws in draws()) {
        let mut world = World::with(settings);
        for n in 0..4 {
            world.key(&format!("first-{n}"), owner([0, 1, 3, 0][n]), true, n == 3);
        }
        let mut deleted = HashSet::new();
        for draw in &draws {
            world.wait(draw.seconds);
            let command = command(&world, draw);
            let proposal = world.proposal(command);
            let mut restarted = State::load(world.rows.clone()).expect("the stored rows should load");
            prop_assert_eq!(restarted.hash(), world.state.hash());
            prop_assert_eq!(restarted.state_hash(), world.state.state_hash());
            let replayed = restarted.apply(world.state.index() + 1, &proposal);

            let before = world.state.clone();
            let outcome = world.apply(&proposal);
            deleted.extend(before.nodes().map(|node| node.id).filter(|id| world.state.node(*id).is_none()));
            check_changes(&before, &world);
            prop_assert_eq!(&replayed.outcome, &outcome);
            prop_assert_eq!(&replayed.changes, &world.changes);
            prop_assert_eq!(restarted.hash(), world.state.hash());
            prop_assert_eq!(restarted.state_hash(), world.state.state_hash());
            prop_assert!(outcome.is_ok() || world.changes.is_empty(), "a refused command changed something");
            check(&world, &deleted);

            if draw.repeat {
                let stored = rows_without_clock(&world);
                prop_assert_eq!(world.apply(&proposal), outcome);
                prop_assert!(world.changes.is_empty(), "a repeated request changed something");
                prop_assert_eq!(rows_without_clock(&world), stored);
            }

            let expired: Vec<_> = world.state.nodes().filter(|node| node.expired).map(|node| node.id).collect();
            if let Some(command) = feature_command(&mut world, draw) {
                let before = world.state.clone();
                world.feature(command);
                check_changes(&before, &world);
                check(&world, &deleted);
                let mut expired = expired.into_iter().filter_map(|id| world.state.node(id));
                prop_assert!(expired.all(|node| node.expired), "an expired node was revived");
            }
        }
    }
}

/// Returns all rows except the clock.
fn rows_without_clock(world: &World) -> Vec<(Vec<u8>, Vec<u8>)> {
    world.rows.iter().filter(|(key, _)| key[0] != 1).map(|(key, value)| (key.clone(), value.clone())).collect()
}
