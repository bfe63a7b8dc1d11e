//! Backups: the whole replicated state in one encrypted file.
//!
//! A replica streams an `archive` of its view to authorized callers (`serve`). The caller encrypts it (`envelope`) into
//! a temporary file, verifies that file, and renames it (`file`). `restore` creates a new cluster's data directory from
//! a backup, which `remote` can download.
//!
//! For scheduled backups, the leader picks a replica (`schedule`, `save`, `keeper`), which saves to its own
//! `directory`, to a `bucket` in S3-compatible storage, or to both.
//!
//! A backup contains the data key, so its passphrase or key is enough to restore it even if the cluster secret is lost.

pub(crate) mod archive;
mod bucket;
mod directory;
pub(crate) mod envelope;
pub(crate) mod file;
pub(crate) mod former_secrets;
pub(crate) mod keeper;
pub(crate) mod names;
mod remote;
mod report;
mod restore;
#[cfg(test)]
mod s3_tests;
mod save;
mod schedule;
mod serve;
pub(crate) mod space;
#[cfg(test)]
mod tests;

pub use envelope::EncryptionKey;
pub use file::{BackupWriter, inspect};
pub use former_secrets::with_former_secrets;
pub use quorumscale_cluster_types::backup::BackupError;
pub use remote::RemoteBackup;
pub use report::{BackupFailure, BackupStatus, LastBackup};
pub use restore::{Backup, Restore, RestoreTarget};
pub(super) use save::ScheduledBackups;
pub use schedule::{BackupSchedule, KeySource};
pub(super) use schedule::{BackupScheduler, preferred, status};
pub(super) use serve::BackupSource;

use serde::{Deserialize, Serialize};

/// The summary of a backup that was read completely and is valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct Contents {
    /// The release that saved the backup.
    pub release: String,
    pub cluster_id: String,
    /// The replica that provided the data.
    pub replica: u64,
    /// The log index of the last command in the backup.
    pub index: u64,
    pub term: u64,
    /// When the backup was saved, by that replica's clock (RFC 3339).
    pub time: String,
    pub records: u64,
    /// The hash of all records, in hexadecimal.
    pub hash: String,
    pub kinds: Vec<Kind>,
    /// The size of the file in bytes.
    pub size: u64,
}

/// The summary of the records of one kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct Kind {
    pub name: String,
    pub records: u64,
    /// The hash of these records, in hexadecimal.
    pub hash: String,
}

impl Contents {
    /// Returns the number of records of a kind.
    pub fn count(&self, name: &str) -> u64 {
        self.kinds.iter().find(|kind| kind.name == name).map_or(0, |kind| kind.records)
    }
}
