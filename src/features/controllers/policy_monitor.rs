//! Finds the nodes that still enforce an earlier policy, for `cluster status`, the console and `diagnose`.
//!
//! After a policy change, each replica asks the others about their clients until all have received it. A node that is
//! offline gets the current policy when it connects, and is not listed.

use futures::future::join_all;
use quorumscale_cluster::calls::CallError;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_netmap::ListOutdated;
use quorumscale_state::{NodeId, ReplicaId, State};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Also the time that a change gets to reach the clients before they are listed.
const INTERVAL: Duration = Duration::from_secs(3);
/// A lost replica's clients are soon shown as offline. They may still be running, and waiting for TCP to give up.
const STRANDED: Duration = Duration::from_secs(20 * 60);

/// The state of one replica's clients.
enum Clients {
    /// All but these have the policy.
    Except(BTreeSet<NodeId>),
    /// The replica was lost before it could deliver the policy.
    Stranded,
}

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster) {
    let (mut applied, mut delivered, mut stranded) = (cluster.applied(), 0, BTreeMap::new());
    loop {
        let version = cluster.view().policy_version();
        if version == delivered {
            if applied.changed().await.is_err() {
                return std::future::pending().await;
            }
            continue;
        }
        sleep(INTERVAL).await;
        let replicas = survey(&cluster, version).await;
        // Without a quorum, this replica doesn't learn where the clients have gone.
        let (view, has_quorum) = (cluster.view(), *cluster.quorum().borrow());
        let nodes = if has_quorum { outdated(&view, &replicas, &mut stranded) } else { BTreeSet::new() };
        let is_pending =
            replicas.values().any(|clients| matches!(clients, Clients::Except(nodes) if !nodes.is_empty()));
        if has_quorum && nodes.is_empty() && !is_pending {
            delivered = version;
        }
        cluster.report(Concern::PolicyNotDelivered, view.outdated_policy_warning(&nodes));
        cluster.set_outdated_nodes(nodes);
    }
}

async fn survey(cluster: &Cluster, version: u64) -> BTreeMap<ReplicaId, Clients> {
    let view = cluster.view();
    let replicas: BTreeSet<_> = view.runs_with_sessions().map(|(replica, _)| replica).collect();
    let age = view.policy().map(|policy| cluster.now().since(policy.updated)).unwrap_or_default();
    drop(view);
    let ask = |replica| async move {
        let silence = cluster.probe_report(replica).map(|(received, _)| received.elapsed());
        // A lost replica's sessions are closed long before `STRANDED` has passed.
        let had_time = silence.unwrap_or(STRANDED) + INTERVAL < age;
        match cluster.call(replica, &ListOutdated { version }).await {
            Err(CallError::Unreachable) if !had_time => (replica, Clients::Stranded),
            nodes => (replica, Clients::Except(nodes.unwrap_or_default())),
        }
    };
    join_all(replicas.into_iter().map(ask)).await.into_iter().collect()
}

/// Returns the nodes that have not received the policy through any session.
fn outdated(
    view: &State,
    replicas: &BTreeMap<ReplicaId, Clients>,
    stranded: &mut BTreeMap<NodeId, Instant>,
) -> BTreeSet<NodeId> {
    let is_lost = |replica| matches!(replicas.get(&replica), Some(Clients::Stranded));
    let is_cut_off = |node: &NodeId| view.sessions_of(*node).all(|session| is_lost(session.replica));
    stranded.retain(|node, seen| view.node(*node).is_some() && is_cut_off(node) && seen.elapsed() < STRANDED);
    let mut nodes = BTreeSet::new();
    for clients in replicas.values() {
        match clients {
            Clients::Except(outdated) => nodes.extend(outdated),
            Clients::Stranded => {
                let online = view.nodes().map(|node| node.id).filter(|node| view.is_online(*node));
                stranded.extend(online.filter(is_cut_off).map(|node| (node, Instant::now())));
            }
        }
    }
    // An abandoned stream doesn't count if the client has one on another replica.
    nodes.retain(|node: &NodeId| {
        view.sessions_of(*node).all(|session| match replicas.get(&session.replica) {
            Some(Clients::Except(outdated)) => outdated.contains(node),
            clients => clients.is_some(),
        })
    });
    nodes.extend(stranded.keys());
    nodes
}
