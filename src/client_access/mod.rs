//! How clients reach the cluster: the virtual IP, and the check for a single point of failure.

use crate::cluster::Cluster;
use crate::config::{Config, LiveConfig};
use tokio_util::sync::CancellationToken;

/// Runs until `stop`. `file` is this replica's own configuration, without the cluster's settings.
pub async fn run(_cluster: Cluster, _file: Config, _config: LiveConfig, stop: CancellationToken) {
    stop.cancelled().await
}
