//! Records the history of the cluster.

use crate::cluster::Cluster;

pub(super) async fn run(_cluster: Cluster) {
    std::future::pending().await
}
