//! The choice of a service's host for each client.

use super::services::{WEB, advertise, decide, edit, name, put};
use super::*;
use proptest::prelude::*;

/// Returns a world with `svc:web` and this many healthy hosts.
fn with_hosts(count: u8) -> (World, Vec<NodeId>) {
    let mut world = World::new();
    world.checks_rows = false;
    world.ok(put(WEB));
    let hosts = (0..count).map(|n| world.service_host(n)).collect();
    (world, hosts)
}

/// Registers clients and brings them online.
fn connect(world: &mut World, numbers: std::ops::Range<u8>) -> Vec<NodeId> {
    let clients: Vec<_> = numbers.map(|n| world.node(n)).collect();
    clients.iter().for_each(|client| world.open(*client, 1));
    clients
}

fn choices(state: &State, clients: &[NodeId]) -> Vec<Option<NodeId>> {
    clients.iter().map(|client| state.service_host_for(WEB, *client)).collect()
}

/// Asserts that each of the hosts has between half and twice its fair share of the choices, and that no other has any.
#[track_caller]
fn assert_spread(choices: &[Option<NodeId>], hosts: &[NodeId]) {
    let counts: Vec<_> = hosts.iter().map(|host| choices.iter().filter(|c| **c == Some(*host)).count()).collect();
    let fair = choices.len() / hosts.len();
    assert_eq!(counts.iter().sum::<usize>(), choices.len(), "some clients use another host");
    assert!(counts.iter().all(|count| (fair / 2..=fair * 2).contains(count)), "uneven spread: {counts:?}");
}

fn rebalance() -> Command {
    edit(ServiceEdit::Rebalance { name: name(WEB) })
}

#[test]
fn new_host_gets_only_new_clients_until_rebalanced() {
    let mut world = World::new();
    let early = connect(&mut world, 10..70);
    world.ok(put(WEB));
    let hosts = [world.service_host(0), world.service_host(1)];
    let late = connect(&mut world, 70..130);
    assert_spread(&choices(&world.state, &early), &hosts[..1]);
    let before = choices(&world.state, &late);
    assert_spread(&before, &hosts);
    assert_eq!(world.state.service_host_for(WEB, hosts[1]), Some(hosts[1]));

    world.ok(rebalance());
    assert_spread(&choices(&world.state, &early), &hosts);
    assert_eq!(choices(&world.state, &late), before, "clients that are already balanced should not move");
}

#[test]
fn failover_spreads_over_newer_hosts_too() {
    let (mut world, mut hosts) = with_hosts(2);
    let mut clients = connect(&mut world, 10..250);
    hosts.extend([world.service_host(2), world.service_host(3)]);
    clients.retain(|client| world.state.service_host_for(WEB, *client) == Some(hosts[0]));
    world.ok(advertise(hosts[0], false));
    let after = choices(&world.state, &clients);
    assert!(hosts[1..].iter().all(|host| after.contains(&Some(*host))));
    assert!(!after.contains(&Some(hosts[0])));
}

#[test]
fn replaces_silent_and_unreachable_hosts() {
    let (mut world, hosts) = with_hosts(2);
    let clients = connect(&mut world, 10..30);
    assert_eq!(world.state.probed_service_hosts(), hosts.iter().copied().collect());
    let probe = |answered| Command::Probed(vec![Probe { session: session(hosts[0], 1), answered }]);
    world.ok(probe(false));
    assert_spread(&choices(&world.state, &clients), &hosts[1..]);
    world.ok(probe(true));
    assert_spread(&choices(&world.state, &clients), &hosts[1..]);

    world.ok(Command::ReplicaUp(replica(2, 1)));
    let (session, update) = (SessionId { replica: ReplicaId(2), ..session(hosts[1], 2) }, world.update(hosts[1]));
    world.report(vec![ClientReport::Open { session, update }]);
    world.close(hosts[1], 1);
    assert_spread(&choices(&world.state, &clients), &hosts[1..]);
    world.ok(Command::SetStanding { replica: ReplicaId(2), incarnation: 1, standing: Standing::Away });
    assert_spread(&choices(&world.state, &clients), &hosts[..1]);
}

#[test]
fn last_host_keeps_clients_unless_drained() {
    let (mut world, hosts) = with_hosts(1);
    let clients = connect(&mut world, 10..12);
    assert_eq!(world.state.probed_service_hosts(), [].into());
    world.ok(Command::Probed(vec![Probe { session: session(hosts[0], 1), answered: false }]));
    assert_spread(&choices(&world.state, &clients), &hosts);
    assert_eq!(world.state.probed_service_hosts(), [hosts[0]].into());
    world.close(hosts[0], 1);
    assert_spread(&choices(&world.state, &clients), &hosts);
    world.ok(advertise(hosts[0], false));
    assert_eq!(choices(&world.state, &clients), [None, None]);
}

#[test]
fn record_stays_small_through_many_restarts() {
    let (mut world, hosts) = with_hosts(12);
    let (mut clients, mut largest) = (Vec::new(), 0);
    for n in 0..100 {
        let host = hosts[usize::from(n) * 5 % hosts.len()];
        world.ok(advertise(host, false));
        let before = choices(&world.state, &clients);
        world.ok(advertise(host, true));
        assert_eq!(choices(&world.state, &clients), before);
        clients.extend(connect(&mut world, 100 + n..101 + n));
        let record = serde_json::to_value(world.state.service_routing(WEB).map(|routing| &**routing)).unwrap();
        largest = largest.max(record["cohorts"].as_array().unwrap().len());
    }
    assert_eq!(largest, 16);
}

/// An event that affects one host or client.
#[derive(Clone, Copy, Debug)]
enum Event {
    Advertise(bool),
    Decide(HostDecision),
    Probe(bool),
    HostOnline(bool),
    ClientOnline(bool),
    MoveClient,
}

fn events() -> impl Strategy<Value = Vec<(Event, prop::sample::Index)>> {
    let mostly = || prop::bool::weighted(0.65);
    let event = prop_oneof![
        mostly().prop_map(Event::Advertise),
        mostly().prop_map(|yes| Event::Decide(if yes { HostDecision::Approve } else { HostDecision::Reject })),
        mostly().prop_map(Event::Probe),
        mostly().prop_map(Event::HostOnline),
        mostly().prop_map(Event::ClientOnline),
        Just(Event::MoveClient),
    ];
    prop::collection::vec((event, any::<prop::sample::Index>()), 1..120)
}

fn command_for(world: &World, event: Event, host: NodeId, client: NodeId) -> Command {
    let open = |node| {
        let index = world.state.index();
        let session = SessionId { replica: ReplicaId(index % 3), ..session(node, index) };
        ClientReport::Open { session, update: world.update(node) }
    };
    let close_all = |node| world.state.sessions_of(node).map(|session| ClientReport::Close { session });
    match event {
        Event::Advertise(active) => advertise(host, active),
        Event::Decide(decision) => decide(host, decision),
        Event::Probe(answered) => {
            Command::Probed(world.state.sessions_of(host).map(|session| Probe { session, answered }).collect())
        }
        Event::HostOnline(true) => Command::Report(vec![open(host)]),
        Event::HostOnline(false) => Command::Report(close_all(host).collect()),
        Event::ClientOnline(true) => Command::Report(vec![open(client)]),
        Event::ClientOnline(false) => Command::Report(close_all(client).collect()),
        Event::MoveClient => Command::Report([open(client)].into_iter().chain(close_all(client)).collect()),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    /// An online client always uses a healthy host if there is one, and leaves it only when it stops being healthy.
    #[test]
    fn clients_stay_on_healthy_hosts(host_count in 2u8..6, events in events()) {
        let (mut world, hosts) = with_hosts(host_count);
        let clients = connect(&mut world, 10..26);
        let mut restarted = world.state.clone();
        for (step, (event, index)) in events.into_iter().enumerate() {
            if step % 16 == 0 {
                restarted = State::load(world.rows.clone()).expect("the stored rows should load");
            }
            let before = world.state.clone();
            let command = command_for(&world, event, *index.get(&hosts), *index.get(&clients));
            let proposal = world.proposal(command);
            restarted.apply(before.index() + 1, &proposal);
            prop_assert!(world.apply(&proposal).is_ok());
            let state = &world.state;
            prop_assert_eq!(restarted.state_hash(), state.state_hash());

            let service = state.service(WEB).expect("a service");
            let is_healthy = |host: &NodeId| state.host_health(service, *host) == HostHealth::Healthy;
            let is_rerouting = |change: &Change| matches!(change, Change::ServiceChanged { what, .. } if what.routing);
            for &client in clients.iter().filter(|client| state.is_online(**client)) {
                let (old, new) = (before.service_host_for(WEB, client), state.service_host_for(WEB, client));
                prop_assert_eq!(new.as_ref().is_some_and(is_healthy), hosts.iter().any(is_healthy));
                prop_assert!(new.is_none_or(|host| state.host_health(service, host).is_ready()));
                prop_assert!(old == new || !old.as_ref().is_some_and(is_healthy), "{:?} moved {}", event, client);
                prop_assert!(old == new || world.changes.iter().any(is_rerouting), "a move was not reported");
            }
        }
    }

    /// After any history, clients that come online are spread over all healthy hosts.
    #[test]
    fn new_clients_are_spread(host_count in 2u8..6, events in events()) {
        let (mut world, hosts) = with_hosts(host_count);
        let clients = connect(&mut world, 10..14);
        for (event, index) in events {
            world.ok(command_for(&world, event, *index.get(&hosts), *index.get(&clients)));
        }
        let targets: Vec<_> = world.state.service_targets(WEB).collect();
        if !targets.is_empty() {
            let newcomers: Vec<_> = (1000..2000).map(NodeId).collect();
            assert_spread(&choices(&world.state, &newcomers), &targets);
        }
    }
}
