//! Reports how far the archive reaches.

use crate::{Cluster, wire};
use futures::future::BoxFuture;
use quorumscale_state::Time;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// The cluster's continuous archive.
#[derive(Clone, Debug, schemars::JsonSchema, serde::Deserialize, serde::Serialize)]
pub struct ArchiveStatus {
    /// The replica whose archive reaches furthest.
    pub replica: u64,
    /// A directory on that replica, or an `s3://` URL.
    pub location: String,
    /// A restore includes all changes up to this time (RFC 3339).
    pub recoverable_time: String,
    /// When the archive was last restored in memory to the expected state hash (RFC 3339).
    pub verified_time: Option<String>,
}

/// The state that this replica's writers share with its status.
#[derive(Default)]
pub struct Progress {
    pub(super) is_enabled: watch::Sender<bool>,
    /// Each writer holds a receiver until it has stored its last segment.
    pub(super) is_stopping: watch::Sender<bool>,
    directory: Mutex<Destination>,
    bucket: Mutex<Destination>,
}

#[derive(Default)]
pub(super) struct Destination {
    pub report: wire::backups::Archive,
    /// Why the last write failed.
    pub write_failure: Option<String>,
    /// Why the last verification or rotation failed.
    pub check_failure: Option<String>,
    /// The damage that made a new chain necessary.
    pub damage: Option<String>,
}

impl Progress {
    pub(super) fn of(&self, is_bucket: bool) -> MutexGuard<'_, Destination> {
        if is_bucket { &self.bucket } else { &self.directory }.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn report(&self, of_bucket: bool) -> Option<wire::backups::Archive> {
        Some(self.of(of_bucket).report.clone()).filter(|report| report.recoverable_ms != 0)
    }

    pub fn problem(&self) -> Option<String> {
        [true, false].into_iter().find_map(|is_bucket| {
            let Destination { write_failure, check_failure, damage, .. } = &*self.of(is_bucket);
            let problem = write_failure.as_ref().or(damage.as_ref()).or(check_failure.as_ref())?;
            Some(format!("continuous archive: {problem}"))
        })
    }
}

/// Applies `cluster.backup.continuous`. The archive is off until this is called.
pub fn set_enabled(cluster: &Cluster, is_enabled: bool) {
    cluster.replica.backups.archive.is_enabled.send_if_modified(|old| std::mem::replace(old, is_enabled) != is_enabled);
}

/// Stores the remaining changes before the replica stops.
pub async fn flush(cluster: &Cluster) {
    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);
    let is_stopping = &cluster.replica.backups.archive.is_stopping;
    is_stopping.send_replace(true);
    if tokio::time::timeout(TIMEOUT, is_stopping.closed()).await.is_err() {
        tracing::warn!("the continuous archive may lack the latest changes, because its storage is slow or down");
    }
}

/// Returns the archive that reaches furthest, among the replicas that respond.
pub fn status(cluster: &Cluster) -> BoxFuture<'_, Option<ArchiveStatus>> {
    Box::pin(async {
        cluster.replica.backups.report()?;
        let responses = crate::backup::preferred(&cluster.replica.prober.probe_all().await);
        let reports =
            responses.iter().filter_map(|(id, it)| Some((id, it.as_ref().ok()?.backups.as_ref()?.archive.as_ref()?)));
        let (replica, archive) = reports.max_by_key(|(_, archive)| archive.recoverable_ms)?;
        Some(ArchiveStatus {
            replica: replica.0,
            location: archive.location.clone(),
            recoverable_time: Time(archive.recoverable_ms).to_string(),
            verified_time: (archive.verified_ms != 0).then(|| Time(archive.verified_ms).to_string()),
        })
    })
}
