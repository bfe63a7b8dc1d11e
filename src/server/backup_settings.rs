//! Applies changes to the settings for backups and the trash.

use quorumscale_cluster::{Cluster, archive};
use quorumscale_config::{LiveConfig, duration};
use quorumscale_settings::TailnetSettings;
use quorumscale_state::trash::{self, TrashEdit, TrashLimits};
use quorumscale_state::{FEATURE_FORMAT, FeatureEdit};

/// Updates the cluster's backup schedule whenever the configuration changes. Runs until the task is dropped.
pub(super) async fn follow(cluster: Cluster, mut config: LiveConfig) {
    loop {
        let schedule = config.borrow_and_update().cluster.backup.clone();
        cluster.set_backup_schedule(schedule);
        if config.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// Applies the settings that the released `Config` has no fields for. Runs until the task is dropped.
pub(super) async fn follow_retention(cluster: Cluster, settings: TailnetSettings) {
    let (mut applied, mut version, mut limits) = (cluster.applied(), None, TrashLimits::default());
    loop {
        let view = cluster.view();
        if version.replace(view.settings_version()) != Some(view.settings_version()) {
            let value = |key| settings.value(&view, key).unwrap_or_default();
            if cluster.tailnet().is_default() {
                archive::set_enabled(&cluster, value("cluster.backup.continuous") != false);
            }
            let retention = value("trash.retention").as_str().and_then(|text| duration::prometheus(text).ok());
            limits.retention = retention.unwrap_or(limits.retention);
            limits.max_bytes = value("trash.max_size_mib").as_u64().map_or(limits.max_bytes, |size| size << 20);
        }
        // The replicas' files may differ, so the state machine gets the leader's values. The next write causes a retry.
        if trash::limits(&view) != limits && cluster.is_leader() && cluster.supports(FEATURE_FORMAT) {
            let _ = cluster.submit(Default::default(), FeatureEdit::Trash(TrashEdit::SetLimits(limits))).await;
        }
        drop(view);
        if applied.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}
