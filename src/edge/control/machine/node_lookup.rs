//! Looks up the node that a request refers to.

use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_state::{Node, State, Time};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use std::sync::Arc;

/// Looks up a node by key. Uses the local view if the node satisfies `is_usable`, or else makes a linearizable
/// read, because the client may have just registered or logged in on another replica. Successful lookups are therefore
/// cheap, and failures are never based on stale data.
pub(super) async fn find(
    cluster: &Cluster,
    key: &NodeKey,
    is_usable: impl Fn(&State, &Node) -> bool,
) -> Result<(Arc<State>, Option<Arc<Node>>), Unavailable> {
    let local = cluster.view();
    if let Some(node) = local.node_by_key(key).filter(|node| is_usable(&local, node)).cloned() {
        return Ok((local, Some(node)));
    }
    let latest = cluster.linearizable().await?;
    let node = latest.node_by_key(key).cloned();
    Ok((latest, node))
}

/// Returns true if the node belongs to this machine and does not need to log in again. It may still await approval.
pub(super) fn is_logged_in(view: &State, node: &Node, machine: &MachineKey) -> bool {
    node.machine_key == *machine && !view.needs_login(node, now(view))
}

/// Returns the time at which to evaluate access. A replica whose clock is behind must not extend a key's lifetime.
pub(super) fn now(view: &State) -> Time {
    Time::cluster_now().max(view.clock())
}
