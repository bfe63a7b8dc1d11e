//! Holds the data format during an upgrade. The replica claims to support only the format that is in use, so every
//! feature behaves as it does next to a replica of the previous release.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::key;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{COMMAND_FORMAT, FEATURE_FORMAT};

/// The release of each format that can be held, and what a hold keeps from it.
const CHANGES: [(&str, &str); (COMMAND_FORMAT - FEATURE_FORMAT) as usize] = [(
    "0.4.0",
    "the security fixes for SCIM deactivations, address ownership, offboarding and shares, fast recovery from a dead \
     host, and the usage history",
)];

/// Returns the format for this replica's record, and reports a hold in the status.
pub(super) async fn announced_format(cluster: &Cluster, settings: &TailnetSettings) -> u32 {
    let (view, is_set) = (cluster.view(), || settings.get(&cluster.view(), key::UPGRADE_HOLD_FORMAT));
    let changes = view.command_format().checked_sub(FEATURE_FORMAT).and_then(|held| CHANGES.get(held as usize));
    let is_announced = view.replica(cluster.id()).is_some_and(|own| own.command_format == COMMAND_FORMAT);
    // The hold may have been set while this replica was stopped.
    let is_unknown = changes.is_some() && !is_announced && !is_set() && cluster.linearizable().await.is_err();
    let held = changes.filter(|_| is_set());
    let note = held.map(|(release, changes)| {
        format!(
            "the data format is held, so all replicas can go back to {release}. This holds back {changes}: run \
         \"quorumscale cluster upgrade finish\" to get them"
        )
    });
    let version = view.replica(cluster.id()).map(|own| &own.version);
    let holder = view.replicas().find(|it| Some(&it.version) == version && it.command_format < COMMAND_FORMAT);
    let unfinished = changes.zip(holder).filter(|_| is_announced).map(|((_, changes), holder)| {
        format!("replica {} still holds the data format, and with it {changes}: start or remove it", holder.id)
    });
    cluster.report(Concern::FormatHeld, note.or(unfinished));
    if held.is_some() || is_unknown { cluster.view().command_format() } else { COMMAND_FORMAT }
}
