//! Records how far the database is synced, in a separate file. This distinguishes a database that lost acknowledged
//! data from one whose last writes were never synced.
//!
//! A write-ahead log whose end is missing looks the same as a shorter one. Data is synced before it
//! is acknowledged, and after each sync the database's sequence number is written to this file. The
//! file itself is only synced at the start and while idle. So after a power failure it may have a
//! lower number than was synced, but never a higher one.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

const NAME: &str = "synced";
const CHECKSUM: usize = 8;

/// The open file.
pub struct SyncMarker {
    file: File,
    failed: AtomicBool,
}

impl SyncMarker {
    /// Opens or creates the file in `dir`, and returns the number in it. Returns `None` for an
    /// empty file, or one that was damaged by a power failure.
    pub fn open(dir: &Path) -> io::Result<(Self, Option<u64>)> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(dir.join(NAME))?;
        let mut bytes = [0; 8 + CHECKSUM];
        let synced = file.read_exact_at(&mut bytes, 0).ok().and_then(|()| decode(&bytes));
        Ok((Self { file, failed: AtomicBool::new(false) }, synced))
    }

    /// Stores the number like [`SyncMarker::set`], and syncs the file and its directory `dir`.
    pub fn persist(&self, dir: &Path, sequence: u64) -> io::Result<()> {
        self.set(sequence);
        self.file.sync_all()?;
        File::open(dir)?.sync_all()
    }

    /// Writes the same content again and syncs it, which needs a response from the disk but no free space.
    pub fn rewrite(&self) -> io::Result<()> {
        let mut bytes = [0; 8 + CHECKSUM];
        self.file.read_exact_at(&mut bytes, 0)?;
        self.file.write_all_at(&bytes, 0)?;
        self.file.sync_data()
    }

    /// Records that everything up to this sequence number is synced.
    pub fn set(&self, sequence: u64) {
        let mut bytes = [0; 8 + CHECKSUM];
        bytes[..8].copy_from_slice(&sequence.to_be_bytes());
        bytes[8..].copy_from_slice(&checksum(sequence));
        // The data itself is safe without this number, so the replica continues.
        if let Err(error) = self.file.write_all_at(&bytes, 0)
            && !self.failed.swap(true, Ordering::Relaxed)
        {
            tracing::warn!("cannot update the sync marker, so a truncated store may go undetected: {error}");
        }
    }
}

fn decode(bytes: &[u8; 8 + CHECKSUM]) -> Option<u64> {
    let (sequence, sum) = bytes.split_first_chunk::<8>()?;
    let sequence = u64::from_be_bytes(*sequence);
    (sum == checksum(sequence)).then_some(sequence)
}

fn checksum(sequence: u64) -> [u8; CHECKSUM] {
    let hash = blake2s_simd::blake2s(&sequence.to_be_bytes());
    hash.as_bytes()[..CHECKSUM].try_into().expect("a hash is 32 bytes long")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marker_round_trips_and_ignores_torn_write() {
        let dir = tempfile::tempdir().unwrap();
        let (mark, nothing) = SyncMarker::open(dir.path()).unwrap();
        assert_eq!(nothing, None);
        mark.set(7);
        mark.set(8);
        mark.rewrite().unwrap();
        assert_eq!(SyncMarker::open(dir.path()).unwrap().1, Some(8));
        mark.file.write_all_at(&[1], 3).unwrap();
        assert_eq!(SyncMarker::open(dir.path()).unwrap().1, None);
    }
}
