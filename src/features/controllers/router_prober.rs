//! Probes redundant subnet routers and service hosts (`node.routes.ha`).
//!
//! Each replica pings the nodes that are connected to it, and records in the state when one stops or resumes
//! responding. All replicas derive each route's primary router and each client's service host from the state.
//!
//! # Design
//!
//! A client can hang while its stream stays open. Subnet routers that have a standby are therefore probed by the
//! replica that holds their stream: see "Pings" in docs/contributing/protocol.md. A probe's
//! result is written to the state only when it changes. A router that is marked as unresponsive stays primary only if
//! no better router is available. The mark applies to one session, so a router that reconnects is considered
//! healthy again.
//!
//! The same mark avoids the offline grace period when a router closes its connection (`netmap/session.rs`), or when its
//! replica is lost (`leader_tasks`). A router that reconnects within two seconds keeps its routes.
//!
//! With probing disabled, marked nodes are still pinged until they respond. Otherwise a mark would last as long as the
//! session, because nothing else clears one that an earlier probe or an earlier leader has set. For the same reason, a
//! marked node is still pinged after it loses its standby, its routes or its services.

use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use quorumscale_cluster::Cluster;
use quorumscale_config::RouterProbing;
use quorumscale_netmap::Hub;
use quorumscale_state::{Command, Node, NodeId, Probe, SessionId, State};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

/// How often marked nodes are pinged while probing is disabled.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(3);

/// The timeout of those pings. It is long, because slow links are a common reason to disable probing.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Periodically pings the redundant subnet routers and service hosts until `stop` is canceled.
pub async fn run(cluster: Cluster, hub: Hub, probing: Option<RouterProbing>, stop: CancellationToken) {
    let mut round = tokio::time::interval(probing.map_or(RECOVERY_INTERVAL, |probing| probing.interval));
    round.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let timeout = probing.map_or(RECOVERY_TIMEOUT, |probing| probing.timeout);
    let hub = &hub;
    let ping = |node: NodeId| async move { (node, hub.probe(node, timeout).await) }.boxed();
    // A restart of this task must not forget the marks of former routers.
    let mut watched: BTreeSet<NodeId> = cluster.view().sessions().map(|session| session.node).collect();
    // Each node has its own ping, so that a hung one doesn't delay the others' results.
    let mut pings = FuturesUnordered::<BoxFuture<'_, (NodeId, Option<Probe>)>>::new();
    let mut pinging = BTreeSet::<NodeId>::new();
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => return,
            Some(first) = pings.next() => {
                // Routers that fail together are reported together, so that a route doesn't move between them.
                let others = std::iter::from_fn(|| pings.next().now_or_never().flatten());
                let (nodes, probes): (Vec<_>, Vec<_>) = std::iter::once(first).chain(others).unzip();
                nodes.iter().for_each(|node| _ = pinging.remove(node));
                let changes = changed_results(&cluster.view(), probes, probing.is_some());
                if !changes.is_empty() {
                    report(&cluster, changes).await;
                }
            }
            _ = round.tick() => {
                let view = cluster.view();
                let is_marked = |node: &NodeId| marked_session(&view, *node).is_some();
                watched.retain(is_marked);
                watched.extend(probed_nodes(&view));
                let due = watched.iter().copied().filter(|node| probing.is_some() || is_marked(node));
                pings.extend(due.filter(|node| pinging.insert(*node)).map(ping));
            }
        }
    }
}

/// Returns the results that clear a mark, and with `may_mark` those that set one.
fn changed_results(view: &State, probes: Vec<Option<Probe>>, may_mark: bool) -> Vec<Probe> {
    let is_change = |probe: &Probe| probe.answered == (marked_session(view, probe.session.node) == Some(probe.session));
    probes.into_iter().flatten().filter(|probe| (may_mark || probe.answered) && is_change(probe)).collect()
}

/// Returns the nodes that can fail over, and the marked routers that have since lost their standby. Without a ping,
/// the routes of those routers would be reported as unavailable until they reconnect.
fn probed_nodes(view: &State) -> BTreeSet<NodeId> {
    let mut nodes = view.failover_candidates();
    let unavailable = LazyCell::new(|| view.unavailable_routes());
    let marked = view.sessions().filter_map(|it| view.node(it.node).filter(|node| node.silent_in == Some(it)));
    let is_needed = |node: &Node| view.effective_routes(node).iter().any(|route| unavailable.contains(route));
    nodes.extend(marked.filter(|node| is_needed(node)).map(|node| node.id));
    nodes
}

/// Returns the open session in which the node is marked as unresponsive.
fn marked_session(view: &State, node: NodeId) -> Option<SessionId> {
    view.node(node)?.silent_in.filter(|marked| view.sessions_of(node).any(|open| open == *marked))
}

async fn report(cluster: &Cluster, probes: Vec<Probe>) {
    for Probe { session, answered } in &probes {
        match answered {
            true => tracing::info!(node = %session.node, "subnet router or service host is responding again"),
            false => {
                tracing::warn!(node = %session.node, "subnet router or service host is connected but not responding")
            }
        }
    }
    // The write is retried after the next round of probes.
    if let Err(error) = cluster.write(Command::Probed(probes)).await {
        tracing::warn!(%error, "failed to record probe results");
    }
}
