//! Keeps the nodes' histories current: observes who is online, collects the relay's counts, and copies the other
//! replicas' changes. Only for per-node metrics does it also read the counters of the clients on this replica.

use super::NodeHistory;
use crate::History;
use futures::StreamExt;
use quorumscale_cluster::Cluster;
#[allow(clippy::disallowed_types, reason = "the task covers all tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
#[allow(clippy::disallowed_types, reason = "the task covers all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, State, TailnetId, Time};
use quorumscale_tailcfg::{Hostinfo, NodeKey};
use quorumscale_util::live::Live;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TICK: Duration = Duration::from_secs(10);
/// How often a client is asked. Each response has about 24 KB.
const INTERVAL: Duration = Duration::from_secs(300);
/// The delay after a client connects, so that sampling does not add to the load of a failover.
const FIRST_DELAY: Duration = Duration::from_secs(60);
/// With more clients than this allows for, each is asked less often.
const MAX_PER_TICK: usize = 200;
const CONCURRENT: usize = 16;
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// The sampler's inputs from other components.
#[derive(Clone)]
pub struct Sources {
    /// Returns the bytes that this replica has relayed for each node since the last call.
    pub relayed: Arc<dyn Fn() -> HashMap<NodeKey, u64> + Send + Sync>,
    /// `metrics.per_node`.
    pub exports_counters: Live<bool>,
}

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, history: Arc<History>, sources: Sources) {
    let observe = async {
        loop {
            history.nodes.copy_from_peers(&cluster).await;
            scan(&cluster, || {
                observe_nodes(&cluster, &history.nodes);
                add_relayed(&cluster, &history.nodes, (sources.relayed)());
            });
            tokio::time::sleep(TICK).await;
        }
    };
    // Slow clients must not leave gaps in the online history.
    tokio::join!(observe, sample(&cluster, &history.nodes, &sources.exports_counters));
}

/// Records which nodes are online, and forgets deleted nodes.
fn observe_nodes(cluster: &Cluster, history: &NodeHistory) {
    // Without a quorum, the sessions in the state are out of date.
    if *cluster.quorum().borrow() {
        let root = cluster.view();
        let all = root.all_tailnets().flat_map(|view| view.nodes().map(|node| (node.id, view.is_shown_online(node))));
        history.observe(&all.collect::<Vec<_>>(), cluster.now());
    }
}

fn add_relayed(cluster: &Cluster, history: &NodeHistory, traffic: HashMap<NodeKey, u64>) {
    let (root, now) = (cluster.view(), cluster.now());
    for (key, bytes) in traffic {
        if let Some((_, node)) = root.locate_node(&key) {
            history.add_relayed(node.id, bytes, now);
        }
    }
}

/// Runs work that visits every node. In a large cluster, clients must not wait for it.
fn scan<T>(cluster: &Cluster, work: impl FnOnce() -> T) -> T {
    const FEW_NODES: usize = 5000;
    let nodes: usize = cluster.view().all_tailnets().map(State::node_count).sum();
    if nodes > FEW_NODES { quorumscale_util::work::blocking(work) } else { work() }
}

async fn sample(cluster: &Cluster, history: &NodeHistory, is_enabled: &Live<bool>) {
    let mut schedule = Schedule::default();
    loop {
        let clients = || if is_enabled.get() { local_clients(cluster) } else { Vec::new() };
        let due = scan(cluster, || schedule.take_due(clients(), Instant::now()));
        let sample = |node| async move {
            if is_recent(history.sampled(node), cluster.now()) {
                return;
            }
            let own = cluster.tailnets().map(|tailnets| tailnets.open(TailnetId::of_node(node)));
            if let Err(error) = history.sample(own.as_ref().unwrap_or(cluster), node, TIME_LIMIT).await {
                tracing::debug!(%node, %error, "cannot read the node's traffic counters");
            }
        };
        futures::stream::iter(due).for_each_concurrent(CONCURRENT, sample).await;
        tokio::time::sleep(TICK).await;
    }
}

/// Returns true if another replica, or an admin's request, has just sampled the node.
fn is_recent(sampled: Option<Time>, now: Time) -> bool {
    sampled.is_some_and(|time| time <= now && now.since(time) < INTERVAL / 2)
}

/// Returns true if a node may be asked regularly. A phone pays with its battery and its data plan, and a client that
/// has never checked its network carries no traffic.
fn is_polled(hostinfo: &Hostinfo) -> bool {
    !["iOS", "android"].contains(&hostinfo.os.as_str()) && hostinfo.net_info.is_some()
}

/// Returns the nodes on this replica that may be asked.
fn local_clients(cluster: &Cluster) -> Vec<NodeId> {
    let of_tailnet = |view: &State| {
        let local = view.sessions().filter(|session| session.replica == cluster.id()).map(|session| session.node);
        local.filter(|id| view.node(*id).is_some_and(|node| is_polled(&node.hostinfo))).collect::<Vec<_>>()
    };
    cluster.view().all_tailnets().flat_map(of_tailnet).collect()
}

/// When each connected client is asked next.
#[derive(Default)]
struct Schedule(BTreeMap<NodeId, Instant>);

impl Schedule {
    /// Returns the clients that have waited longest, and schedules their next turn.
    fn take_due(&mut self, connected: Vec<NodeId>, now: Instant) -> Vec<NodeId> {
        self.0 =
            connected.into_iter().map(|node| (node, self.0.get(&node).copied().unwrap_or(now + FIRST_DELAY))).collect();
        let mut due: Vec<_> =
            self.0.iter().filter(|(_, time)| **time <= now).map(|(node, time)| (*time, *node)).collect();
        due.sort_unstable();
        due.truncate(MAX_PER_TICK);
        self.0.extend(due.iter().map(|(_, node)| (*node, now + INTERVAL)));
        due.into_iter().map(|(_, node)| node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phones_are_never_polled() {
        let polled =
            |os: &str| is_polled(&Hostinfo { os: os.into(), net_info: Some("{}".into()), ..Hostinfo::default() });
        assert_eq!(["linux", "macOS", "iOS", "android"].map(polled), [true, true, false, false]);
    }

    #[test]
    fn every_client_gets_a_turn_within_the_rate_limit() {
        let (mut schedule, start) = (Schedule::default(), Instant::now());
        let mut take = |elapsed| schedule.take_due((0..250).map(NodeId).collect(), start + elapsed);
        assert_eq!(take(Duration::ZERO), []);
        assert_eq!(take(FIRST_DELAY).len(), MAX_PER_TICK);
        let overdue = take(FIRST_DELAY + INTERVAL);
        assert_eq!((overdue[0], overdue.len()), (NodeId(200), MAX_PER_TICK));
        assert_eq!(take(FIRST_DELAY + INTERVAL + TICK).len(), 50);
        assert_eq!(take(FIRST_DELAY + INTERVAL + 2 * TICK), []);
    }
}
