//! The join, connect, idle, reconnect, flap and leave phases.
//!
//! # Phases
//!
//! | Phase | Action | Measurement |
//! |---|---|---|
//! | join | All nodes register, `--concurrency` at a time. | Throughput and latency |
//! | connect | All nodes open their map streams. | Time until a node receives its first map and all its peers, and the number of bytes received |
//! | idle | With `--idle 60s`, the nodes stay connected. | CPU usage, and memory usage per node |
//! | reconnect | With `--reconnects N`, nodes replace their connections, `--concurrency` at a time. | Server CPU time per reconnect, and time until the first map |
//! | fanout | One node at a time changes its endpoint or relay, or comes online. | Time until the change reaches each peer, compared with sending the same data over plain TCP |
//! | flap | One node at a time disconnects for 0.2 s. | Time until the node receives its next map |
//! | policy | With `--policy fleet`, the tool changes the rules for one site, and then for all sites. | Time until the affected nodes have the new packet filter |
//! | storm | `--storm CMD` runs a command while all nodes are connected. | Time until writes, streams and updates recover. With a reusable key, also the time to revoke an extra node. |
//! | workday | With `--workday 1h`, laptops sleep and roam, and CI nodes come and go. | Latencies, and the bytes that each node receives |
//! | restart | `--restart CMD` runs a command while no nodes are connected. | Time until all servers are healthy, and their memory usage |
//! | leave | All nodes log out. | |

use super::quantiles::Quantiles;
use super::report::{Connect, Flap, Idle, Join, Leave, Operations, Reconnect};
use super::{Progress, Swarm, each};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How often the driver checks whether every node has received all of its peers.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a flapping node stays disconnected, and the timeout for its new stream.
const FLAP_DOWNTIME: Duration = Duration::from_millis(200);
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(20);
const MIB: f64 = 1024.0 * 1024.0;

/// Durations collected from multiple tasks.
#[derive(Clone, Default)]
pub(super) struct Times(Arc<Mutex<Vec<Duration>>>);

impl Times {
    pub fn record(&self, time: Duration) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(time);
    }

    /// Summarizes the recorded durations as successful operations.
    pub fn operations(&self, failed: usize) -> Operations {
        let count = self.0.lock().unwrap_or_else(PoisonError::into_inner).len();
        Operations { count, failed, latency: self.quantiles() }
    }

    fn quantiles(&self) -> Quantiles {
        Quantiles::of(self.0.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }
}

/// Registers all nodes.
pub(super) async fn join(swarm: &Arc<Swarm>, progress: &Progress) -> Join {
    let (times, failed) = (Times::default(), Arc::new(AtomicUsize::new(0)));
    let bar = progress.start("join", swarm.plan.nodes);
    let started = Instant::now();
    each(swarm.registered_nodes(), swarm.plan.concurrency, |node| {
        let (swarm, times, failed, bar) = (swarm.clone(), times.clone(), failed.clone(), bar.clone());
        async move {
            let started = Instant::now();
            let registered = tokio::time::timeout(swarm.plan.time_limit, node.register(&swarm)).await;
            times.record(started.elapsed());
            bar.advance();
            if node.number >= swarm.plan.connected {
                node.disconnect();
            }
            let error = match registered {
                Ok(Ok(())) => return,
                Ok(Err(error)) => error.to_string(),
                Err(_) => "the request timed out".into(),
            };
            failed.fetch_add(1, Ordering::Relaxed);
            swarm.record_error(format!("a node could not register: {error}"));
        }
    })
    .await;
    let per_s = swarm.plan.nodes as f64 / started.elapsed().as_secs_f64();
    Join { per_s, failed: failed.load(Ordering::Relaxed), latency: times.quantiles() }
}

/// Opens the streams of all nodes, and waits until each node has received all of its peers.
pub(super) async fn connect(swarm: &Arc<Swarm>, progress: &Progress) -> Connect {
    let times = Times::default();
    let bar = progress.start("connect", swarm.plan.connected);
    let started = Instant::now();
    let mut nodes = swarm.registered_nodes();
    nodes.retain(|node| node.number < swarm.plan.connected);
    each(nodes.clone(), swarm.plan.concurrency, |node| {
        let (swarm, times, bar) = (swarm.clone(), times.clone(), bar.clone());
        async move {
            let started = Instant::now();
            let first = node.start_stream(&swarm);
            if !matches!(tokio::time::timeout(swarm.plan.time_limit, first).await, Ok(Ok(()))) {
                swarm.record_error("a node timed out waiting for its initial map".into());
            }
            times.record(started.elapsed());
            bar.advance();
        }
    })
    .await;
    let all_streams_s = started.elapsed().as_secs_f64();
    let mut team_sizes = std::collections::HashMap::<usize, usize>::new();
    (0..swarm.plan.nodes).for_each(|node| *team_sizes.entry(swarm.plan.team(node)).or_default() += 1);
    let mut full = 0;
    let deadline = Instant::now() + swarm.plan.time_limit;
    while Instant::now() < deadline {
        full = nodes
            .iter()
            .filter(|node| node.peers.load(Ordering::Relaxed) + 1 >= team_sizes[&swarm.plan.team(node.number)])
            .count();
        if full == nodes.len() {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let bytes: u64 = nodes.iter().map(|node| node.bytes.load(Ordering::Relaxed)).sum();
    Connect {
        all_streams_s,
        all_peers_s: started.elapsed().as_secs_f64(),
        nodes_with_all_peers: full,
        received_mib: bytes as f64 / MIB,
        latency: times.quantiles(),
    }
}

/// Leaves the tailnet idle to measure the cost of idle streams.
pub(super) async fn idle(swarm: &Arc<Swarm>, progress: &Progress) -> Idle {
    let bar = progress.start("idle", usize::try_from(swarm.plan.idle.as_secs()).unwrap_or(usize::MAX));
    let before = swarm.used();
    let started = Instant::now();
    while started.elapsed() < swarm.plan.idle {
        tokio::time::sleep(Duration::from_secs(1).min(swarm.plan.idle)).await;
        bar.advance();
    }
    let seconds = started.elapsed().as_secs_f64();
    let after = swarm.used();
    let replicas = swarm.pids().len().max(1) as f64;
    Idle {
        seconds,
        cpu_percent_of_a_core_per_server: after.cpu_since(&before).map(|cpu| 100.0 * cpu / seconds / replicas),
        kib_per_node: None,
    }
}

/// Returns the servers' memory per connected node in KiB. The arguments are the servers' memory in
/// MiB with all nodes connected, and with all nodes registered but none connected.
pub(super) fn kib_per_node(connected: Option<f64>, unconnected: Option<f64>, nodes: usize) -> Option<f64> {
    Some((connected? - unconnected?) * 1024.0 / nodes as f64)
}

/// Replaces `count` connections with new ones, cycling through the nodes.
pub(super) async fn reconnect(swarm: &Arc<Swarm>, count: usize, progress: &Progress) -> Reconnect {
    let (times, nodes, bar) = (Times::default(), swarm.nodes(), progress.start("reconnect", count));
    let (before, deadline) = (swarm.used(), Instant::now() + swarm.plan.time_limit);
    for done in (0..count).step_by(nodes.len()).take_while(|_| Instant::now() < deadline) {
        each(nodes.iter().take(count - done).cloned().collect(), swarm.plan.concurrency, |node| {
            let (swarm, times, bar) = (swarm.clone(), times.clone(), bar.clone());
            async move {
                node.disconnect();
                let started = Instant::now();
                if let Ok(Ok(())) = tokio::time::timeout_at(deadline.into(), node.start_stream(&swarm)).await {
                    times.record(started.elapsed());
                }
                bar.advance();
            }
        })
        .await;
    }
    let cpu_s = swarm.used().cpu_since(&before);
    let mut operations = times.operations(0);
    operations.failed = count - operations.count;
    let server_cpu_ms_each = cpu_s.filter(|_| operations.failed == 0).map(|cpu_s| cpu_s * 1e3 / count as f64);
    Reconnect { operations, server_cpu_ms_each }
}

/// Closes and reopens the nodes' streams, one node at a time.
pub(super) async fn flap(swarm: &Arc<Swarm>, progress: &Progress) -> Flap {
    let bar = progress.start("flap", swarm.plan.flaps);
    let mut latencies = Vec::new();
    for _ in 0..swarm.plan.flaps {
        let node = swarm.random_node();
        node.disconnect();
        tokio::time::sleep(FLAP_DOWNTIME).await;
        let started = Instant::now();
        if let Ok(Ok(())) = tokio::time::timeout(RECONNECT_TIMEOUT, node.start_stream(swarm)).await {
            latencies.push(started.elapsed());
        }
        bar.advance();
    }
    Flap { returned: latencies.len(), latency: Quantiles::of(latencies) }
}

/// Logs out all nodes.
pub(super) async fn leave(swarm: &Arc<Swarm>, progress: &Progress) -> Leave {
    let nodes = swarm.registered_nodes();
    let failed = Arc::new(AtomicUsize::new(0));
    let bar = progress.start("leave", nodes.len());
    each(nodes, swarm.plan.concurrency, |node| {
        let (swarm, failed, bar) = (swarm.clone(), failed.clone(), bar.clone());
        async move {
            let left = tokio::time::timeout(swarm.plan.time_limit, node.log_out(&swarm)).await;
            if !matches!(left, Ok(Ok(()))) {
                failed.fetch_add(1, Ordering::Relaxed);
            }
            node.disconnect();
            bar.advance();
        }
    })
    .await;
    Leave { failed: failed.load(Ordering::Relaxed) }
}
