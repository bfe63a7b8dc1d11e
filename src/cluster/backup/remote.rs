//! Finds and downloads a backup in S3-compatible storage for a restore.

use super::bucket::read_object;
use super::{Backup, BackupError, EncryptionKey, names};
use quorumscale_s3::{S3Client, S3Target, S3Url};
use quorumscale_state::Time;
use std::collections::BTreeSet;
use std::time::Duration;

/// An object that is expected to be a backup.
pub struct RemoteBackup {
    client: S3Client,
    pub url: S3Url,
    /// The next older backup, if this one was chosen as the newest under a prefix.
    pub previous: Option<S3Url>,
    /// The number of clusters that have backups under that prefix.
    pub clusters: usize,
}

impl RemoteBackup {
    /// Returns the newest scheduled backup under the location's path. If there is none, the path
    /// is taken as the key of an object.
    pub async fn find(location: &S3Target) -> Result<Self, BackupError> {
        let (client, url) = (location.client()?, &location.url);
        // Reading one object must not require the permission to list the bucket.
        let is_object = url.key().ends_with(".snapshot");
        let listed = if is_object { Vec::new() } else { client.list(url, names::PREFIX).await? };
        let mut found: Vec<_> = listed.iter().filter_map(|name| Some((names::parse(name)?, name))).collect();
        // A backup with a time in the future was saved while the clock was ahead, so it is not the newest.
        let latest = names::timestamp(Time::cluster_now() + Duration::from_secs(600));
        found.sort_unstable_by_key(|((_, time), _)| (*time <= latest.as_str(), *time));
        let clusters = found.iter().map(|((cluster, _), _)| cluster).collect::<BTreeSet<_>>().len();
        let mut newest_first = found.iter().rev().map(|(_, name)| url.join(name));
        let (url, previous) = match newest_first.next() {
            Some(newest) => (newest, newest_first.next()),
            None if url.key().is_empty() => return Err(BackupError::NoneFound(url.clone())),
            None => (url.clone(), None),
        };
        Ok(Self { client, url, previous, clusters })
    }

    /// Downloads and verifies the backup. Calls `progress` with the number of bytes so far.
    pub async fn read(&self, key: &EncryptionKey, progress: impl FnMut(u64)) -> Result<Backup, BackupError> {
        match read_object(&self.client, &self.url, key, progress).await {
            Ok((decoded, rows)) => Backup::load(self.url.to_string().into(), decoded, rows),
            Err(BackupError::S3(error)) if error.is_missing_object() => Err(BackupError::NoneFound(self.url.clone())),
            Err(error) => Err(error),
        }
    }
}
