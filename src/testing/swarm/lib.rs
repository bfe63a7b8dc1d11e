//! A load driver that simulates many Tailscale nodes and measures server performance. It is used by `quorumscale debug
//! swarm` and `make bench`.
//!
//! The driver shares only the protocol types and the Noise handshake with the server.
//!
//! [`run`] runs the phases in order: `join` and `connect`, the cost of changes (`fanout`, `flap`), a `storm`, and a
//! `restart`. At the end the nodes log out. The module `connection` is a Noise connection with HTTP/2 inside, `dialer`
//! opens its socket, `frames` and `decoder` read the messages of a map stream, `node` is a client that keeps a stream
//! open and reconnects, and `token_watch` finds values in messages without decoding their JSON. The `reconnect` and
//! `workday` phases are optional.

#![forbid(unsafe_code)]

mod baseline;
mod connection;
mod decoder;
mod dialer;
mod fanout;
pub mod fleet;
mod frames;
mod metered;
mod multiplexer;
mod node;
mod phases;
mod processes;
mod progress;
mod quantiles;
mod read_ahead;
mod report;
mod signed_key;
mod storm;
mod tls;
mod token_watch;
mod workday;
mod write_probe;

pub use connection::{Server, UnfitServer};
pub use dialer::{Dialer, DialerError, run_worker};
use futures::future::LocalBoxFuture;
pub use progress::Progress;
pub use quantiles::Quantiles;
pub use report::{
    Bare, Connect, Fanout, Flap, Idle, Join, Kind, Leave, Operations, Phase, PolicyChange, Reconnect, Report, Restart,
    Storm, Traffic, Usage, Workday,
};

use arc_swap::ArcSwapOption;
use node::Node;
use processes::ProcessUsage;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;
use token_watch::TokenWatch;

/// The capability version that the nodes report, which matches Tailscale 1.102 (docs/contributing/protocol.md,
/// "Capability versions").
const VERSION: u16 = 142;
/// The maximum number of error messages in the report. Thousands of nodes may fail with the same error.
const MAX_ERRORS: usize = 10;

/// The configuration of a run.
pub struct Plan {
    /// The servers that the nodes are distributed across. A node whose stream breaks reconnects to a random other
    /// server.
    pub servers: Vec<Server>,
    pub dialer: Dialer,
    pub keys: AuthKeys,
    pub nodes: usize,
    /// The number of nodes that open a stream. The rest only register.
    pub connected: usize,
    /// Whether the nodes form a [`fleet`] rather than a full mesh.
    pub is_fleet: bool,
    /// The number of nodes that register or open a stream concurrently.
    pub concurrency: usize,
    /// The number of changes of each kind to measure.
    pub rounds: usize,
    /// The number of streams to close and reopen, one at a time.
    pub flaps: usize,
    /// The number of connections to replace after the nodes have connected.
    pub reconnects: usize,
    pub workday: Option<WorkdayPlan>,
    /// How long the driver waits after all nodes are connected, to measure the cost of idle
    /// streams.
    pub idle: Duration,
    /// A shell command that restarts all servers. It runs at the end, when all nodes are registered but disconnected.
    pub restart: Option<String>,
    /// A shell command that runs while all nodes are connected.
    pub storm: Option<String>,
    /// The last phase before the nodes log out.
    pub until: LastPhase,
    /// How long to keep counting offline peer reports after the storm.
    pub watch_offline: Duration,
    /// The server processes whose memory and CPU time are measured. Defaults to the local processes that listen on the
    /// servers' addresses.
    pub pids: Option<Vec<u32>>,
    /// The timeout for each phase.
    pub time_limit: Duration,
    /// The delay between phases.
    pub settle: Duration,
    /// The prefix of the nodes' names.
    pub prefix: String,
    /// Whether the nodes log out at the end. A server deletes ephemeral nodes that log out.
    pub leave: bool,
}

impl Plan {
    /// Returns the node's team. Nodes on the same team can see each other.
    fn team(&self, node: usize) -> usize {
        if self.is_fleet { fleet::team(node) } else { 0 }
    }

    fn sees(&self, viewer: usize, peer: usize) -> bool {
        viewer != peer && self.team(viewer) == self.team(peer)
    }
}

/// The configuration of the workday phase. Its CI nodes need reusable keys.
#[derive(Clone, Debug)]
pub struct WorkdayPlan {
    pub duration: Duration,
    /// The length of one simulated day. `duration` can cover the start of a day, or several days.
    pub pace: Duration,
    /// A shell command that starts together with the phase.
    pub command: Option<String>,
}

/// The phase after which a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LastPhase {
    Join,
    Connect,
    Fanout,
    /// All phases run.
    Storm,
}

/// The number of extra nodes that join one at a time during the fan-out phase, to measure how quickly their peers see
/// them online. With single-use keys, each of them also needs a key.
pub const SPARES: usize = 10;

/// The auth keys that nodes use to register.
pub enum AuthKeys {
    /// One reusable key for all nodes.
    One(String),
    /// A single-use key for each node.
    Each(Vec<String>),
}

impl AuthKeys {
    /// Returns the key of the node with this number, or `None` if there are too few keys.
    fn of(&self, node: usize) -> Option<&str> {
        match self {
            Self::One(key) => Some(key),
            Self::Each(keys) => keys.get(node).map(String::as_str),
        }
    }
}

/// Omits the keys, which are secret.
impl std::fmt::Debug for AuthKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AuthKeys(redacted)")
    }
}

/// Runs all phases. A failure is recorded in the phase's results and the error messages, and later phases still run.
/// `set_policy` is only used for a fleet.
pub fn run<'a>(plan: Plan, set_policy: &'a SetPolicy<'a>, progress: &'a Progress) -> LocalBoxFuture<'a, Report> {
    // Boxed, so that it is compiled here and not in the unoptimized CLI.
    Box::pin(measure(plan, set_policy, progress))
}

/// Replaces the servers' access policy.
pub type SetPolicy<'a> = dyn Fn(String) -> LocalBoxFuture<'a, Result<(), Box<dyn std::error::Error>>> + 'a;

async fn measure(plan: Plan, set_policy: &SetPolicy<'_>, progress: &Progress) -> Report {
    let swarm = Arc::new(Swarm::new(plan));
    let connected = Some(swarm.plan.connected).filter(|connected| *connected < swarm.plan.nodes);
    let mut report = Report { nodes: swarm.plan.nodes, connected, idle: swarm.used().usage(), ..Report::default() };
    run_phases(&swarm, &mut report, set_policy, progress).await;
    if swarm.plan.leave {
        report.leave = Some(swarm.phase(phases::leave(&swarm, progress)).await);
    }
    progress.done();
    report.complaints = swarm.complaints.lock().unwrap_or_else(PoisonError::into_inner).clone();
    report.has_failed_command = swarm.has_failed_command.load(std::sync::atomic::Ordering::Relaxed);
    report.driver_cpu_s = ProcessUsage::by(&swarm.plan.dialer.pids()).usage().map(|usage| usage.cpu_s);
    report
}

async fn run_phases(swarm: &Arc<Swarm>, report: &mut Report, set_policy: &SetPolicy<'_>, progress: &Progress) {
    let until = swarm.plan.until;
    report.join = Some(swarm.phase(phases::join(swarm, progress)).await);
    let (mut unconnected, mut connected) = (swarm.used().heap_mib(), None);
    if until >= LastPhase::Connect {
        report.connect = Some(swarm.phase(phases::connect(swarm, progress)).await);
        if !swarm.plan.idle.is_zero() {
            report.connected_idle = Some(swarm.phase(phases::idle(swarm, progress)).await);
            connected = swarm.used().heap_mib();
        }
        if swarm.plan.reconnects > 0 {
            report.reconnect = Some(swarm.phase(phases::reconnect(swarm, swarm.plan.reconnects, progress)).await);
        }
    }
    if until >= LastPhase::Fanout {
        report.fanout = Some(swarm.phase(fanout::run(swarm, progress)).await);
    }
    if until >= LastPhase::Storm {
        report.flap = Some(swarm.phase(phases::flap(swarm, progress)).await);
        if swarm.plan.is_fleet {
            report.policy = Some(swarm.phase(fleet::change_policy(swarm, set_policy, progress)).await);
        }
        if let Some(command) = &swarm.plan.storm {
            report.storm = Some(swarm.phase(storm::run(swarm, command, progress)).await);
        }
    }
    if until >= LastPhase::Connect
        && let Some(day) = &swarm.plan.workday
    {
        report.workday = Some(swarm.phase(workday::run(swarm, day, progress)).await);
    }
    swarm.stop();
    if let Some(command) = &swarm.plan.restart {
        report.restart = Some(swarm.phase(storm::restart(swarm, command, progress)).await);
        // The restart phase ends with a delay, so the servers' memory usage has settled by now.
        unconnected = swarm.used().heap_mib();
    }
    if let Some(idle) = &mut report.connected_idle {
        idle.result.kib_per_node = phases::kib_per_node(connected, unconnected, swarm.plan.connected);
    }
}

/// The state that all nodes share.
struct Swarm {
    plan: Plan,
    nodes: RwLock<Vec<Arc<Node>>>,
    /// The nodes that only register.
    offline_nodes: Vec<Arc<Node>>,
    /// The tokens that nodes currently search for in their messages.
    watch: ArcSwapOption<TokenWatch>,
    /// The tokens that the nodes that stay connected during a storm also search for.
    survivor_watch: ArcSwapOption<TokenWatch>,
    /// Whether offline peer reports are being counted, and the count so far.
    counting: AtomicBool,
    offline: AtomicU64,
    /// The number of connections that the nodes have opened.
    connections: AtomicU64,
    /// The time that nodes took to replace broken streams. While this is set, a broken stream is not an error.
    recoveries: ArcSwapOption<phases::Times>,
    stopped: AtomicBool,
    has_failed_command: AtomicBool,
    pids: Mutex<Vec<u32>>,
    complaints: Mutex<Vec<String>>,
}

impl Swarm {
    fn new(plan: Plan) -> Self {
        let mut nodes: Vec<_> = (0..plan.nodes).map(|number| Node::new(number, &plan)).collect();
        let offline_nodes = nodes.split_off(plan.connected);
        let pids = plan.pids.clone().unwrap_or_else(|| Server::processes(&plan.servers));
        Self {
            pids: Mutex::new(pids),
            plan,
            nodes: RwLock::new(nodes),
            offline_nodes,
            watch: ArcSwapOption::empty(),
            survivor_watch: ArcSwapOption::empty(),
            counting: AtomicBool::new(false),
            offline: AtomicU64::new(0),
            connections: AtomicU64::new(0),
            recoveries: ArcSwapOption::empty(),
            stopped: AtomicBool::new(false),
            has_failed_command: AtomicBool::new(false),
            complaints: Mutex::default(),
        }
    }

    /// Returns all nodes in registration order.
    fn registered_nodes(&self) -> Vec<Arc<Node>> {
        let mut all = [self.nodes(), self.offline_nodes.clone()].concat();
        if self.plan.is_fleet {
            all.sort_by_key(|node| fleet::join_order(node.number));
        }
        all
    }

    /// Returns the nodes that open streams.
    fn nodes(&self) -> Vec<Arc<Node>> {
        self.nodes.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn random_node(&self) -> Arc<Node> {
        let nodes = self.nodes.read().unwrap_or_else(PoisonError::into_inner);
        nodes[rand::random_range(0..nodes.len())].clone()
    }

    fn add(&self, node: Arc<Node>) {
        self.nodes.write().unwrap_or_else(PoisonError::into_inner).push(node);
    }

    /// Runs a phase, and adds its cost to the result.
    async fn phase<T>(&self, phase: impl Future<Output = T>) -> Phase<T> {
        let (before, started) = (self.used(), std::time::Instant::now());
        let opened = || self.connections.load(std::sync::atomic::Ordering::Relaxed);
        let opened_before = opened();
        let result = phase.await;
        let connections = Some(opened() - opened_before);
        let wall_s = started.elapsed().as_secs_f64();
        let after = self.used();
        let server_cpu_s = after.cpu_since(&before);
        let server_rss_mib = after.usage().map(|usage| usage.rss_mib);
        tokio::time::sleep(self.plan.settle).await;
        Phase { wall_s, server_cpu_s, server_rss_mib, connections, result }
    }

    /// Returns the resource usage of the server processes so far.
    fn used(&self) -> ProcessUsage {
        ProcessUsage::by(&self.pids())
    }

    fn pids(&self) -> Vec<u32> {
        self.pids.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Rediscovers the server processes after a restart.
    fn find_processes(&self) {
        if self.plan.pids.is_none() {
            *self.pids.lock().unwrap_or_else(PoisonError::into_inner) = Server::processes(&self.plan.servers);
        }
    }

    fn record_error(&self, message: String) {
        let mut complaints = self.complaints.lock().unwrap_or_else(PoisonError::into_inner);
        if complaints.len() < MAX_ERRORS {
            complaints.push(message);
        }
    }

    fn stop(&self) {
        self.stopped.store(true, std::sync::atomic::Ordering::Relaxed);
        self.nodes().iter().for_each(|node| node.disconnect());
    }
}

/// Calls `work` for each node in order, running at most `concurrency` calls at a time.
async fn each<F>(nodes: Vec<Arc<Node>>, concurrency: usize, work: impl Fn(Arc<Node>) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let permits = Arc::new(tokio::sync::Semaphore::new(concurrency.max(1)));
    let mut tasks = tokio::task::JoinSet::new();
    for node in nodes {
        let permit = permits.clone().acquire_owned().await.expect("the semaphore is never closed");
        let work = work(node);
        tasks.spawn(async move {
            work.await;
            drop(permit);
        });
        while tasks.try_join_next().is_some() {}
    }
    while tasks.join_next().await.is_some() {}
}
