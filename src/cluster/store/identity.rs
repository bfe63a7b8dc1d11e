//! Reads which replica and cluster a store belongs to, without loading its state.

use super::disk::{ColumnFamily, Disk};
use super::{DATA_FORMAT, DIRECTORY, StoreError, has_data, log};
use quorumscale_state::{ReplicaId, Row, ServerKeys};
use std::io;
use std::path::Path;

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

fn server_keys(disk: &Disk) -> io::Result<Option<ServerKeys>> {
    for row in disk.scan(ColumnFamily::State, &[], None).take(FIRST_ROWS) {
        let (key, value) = row?;
        if Row::kind(&key) == "server_keys" {
            return Ok(Some(serde_json::from_slice(&value)?));
        }
    }
    Ok(None)
}
