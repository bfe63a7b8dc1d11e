//! The data behind the charts: the cluster's recent [`activity`], and the traffic and online status of its [`nodes`].
//!
//! Both histories are kept in memory, outside Raft. Replicas copy the parts that they lack from each other.

#![forbid(unsafe_code)]

pub mod activity;
pub mod nodes;

use activity::ActivityHistory;
use nodes::NodeHistory;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::history_sync::{ActivityResponse, HistorySource, NodeHistoryRequest, NodeHistoryResponse};
use std::sync::Arc;

/// This replica's histories, for all tailnets.
pub struct History {
    pub activity: ActivityHistory,
    pub nodes: NodeHistory,
}

impl History {
    /// Creates empty histories, and serves them to the other replicas.
    pub fn new(cluster: &Cluster) -> Arc<Self> {
        let history =
            Arc::new(Self { activity: ActivityHistory::default(), nodes: NodeHistory::new(cluster.incarnation()) });
        cluster.share_history(history.clone());
        history
    }
}

impl HistorySource for History {
    fn activity(&self) -> ActivityResponse {
        self.activity.export()
    }

    fn node_history(&self, request: &NodeHistoryRequest) -> NodeHistoryResponse {
        self.nodes.page(request)
    }
}
