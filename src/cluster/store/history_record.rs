//! Persists the history of the committed log, which outlives the entries themselves.

use super::RecordChecker;
use super::disk::ColumnFamily;
use crate::raft::history::Run;
use openraft::EntryPayload;
use sha2::{Digest, Sha256};
use std::io;

const HISTORY: &[u8] = b"history";
/// The number of entries that are searched for a command. A leader's first entry is blank.
const SEARCHED: usize = 8;
/// The number of bytes of a command that are hashed. They include its random request ID.
const HASHED: usize = 4096;

impl RecordChecker {
    pub fn history(&self) -> io::Result<Option<Vec<u8>>> {
        self.disk()?.get(ColumnFamily::LogMeta, HISTORY)
    }

    /// Stores the history with the next sync. Does nothing if the store is closed.
    pub fn save_history(&self, history: &[u8]) {
        let Ok(disk) = self.disk() else { return };
        let mut batch = disk.batch();
        batch.put(ColumnFamily::LogMeta, HISTORY, history);
        batch.write();
    }

    /// Makes the stored history survive a power failure. Blocks the thread.
    pub fn sync_history(&self) {
        if let Ok(disk) = self.disk() {
            disk.sync();
        }
    }

    /// Returns the index and a hash of the run's first command, if that is in the log.
    pub fn sample(&self, run: &Run) -> Option<(u64, u64)> {
        let disk = self.disk().ok().filter(|_| run.first < run.last)?;
        let entries = super::log::entries(&disk, run.first).take(SEARCHED).map_while(Result::ok);
        // The disk may still have entries that Raft has replaced.
        let mut entries = entries.filter(|it| it.log_id.index <= run.last && Run::from(it.log_id).leader == run.leader);
        entries.find_map(|entry| {
            let EntryPayload::Normal(command) = &entry.payload else { return None };
            let hash = Sha256::digest(&command.0[..command.0.len().min(HASHED)]);
            Some((entry.log_id.index, u64::from_be_bytes(hash[..8].try_into().ok()?)))
        })
    }
}
