//! Deletes inactive ephemeral nodes, unless they may be running and unable to reach the cluster.
//!
//! A deleted ephemeral node cannot return, whereas one that is kept for too long is only listed as offline. When in
//! doubt, a node therefore gets as long as a new one gets for its first poll.

use crate::apply::Transaction;
use crate::login::register::first_poll_due;
#[allow(clippy::disallowed_types, reason = "an outage affects all tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{Done, NodeId, State, Time, absence, node, tailnets};
use std::time::Duration;

/// Connections that one outage breaks time out within this period of each other.
const SAME_OUTAGE: Duration = Duration::from_secs(120);
/// After this long without any client, the tailnet is considered unused rather than cut off.
const LONGEST_OUTAGE: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The minimum time that a node has left when a known outage ends.
const RETURN_TIME: Duration = Duration::from_secs(12 * 60 * 60);

/// Deletes or keeps the nodes whose inactivity timeout has passed.
pub(crate) fn expire(txn: &mut Transaction, due: Vec<NodeId>) {
    let (now, has_rules) = (txn.now(), txn.has_current_rules());
    let outage = if has_rules && !due.is_empty() { outage_start(txn) } else { None };
    for id in due {
        let may_be_running = txn.node(id).is_some_and(|node| {
            let left_with_others = outage.zip(node.last_seen).is_some_and(|(start, seen)| seen <= start + SAME_OUTAGE);
            left_with_others || absence::is_awaited(txn, txn.takeover, node, now)
        });
        if has_rules && may_be_running { keep(txn, id) } else { node::apply::remove(txn, id) }
    }
}

/// Returns when the last permanent node disconnected, if no client is connected and that was recent.
fn outage_start(state: &State) -> Option<Time> {
    if absence::has_clients(state) {
        return None;
    }
    let permanent = state.nodes().filter(|node| !node.ephemeral && !node.ingress && node.wireguard.is_none());
    permanent.filter_map(|node| node.last_seen).max().filter(|start| state.clock().since(*start) < LONGEST_OUTAGE)
}

/// Restarts the wait for a node's next poll, if it is ephemeral and offline.
pub(crate) fn keep(txn: &mut Transaction, id: NodeId) {
    let due = first_poll_due(txn);
    if txn.node(id).is_some_and(|node| node.idle_since.is_some()) {
        _ = txn.edit_node(id, |node| node.idle_since = Some(due));
    }
}

/// Returns the nodes of one tailnet that could be deleted before an outage's clients have returned.
pub(crate) fn at_risk(state: &State) -> impl Iterator<Item = NodeId> {
    let limit = state.tables.clock.get(&()).map_or(Time::default(), |clock| clock.leader_time()) + RETURN_TIME;
    state.indexes.idle.iter().take_while(move |(since, _)| *since < limit).map(|(_, id)| *id)
}

/// Keeps the nodes that are [`at_risk`] in all tailnets.
pub(crate) fn keep_all(root: &mut Transaction) {
    let affected = root.all_tailnets().filter(|tailnet| at_risk(tailnet).next().is_some());
    let affected: Vec<_> = affected.map(State::tailnet_id).collect();
    for tailnet in affected {
        _ = tailnets::apply::within(root, tailnet, &mut |txn| {
            let nodes: Vec<_> = at_risk(txn).collect();
            nodes.into_iter().for_each(|id| keep(txn, id));
            Ok(Done::Nothing)
        });
    }
}
