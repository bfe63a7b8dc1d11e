//! Finding the node that a client speaks for.

use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_state::{Node, State, Time};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use std::sync::Arc;

/// The node with this key, as this replica knows it if that is good enough for
/// `good`, else as the whole cluster does: a client may have registered, or
/// logged in again, on another replica a millisecond ago. So a good answer is
/// free, and a bad one is never premature.
pub(super) async fn find(
    cluster: &Cluster,
    key: &NodeKey,
    good: impl Fn(&State, &Node) -> bool,
) -> Result<(Arc<State>, Option<Arc<Node>>), Unavailable> {
    let here = cluster.view();
    if let Some(node) = here.node_by_key(key).filter(|node| good(&here, node)).cloned() {
        return Ok((here, Some(node)));
    }
    let everywhere = cluster.linearizable().await?;
    let node = everywhere.node_by_key(key).cloned();
    Ok((everywhere, node))
}

/// Returns true if the node belongs to this machine and does not need to log in again. It may still await approval.
pub(super) fn is_logged_in(view: &State, node: &Node, machine: &MachineKey) -> bool {
    node.machine_key == *machine && !view.needs_login(node, now(view))
}

/// Returns the time at which to evaluate access. A replica whose clock is behind must not extend a key's lifetime.
pub(super) fn now(view: &State) -> Time {
    Time::now().max(view.clock())
}
