//! Reads which replica and cluster a store belongs to, without loading its state.

use super::disk::{ColumnFamily, Disk};
use super::{DATA_FORMAT, DIRECTORY, StoreError, has_data, log};
use quorumscale_state::{ReplicaId, Row, ServerKeys};
use std::path::Path;
use std::{fs, io};

/// The number of rows that can precede the server keys, plus one.
const FIRST_ROWS: usize = 4;

/// The owner of a store.
pub struct StoredReplica {
    pub id: ReplicaId,
    /// `None` until the replica has applied the cluster's first command.
    pub keys: Option<ServerKeys>,
}

impl StoredReplica {
    /// Returns `None` if there is no store, or if it has neither a vote nor a log entry. Such a replica has made no
    /// promise to any other.
    pub fn read(data_dir: &Path) -> Result<Option<Self>, StoreError> {
        if !has_data(data_dir) {
            return Ok(None);
        }
        let unreadable = |error: io::Error| super::read_error(data_dir, &error);
        let disk = Disk::open(&data_dir.join(DIRECTORY))?;
        let Some(id) = disk.owner(data_dir)? else { return Ok(None) };
        disk.check_identity(data_dir, id, DATA_FORMAT)?;
        if log::is_unused(&disk).map_err(unreadable)? {
            return Ok(None);
        }
        let keys = server_keys(&disk).map_err(unreadable)?;
        Ok(Some(Self { id, keys }))
    }
}

/// Deletes a closed store that has never had a vote, a log entry or a state, and returns true in that case. A start that
/// is refused leaves such a store, which must not block a restore or a new replica ID.
pub fn discard_unused(data_dir: &Path) -> bool {
    let (store, snapshots) = (data_dir.join(DIRECTORY), data_dir.join("snapshots"));
    let has_snapshots = fs::read_dir(&snapshots).is_ok_and(|mut files| files.next().is_some());
    let is_unused = |disk: Disk| {
        let is_readable =
            matches!(disk.owner(data_dir), Ok(Some(id)) if disk.check_identity(data_dir, id, DATA_FORMAT).is_ok());
        is_readable && matches!((log::is_unused(&disk), server_keys(&disk)), (Ok(true), Ok(None)))
    };
    if !has_data(data_dir) || has_snapshots || !Disk::try_open(&store).is_ok_and(is_unused) {
        return false;
    }
    discard_data(data_dir).is_ok()
}

/// Returns the last entry that a closed store knew to be committed, if that much of it is readable.
pub fn last_committed(data_dir: &Path) -> Option<crate::raft::types::LogId> {
    log::committed(&Disk::try_open(&data_dir.join(DIRECTORY)).ok()?).ok()?
}

/// Deletes a closed store and its snapshots, whatever they contain.
pub fn discard_data(data_dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(data_dir.join("snapshots")) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => fs::remove_dir_all(data_dir.join(DIRECTORY)),
    }
}

fn server_keys(disk: &Disk) -> io::Result<Option<ServerKeys>> {
    for row in disk.scan(ColumnFamily::State, &[], None).take(FIRST_ROWS) {
        let (key, value) = row?;
        if Row::kind(&key) == "server_keys" {
            return Ok(Some(serde_json::from_slice(&value)?));
        }
    }
    Ok(None)
}
