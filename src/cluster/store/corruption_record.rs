//! Persists the finding that replicas have diverged, so that it survives a restart.

use super::disk::{ColumnFamily, Disk};
use std::io;

/// The key that stores why this data must not be used.
const CORRUPT: &[u8] = b"condemned";
/// The key that stores why writes are rejected.
const HALTED: &[u8] = b"halted";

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
