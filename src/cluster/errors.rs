//! The errors that the cluster returns to its callers.

pub use quorumscale_cluster_types::Unavailable;
use quorumscale_state::Refused;
use std::path::PathBuf;

/// A write failed, or its outcome is unknown.
#[derive(Clone, Debug, thiserror::Error)]
pub enum WriteError {
    /// The state machine rejected the command. Nothing changed.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// There is no leader with a quorum, or the leader didn't respond in time.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// A failed membership change.
#[derive(Clone, Debug, thiserror::Error)]
pub enum MembershipError {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The change was rejected. The message includes the reason and the remedy.
    #[error("{0}")]
    Refused(String),
}

impl MembershipError {
    /// Converts an internal error, exposing only its message.
    pub(crate) fn refused(error: impl std::error::Error) -> Self {
        Self::Refused(error.to_string())
    }
}

/// Why this replica failed to start. Each message names the file or value at fault, and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The file with the shared secret is missing or invalid.
    #[error(transparent)]
    Secret(#[from] crate::keys::secret::SecretError),
    /// The server's keys, from the state or from a file to import, cannot be used.
    #[error(transparent)]
    Keys(#[from] crate::keys::KeysError),
    /// The store in the data directory cannot be opened.
    #[error(transparent)]
    Store(#[from] crate::store::StoreError),
    /// The data is corrupt, and must not be set aside automatically.
    #[error("{error}. It was not repaired automatically, because {reason}")]
    NotRepaired { error: Box<StartError>, reason: String },
    /// The peer port is in use, or the address does not belong to this machine.
    #[error("cluster.listen_addr: cannot listen on {address}: {source}")]
    Listen { address: std::net::SocketAddr, source: std::io::Error },
    /// The configuration contradicts the store or the peers.
    #[error("{0}")]
    Config(String),
    /// The operating system failed to create a thread, directory or socket.
    #[error("cannot start this replica ({what}): {source}")]
    System { what: String, source: std::io::Error },
    /// The state machine or the log is inconsistent.
    #[error("cannot start Raft: {0} (data directory: {1})")]
    Raft(String, PathBuf),
}
