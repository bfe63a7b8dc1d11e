//! Records and reports that this replica was removed from its cluster.

use crate::peer_monitor::Quorum;
use crate::raft::node::RaftNode;
use std::path::{Path, PathBuf};

/// The start of the notice for a replica whose whole cluster was replaced.
const REPLACED: &str = "a restored cluster has taken over";
/// Follows the resource in that notice.
const CONSEQUENCE: &str = ", so replica ";

/// Returns the path of the file that marks a removed replica's data. Replica IDs are never reused, so the marker stays
/// valid.
pub fn removal_marker(data_dir: &Path) -> PathBuf {
    data_dir.join("removed")
}

/// Returns true if this data directory is marked as belonging to a removed replica.
pub fn was_removed(data_dir: &Path) -> bool {
    removal_marker(data_dir).exists()
}

/// Returns the resource that a newer cluster has taken over, if this data directory is marked by [`set_replaced`].
pub fn replaced_at(data_dir: &Path) -> Option<String> {
    let marker = std::fs::read_to_string(removal_marker(data_dir)).ok()?;
    Some(marker.strip_prefix(REPLACED)?.rsplit_once(CONSEQUENCE)?.0.trim_start().into())
}

/// Returns the message for administrators about a removed replica.
pub fn removal_notice(node: &RaftNode) -> String {
    let marker = std::fs::read_to_string(removal_marker(&node.options().data_dir)).unwrap_or_default();
    if marker.starts_with(REPLACED) {
        return marker.trim_end().into();
    }
    if node.options().stateful_set.is_some() {
        return format!(
            "replica {} was removed from the cluster: its pod restarts, and rejoins unless the StatefulSet has shrunk",
            node.id()
        );
    }
    if node.options().servers.as_ref().is_some_and(|servers| !servers.entries.is_empty()) {
        return format!(
            "replica {} was removed from the cluster and no longer serves clients: stop this server; if it starts \
             again while the leader has it in cluster.servers, it rejoins as a new replica",
            node.id()
        );
    }
    format!(
        "replica {} was removed from the cluster and no longer serves clients: stop it and delete {}; the server can \
         rejoin as a new replica with a different cluster.id",
        node.id(),
        node.options().data_dir.display()
    )
}

/// Marks this replica as removed, so that it never regains quorum or starts an election.
pub fn set_removed(node: &RaftNode, quorum: &Quorum) {
    if quorum.remove() {
        node.raft().runtime_config().elect(false);
        // A removed pod rejoins automatically.
        match node.options().stateful_set.is_some() && replaced_at(&node.options().data_dir).is_none() {
            true => tracing::info!("{}", removal_notice(node)),
            false => tracing::error!("{}", removal_notice(node)),
        }
        let path = removal_marker(&node.options().data_dir);
        if let Err(error) = std::fs::write(&path, removal_notice(node) + "\n") {
            tracing::warn!(
                "cannot write {}: {error}; the removal will have to be detected again after a restart",
                path.display()
            );
        }
    }
}

/// Like [`set_removed`], for a replica whose whole cluster was replaced by the new owner of `resource`.
pub fn set_replaced(node: &RaftNode, quorum: &Quorum, resource: &str) {
    let marker = removal_marker(&node.options().data_dir);
    let stop = match node.options().stateful_set {
        Some(_) => "scale the StatefulSet to zero, unless this pod rejoins a recovered cluster in it",
        None => "stop this replica",
    };
    let notice = format!(
        "{REPLACED} {resource}{CONSEQUENCE}{} no longer serves clients. Its data may be newer than the backup: save \
         it with \"backup save FILE --stale\", then {stop}. To return to this data instead, restore that file with \
         --production",
        node.id()
    );
    // `set_removed` writes the file again, and reports a failure.
    let _ = std::fs::write(marker, notice);
    set_removed(node, quorum);
}
