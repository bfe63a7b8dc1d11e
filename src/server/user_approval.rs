//! Copies `users.approval` to the state machine, which cannot read configuration files.

use quorumscale_cluster::Cluster;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::people::{self, PeopleEdit};
use quorumscale_state::{FEATURE_FORMAT, FeatureEdit};

/// Runs until the task is dropped.
pub(super) async fn follow(cluster: Cluster, settings: TailnetSettings) {
    let (mut applied, mut version, mut is_required) = (cluster.applied(), None, false);
    loop {
        let view = cluster.view();
        if version.replace(view.settings_version()) != Some(view.settings_version()) {
            is_required = settings.value(&view, "users.approval").unwrap_or_default() == true;
        }
        // If this fails, the next write causes a retry.
        if people::requires_approval(&view) != is_required && cluster.is_leader() && cluster.supports(FEATURE_FORMAT) {
            let _ =
                cluster.submit(Default::default(), FeatureEdit::People(PeopleEdit::RequireApproval(is_required))).await;
        }
        drop(view);
        if applied.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}
