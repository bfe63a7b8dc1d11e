//! Persists the finding that replicas have diverged or that the data is corrupt, so that it survives a restart.

use super::disk::{ColumnFamily, Disk};
use std::path::Path;
use std::{fs, io};

/// The key that stores why this data must not be used.
const CORRUPT: &[u8] = b"condemned";
/// The key that stores why writes are rejected.
const HALTED: &[u8] = b"halted";

/// The file that stores why RocksDB stopped accepting writes, if the cause was corruption.
const SUSPECT: &str = "suspect";

/// Leaves a note for the next start if a write to the database in `directory` failed because of corruption.
pub fn suspect(directory: &Path, error: &rocksdb::Error) {
    if error.kind() == rocksdb::ErrorKind::Corruption {
        // Without the note, the next start only finds corruption in the data that it reads.
        let _ = fs::write(directory.join(SUSPECT), error.to_string());
    }
}

/// Returns and deletes the note that [`suspect`] left.
pub fn take_suspicion(data_dir: &Path) -> Option<String> {
    let path = super::directory(data_dir).join(SUSPECT);
    let reason = fs::read_to_string(&path).ok()?;
    fs::remove_file(path).ok().map(|()| reason)
}

pub fn mark_corrupt(disk: &Disk, reason: &str) {
    put(disk, CORRUPT, Some(reason));
}

pub fn corruption(disk: &Disk) -> io::Result<Option<String>> {
    get(disk, CORRUPT)
}

pub fn halt(disk: &Disk, reason: Option<&str>) {
    put(disk, HALTED, reason);
}

pub fn halted(disk: &Disk) -> io::Result<Option<String>> {
    get(disk, HALTED)
}

fn put(disk: &Disk, key: &[u8], reason: Option<&str>) {
    let mut batch = disk.batch();
    match reason {
        Some(reason) => batch.put(ColumnFamily::StateMeta, key, reason.as_bytes()),
        None => batch.delete(ColumnFamily::StateMeta, key),
    }
    batch.write();
    disk.sync();
}

fn get(disk: &Disk, key: &[u8]) -> io::Result<Option<String>> {
    Ok(disk.get(ColumnFamily::StateMeta, key)?.map(|reason| String::from_utf8_lossy(&reason).into_owned()))
}
