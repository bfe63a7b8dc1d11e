//! Formats how clients reach the cluster.

use crate::cluster::ClusterStatus;

/// Returns the lines of `cluster status` about client access.
pub(super) fn summary(_status: &ClusterStatus, _colour: bool, _program: &str) -> String {
    String::new()
}

/// Returns a warning if clients depend on the replica that is about to be removed or replaced.
pub(super) fn removal_warning(_status: &ClusterStatus, _id: u64) -> Option<String> {
    None
}
