//! Wraps RocksDB: its column families, its options, and the identity of the data. A failed write exits the process.
//!
//! Simulated replicas use a simulated disk instead, which can lose writes.

use super::sync_marker::SyncMarker;
use super::{StoreError, corruption_record, remedy, wal_gap};
use crate::fatal::die;
#[cfg(any(test, feature = "testing"))]
use crate::store::simulated::{Op, SimDisk, Tables};
use quorumscale_state::ReplicaId;
use rocksdb::{
    BlockBasedOptions, ColumnFamilyDescriptor, ColumnFamilyRef, DB, DBCompressionType, DBIterator, DBRecoveryMode,
    Options, ReadOptions, WriteBatch,
};
use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

/// The size of the write-ahead log in bytes at which RocksDB flushes the column families that still
/// need old parts of it. Families that are rarely written would otherwise keep it forever, and each start reads all of it.
const WAL_LIMIT: u64 = 32 << 20;

/// The size of a memtable in bytes. Each of the four families has at most two. They hold some
/// seconds of the log under the highest load; larger ones would only use more memory.
const MEMORY_TABLE: usize = 4 << 20;

/// Each memtable of the state spans the whole key range, so every compaction rewrites all records. With RocksDB's
/// default of 4, that takes 5% of the CPU time at 100,000 nodes.
const FLUSHES_PER_COMPACTION: i32 = 16;

/// How many old versions of a record a scan steps over before it seeks past them. Each flushed file can have one, and
/// a seek reads a block of every file again, because there is no cache.
const VERSIONS_BEFORE_SEEK: u64 = 4 * FLUSHES_PER_COMPACTION as u64;

/// The size in bytes at which RocksDB starts a new file for its own messages (`LOG`). It keeps two
/// of them.
const ENGINE_LOG_LIMIT: usize = 4 << 20;

/// How many files the database keeps open.
const OPEN_FILES: i32 = 256;

/// How long to wait for another process to release the database. A stopping replica has 5 s to exit, and its successor
/// may start during that time.
const LOCK_TIMEOUT: Duration = Duration::from_secs(6);

/// A key and its value.
pub type Pair = (Box<[u8]>, Box<[u8]>);

/// A column family.
#[derive(Clone, Copy, Debug)]
pub enum ColumnFamily {
    /// Log entries. The key is the index, 8 bytes big-endian.
    Log,
    /// The vote, the purged and committed log IDs, and the replica that the data belongs to.
    LogMeta,
    /// The records of the state.
    State,
    /// The applied log ID, the membership, and the name of a snapshot that is being installed.
    StateMeta,
}

impl ColumnFamily {
    const ALL: [ColumnFamily; 4] =
        [ColumnFamily::Log, ColumnFamily::LogMeta, ColumnFamily::State, ColumnFamily::StateMeta];

    fn name(self) -> &'static str {
        match self {
            ColumnFamily::Log => "raft_log",
            ColumnFamily::LogMeta => "raft_meta",
            ColumnFamily::State => "state",
            ColumnFamily::StateMeta => "state_meta",
        }
    }

    fn options(self) -> Options {
        let mut options = Options::default();
        options.set_write_buffer_size(MEMORY_TABLE);
        options.set_max_write_buffer_number(2);
        // Records are written more often than they are read, which only happens at each start.
        options.set_compression_type(DBCompressionType::Lz4);
        // The comparison of disk and memory must read the disk, and not a cache. The log is read in order, by the
        // archive and for slow followers, so its cache would slowly fill with blocks that nothing needs.
        let mut blocks = BlockBasedOptions::default();
        blocks.disable_cache();
        options.set_block_based_table_factory(&blocks);
        if let ColumnFamily::State | ColumnFamily::StateMeta = self {
            options.set_level_zero_file_num_compaction_trigger(FLUSHES_PER_COMPACTION);
            options.set_level_zero_slowdown_writes_trigger(2 * FLUSHES_PER_COMPACTION);
            options.set_level_zero_stop_writes_trigger(3 * FLUSHES_PER_COMPACTION);
            options.set_max_sequential_skip_in_iterations(VERSIONS_BEFORE_SEEK);
        }
        options
    }
}

/// The open database.
pub struct Disk {
    engine: Engine,
    /// Records how far the log is synced. A simulated disk has no marker.
    mark: Option<SyncMarker>,
    /// Last, so that it is released after the database has closed.
    _lock: Option<File>,
}

enum Engine {
    RocksDb(DB),
    #[cfg(any(test, feature = "testing"))]
    Simulated(SimDisk),
}

/// Locks a database's directory. RocksDB has its own lock, but rotates its info log before it takes that. This would
/// delete the log of a running replica, and can fail while that replica closes the database.
fn lock(path: &Path) -> Result<Option<File>, StoreError> {
    let directory = File::open(path).map_err(|e| super::open_error(path, &e))?;
    match directory.try_lock() {
        Ok(()) => Ok(Some(directory)),
        Err(TryLockError::WouldBlock) => Err(StoreError::InUse { path: path.to_owned() }),
        // Some file systems can't lock a directory. RocksDB's lock still protects the data.
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

impl Disk {
    /// Opens or creates the database. Blocks for up to [`LOCK_TIMEOUT`] while another process has
    /// it open.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let mut started_at = None;
        loop {
            match Self::try_open(path) {
                Err(error @ StoreError::InUse { .. }) => match started_at {
                    None => {
                        tracing::info!(
                            "another process has the store in {} open: waiting for it to exit",
                            path.display()
                        );
                        started_at = Some(Instant::now());
                    }
                    Some(started_at) if started_at.elapsed() > LOCK_TIMEOUT => return Err(error),
                    Some(_) => {}
                },
                opened => return opened,
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Opens or creates the database, unless another process has it open.
    pub(super) fn try_open(path: &Path) -> Result<Self, StoreError> {
        std::fs::create_dir_all(path).map_err(|e| super::open_error(path, &e))?;
        let _lock = lock(path)?;
        let mut options = Options::default();
        options.create_if_missing(true);
        options.create_missing_column_families(true);
        options.set_max_total_wal_size(WAL_LIMIT);
        options.set_max_open_files(OPEN_FILES);
        // Otherwise, an idle replica would write statistics to disk every ten minutes, and keep their history in memory.
        options.set_stats_dump_period_sec(0);
        options.set_stats_persist_period_sec(0);
        options.set_keep_log_file_num(2);
        options.set_max_log_file_size(ENGINE_LOG_LIMIT);
        let opening = |error: std::io::Error| super::open_error(path, &error);
        let (mark, synced) = SyncMarker::open(path).map_err(opening)?;
        // After a power failure, any page that was not synced may be missing. The log is recovered
        // up to the first missing page, which must include everything that was synced. If the
        // synced position is unknown, only the end of the log may be incomplete.
        options.set_wal_recovery_mode(match synced {
            Some(_) => DBRecoveryMode::PointInTime,
            None => DBRecoveryMode::TolerateCorruptedTailRecords,
        });
        wal_gap::mark(path).map_err(opening)?;
        let families = ColumnFamily::ALL.map(|f| ColumnFamilyDescriptor::new(f.name(), f.options()));
        let db = DB::open_cf_descriptors(&options, path, families).map_err(|e| super::open_error(path, &e))?;
        let recovered = db.latest_sequence_number();
        if let Some(lost) = synced.and_then(|synced| synced.checked_sub(recovered)).filter(|lost| *lost > 0) {
            return Err(StoreError::Lost { path: path.to_owned(), lost });
        }
        // Everything that was recovered is in synced tables now.
        mark.persist(path, recovered).map_err(opening)?;
        Ok(Self { engine: Engine::RocksDb(db), mark: Some(mark), _lock })
    }

    /// Uses a simulated disk, which can lose writes that were not synced.
    #[cfg(any(test, feature = "testing"))]
    pub fn simulated(disk: SimDisk) -> Self {
        // RocksDB syncs recovered writes when it opens. Raft relies on that, because it treats the log as durable.
        disk.sync();
        Self { engine: Engine::Simulated(disk), mark: None, _lock: None }
    }

    /// Returns the simulated disk, if this is one.
    #[cfg(any(test, feature = "testing"))]
    pub fn as_simulated(&self) -> Option<&SimDisk> {
        match &self.engine {
            Engine::RocksDb(_) => None,
            Engine::Simulated(disk) => Some(disk),
        }
    }

    /// Checks the format of the data and which replica it belongs to, or writes both if the store
    /// is new.
    pub fn check_identity(&self, data_dir: &Path, id: ReplicaId, format: u32) -> Result<(), StoreError> {
        let path = data_dir.to_owned();
        match (self.number(data_dir, "format")?, self.number(data_dir, "replica")?) {
            (Some(found), _) if found > u64::from(format) => {
                Err(StoreError::TooNew { path, found: u32::try_from(found).unwrap_or(u32::MAX), known: format })
            }
            (Some(_), Some(found)) if found != id.0 => Err(StoreError::OtherReplica { path, found, configured: id.0 }),
            (Some(_), Some(_)) => Ok(()),
            _ => {
                let mut batch = self.batch();
                batch.put(ColumnFamily::LogMeta, b"format", &u64::from(format).to_be_bytes());
                batch.put(ColumnFamily::LogMeta, b"replica", &id.0.to_be_bytes());
                batch.write();
                self.sync();
                Ok(())
            }
        }
    }

    /// Returns the replica that the data belongs to, or `None` if the store is new.
    pub fn owner(&self, data_dir: &Path) -> Result<Option<ReplicaId>, StoreError> {
        Ok(self.number(data_dir, "replica")?.map(ReplicaId))
    }

    fn number(&self, data_dir: &Path, key: &str) -> Result<Option<u64>, StoreError> {
        let damaged = |reason: String| StoreError::Damaged { path: data_dir.to_owned(), reason };
        let value = self.get(ColumnFamily::LogMeta, key.as_bytes()).map_err(|e| damaged(e.to_string()))?;
        let number = value.map(|v| <[u8; 8]>::try_from(v.as_slice()).map(u64::from_be_bytes));
        number.transpose().map_err(|_| damaged(format!("{key} is not a number")))
    }

    pub fn get(&self, family: ColumnFamily, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        match &self.engine {
            Engine::RocksDb(db) => db.get_cf(&handle(db, family), key).map_err(io::Error::other),
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => Ok(disk.tables().get(family, key)),
        }
    }

    /// Returns an empty batch.
    pub fn batch(&self) -> Batch<'_> {
        self.batch_with_capacity(0)
    }

    /// Returns an empty batch with room for this many bytes. A large batch that grows is copied several times.
    pub fn batch_with_capacity(&self, bytes: usize) -> Batch<'_> {
        match &self.engine {
            Engine::RocksDb(db) => Batch::RocksDb(db, WriteBatch::with_capacity_bytes(bytes)),
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => Batch::Simulated(disk, Vec::new()),
        }
    }

    /// Writes the memtables to table files, which frees their memory and the write-ahead log.
    pub fn flush_memtables(&self) {
        let flushed = match &self.engine {
            Engine::RocksDb(db) => ColumnFamily::ALL.iter().try_for_each(|family| db.flush_cf(&handle(db, *family))),
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(_) => Ok(()),
        };
        // Nothing is lost, and the next write reports a failing disk.
        if let Err(error) = flushed {
            tracing::warn!(%error, "cannot flush the store's memtables");
        }
    }

    /// Syncs everything that was written so far, so that it survives a power failure.
    pub fn sync(&self) {
        let (sequence, synced) = match &self.engine {
            // Writes that happen during the sync may or may not be synced.
            Engine::RocksDb(db) => (db.latest_sequence_number(), db.flush_wal(true)),
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => return disk.sync(),
        };
        if let Err(error) = synced {
            die("cannot sync the write-ahead log to disk", &error, remedy::for_write(error.as_ref()));
        }
        if let Some(mark) = &self.mark {
            mark.set(sequence);
        }
    }

    /// Blocks until the disk has stored a write that changes nothing.
    pub fn probe(&self) {
        // No data is at stake, and the next real write reports a failing disk.
        if let Some(Err(error)) = self.mark.as_ref().map(SyncMarker::rewrite) {
            tracing::debug!(%error, "cannot probe the disk");
        }
    }

    /// Returns all rows of a family with `from <= key < to`, in order. With `to` as `None`, there
    /// is no upper bound.
    pub fn scan(&self, family: ColumnFamily, from: &[u8], to: Option<&[u8]>) -> Rows<'_> {
        match &self.engine {
            Engine::RocksDb(db) => {
                let mut options = ReadOptions::default();
                if let Some(to) = to {
                    options.set_iterate_upper_bound(to);
                }
                let mode = rocksdb::IteratorMode::From(from, rocksdb::Direction::Forward);
                Rows::RocksDb(db.iterator_cf_opt(&handle(db, family), options, mode))
            }
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => Rows::Simulated(disk.tables().rows(family, from, to)),
        }
    }

    /// Returns a snapshot of the current content, which later writes do not change.
    pub fn freeze(&self) -> DiskSnapshot<'_> {
        match &self.engine {
            Engine::RocksDb(db) => DiskSnapshot::RocksDb(db, db.snapshot()),
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => DiskSnapshot::Simulated(disk.tables()),
        }
    }

    /// Returns the last row of a family.
    pub fn last(&self, family: ColumnFamily) -> io::Result<Option<Pair>> {
        match &self.engine {
            Engine::RocksDb(db) => {
                let mut rows = db.iterator_cf(&handle(db, family), rocksdb::IteratorMode::End);
                rows.next().transpose().map_err(io::Error::other)
            }
            #[cfg(any(test, feature = "testing"))]
            Engine::Simulated(disk) => Ok(disk.tables().last(family)),
        }
    }
}

fn handle(db: &DB, family: ColumnFamily) -> ColumnFamilyRef<'_> {
    db.cf_handle(family.name()).expect("all column families are open")
}

/// An iterator over rows.
pub enum Rows<'a> {
    RocksDb(DBIterator<'a>),
    #[cfg(any(test, feature = "testing"))]
    Simulated(std::vec::IntoIter<Pair>),
}

impl Iterator for Rows<'_> {
    type Item = io::Result<Pair>;
    fn next(&mut self) -> Option<io::Result<Pair>> {
        match self {
            Self::RocksDb(rows) => rows.next().map(|row| row.map_err(io::Error::other)),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(rows) => rows.next().map(Ok),
        }
    }
}

/// The content of the database at one moment.
pub enum DiskSnapshot<'a> {
    RocksDb(&'a DB, rocksdb::SnapshotWithThreadMode<'a, DB>),
    #[cfg(any(test, feature = "testing"))]
    Simulated(Tables),
}

impl DiskSnapshot<'_> {
    pub fn get(&self, family: ColumnFamily, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        match self {
            Self::RocksDb(db, snapshot) => snapshot.get_cf(&handle(db, family), key).map_err(io::Error::other),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(tables) => Ok(tables.get(family, key)),
        }
    }

    /// Returns all rows of a family, in order.
    pub fn scan(&self, family: ColumnFamily) -> Rows<'_> {
        match self {
            Self::RocksDb(db, snapshot) => {
                Rows::RocksDb(snapshot.iterator_cf(&handle(db, family), rocksdb::IteratorMode::Start))
            }
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(tables) => Rows::Simulated(tables.rows(family, &[], None)),
        }
    }
}

/// Changes that are written atomically.
pub enum Batch<'a> {
    RocksDb(&'a DB, WriteBatch),
    #[cfg(any(test, feature = "testing"))]
    Simulated(&'a SimDisk, Vec<Op>),
}

impl Batch<'_> {
    pub fn put(&mut self, family: ColumnFamily, key: &[u8], value: &[u8]) {
        match self {
            Self::RocksDb(db, batch) => batch.put_cf(&handle(db, family), key, value),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(_, ops) => ops.push(Op::Put(family, key.into(), value.into())),
        }
    }

    pub fn delete(&mut self, family: ColumnFamily, key: &[u8]) {
        match self {
            Self::RocksDb(db, batch) => batch.delete_cf(&handle(db, family), key),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(_, ops) => ops.push(Op::Delete(family, key.into())),
        }
    }

    /// Deletes all keys with `from <= key < to`.
    pub fn delete_range(&mut self, family: ColumnFamily, from: &[u8], to: &[u8]) {
        match self {
            Self::RocksDb(db, batch) => batch.delete_range_cf(&handle(db, family), from, to),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(_, ops) => ops.push(Op::DeleteRange(family, from.into(), to.into())),
        }
    }

    pub fn bytes(&self) -> usize {
        match self {
            Self::RocksDb(_, batch) => batch.size_in_bytes(),
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(_, ops) => ops.iter().map(Op::bytes).sum(),
        }
    }

    /// Writes the changes. They are visible immediately, and durable after [`Disk::sync`].
    pub fn write(self) {
        let written = match self {
            Self::RocksDb(db, batch) => {
                db.write(batch).inspect_err(|error| corruption_record::suspect(db.path(), error))
            }
            #[cfg(any(test, feature = "testing"))]
            Self::Simulated(disk, ops) => return disk.write(ops),
        };
        if let Err(error) = written {
            die("cannot write to the store", &error, remedy::for_write(error.as_ref()));
        }
    }
}
