//! Finds the address that a node is connected from. The state has it only while a posture tests it.

use quorumscale_cluster::Cluster;
use quorumscale_cluster::calls::Call;
use quorumscale_state::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

#[derive(Serialize, Deserialize)]
pub struct GetPublicAddress(pub NodeId);

impl Call for GetPublicAddress {
    const NAME: &str = "public-address";
    type Response = Option<IpAddr>;
}

/// Returns `None` if the node is offline.
pub async fn of(cluster: &Cluster, node: NodeId) -> Option<IpAddr> {
    let replicas: BTreeSet<_> = cluster.view().sessions_of(node).map(|session| session.replica).collect();
    for replica in replicas {
        if let Ok(Some(address)) = cluster.call(replica, &GetPublicAddress(node)).await {
            return Some(address);
        }
    }
    None
}
