//! Keeps a restore from choosing the discarded side of a divergence.
//!
//! Both sides have one cluster ID, and the discarded one may have the higher log index, which otherwise decides. The
//! side that was kept therefore stores a file whose name has the time of the choice, and starts a new chain.
//!
//! A restore to a time before that chain has to use older files. The name of a second file identifies the discarded
//! states among them.

use super::chain::Chain;
use super::storage::Storage;
use crate::backup::BackupError;
use crate::backup::names::CLUSTER_DIGITS;
use crate::raft::divergence::OtherSide;
use quorumscale_state::Time;

const RESOLUTIONS: &str = "resolutions";
const CONTENT: &str = "The replicas had diverged, and one side was chosen. Keep this file with the backups.\n";

/// Records that a side was chosen at this time.
pub(super) async fn record(storage: &Storage, cluster: &str, time: Time) -> Result<(), BackupError> {
    storage.subdirectory(RESOLUTIONS).write(&format!("{cluster}-{}", time.0), CONTENT.into(), 0).await
}

/// Records a side of this cluster that was discarded.
pub(super) async fn record_discarded(storage: &Storage, cluster_id: &str, side: OtherSide) -> Result<(), BackupError> {
    let cluster: String = cluster_id.chars().take(CLUSTER_DIGITS).collect();
    let name = format!("discarded-{cluster}-{}-{}-{}", side.fork, side.own_ms, side.other_ms);
    storage.subdirectory(RESOLUTIONS).write(&name, CONTENT.into(), 0).await
}

/// Returns the discarded sides of a cluster.
pub(super) async fn discarded(storage: &Storage, cluster: &str) -> Result<Vec<OtherSide>, BackupError> {
    let prefix = format!("discarded-{cluster}-");
    let parse = |name: &String| {
        let [fork, own, other] = name.strip_prefix(&prefix)?.split('-').collect::<Vec<_>>()[..] else { return None };
        Some(OtherSide { fork: fork.parse().ok()?, own_ms: own.parse().ok()?, other_ms: other.parse().ok()? })
    };
    Ok(storage.subdirectory(RESOLUTIONS).list(&prefix).await?.iter().filter_map(parse).collect())
}

/// Drops a cluster's chains from before the last choice that a chain follows.
pub(super) async fn drop_superseded(
    storage: &Storage,
    cluster: &str,
    chains: &mut Vec<Chain>,
) -> Result<(), BackupError> {
    let prefix = format!("{cluster}-");
    let names = storage.subdirectory(RESOLUTIONS).list(&prefix).await?;
    let times = names.iter().filter_map(|name| name.strip_prefix(&prefix)?.parse().ok().map(Time));
    if let Some(time) = times.filter(|time| chains.iter().any(|chain| chain.start.time >= *time)).max() {
        chains.retain(|chain| chain.start.time >= time);
    }
    Ok(())
}
