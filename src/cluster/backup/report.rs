//! The status of scheduled backups, as reported by `cluster status`.

/// The cluster's scheduled backups.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct BackupStatus {
    /// The interval between backups.
    pub interval_seconds: u64,
    /// The newest valid backup among the replicas that responded.
    pub last: Option<LastBackup>,
    /// The replicas whose last attempt to save a backup failed, or that cannot read the destination.
    #[serde(default)]
    pub failures: Vec<BackupFailure>,
    /// Whether backups are encrypted with the cluster secret, because `cluster.backup.key` is not set yet.
    #[serde(default)]
    pub uses_cluster_secret: bool,
    /// Whether backups are saved only on the disks of the replicas' data.
    #[serde(default)]
    pub is_local_only: bool,
}

/// A failed attempt to save a scheduled backup.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct BackupFailure {
    pub replica: u64,
    pub reason: String,
}

/// A scheduled backup that was read back and verified.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct LastBackup {
    /// The replica that stores the backup, or that verified it in S3-compatible storage.
    pub replica: u64,
    /// When the backup was saved (RFC 3339).
    pub time: String,
    pub age_seconds: u64,
    /// The log index of the last command in the backup.
    pub index: u64,
    /// The file size in bytes.
    pub size: u64,
    /// The file's path on that replica, or the object's `s3://` URL.
    pub path: String,
}
