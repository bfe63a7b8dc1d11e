//! What `cluster status` reports about scheduled backups.

/// The cluster's scheduled backups.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct BackupStatus {
    /// From one to the next.
    pub interval_seconds: u64,
    /// The newest one that is whole, of those that the replicas that answer have.
    pub last: Option<LastBackup>,
    /// The replicas whose last attempt to save a backup failed, or that cannot read the destination.
    #[serde(default)]
    pub failures: Vec<BackupFailure>,
}

/// A failed attempt to save a scheduled backup.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct BackupFailure {
    pub replica: u64,
    pub reason: String,
}

/// A scheduled backup that was read back and found whole.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct LastBackup {
    /// The replica that has it, or that verified it in S3-compatible storage.
    pub replica: u64,
    /// When it was saved (RFC 3339).
    pub time: String,
    pub age_seconds: u64,
    /// The log index of the last command in it.
    pub index: u64,
    /// Bytes of the file.
    pub size: u64,
    /// The file on that replica's machine, or the `s3://` URL of the object.
    pub path: String,
}
