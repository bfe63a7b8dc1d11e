//! Which of a node's reports is the newest.
//!
//! A client writes the request for its stream, and only then makes the connection that it goes out on, which may take a
//! while. Lite updates that it wrote later go out on the same connection, so the two come in any order.

use quorumscale_state::NodeId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::OwnedMutexGuard;

/// Clients write the request for a stream anew when it has had no answer for so long.
const RECENT: Duration = Duration::from_secs(120);
/// Below this many nodes nothing is forgotten.
const FEW: usize = 1024;

/// When this replica had the last lite update of each node.
#[derive(Default)]
pub(super) struct ReportOrder {
    nodes: Mutex<HashMap<NodeId, LastUpdate>>,
}

type LastUpdate = Arc<tokio::sync::Mutex<Option<Instant>>>;

/// While it is held, nothing else that the node reports is written.
pub(super) struct ReportTurn(OwnedMutexGuard<Option<Instant>>);

impl ReportOrder {
    /// Waits until what the node reported before is applied.
    pub async fn turn(&self, node: NodeId) -> ReportTurn {
        let last = self.of(node);
        ReportTurn(last.lock_owned().await)
    }

    fn of(&self, node: NodeId) -> LastUpdate {
        let mut nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        // The map grows to twice of what is recent, so that the look at all of it is seldom.
        if nodes.len() >= FEW && nodes.len() == nodes.capacity() {
            nodes.retain(|_, last| last.try_lock().map_or(true, |last| is_recent(*last)));
        }
        nodes.entry(node).or_default().clone()
    }
}

impl ReportTurn {
    /// Notes that this is a lite update.
    pub fn is_update(&mut self) {
        *self.0 = Some(Instant::now());
    }

    /// Whether a stream's request may be older than a lite update that was applied.
    pub fn may_be_late(&self) -> bool {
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
    async fn a_stream_is_late_only_after_a_recent_update_of_its_node() {
        let order = ReportOrder::default();
        let (one, other) = (NodeId(1), NodeId(2));
        assert!(!order.turn(one).await.may_be_late());
        order.turn(one).await.is_update();
        assert!(order.turn(one).await.may_be_late());
        assert!(!order.turn(other).await.may_be_late());
        *order.turn(one).await.0 = Instant::now().checked_sub(RECENT);
        assert!(!order.turn(one).await.may_be_late(), "its request was written since");
    }

    #[tokio::test]
    async fn nodes_that_said_nothing_lately_are_forgotten() {
        let order = ReportOrder::default();
        order.turn(NodeId(0)).await.is_update();
        let held = order.turn(NodeId(1)).await;
        for id in 2..10_000 {
            drop(order.turn(NodeId(id)).await);
        }
        let kept = order.nodes.lock().unwrap();
        assert!(kept.len() < 4 * FEW, "{}", kept.len());
        assert!(kept.contains_key(&NodeId(0)) && kept.contains_key(&NodeId(1)));
        drop(held);
    }
}
