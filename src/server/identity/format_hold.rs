//! Holds the data format during an upgrade. The replica claims to support only the format that is in use, so every
//! feature behaves as it does next to a replica of the previous release.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::key;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{COMMAND_FORMAT, PREVIOUS_FORMAT, upgrade};

/// Returns the format for this replica's record, and reports a hold in the status.
pub(super) async fn announced_format(cluster: &Cluster, settings: &TailnetSettings) -> u32 {
    let (view, is_set) = (cluster.view(), || settings.get(&cluster.view(), key::UPGRADE_HOLD_FORMAT));
    if view.has_current_rules() {
        cluster.report(Concern::FormatHeld, None);
        return COMMAND_FORMAT;
    }
    let is_announced = view.replica(cluster.id()).is_some_and(|own| own.command_format == COMMAND_FORMAT);
    // The hold may have been set while this replica was stopped.
    let is_unknown = !is_announced && !is_set() && cluster.linearizable().await.is_err();
    let note = is_set().then(|| {
        let effect = match view.can_downgrade() {
            true => "so all replicas can go back to 0.5.0",
            false => "but 0.5.0 cannot read the data since it was restored or recovered",
        };
        format!(
            "the data format is held, {effect}. This holds back the new rules of this release: run \"quorumscale cluster \
             upgrade finish\" to get them"
        )
    });
    let version = view.replica(cluster.id()).map(|own| &own.version);
    let holder = view.replicas().find(|it| Some(&it.version) == version && it.command_format < COMMAND_FORMAT);
    let unfinished = holder.filter(|_| is_announced).map(|holder| {
        format!("replica {} still holds the data format, and with it the new rules: start or remove it", holder.id)
    });
    let is_upgrading = upgrade::active(&cluster.view()).is_some();
    let format = if note.is_some() || is_unknown || is_upgrading { PREVIOUS_FORMAT } else { COMMAND_FORMAT };
    cluster.report(Concern::FormatHeld, note.or(unfinished));
    format
}
