//! Measures the cost of 500 services in a tailnet of 10,000 nodes. Run it with `make bench`.
//! `BENCH_NODES` changes the size, with one service per 20 nodes.
//!
//! Every node has a stream on one replica. Each time covers applying the command, finding the affected streams, and
//! rendering and compressing all of their messages on one thread. It excludes replication and encryption.
//!
//! The baseline is the same tailnet without services, in which the same nodes see each other. Events that only exist
//! for services are compared with renaming a host there, which also sends a complete node to each of its peers.

mod tailnet;

use quorumscale_netmap::{FanOutBench, FanOutCost, StreamOptions};
use quorumscale_state::*;
use quorumscale_tailcfg::{CapVer, DiscoKey, Hostinfo, MachineKey, NodeKey};
use serde_json::json;
use std::time::{Duration, Instant};
use tailnet::{apply, create_key, create_user, new_state};

const NODES_PER_SERVICE: u64 = 20;
/// The number of measurements per event. The table shows the median.
const ROUNDS: u64 = 5;
/// The number of full maps per measurement.
const FULL_MAPS: u64 = 50;
const SECRET: &str = "secret";

/// How services, hosts and users are related.
#[derive(Clone, Copy, PartialEq)]
enum Layout {
    /// Each team of 100 nodes may use five services, which have two hosts each.
    Teams,
    /// Every node may reach every node and every service. Each service has its own two hosts.
    Open,
    /// Like `Open`, but three hosts serve all services, as with the Kubernetes operator.
    SharedHosts,
}

#[derive(Clone, Copy)]
enum Event {
    FullMap,
    Endpoint,
    Failover,
    Drain,
    Edit,
    Create,
}

const EVENTS: [(Event, &str); 6] = [
    (Event::FullMap, "first map"),
    (Event::Endpoint, "a user's endpoint changes"),
    (Event::Failover, "a host goes offline"),
    (Event::Drain, "a host is drained"),
    (Event::Edit, "a service is edited"),
    (Event::Create, "a service is created"),
];

fn main() {
    // `cargo test --benches` and similar commands only check that the program starts.
    if std::env::args().any(|argument| argument == "--bench") {
        run(std::env::var("BENCH_NODES").map_or(10_000, |nodes| nodes.parse().expect("BENCH_NODES is a number")));
    }
}

fn run(nodes: u64) {
    assert!(nodes >= 100 && nodes.is_multiple_of(100), "the number of nodes must be a multiple of 100");
    println!("{nodes} nodes, {} services\n", nodes / NODES_PER_SERVICE);
    println!(
        "| layout | event | streams woken | baseline | messages | bytes each | baseline | time | baseline | ratio |"
    );
    println!("|---|---|--:|--:|--:|--:|--:|--:|--:|--:|");
    for (layout, name) in [(Layout::Teams, "teams"), (Layout::Open, "open"), (Layout::SharedHosts, "shared hosts")] {
        let [baseline, with_services] = [false, true].map(|has_services| measure(layout, nodes, has_services));
        for ((_, event), ((time, cost), (base_time, base))) in EVENTS.iter().zip(with_services.iter().zip(&baseline)) {
            let size = |cost: &FanOutCost| cost.bytes / cost.messages.max(1);
            println!(
                "| {name} | {event} | {} | {} | {} | {} | {} | {time:.2?} | {base_time:.2?} | {:.1} |",
                cost.woken,
                base.woken,
                cost.messages,
                size(cost),
                size(base),
                time.div_duration_f64(*base_time),
            );
        }
    }
}

/// Returns the median cost of each event.
fn measure(layout: Layout, nodes: u64, has_services: bool) -> [(Duration, FanOutCost); EVENTS.len()] {
    let mut tailnet = Tailnet::new(layout, nodes, has_services);
    let options = StreamOptions::new(CapVer(142));
    let mut streams = FanOutBench::new(&tailnet.state, options);
    EVENTS.map(|(event, _)| {
        let mut costs: Vec<_> = (0..ROUNDS).map(|round| tailnet.measure(&mut streams, event, round)).collect();
        costs.sort_by_key(|(time, _)| *time);
        costs[costs.len() / 2]
    })
}

struct Tailnet {
    state: State,
    layout: Layout,
    nodes: u64,
    has_services: bool,
}

impl Tailnet {
    fn new(layout: Layout, nodes: u64, has_services: bool) -> Self {
        let mut tailnet = Self { state: new_state(), layout, nodes, has_services };
        let (hosts, users): (Vec<_>, Vec<_>) = (1..=nodes).map(NodeId).partition(|id| tailnet.is_host(*id));
        for team in 0..nodes / 100 {
            let tag = format!("tag:hosts-{team}").parse().expect("a tag");
            tailnet.run(create_user(format!("team-{team}")));
            tailnet.run(create_key(format!("users-{team}"), SECRET, Owner::User(UserId(team + 1))));
            tailnet.run(create_key(format!("hosts-{team}"), SECRET, Owner::Tags([tag].into())));
        }
        tailnet.run(Command::PutPolicy {
            text: tailnet.policy(),
            author: String::new(),
            expected_version: None,
            restores: None,
        });
        (1..=nodes).for_each(|id| tailnet.register(NodeId(id)));
        hosts.iter().for_each(|host| _ = tailnet.run(tailnet.open(*host)));
        for service in (0..nodes / NODES_PER_SERVICE).filter(|_| has_services) {
            tailnet.run(put(name(service), String::new()));
            for node in tailnet.hosts_of(service) {
                tailnet.run(edit(ServiceEdit::DecideHost {
                    name: name(service),
                    node,
                    decision: HostDecision::Approve,
                }));
            }
        }
        for host in hosts.iter().filter(|_| has_services) {
            tailnet.run(tailnet.advertise(*host, true));
        }
        // Users connect last, so that they are spread over the hosts.
        users.iter().for_each(|user| _ = tailnet.run(tailnet.open(*user)));
        tailnet
    }

    fn policy(&self) -> String {
        let teams = 0..self.nodes / 100;
        let grant = |team: u64| {
            let destinations: Vec<String> = match self.has_services {
                true => {
                    (5 * team..5 * team + 5).map(|n| name(n).to_string()).chain([format!("svc:new-{team}")]).collect()
                }
                false => vec![format!("tag:hosts-{team}")],
            };
            json!({"src": [format!("team-{team}@")], "dst": destinations, "ip": ["443"]})
        };
        let grants: Vec<_> = match self.layout {
            Layout::Teams => teams.clone().map(grant).collect(),
            Layout::Open | Layout::SharedHosts => vec![json!({"src": ["*"], "dst": ["*"], "ip": ["*"]})],
        };
        let owners: serde_json::Value = teams.map(|team| (format!("tag:hosts-{team}"), json!([]))).collect();
        json!({"tagOwners": owners, "grants": grants}).to_string()
    }

    /// Returns a service's hosts. Their IDs are scattered, which is the worst case for sharing the parts of full maps.
    fn hosts_of(&self, service: u64) -> Vec<NodeId> {
        match self.layout {
            Layout::Teams | Layout::Open => [10, 20].map(|n| NodeId(service * NODES_PER_SERVICE + n)).into(),
            Layout::SharedHosts => [10, self.nodes / 2, self.nodes].map(NodeId).into(),
        }
    }

    fn is_host(&self, id: NodeId) -> bool {
        self.hosts_of((id.0 - 1) / NODES_PER_SERVICE).contains(&id)
    }

    fn register(&mut self, id: NodeId) {
        let prefix = format!("{}-{}", if self.is_host(id) { "hosts" } else { "users" }, (id.0 - 1) / 100);
        let hostinfo = Hostinfo::parse(&json!({"Hostname": format!("node-{id}"), "OS": "linux"}).to_string());
        let (machine, node) = (MachineKey(key(1, id)), NodeKey(key(2, id)));
        let registration = Registration::new(machine, node, hostinfo.expect("valid JSON"), CapVer(142));
        let registration = Registration { seed: id.0, ..registration };
        self.run(Command::RegisterWithKey { prefix, hash: SecretHash::of(SECRET), registration });
    }

    fn open(&self, node: NodeId) -> Command {
        Command::Report(vec![ClientReport::Open { session: session(node), update: self.update(node, 41641) }])
    }

    fn update(&self, node: NodeId, port: u16) -> NodeUpdate {
        NodeUpdate {
            node,
            node_key: self.state.node(node).expect("the node exists").node_key,
            cap_ver: CapVer(142),
            disco_key: Some(DiscoKey(key(3, node))),
            endpoints: Some(vec![Endpoint { addr: ([192, 0, 2, node.0 as u8], port).into(), kind: 1 }]),
            hostinfo: None,
        }
    }

    fn advertise(&self, node: NodeId, active: bool) -> Command {
        let advertised = AdvertisedService { ports: vec!["tcp:443".parse().expect("a port")], active };
        let services = self.state.services_hosted_by(node).map(|service| (service.name.clone(), advertised.clone()));
        let advertisement = Advertisement { hash: active.to_string(), services: services.collect() };
        edit(ServiceEdit::Advertise { node, advertisement })
    }

    /// Measures one event, and then undoes it.
    fn measure(&mut self, streams: &mut FanOutBench, event: Event, round: u64) -> (Duration, FanOutCost) {
        let host = self.hosts_of(0)[0];
        let rebalance = |service: &std::sync::Arc<Service>| edit(ServiceEdit::Rebalance { name: service.name.clone() });
        let undo_failover =
            |first| [first].into_iter().chain(self.state.services_hosted_by(host).map(rebalance)).collect();
        let (command, undo): (Command, Vec<Command>) = match event {
            Event::FullMap => return self.measure_full_map(streams, round),
            Event::Endpoint => {
                (Command::Report(vec![ClientReport::Update(self.update(NodeId(1), 1000 + round as u16))]), Vec::new())
            }
            Event::Failover => {
                (Command::Report(vec![ClientReport::Close { session: session(host) }]), undo_failover(self.open(host)))
            }
            _ if !self.has_services => {
                (Command::RenameNode { id: host, given_name: format!("host-{}", self.state.index()) }, Vec::new())
            }
            Event::Drain => (self.advertise(host, false), undo_failover(self.advertise(host, true))),
            Event::Edit => (put(name(0), format!("Version {round}")), Vec::new()),
            Event::Create => {
                let name: ServiceName = "svc:new-0".parse().expect("a name");
                let delete = ServiceEdit::Delete { name: name.clone(), expect: ServicePrecondition::Any };
                (put(name, String::new()), vec![edit(delete)])
            }
        };
        let started = Instant::now();
        let changes = self.run(command);
        let cost = streams.send(&self.state, changes);
        let time = started.elapsed();
        let changes = undo.into_iter().flat_map(|command| self.run(command)).collect();
        streams.send(&self.state, changes);
        (time, cost)
    }

    /// Returns the average cost of the first maps of users that haven't been measured yet.
    fn measure_full_map(&self, streams: &FanOutBench, round: u64) -> (Duration, FanOutCost) {
        let viewers = (0..FULL_MAPS).map(|n| NodeId(n * self.nodes / FULL_MAPS / 10 * 10 + round + 1));
        let started = Instant::now();
        let bytes: usize = viewers.map(|viewer| streams.full_map(viewer)).sum();
        (started.elapsed() / FULL_MAPS as u32, FanOutCost { woken: 1, messages: 1, bytes: bytes / FULL_MAPS as usize })
    }

    fn run(&mut self, command: Command) -> Vec<Change> {
        apply(&mut self.state, command)
    }
}

fn name(service: u64) -> ServiceName {
    format!("svc:service-{service}").parse().expect("a name")
}

fn edit(edit: ServiceEdit) -> Command {
    Command::EditServices { edit }
}

fn put(name: ServiceName, display_name: String) -> Command {
    let ports = ServicePorts::Required(vec!["tcp:443".parse().expect("a port")]);
    let spec = Box::new(ServiceSpec { ports, display_name, ..ServiceSpec::default() });
    edit(ServiceEdit::Put { name, rename_to: None, addresses: Vec::new(), spec, expect: ServicePrecondition::Any })
}

fn session(node: NodeId) -> SessionId {
    SessionId { node, replica: ReplicaId(1), incarnation: 1, number: node.0 }
}

/// Returns a key that compresses as poorly as a real one.
fn key(kind: u64, node: NodeId) -> [u8; 32] {
    let mut seed = node.0 * 4 + kind;
    std::array::from_fn(|_| {
        seed = (seed ^ seed >> 29).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(1);
        (seed >> 56) as u8
    })
}
