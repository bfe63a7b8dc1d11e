//! Records which copy of a cluster owns a destination of backups and its archive.
//!
//! Each generation adds a file whose name is its owner record. Nothing is overwritten, so an older generation cannot
//! hide a newer one, and one listing returns all of them.

use super::storage::Storage;
use crate::Cluster;
use crate::backup::{BackupError, BackupSchedule};
use crate::succession::{self, Carrier, Succession};
use futures::future::join_all;
use quorumscale_util::backoff::Backoff;
use std::time::Duration;
use tokio::time::timeout;

const OWNERS: &str = "owners";
const PREFIX: &str = "generation-";
const CONTENT: &str = "The cluster with the highest generation owns these backups. Keep this file with them.\n";
const INTERVAL: Duration = Duration::from_secs(60);
/// The network or a mount may become available just after the start.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

/// Checks and records the owner of each destination, until the future is dropped.
pub async fn keep_owner_records(cluster: &Cluster) {
    succession::until_ready(cluster).await;
    let (succession, mut schedules) = (&*cluster.replica.succession, cluster.replica.backups.watch_schedule());
    let (mut applied, mut is_first) = (cluster.applied(), true);
    let mut backoff = Backoff::new(FIRST_RETRY, INTERVAL);
    while !succession.is_superseded() {
        let (schedule, record) = (schedules.borrow_and_update().clone(), succession.record(Carrier::Stored));
        // Storage providers charge per request, so followers only check the bucket when something has changed.
        let uses_bucket = is_first || cluster.is_leader();
        let storages = schedule.iter().flat_map(Storage::of_schedule);
        let storages: Vec<_> = storages.filter(|it| uses_bucket || matches!(it, Storage::Directory(_))).collect();
        let claims: Vec<_> = storages.iter().map(|storage| timeout(TIMEOUT, storage.claim(succession))).collect();
        let has_failed = !join_all(claims).await.iter().all(|claimed| matches!(claimed, Ok(Ok(()))));
        if !has_failed {
            backoff.reset();
        }
        let is_assigned = |_: &u64| record.is_none() && succession.record(Carrier::Stored).is_some();
        is_first = tokio::select! {
            () = backoff.pause(), if has_failed => is_first,
            () = tokio::time::sleep(INTERVAL), if !has_failed => false,
            Ok(()) = schedules.changed() => true,
            true = async { applied.wait_for(is_assigned).await.is_ok() } => true,
        };
    }
}

/// Reads the owner records at the destinations of a schedule. Returns false if one of them cannot be read.
pub async fn check_owners(cluster: &Cluster, schedule: Option<&BackupSchedule>) -> bool {
    let storages = schedule.map(Storage::of_schedule).unwrap_or_default();
    let checks: Vec<_> = storages.iter().map(|storage| storage.check_owner(&cluster.replica.succession)).collect();
    join_all(checks).await.iter().all(Result::is_ok)
}

impl Storage {
    pub(super) async fn owner_records(&self) -> Result<Vec<String>, BackupError> {
        let names = self.subdirectory(OWNERS).list(PREFIX).await?;
        Ok(names.iter().filter_map(|name| name.strip_prefix(PREFIX)).map(String::from).collect())
    }

    /// Steps aside if a newer copy owns this destination, and returns the records. After an error, the destination may
    /// belong to a newer copy, so nothing may be written to it.
    pub(crate) async fn check_owner(&self, succession: &Succession) -> Result<Vec<String>, BackupError> {
        let records = self.owner_records().await?;
        let resource = format!("the backups in {}", self.location().display());
        for record in &records {
            succession.observe(Carrier::Stored, record, &resource);
        }
        Ok(records)
    }

    /// Adds this cluster's record, unless a newer one exists. Scheduled backups report a destination that fails.
    async fn claim(&self, succession: &Succession) -> Result<(), BackupError> {
        let records = self.check_owner(succession).await?;
        let Some(own) = succession.record(Carrier::Stored).filter(|own| !records.contains(own)) else { return Ok(()) };
        let (owners, name) = (self.subdirectory(OWNERS), format!("{PREFIX}{own}"));
        owners.write(&name, CONTENT.into(), 0).await
    }
}
