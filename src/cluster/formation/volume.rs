//! The files in a server's data directory that determine how it starts.

use crate::peer_monitor::removal_marker;
use crate::store::{StoreError, StoredReplica};
use quorumscale_state::ReplicaId;
use quorumscale_state::restoration::CopyStatus;
use std::fs;
use std::io;
use std::path::Path;

/// The directory that keeps the data of the server's previous replica.
pub const PREVIOUS: &str = "previous-replica";
/// A marker file that requests a recovery at the next start.
const RECOVER: &str = "recover";
/// The content of that file if the recovered cluster is confirmed.
const PRODUCTION: &str = "production";
/// A file with the members' addresses that requests a rejoin at the next start.
const REJOIN: &str = "rejoin";
/// That file after the data was set aside.
const FORMER_MEMBERS: &str = "former-members";
/// A file with the address that this server last found in `cluster.servers`.
const ADDRESS: &str = "peer-address";
/// The directories that hold a replica's data.
const DATA: [&str; 2] = ["snapshots", "store"];

/// Returns the ID of a stopped replica, or `None` if the data directory has no data.
pub fn stored_id(data_dir: &Path) -> Result<Option<ReplicaId>, StoreError> {
    Ok(StoredReplica::read(data_dir)?.map(|stored| stored.id))
}

/// Permits one new cluster, as soon as all servers respond that they are empty.
pub fn allow_bootstrap(data_dir: &Path) -> io::Result<()> {
    fs::write(data_dir.join(crate::NEW_CLUSTER), "")
}

/// Makes the running server restart and [recover](crate::recover) its cluster. A container has no other way to do that,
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

/// Makes the next start move the replica's data to [`PREVIOUS`] and join again under a new ID. `members` are the peer
/// addresses of the other members. The caller must have established that the cluster doesn't need the data.
pub fn request_rejoin(data_dir: &Path, members: &[String]) -> io::Result<()> {
    let unfinished = data_dir.join(REJOIN).with_extension("new");
    fs::write(&unfinished, members.join("\n"))?;
    sync(&unfinished)?;
    fs::rename(unfinished, data_dir.join(REJOIN))?;
    sync(data_dir)
}

/// Carries out a [request to rejoin](request_rejoin), if there is one.
pub fn finish_leaving(data_dir: &Path) -> io::Result<()> {
    if !data_dir.join(REJOIN).exists() {
        return Ok(());
    }
    set_aside(data_dir)?;
    fs::rename(data_dir.join(REJOIN), data_dir.join(FORMER_MEMBERS))?;
    sync(data_dir)
}

/// Returns true if this server has ever been asked to rejoin. From then on, `cluster.id` is not its replica ID.
pub fn has_left(data_dir: &Path) -> bool {
    [REJOIN, FORMER_MEMBERS].iter().any(|name| data_dir.join(name).exists())
}

/// Returns the addresses from the last request to rejoin.
pub fn former_members(data_dir: &Path) -> Vec<String> {
    fs::read_to_string(data_dir.join(FORMER_MEMBERS)).unwrap_or_default().lines().map(String::from).collect()
}

/// Returns true if a directory without a store has signs of an earlier cluster.
pub fn had_data(data_dir: &Path) -> bool {
    let has_files = |name: &str| fs::read_dir(data_dir.join(name)).is_ok_and(|mut files| files.next().is_some());
    has_left(data_dir) || has_files(PREVIOUS) || has_files("backups")
}

pub fn remember_address(data_dir: &Path, address: &str) -> io::Result<()> {
    if last_address(data_dir).as_deref() == Some(address) { Ok(()) } else { fs::write(data_dir.join(ADDRESS), address) }
}

pub fn last_address(data_dir: &Path) -> Option<String> {
    fs::read_to_string(data_dir.join(ADDRESS)).ok().filter(|address| super::is_host_port(address))
}

/// Moves the replica's data to [`PREVIOUS`], and empties the server. The marker of a removed replica exists until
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

fn sync(path: &Path) -> io::Result<()> {
    fs::File::open(path)?.sync_all()
}
