//! Keeps a stale stream request from overwriting a node's newer lite updates.
//!
//! A client builds its stream request before it dials, which can take a while. Lite updates that it builds later use
//! the same connection, so the two can arrive in either order.

use quorumscale_state::NodeId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::OwnedMutexGuard;

/// Clients rebuild a stream request that has received no response for this long.
const RECENT: Duration = Duration::from_secs(120);
/// Entries are not pruned until the map has this many.
const PRUNE_THRESHOLD: usize = 1024;

/// Tracks when this replica last received a lite update from each node.
#[derive(Default)]
pub(super) struct ReportOrder {
    nodes: Mutex<HashMap<NodeId, LastUpdate>>,
}

type LastUpdate = Arc<tokio::sync::Mutex<Option<Instant>>>;

/// A guard that serializes a node's updates.
pub(super) struct ReportGuard(OwnedMutexGuard<Option<Instant>>);

impl ReportOrder {
    /// Waits until the node's earlier updates have been applied.
    pub async fn lock(&self, node: NodeId) -> ReportGuard {
        let last = self.of(node);
        ReportGuard(last.lock_owned().await)
    }

    fn of(&self, node: NodeId) -> LastUpdate {
        let mut nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        // Prune only when the map is about to grow, to amortize the cost of the scan.
        if nodes.len() >= PRUNE_THRESHOLD && nodes.len() == nodes.capacity() {
            nodes.retain(|_, last| last.try_lock().map_or(true, |last| is_recent(*last)));
        }
        nodes.entry(node).or_default().clone()
    }
}

impl ReportGuard {
    /// Records that a lite update was applied.
    pub fn record_update(&mut self) {
        *self.0 = Some(Instant::now());
    }

    /// Returns true if a stream request may be older than the last lite update.
    pub fn may_be_stale(&self) -> bool {
        is_recent(*self.0)
    }
}

fn is_recent(last: Option<Instant>) -> bool {
    last.is_some_and(|last| last.elapsed() < RECENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn stream_is_late_only_after_recent_update() {
        let order = ReportOrder::default();
        let (one, other) = (NodeId(1), NodeId(2));
        assert!(!order.lock(one).await.may_be_stale());
        order.lock(one).await.record_update();
        assert!(order.lock(one).await.may_be_stale());
        assert!(!order.lock(other).await.may_be_stale());
        *order.lock(one).await.0 = Instant::now().checked_sub(RECENT);
        assert!(!order.lock(one).await.may_be_stale(), "an old update should not count");
    }

    #[tokio::test]
    async fn idle_nodes_are_pruned() {
        let order = ReportOrder::default();
        order.lock(NodeId(0)).await.record_update();
        let held = order.lock(NodeId(1)).await;
        for id in 2..10_000 {
            drop(order.lock(NodeId(id)).await);
        }
        let entries = order.nodes.lock().unwrap();
        assert!(entries.len() < 4 * PRUNE_THRESHOLD, "{}", entries.len());
        assert!(entries.contains_key(&NodeId(0)) && entries.contains_key(&NodeId(1)));
        drop(held);
    }
}
