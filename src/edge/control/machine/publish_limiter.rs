//! Limits how many ACME challenges this replica publishes at once. Each one may start a process or a DNS update.
//!
//! # Limits
//!
//! Each replica runs at most eight programs or dynamic updates at a time, and at most one for each node. A node can
//! have three more requests waiting, each for up to a minute, and at most 1,024 nodes can have requests in progress.
//! Further requests fail with status 429.

use quorumscale_state::NodeId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore};

/// The maximum number of challenges published concurrently across all nodes.
const MAX_RUNNING: usize = 8;
/// The maximum number of requests per node, running or waiting. Only one runs at a time, because each update replaces
/// all values of the name.
const MAX_PER_NODE: usize = 4;
/// The maximum number of nodes with a request, running or waiting.
const MAX_NODES: usize = 1024;
/// How long a request waits for its turn.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// Grants permits in FIFO order.
pub(super) struct PublishLimiter {
    /// Each request holds one strong reference to its node's lock.
    nodes: Mutex<HashMap<NodeId, Weak<AsyncMutex<()>>>>,
    running: Arc<Semaphore>,
}

/// A permit to publish. Dropping it lets the next request run.
pub(super) struct PublishPermit {
    _node: OwnedMutexGuard<()>,
    _running: OwnedSemaphorePermit,
}

/// The queue is full, or the request timed out while waiting.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PublishBusy {
    #[error("this node already has {MAX_PER_NODE} certificate challenges in progress: try again in a minute")]
    Node,
    #[error("the server is publishing too many certificate challenges: try again in a minute")]
    Server,
}

impl Default for PublishLimiter {
    fn default() -> Self {
        Self { nodes: Mutex::default(), running: Arc::new(Semaphore::new(MAX_RUNNING)) }
    }
}

impl PublishLimiter {
    /// Waits for the node's turn.
    pub async fn acquire(&self, node: NodeId) -> Result<PublishPermit, PublishBusy> {
        let lock = self.enqueue(node)?;
        let permit = async {
            let node = lock.lock_owned().await;
            Some(PublishPermit { _node: node, _running: self.running.clone().acquire_owned().await.ok()? })
        };
        tokio::time::timeout(MAX_WAIT, permit).await.ok().flatten().ok_or(PublishBusy::Server)
    }

    fn enqueue(&self, node: NodeId) -> Result<Arc<AsyncMutex<()>>, PublishBusy> {
        let mut nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        nodes.retain(|_, lock| lock.strong_count() > 0);
        match nodes.get(&node).and_then(Weak::upgrade) {
            Some(lock) if Arc::strong_count(&lock) > MAX_PER_NODE => Err(PublishBusy::Node),
            Some(lock) => Ok(lock),
            None if nodes.len() >= MAX_NODES => Err(PublishBusy::Server),
            None => {
                let lock = Arc::default();
                nodes.insert(node, Arc::downgrade(&lock));
                Ok(lock)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, poll};

    #[tokio::test]
    async fn node_runs_one_request_and_queues_a_few() {
        let limiter = PublishLimiter::default();
        let running = limiter.acquire(NodeId(1)).await.unwrap();
        let mut waiting: Vec<_> = (1..MAX_PER_NODE).map(|_| limiter.acquire(NodeId(1)).boxed()).collect();
        for request in &mut waiting {
            assert!(poll!(request).is_pending());
        }
        assert_eq!(limiter.acquire(NodeId(1)).await.err(), Some(PublishBusy::Node));
        assert!(limiter.acquire(NodeId(2)).await.is_ok());
        drop(running);
        assert!(waiting.remove(0).await.is_ok());
    }

    #[tokio::test]
    async fn all_nodes_share_one_limit() {
        let limiter = PublishLimiter::default();
        let mut running = Vec::new();
        for node in 1..=MAX_RUNNING as u64 {
            running.push(limiter.acquire(NodeId(node)).await.unwrap());
        }
        let mut waiting: Vec<_> =
            (MAX_RUNNING + 1..=MAX_NODES).map(|node| limiter.acquire(NodeId(node as u64)).boxed()).collect();
        for request in &mut waiting {
            assert!(poll!(tokio::task::unconstrained(request)).is_pending());
        }
        assert_eq!(limiter.acquire(NodeId(0)).await.err(), Some(PublishBusy::Server));
        running.pop();
        assert!(waiting.remove(0).await.is_ok());
    }
}
