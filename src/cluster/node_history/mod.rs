//! Each node's traffic and online status over the last 24 hours.
//!
//! The history is kept in memory, outside Raft. Every replica observes the online status itself. Traffic comes from the
//! clients' counters, and replicas copy each other's new samples, so any replica can serve or continue a node's history.

mod record;
mod store;
#[cfg(test)]
mod tests;

pub use record::{HOURS, HourOfNode, NodeRecord, Presence, SLOT, TrafficBytes};
pub(crate) use store::NodeHistory;

use crate::peer::ConnectionPurpose;
use crate::{C2nError, C2nRequest, Cluster};
use futures::future::join_all;
#[allow(clippy::disallowed_types, reason = "the task covers all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, ReplicaId, Time};
use quorumscale_util::boxed::SpawnBoxed;
use std::time::Duration;
use tokio::time::timeout;

/// The timeout for one page of a peer's records.
const COPY_TIMEOUT: Duration = Duration::from_secs(2);

impl Cluster {
    /// Returns a node's history from this replica's memory.
    pub fn node_history(&self, node: NodeId) -> NodeRecord {
        self.replica.node_history.record(node)
    }

    /// Returns when a node's traffic counters were last read, through any replica.
    pub fn last_traffic_sample(&self, node: NodeId) -> Option<Time> {
        self.replica.node_history.sampled(node)
    }

    /// Returns the traffic of each node that had any in the last 24 hours.
    pub fn traffic_by_node(&self) -> Vec<(NodeId, TrafficBytes)> {
        let (view, mut totals) = (self.view(), self.replica.node_history.totals(self.now()));
        totals.retain(|(node, _)| view.node(*node).is_some());
        totals
    }

    /// Reads a client's traffic counters, and adds their increase to its history.
    pub async fn sample_traffic(&self, node: NodeId, time_limit: Duration) -> Result<(), C2nError> {
        let asked = self.now();
        let response = self.ask_node(node, C2nRequest::Metrics, time_limit).await?;
        let counters = TrafficBytes::parse(&response.body).ok_or(C2nError::Unsupported)?;
        self.replica.node_history.add_sample(node, counters, asked, self.now());
        Ok(())
    }

    /// Records which nodes are online, and forgets deleted nodes. One task should call this every few seconds.
    pub fn observe_nodes(&self) {
        // Without a quorum, the sessions in the state are out of date.
        if *self.quorum().borrow() {
            let root = self.root_view();
            let all =
                root.all_tailnets().flat_map(|view| view.nodes().map(|node| (node.id, view.is_shown_online(node))));
            let nodes: Vec<_> = all.collect();
            self.replica.node_history.observe(&nodes, self.now());
        }
    }

    /// Copies the samples that the other replicas have added since the last call.
    pub async fn copy_node_history(&self) {
        let peers = self.replica.node.members().into_keys().filter(|id| *id != self.id());
        join_all(peers.map(|peer| self.copy_node_history_from(peer))).await;
    }

    async fn copy_node_history_from(&self, peer: ReplicaId) {
        let history = &self.replica.node_history;
        for _ in 0..store::MAX_PAGES {
            let (node, request) = (self.replica.node.clone(), history.next_request(peer));
            let call = self.replica.node.runtime().spawn_boxed(async move {
                let mut client = node.links().client(peer, &node.address(peer)?, ConnectionPurpose::Calls);
                timeout(COPY_TIMEOUT, client.node_history(request)).await.ok()?.ok()
            });
            let Ok(Some(page)) = call.await else {
                return tracing::debug!("cannot copy the node history of replica {peer}");
            };
            if !history.merge(peer, page.into_inner(), self.now()) {
                return;
            }
        }
    }
}
