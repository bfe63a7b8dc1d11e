//! Disconnects relay clients that lose access to the tailnet.

use super::Relay;
use super::authorize::is_client;
use quorumscale_cluster::{Cluster, FeedEvent};
use quorumscale_state::{Change, NodeId};

/// Returns a task that disconnects deleted, expired, unapproved and disabled nodes, and closes connections that use a
/// rotated node key. It runs until the relay or the cluster stops.
pub fn disconnect_revoked(relay: Relay, cluster: Cluster) -> impl Future<Output = ()> {
    let mut batches = cluster.changes();
    let mut before = cluster.view();
    async move {
        // After a missed batch, the changed nodes' previous keys are unknown, so every client has to be checked.
        let mut missed_batches = true;
        while let Some(Some(event)) = relay.inner.stopping.run_until_cancelled(batches.recv()).await {
            let registry = &relay.inner.registry;
            let keys: Vec<_> = match &event {
                FeedEvent::Batch(batch) if !missed_batches => {
                    let changed = batch.changes.iter().filter_map(may_lose_access);
                    changed.filter_map(|id| Some(before.node(id)?.node_key)).collect()
                }
                _ => registry.all().iter().map(|client| client.key).collect(),
            };
            let current = cluster.view();
            keys.iter().filter(|key| !is_client(&current, key)).for_each(|key| registry.disconnect(key));
            missed_batches = matches!(event, FeedEvent::Resync);
            if let FeedEvent::Batch(batch) = event {
                before = batch.view.clone();
            }
        }
    }
}

fn may_lose_access(change: &Change) -> Option<NodeId> {
    match change {
        Change::NodeRemoved(node) => Some(*node),
        Change::NodeChanged { node, what } if what.key || what.record => Some(*node),
        _ => None,
    }
}
