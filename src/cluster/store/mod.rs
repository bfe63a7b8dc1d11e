//! A replica's data on disk: the Raft log and the state machine in one RocksDB, so that one
//! write-ahead log orders the vote, the log entries and the applied records.
//!
//! Data is synced before it is acknowledged: [`flusher`] runs one sync for all writes that wait.
//! Applied records are not synced separately. After a power failure, the write-ahead log is
//! recovered up to the first missing page ([`wal_gap`]), and must contain everything that was
//! synced ([`sync_marker`]). So the applied index and its records go back together, and the
//! entries, which a quorum has synced, are applied again.

mod checksum;
mod corruption_record;
mod disk;
mod flusher;
mod history_record;
mod identity;
mod idle_trim;
pub mod install;
mod loader;
mod log;
mod log_cache;
mod migrate;
#[cfg(test)]
mod migrate_tests;
mod offline;
#[cfg(test)]
mod power_failure_tests;
mod record_check;
mod remedy;
#[cfg(any(test, feature = "testing"))]
pub mod simulated;
mod snapshot;
mod state_machine;
mod sync_marker;
#[cfg(test)]
mod tests;
mod wal_gap;

pub use corruption_record::take_suspicion;
pub use disk::Disk;
#[cfg(any(test, feature = "testing"))]
pub use disk::{ColumnFamily, Pair};
pub use identity::{StoredReplica, discard_data, discard_unused, last_committed};
pub use idle_trim::IdleTrim;
pub use install::SnapshotReceiver;
pub use loader::Loader;
pub use migrate::{OldLeader, check_entries};
pub use offline::{InitialContents, OfflineStore, StoreContents};
pub use quorumscale_cluster_types::REPLACE;
pub use quorumscale_cluster_types::StoreError;
pub use record_check::{RecordCheck, RecordChecker};
#[cfg(test)]
pub use snapshot::Rows as SnapshotRows;
pub use snapshot::{SnapshotFile, Snapshots};
pub use state_machine::StateMachine;

use crate::feed::Feed;
use crate::health::disk_latency::SyncLatency;
use flusher::Flusher;
use log::RaftLog;
use log_cache::LogCache;
use quorumscale_state::ReplicaId;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The version of the data format. A release reads its own and older ones.
const DATA_FORMAT: u32 = 1;

/// The name of the database in the data directory.
const DIRECTORY: &str = "store";

/// How long closing waits for other users of the database to finish.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the error for a database that cannot be opened. RocksDB and the operating system use
/// the same words for a full disk.
fn open_error(path: &Path, reason: &impl ToString) -> StoreError {
    let (path, reason) = (path.to_owned(), reason.to_string());
    match remedy::for_setting(&reason) {
        Some(remedy) => StoreError::Setting { path, reason, remedy },
        None if reason.contains("No space left") => StoreError::Full { path, reason },
        None if reason.contains("/LOCK: ") => StoreError::InUse { path },
        None => StoreError::Open { path, reason },
    }
}

/// Returns the error for a database whose content cannot be read or completed.
fn read_error(path: &Path, reason: &impl ToString) -> StoreError {
    match open_error(path, reason) {
        StoreError::Open { path, reason } => StoreError::Damaged { path, reason },
        intact => intact,
    }
}

/// Returns the database's directory.
pub fn directory(data_dir: &Path) -> PathBuf {
    data_dir.join(DIRECTORY)
}

/// Returns whether a replica has run with this data directory before.
pub fn has_data(data_dir: &Path) -> bool {
    directory(data_dir).exists()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Raft,
    /// A command reads or replaces the data of a stopped replica.
    Offline,
}

/// A replica's open store.
pub struct Store {
    purpose: Purpose,
    disk: Arc<Disk>,
    recent: Arc<LogCache>,
    flusher: Flusher,
    snapshots: Snapshots,
    syncs: Arc<SyncLatency>,
}

impl Store {
    /// Opens or creates the store in `data_dir` for replica `id`, and reads its state. If the
    /// installation of a snapshot was interrupted, it is finished first.
    pub fn open(data_dir: &Path, id: ReplicaId) -> Result<(Self, StateMachine, Arc<Feed>), StoreError> {
        Self::open_for(Purpose::Offline, data_dir, id, SyncLatency::new(Duration::ZERO))
    }

    /// Opens the store of a replica that is starting, and converts the data of earlier releases.
    pub fn open_watched(
        data_dir: &Path,
        id: ReplicaId,
        syncs: SyncLatency,
    ) -> Result<(Self, StateMachine, Arc<Feed>), StoreError> {
        Self::open_for(Purpose::Raft, data_dir, id, syncs)
    }

    fn open_for(
        purpose: Purpose,
        data_dir: &Path,
        id: ReplicaId,
        syncs: SyncLatency,
    ) -> Result<(Self, StateMachine, Arc<Feed>), StoreError> {
        // The keys in the store are encrypted, but other local users shouldn't be able to list the tailnet's users and
        // nodes either.
        let create = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(data_dir);
        create.map_err(|e| open_error(data_dir, &e))?;
        Self::with(purpose, Disk::open(&data_dir.join(DIRECTORY))?, data_dir, id, syncs)
    }

    /// Opens a store like [`Store::open`], on a disk that is already open. Snapshots are files in
    /// `data_dir`.
    #[cfg(any(test, feature = "testing"))]
    pub fn on(disk: Disk, data_dir: &Path, id: ReplicaId) -> Result<(Self, StateMachine, Arc<Feed>), StoreError> {
        Self::with(Purpose::Raft, disk, data_dir, id, SyncLatency::new(Duration::ZERO))
    }

    fn with(
        purpose: Purpose,
        disk: Disk,
        data_dir: &Path,
        id: ReplicaId,
        syncs: SyncLatency,
    ) -> Result<(Self, StateMachine, Arc<Feed>), StoreError> {
        let unread = |error: io::Error| read_error(data_dir, &error);
        let disk = Arc::new(disk);
        disk.check_identity(data_dir, id, DATA_FORMAT)?;
        if let Some(reason) = corruption_record::corruption(&disk).map_err(unread)? {
            return Err(StoreError::MarkedCorrupt { path: data_dir.to_owned(), reason });
        }
        let snapshots = Snapshots::open(&data_dir.join("snapshots")).map_err(unread)?;
        let recent = Arc::new(LogCache::default());
        let open = || StateMachine::open(disk.clone(), snapshots.clone(), recent.clone()).map_err(unread);
        // The log can take as long to read as the state.
        let (mut machine, mut feed) = std::thread::scope(|scope| {
            let checks = scope.spawn(|| log::check(&disk));
            let opened = open();
            let checked = checks.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            checked.map_err(unread).and(opened)
        })?;
        snapshots.find_current(&machine.contents().1).map_err(unread)?;
        if purpose == Purpose::Raft && migrate::run(&disk, &snapshots, &machine, data_dir)? {
            (machine, feed) = open()?;
        }
        let syncs = Arc::new(syncs);
        let flusher = Flusher::start(disk.clone(), syncs.clone()).map_err(unread)?;
        Ok((Self { purpose, disk, recent, flusher, snapshots, syncs }, machine, feed))
    }

    /// Returns the sync latency measurements.
    pub fn syncs(&self) -> &Arc<SyncLatency> {
        &self.syncs
    }

    /// Returns the Raft log.
    pub fn log(&self) -> RaftLog {
        RaftLog::new(self.disk.clone(), self.recent.clone(), self.flusher.queue())
    }

    /// Returns the snapshot files.
    pub fn snapshots(&self) -> &Snapshots {
        &self.snapshots
    }

    /// Syncs and closes the store. All other users of the store must have stopped, because the process crashes if the
    /// database is still open at exit.
    pub fn close(self) {
        drop(self.flusher);
        // Otherwise, the next start would have to replay the write-ahead log before it can read anything.
        if self.purpose == Purpose::Raft {
            self.disk.flush_memtables();
        }
        let started_at = Instant::now();
        let mut disk = self.disk;
        while let Err(shared) = Arc::try_unwrap(disk) {
            if started_at.elapsed() > CLOSE_TIMEOUT {
                tracing::warn!("the store is still in use while this replica stops");
                return;
            }
            disk = shared;
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}
