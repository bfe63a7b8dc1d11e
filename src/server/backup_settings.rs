//! Applies changes of the backup settings.

use crate::cluster::Cluster;
use crate::config::LiveConfig;

pub(super) async fn follow(_cluster: Cluster, _config: LiveConfig) {
    std::future::pending().await
}
