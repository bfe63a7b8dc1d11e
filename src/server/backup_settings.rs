//! Applies changes to the settings for backups.

use quorumscale_cluster::backup::BackupSchedule;
use quorumscale_cluster::{Cluster, archive};
use quorumscale_config::{LiveConfig, key};
use quorumscale_settings::TailnetSettings;
use quorumscale_state::people::{assets::AssetId, suspension};
use quorumscale_state::restoration::CopyStatus;
use std::path::Path;

/// Runs until the task is dropped.
pub(super) async fn follow(cluster: Cluster, settings: TailnetSettings, mut config: LiveConfig) {
    let is_suspended = || suspension::is_suspended(&cluster.view(), &AssetId::BackupBucket);
    let is_copy = || cluster.copy_status() != CopyStatus::Confirmed;
    let mut applied = cluster.applied();
    loop {
        let (current, was_suspended, was_copy) = (config.borrow_and_update().clone(), is_suspended(), is_copy());
        let schedule = current.cluster.backup.clone();
        let schedule = schedule.map(|it| if was_copy { it.confined_to(&current.data_dir) } else { it });
        let has_changed = |_: &u64| (is_suspended(), is_copy()) != (was_suspended, was_copy);
        cluster
            .set_backup_schedule(schedule.map(|it| if was_suspended { local_only(it, &current.data_dir) } else { it }));
        archive::set_enabled(&cluster, settings.get(&cluster.view(), key::CLUSTER_BACKUP_CONTINUOUS));
        let is_running = tokio::select! {
            changed = config.changed() => changed.is_ok(),
            is_running = async { applied.wait_for(has_changed).await.is_ok() } => is_running,
        };
        if !is_running {
            return std::future::pending().await;
        }
    }
}

/// Returns the schedule without its bucket. Backups go to the default directory if there is no other.
fn local_only(schedule: BackupSchedule, data_dir: &Path) -> BackupSchedule {
    let directory = schedule.directory.clone().unwrap_or_else(|| data_dir.join("backups"));
    BackupSchedule { directory: Some(directory), s3: None, ..schedule }
}
