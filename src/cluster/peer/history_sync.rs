//! Carries the histories of `quorumscale_history` between replicas.

use super::ConnectionPurpose;
use crate::Cluster;
use futures::future::BoxFuture;
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed::SpawnBoxed;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

pub use crate::wire::{
    ActivityInterval, ActivityResponse, ActivityTotals, NodeHistoryRecord, NodeHistoryRequest, NodeHistoryResponse,
    NodeHour, RelayedBytes, TrafficBytes,
};

/// The timeout for one response. The caller tries again a few seconds later.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Responds to the other replicas' requests. It must not own a [`Cluster`].
pub trait HistorySource: Send + Sync {
    fn activity(&self) -> ActivityResponse;
    fn node_history(&self, request: &NodeHistoryRequest) -> NodeHistoryResponse;
}

impl Cluster {
    /// Sets the histories that this replica serves. Only the first call has an effect.
    pub fn share_history(&self, source: Arc<dyn HistorySource>) {
        let _ = self.replica.history_source.set(source);
    }

    /// Returns the other members.
    pub fn peers(&self) -> Vec<ReplicaId> {
        self.replica.node.members().into_keys().filter(|id| *id != self.id()).collect()
    }

    /// Returns a peer's history of the cluster's activity, or `None` if the peer does not respond.
    pub fn fetch_activity(&self, peer: ReplicaId) -> BoxFuture<'static, Option<ActivityResponse>> {
        let node = self.replica.node.clone();
        // Connections to peers belong to the cluster's runtime.
        let call = self.replica.node.runtime().spawn_boxed(async move {
            let mut client = node.links().client(peer, &node.address(peer)?, ConnectionPurpose::Calls);
            timeout(TIMEOUT, client.activity(crate::wire::ActivityRequest {})).await.ok()?.ok()
        });
        Box::pin(async { Some(call.await.ok()??.into_inner()) })
    }

    /// Returns a page of a peer's node histories, or `None` if the peer does not respond.
    pub fn fetch_node_history(
        &self,
        peer: ReplicaId,
        request: NodeHistoryRequest,
    ) -> BoxFuture<'static, Option<NodeHistoryResponse>> {
        let node = self.replica.node.clone();
        let call = self.replica.node.runtime().spawn_boxed(async move {
            let mut client = node.links().client(peer, &node.address(peer)?, ConnectionPurpose::Calls);
            timeout(TIMEOUT, client.node_history(request)).await.ok()?.ok()
        });
        Box::pin(async { Some(call.await.ok()??.into_inner()) })
    }
}
