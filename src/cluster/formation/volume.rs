//! The files in a pod's data directory that determine how it starts.

use crate::peer_monitor::removal_marker;
use crate::store::{StoreError, StoredReplica};
use quorumscale_state::ReplicaId;
use quorumscale_state::restoration::CopyStatus;
use std::fs;
use std::io;
use std::path::Path;

/// The directory that keeps the data of the pod's previous replica.
pub const PREVIOUS: &str = "previous-replica";
/// A marker file that requests a recovery at the next start.
const RECOVER: &str = "recover";
/// The content of that file if the recovered cluster is confirmed.
const PRODUCTION: &str = "production";
/// The directories that hold a replica's data.
const DATA: [&str; 2] = ["snapshots", "store"];

/// Returns the ID of a stopped replica, or `None` if the data directory has no data.
pub fn stored_id(data_dir: &Path) -> Result<Option<ReplicaId>, StoreError> {
    Ok(StoredReplica::read(data_dir)?.map(|stored| stored.id))
}

/// Permits pod 0 to create one new cluster, as soon as all pods respond that they are empty.
pub fn allow_bootstrap(data_dir: &Path) -> io::Result<()> {
    fs::write(data_dir.join(crate::NEW_CLUSTER), "")
}

/// Makes the running pod restart and [recover](crate::recover) its cluster. A container has no other way to do that,
/// because it stops together with the server.
pub fn request_recovery(data_dir: &Path, status: CopyStatus) -> io::Result<()> {
    fs::write(data_dir.join(RECOVER), if status == CopyStatus::Confirmed { PRODUCTION } else { "" })
}

pub fn is_recovery_requested(data_dir: &Path) -> bool {
    data_dir.join(RECOVER).exists()
}

/// Deletes a request for a recovery, so that it cannot take effect at a later start. Returns the requested status.
pub fn take_recovery_request(data_dir: &Path) -> io::Result<Option<CopyStatus>> {
    if !is_recovery_requested(data_dir) {
        return Ok(None);
    }
    let is_confirmed = fs::read(data_dir.join(RECOVER))? == PRODUCTION.as_bytes();
    fs::remove_file(data_dir.join(RECOVER))?;
    sync(data_dir).map(|()| Some(if is_confirmed { CopyStatus::Confirmed } else { CopyStatus::Unconfirmed }))
}

/// Moves the replica's data to [`PREVIOUS`], which leaves the pod empty. The marker of a removed replica exists until
/// the end, so the next start finishes an interrupted move.
pub fn set_aside(data_dir: &Path) -> io::Result<()> {
    let (marker, previous) = (removal_marker(data_dir), data_dir.join(PREVIOUS));
    let parts: Vec<_> = DATA.into_iter().filter(|part| data_dir.join(part).exists()).collect();
    if parts.is_empty() && !marker.exists() {
        return Ok(());
    }
    fs::File::create(&marker)?;
    fs::create_dir_all(&previous)?;
    sync(data_dir)?;
    for part in parts {
        if previous.join(part).exists() {
            fs::remove_dir_all(previous.join(part))?;
        }
        fs::rename(data_dir.join(part), previous.join(part))?;
    }
    sync(data_dir)?;
    fs::remove_file(marker)?;
    sync(data_dir)
}

fn sync(directory: &Path) -> io::Result<()> {
    fs::File::open(directory)?.sync_all()
}
