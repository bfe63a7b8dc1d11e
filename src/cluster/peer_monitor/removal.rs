//! Records and reports that this replica was removed from its cluster.

use crate::replica::Replica;
use std::path::{Path, PathBuf};

/// Returns the path of a file that marks the data of a removed replica. Numbers of replicas are
/// never used again, so the mark remains true for these data.
fn marker(data_dir: &Path) -> PathBuf {
    data_dir.join("removed")
}

/// Returns whether the replica with these data knows that it was removed.
pub fn was_removed(data_dir: &Path) -> bool {
    marker(data_dir).exists()
}

impl Replica {
    /// Returns the message for administrators about a removed replica.
    pub fn removal_notice(&self) -> String {
        format!(
            "replica {} was removed from the cluster and serves nobody any more: stop it and delete {}; the machine can \
             come back as a new replica with another cluster.id",
            self.id,
            self.options.data_dir.display()
        )
    }

    /// Sets that this replica was removed: it has no quorum again, and never starts an election.
    pub fn set_removed(&self) {
        if self.peers.quorum.remove() {
            self.raft.runtime_config().elect(false);
            tracing::error!("{}", self.removal_notice());
            let path = marker(&self.options.data_dir);
            if let Err(error) = std::fs::write(&path, self.removal_notice() + "\n") {
                tracing::warn!("cannot write {}: {error}; the next start has to find it out again", path.display());
            }
        }
    }
}
