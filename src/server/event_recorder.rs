//! Records the history of the cluster.

use crate::cluster::Cluster;

pub(super) async fn run(_cluster: Cluster, _journal: crate::journal::Journal) {
    std::future::pending().await
}
