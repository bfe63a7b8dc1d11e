//! Adds a user's reason for disconnecting a node to the audit log.

use super::{node_name, origin};
use crate::machine::ClientMachine;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_state::{AdminAction, Node};

/// The number of characters of a reason that are recorded.
const MAX_REASON: usize = 500;

pub async fn record(cluster: &Cluster, peer: &ClientMachine, node: &Node, reason: &str) -> Result<(), WriteError> {
    let reason: String = reason.chars().take(MAX_REASON).collect();
    let entry = AdminAction {
        action: "node.disconnect".into(),
        subject: node_name(&cluster.view(), node.id),
        detail: format!("reason: {reason:?}"),
    };
    quorumscale_operations::audit::note(cluster, origin(peer, node).into(), Some(node.id), entry).await
}
