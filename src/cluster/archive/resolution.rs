//! Keeps a restore from choosing the discarded side of a divergence.
//!
//! Both sides have one cluster ID, and the discarded one may have the higher log index, which otherwise decides. The
//! side that was kept therefore stores a file whose name has the time of the choice, and starts a new chain.

use super::chain::Chain;
use super::storage::Storage;
use crate::backup::BackupError;
use quorumscale_state::Time;

const RESOLUTIONS: &str = "resolutions";
const CONTENT: &str = "The replicas had diverged, and one side was chosen. Keep this file with the backups.\n";

/// Records that a side was chosen at this time.
pub(super) async fn record(storage: &Storage, cluster: &str, time: Time) -> Result<(), BackupError> {
    storage.subdirectory(RESOLUTIONS).write(&format!("{cluster}-{}", time.0), CONTENT.into(), 0).await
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
