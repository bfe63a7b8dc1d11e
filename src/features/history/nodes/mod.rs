//! Each node's traffic and online status over the last 24 hours.
//!
//! The history is kept in memory, outside Raft. Every replica observes the online status itself. Relays count what they
//! carry, and other traffic comes from a client's counters, which are read on demand. Replicas copy each other's new
//! numbers, so any replica can serve or continue a node's history.

mod record;
pub mod sampler;
mod store;
#[cfg(test)]
mod tests;

pub use record::{HOURS, HourOfNode, NodeRecord, Presence, SLOT, TrafficBytes};
pub use store::NodeHistory;

use futures::future::join_all;
use quorumscale_cluster::{C2nError, C2nRequest, Cluster};
use quorumscale_state::{NodeId, ReplicaId};
use std::time::Duration;

impl NodeHistory {
    /// Reads a client's traffic counters, and adds their increase to its history. `cluster` is the node's tailnet.
    pub async fn sample(&self, cluster: &Cluster, node: NodeId, time_limit: Duration) -> Result<(), C2nError> {
        let asked = cluster.now();
        let response = cluster.ask_node(node, C2nRequest::Metrics, time_limit).await?;
        let counters = TrafficBytes::parse(&response.body).ok_or(C2nError::Unsupported)?;
        self.add_sample(node, counters, asked, cluster.now());
        Ok(())
    }

    /// Copies the samples that the other replicas have added since the last call.
    async fn copy_from_peers(&self, cluster: &Cluster) {
        join_all(cluster.peers().into_iter().map(|peer| self.copy_from(cluster, peer))).await;
    }

    async fn copy_from(&self, cluster: &Cluster, peer: ReplicaId) {
        for _ in 0..store::MAX_PAGES {
            let Some(page) = cluster.fetch_node_history(peer, self.next_request(peer)).await else {
                return tracing::debug!("cannot copy the node history of replica {peer}");
            };
            if !self.merge(peer, page, cluster.now()) {
                return;
            }
        }
    }
}
