//! Decides whether a replica without data may start a new cluster.

pub use quorumscale_cluster_types::InitialState;
use std::fs;
use std::io;
use std::path::Path;

/// A marker file in `data_dir` that permits a single bootstrap regardless of the configuration. `setup` creates it.
pub const NEW_CLUSTER: &str = "new-cluster";

/// Returns whether a new cluster may start with this `data_dir`.
pub(crate) fn may_bootstrap(options: &crate::Options) -> bool {
    options.initial_state == InitialState::New || options.data_dir.join(NEW_CLUSTER).exists()
}

/// Removes the file that allows a new cluster, because a cluster exists now.
pub(crate) fn remove_bootstrap_marker(data_dir: &Path) {
    match fs::remove_file(data_dir.join(NEW_CLUSTER)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!("cannot remove {NEW_CLUSTER} from {}: {error}; remove it manually", data_dir.display());
        }
        _ => {}
    }
}
