//! Applies changes to the settings for backups.

use quorumscale_cluster::{Cluster, archive};
use quorumscale_config::{LiveConfig, key};
use quorumscale_settings::TailnetSettings;

/// Runs until the task is dropped.
pub(super) async fn follow(cluster: Cluster, settings: TailnetSettings, mut config: LiveConfig) {
    loop {
        cluster.set_backup_schedule(config.borrow_and_update().cluster.backup.clone());
        archive::set_enabled(&cluster, settings.get(&cluster.view(), key::CLUSTER_BACKUP_CONTINUOUS));
        if config.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}
