//! A simulated disk that can lose writes that were not synced.
//!
//! It behaves like RocksDB with one write-ahead log: batches are atomic, and after a power failure,
//! a prefix of the batches since the last sync remains. It has two faults, which are used to show
//! that the simulation detects such faults.

use crate::store::{ColumnFamily, Pair};
use imbl::OrdMap;
use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// One in this many syncs stalls.
const STALL_INTERVAL: u32 = 200;

/// A change in a batch.
#[derive(Clone, Debug)]
pub enum Op {
    Put(ColumnFamily, Box<[u8]>, Arc<[u8]>),
    Delete(ColumnFamily, Box<[u8]>),
    DeleteRange(ColumnFamily, Box<[u8]>, Box<[u8]>),
}

impl Op {
    /// Returns the number of bytes that the change adds to a batch.
    pub fn bytes(&self) -> usize {
        match self {
            Op::Put(_, key, value) => key.len() + value.len(),
            Op::Delete(_, key) => key.len(),
            Op::DeleteRange(_, from, to) => from.len() + to.len(),
        }
    }
}

/// A deliberate fault of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fault {
    #[default]
    None,
    /// The disk reports a sync as finished without syncing.
    NoSync,
    /// The applied index is written separately, before the records that belong to it.
    AppliedApart,
}

/// The rows of all column families. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub struct Tables([Table; 4]);

type Table = OrdMap<Box<[u8]>, Arc<[u8]>>;

impl Tables {
    pub fn get(&self, family: ColumnFamily, key: &[u8]) -> Option<Vec<u8>> {
        self.0[family as usize].get(key).map(|value| value.to_vec())
    }

    /// Returns the rows with `from <= key < to`, in order.
    pub fn rows(&self, family: ColumnFamily, from: &[u8], to: Option<&[u8]>) -> std::vec::IntoIter<Pair> {
        let to = to.map_or(Bound::Unbounded, Bound::Excluded);
        let rows = self.0[family as usize].range::<_, [u8]>((Bound::Included(from), to));
        rows.map(|(key, value)| (key.clone(), Box::from(&**value))).collect::<Vec<_>>().into_iter()
    }

    pub fn last(&self, family: ColumnFamily) -> Option<Pair> {
        self.0[family as usize].get_max().map(|(key, value)| (key.clone(), Box::from(&**value)))
    }

    fn apply(&mut self, op: Op) {
        match op {
            Op::Put(family, key, value) => drop(self.0[family as usize].insert(key, value)),
            Op::Delete(family, key) => drop(self.0[family as usize].remove(&key)),
            Op::DeleteRange(family, from, to) => {
                let doomed: Vec<_> = self.rows(family, &from, Some(&to)).map(|(key, _)| key).collect();
                for key in doomed {
                    self.0[family as usize].remove(&key);
                }
            }
        }
    }
}

/// A simulated disk, which outlives the replica that uses it.
#[derive(Clone, Default)]
pub struct SimDisk(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    fault: Fault,
    written: Tables,
    durable: Tables,
    /// The batches written since the last sync, and the number of batches that were already synced.
    log: VecDeque<Vec<Op>>,
    forgotten: usize,
    /// How long a sync usually takes, and how long a stalled one does.
    usual: Duration,
    stall: Duration,
    syncs: u32,
    /// The log changes since the last call to `take_news`.
    news: Vec<News>,
}

/// A change to the log.
pub enum News {
    Entry(u64, Arc<[u8]>),
    /// A snapshot replaced the state. The value is the new record of the applied position.
    Installed(Arc<[u8]>),
}

/// A sync in progress, with the data that it covers.
pub struct Sync {
    covers: Tables,
    batches: usize,
}

impl SimDisk {
    pub fn new(fault: Fault) -> Self {
        Self(Arc::new(Mutex::new(Inner { fault, ..Inner::default() })))
    }

    /// Returns the current content, including writes that are not synced.
    pub(crate) fn tables(&self) -> Tables {
        self.lock().written.clone()
    }

    pub(crate) fn write(&self, mut ops: Vec<Op>) {
        let mut inner = self.lock();
        if inner.fault == Fault::AppliedApart
            && let Some(at) = ops.iter().position(is_applied)
        {
            let applied = ops.remove(at);
            inner.append(vec![applied]);
        }
        inner.append(ops);
    }

    pub(crate) fn sync(&self) {
        let pending_sync = self.begin_sync();
        self.finish_sync(pending_sync);
    }

    /// Starts a sync of everything written so far.
    pub(crate) fn begin_sync(&self) -> Sync {
        let inner = self.lock();
        Sync { covers: inner.written.clone(), batches: inner.forgotten + inner.log.len() }
    }

    /// Finishes a sync: a power failure no longer affects the data that it covers.
    pub(crate) fn finish_sync(&self, sync: Sync) {
        let mut inner = self.lock();
        // A sync that started later may have finished earlier.
        if inner.fault == Fault::NoSync || sync.batches < inner.forgotten {
            return;
        }
        let covered = sync.batches - inner.forgotten;
        inner.log.drain(..covered);
        inner.forgotten = sync.batches;
        inner.durable = sync.covers;
    }

    /// Returns how long the next sync takes.
    pub(crate) fn next_sync_duration(&self) -> Duration {
        let mut inner = self.lock();
        inner.syncs += 1;
        if inner.syncs.is_multiple_of(STALL_INTERVAL) { inner.stall } else { inner.usual }
    }

    /// Sets how long syncs usually take, and how long stalled ones do.
    pub fn set_speed(&self, usual: Duration, stall: Duration) {
        let mut inner = self.lock();
        (inner.usual, inner.stall) = (usual, stall);
    }

    /// Returns the changes of the log since the last call.
    pub fn take_news(&self) -> Vec<News> {
        std::mem::take(&mut self.lock().news)
    }

    /// Returns how many batches a power failure can destroy.
    pub fn unsynced(&self) -> usize {
        self.lock().log.len()
    }

    /// Returns a separate disk with everything that has been written so far, like a VM snapshot.
    pub fn image(&self) -> Self {
        let Inner { ref written, usual, stall, .. } = *self.lock();
        let inner = Inner { written: written.clone(), durable: written.clone(), usual, stall, ..Inner::default() };
        Self(Arc::new(Mutex::new(inner)))
    }

    /// Simulates a power failure, after which the first `kept` of the unsynced batches remain.
    pub fn lose_power(&self, kept: usize) {
        let mut inner = self.lock();
        let log = std::mem::take(&mut inner.log);
        for op in log.into_iter().take(kept).flatten() {
            inner.durable.apply(op);
        }
        inner.written = inner.durable.clone();
        inner.forgotten = 0;
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn append(&mut self, batch: Vec<Op>) {
        for op in &batch {
            self.written.apply(op.clone());
            if let Op::Put(ColumnFamily::Log, key, value) = op
                && let Ok(index) = <[u8; 8]>::try_from(&**key)
            {
                self.news.push(News::Entry(u64::from_be_bytes(index), value.clone()));
            }
        }
        let ends_installation =
            |op: &Op| matches!(op, Op::Delete(ColumnFamily::StateMeta, key) if **key == *b"installing");
        if batch.iter().any(ends_installation) {
            let applied = self.written.0[ColumnFamily::StateMeta as usize].get(b"applied".as_slice());
            self.news.extend(applied.cloned().map(News::Installed));
        }
        self.log.push_back(batch);
    }
}

fn is_applied(op: &Op) -> bool {
    matches!(op, Op::Put(ColumnFamily::StateMeta, key, _) if **key == *b"applied")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(key: &str) -> Vec<Op> {
        vec![Op::Put(ColumnFamily::Log, key.as_bytes().into(), b"v".as_slice().into())]
    }

    #[test]
    fn power_failure_keeps_synced_and_prefix() {
        let disk = SimDisk::default();
        disk.write(put("a"));
        disk.sync();
        disk.write(put("b"));
        disk.write(put("c"));
        assert_eq!(disk.unsynced(), 2);
        disk.lose_power(1);
        let has = |key: &str| disk.tables().get(ColumnFamily::Log, key.as_bytes()).is_some();
        assert!(has("a") && has("b") && !has("c"));
        disk.write(vec![Op::DeleteRange(ColumnFamily::Log, Box::from(&b"a"[..]), Box::from(&b"b"[..]))]);
        assert!(!has("a") && has("b"));
    }

    #[test]
    fn injected_faults_lose_durable_data() {
        let disk = SimDisk::new(Fault::NoSync);
        disk.write(put("a"));
        disk.sync();
        disk.lose_power(0);
        assert!(disk.tables().get(ColumnFamily::Log, b"a").is_none());

        let disk = SimDisk::new(Fault::AppliedApart);
        let applied = Op::Put(ColumnFamily::StateMeta, b"applied".as_slice().into(), b"9".as_slice().into());
        disk.write([put("a"), vec![applied]].concat());
        disk.lose_power(1);
        assert!(disk.tables().get(ColumnFamily::Log, b"a").is_none());
        assert!(disk.tables().get(ColumnFamily::StateMeta, b"applied").is_some());
    }
}
