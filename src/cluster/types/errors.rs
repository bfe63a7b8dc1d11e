//! Errors of storage, keys and replication.

use quorumscale_state::ReplicaId;
use std::path::PathBuf;

/// The remedy for data that cannot be trusted.
pub const REPLACE: &str = "replace this replica: run \"cluster remove ID\" on another replica, move this directory \
     away, start this replica with an empty data_dir and an unused cluster.id, and add it with \"cluster add\" (a \
     single-replica cluster must be restored from a backup)";

/// The largest proposal in bytes. A log entry that is too large for a message between peers would
/// stop replication permanently.
pub const PROPOSAL_LIMIT: usize = 32 << 20;

/// The cluster is temporarily unable to serve the request.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Unavailable {
    /// There is no quorum. Nothing was written.
    #[error(
        "the cluster has no leader: fewer than a majority of its replicas can reach each other; start or reconnect \
         the missing replicas (run \"cluster status\" on each one)"
    )]
    NoQuorum,
    /// The request timed out. The command may or may not have been written.
    #[error(
        "the cluster did not respond within {0} s: the change may or may not have been applied; check before retrying"
    )]
    Timeout(u64),
    /// The change is larger than the limit for messages between replicas. Nothing was written.
    #[error("the change is too large: {0} bytes exceeds the limit of {limit}", limit = PROPOSAL_LIMIT)]
    TooLarge(usize),
    /// The leader is rejecting writes, and nothing was written. The message includes the reason and the remedy.
    #[error("{0}")]
    Refused(String),
    /// A member runs a release that cannot apply this change. Nothing was written.
    #[error("replica {replica} runs {release}, which does not support {command}: upgrade it first")]
    Mixed {
        replica: ReplicaId,
        release: String,
        /// The command's name.
        command: String,
    },
    /// There is a leader, but this replica has not applied its newest changes in time.
    #[error("replica {0} is behind the leader: use another replica, or try again when \"cluster status\" shows no lag")]
    Behind(ReplicaId),
    /// This replica was removed from the cluster.
    #[error("replica {0} was removed from the cluster: use another replica, and stop this one")]
    Removed(ReplicaId),
    /// This replica is shutting down.
    #[error("this replica is stopping: use another replica")]
    Stopping,
}

/// Why the data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// RocksDB cannot open the database, which may be damaged.
    #[error("cannot open the store in {path}: {reason}; if it is damaged, {REPLACE}")]
    Open { path: PathBuf, reason: String },
    /// Another process has the database open.
    #[error("another process has the store in {path} open: stop that replica, or give this one a separate data_dir")]
    InUse { path: PathBuf },
    /// The disk is full. The data is intact.
    #[error("the disk of {path} is full ({reason}): free up space, then restart")]
    Full { path: PathBuf, reason: String },
    /// A resource limit or file permission prevents access. The data is intact.
    #[error("cannot open the store in {path}: {reason}; {remedy}, then restart")]
    Setting { path: PathBuf, reason: String, remedy: &'static str },
    /// A newer release wrote the data.
    #[error("the data in {path} has format {found}, but this release supports only up to {known}: run a newer release")]
    TooNew { path: PathBuf, found: u32, known: u32 },
    /// The replica belongs to a cluster that is too old for a rolling upgrade.
    #[error(
        "the data in {path} has format {format}, but a rolling upgrade starts from format 12, which 0.5.0 writes. \
         Nothing was changed, so the earlier release still starts. If another replica of this cluster starts with this \
         release, replace this one with a new replica. Otherwise, either finish the upgrade to \
         0.5.0 first (with \"quorumscale cluster upgrade finish\" if the format is held), or upgrade with a short \
         outage: stop all replicas and start this release once on each, run \"quorumscale cluster recover\" on the one \
         with the highest term, then the highest leader, then the highest entry, and add the others again. This \
         replica's log ends at term {term}, leader {leader}, entry {index}"
    )]
    TooOld { path: PathBuf, format: u32, term: u64, leader: u64, index: u64 },
    /// The data belongs to another replica.
    #[error(
        "the data in {path} belongs to replica {found}, but cluster.id is {configured}: correct cluster.id or data_dir"
    )]
    OtherReplica { path: PathBuf, found: u64, configured: u64 },
    /// The content of the database cannot be read.
    #[error("the data in {path} is damaged: {reason}; {REPLACE}")]
    Damaged { path: PathBuf, reason: String },
    /// The write-ahead log ends before the position up to which it was synced. The lost changes may
    /// have been acknowledged.
    #[error(
        "the store in {path} lost the last {lost} synced changes: its write-ahead log is truncated or damaged; \
         {REPLACE}"
    )]
    Lost { path: PathBuf, lost: u64 },
    /// The data was found to differ from the other replicas'.
    #[error("the data in {path} can no longer be used: {reason}; {REPLACE}")]
    MarkedCorrupt { path: PathBuf, reason: String },
}

impl StoreError {
    /// Returns the fault without its remedy if the data itself is corrupt, rather than inaccessible or incompatible.
    pub fn corruption(&self) -> Option<String> {
        match self {
            Self::Damaged { reason, .. } | Self::MarkedCorrupt { reason, .. } => Some(reason.clone()),
            Self::Open { reason, .. } if reason.contains("Corruption") || reason.contains("No such file") => {
                Some(reason.clone())
            }
            Self::Lost { lost, .. } => Some(format!("its write-ahead log lost the last {lost} synced changes")),
            _ => None,
        }
    }
}

/// An error with the server's keys.
#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    /// The keys were encrypted with another shared secret.
    #[error(
        "cannot decrypt the cluster's keys with the secret in {0}: either the secret or the data directory belongs to \
         another cluster; copy the correct secret to that file, or if you are rotating it, set \
         cluster.previous_secret_path to the old one"
    )]
    WrongSecret(PathBuf),
    /// This release cannot read the encrypted keys.
    #[error("the cluster's encrypted keys are malformed ({0}): they were written by another release, or are damaged")]
    Malformed(&'static str),
    /// The file at `noise.private_key_path` is not a key file.
    #[error(
        "noise.private_key_path: {path}: {reason}; fix the file, or remove it to have the cluster generate a new key"
    )]
    Import { path: PathBuf, reason: String },
}

/// Why the secret's file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// The file does not contain a secret.
    #[error(
        "cluster.secret_path: {path}: not a cluster secret (expected 64 hex digits, got {got} characters); \
         copy the file from another replica"
    )]
    Malformed { path: PathBuf, got: usize },
    /// The file cannot be read or created.
    #[error("cluster.secret_path: {path}: {source}")]
    Io { path: PathBuf, source: std::io::Error },
    /// The file is missing. During a rotation, both files must exist and neither is created.
    #[error(
        "{0} does not exist: both secret files are required while cluster.previous_secret_path is set; copy the file \
         from another replica"
    )]
    Missing(PathBuf),
    /// Both files contain the same secret.
    #[error(
        "cluster.secret_path {0} and cluster.previous_secret_path {1} contain the same secret: write a new one to the \
         first file (see \"generate secret\"), or remove cluster.previous_secret_path"
    )]
    Same(PathBuf, PathBuf),
}
