//! Records and reports that this replica was removed from its cluster.

use crate::peer_monitor::Quorum;
use crate::raft::node::RaftNode;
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

/// Returns the message for administrators about a removed replica.
pub fn removal_notice(node: &RaftNode) -> String {
    format!(
        "replica {} was removed from the cluster and serves nobody any more: stop it and delete {}; the machine can \
         come back as a new replica with another cluster.id",
        node.id(),
        node.options().data_dir.display()
    )
}

/// Sets that this replica was removed: it has no quorum again, and never starts an election.
pub fn set_removed(node: &RaftNode, quorum: &Quorum) {
    if quorum.remove() {
        node.raft().runtime_config().elect(false);
        tracing::error!("{}", removal_notice(node));
        let path = marker(&node.options().data_dir);
        if let Err(error) = std::fs::write(&path, removal_notice(node) + "\n") {
            tracing::warn!("cannot write {}: {error}; the next start has to find it out again", path.display());
        }
    }
}
