//! Checks the records on disk against those in memory, and those in memory against the applied commands. Persists any
//! mismatch.

use super::disk::{ColumnFamily, Disk, Pair};
use super::{corruption_record, state_machine};
use crate::feed::Feed;
use quorumscale_state::{BulkHasher, Row, State};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// Compares disk and memory while the state machine continues. Does not keep the database open.
#[derive(Clone)]
pub struct RecordChecker {
    disk: Weak<Disk>,
    feed: Arc<Feed>,
    /// Held while a batch has been written to disk but not yet published in memory.
    batch_lock: Arc<Mutex<()>>,
    /// The bytes that a simulated faulty disk stores instead of each applied position.
    #[cfg(test)]
    damaged_applied: Arc<std::sync::OnceLock<Vec<u8>>>,
}

/// The kinds of records that are wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordCheck {
    /// Kinds whose records on disk differ from those in memory.
    pub disk: BTreeSet<&'static str>,
    /// Kinds whose records in memory differ from the result of the log's commands.
    pub memory: BTreeSet<&'static str>,
    /// The problem with the applied position on disk, if any.
    pub applied: Option<String>,
}

impl RecordChecker {
    pub fn new(disk: &Arc<Disk>, feed: &Arc<Feed>) -> Self {
        Self {
            disk: Arc::downgrade(disk),
            feed: feed.clone(),
            batch_lock: Arc::default(),
            #[cfg(test)]
            damaged_applied: Arc::default(),
        }
    }

    /// Runs a function that changes both the disk and the view, so that a comparison never sees
    /// only one of the changes.
    pub fn exclusively<T>(&self, change: impl FnOnce() -> T) -> T {
        let _guard = self.batch_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let result = change();
        #[cfg(test)]
        self.write_damaged_applied();
        result
    }

    /// Compares all records, and blocks the thread. Calls `on_record` with the size of each record.
    /// That function may sleep to limit the speed, and stops the check by returning `false`.
    pub fn audit(&self, on_record: impl FnMut(usize) -> bool) -> io::Result<RecordCheck> {
        self.audit_visiting(on_record, |_, _, _| {})
    }

    /// Like [`Self::audit`], and also calls `visit` with the checked view and the key and value of each of its records.
    pub fn audit_visiting(
        &self,
        mut on_record: impl FnMut(usize) -> bool,
        mut visit: impl FnMut(&State, &[u8], &[u8]),
    ) -> io::Result<RecordCheck> {
        let disk = self.disk()?;
        let (frozen, view, index) =
            self.exclusively(|| (disk.freeze(), self.feed.view(), *self.feed.applied().borrow()));
        let mut stored = frozen.scan(ColumnFamily::State);
        let mut memory = view.rows();
        let mut hasher = BulkHasher::default();
        let mut audit = RecordCheck::default();
        let (mut left, mut right) = (stored.next().transpose()?, memory.next());
        while left.is_some() || right.is_some() {
            let order = order(left.as_ref(), right.as_ref());
            let mut bytes = 0;
            if let Some((key, value)) = left.as_ref().filter(|_| order.is_le()) {
                bytes += key.len() + value.len();
                let same = order.is_eq() && right.as_ref().is_some_and(|row| row.value.as_deref() == Some(&**value));
                if !same {
                    audit.disk.insert(Row::kind(key));
                }
                left = stored.next().transpose()?;
            }
            if let Some(row) = right.take_if(|_| order.is_ge()) {
                let value = row.value.unwrap_or_default();
                bytes += row.key.len() + value.len();
                hasher.add(&row.key, &value);
                visit(&view, &row.key, &value);
                if order.is_gt() {
                    audit.disk.insert(Row::kind(&row.key));
                }
                right = memory.next();
            }
            if !on_record(bytes) {
                return Err(stopping());
            }
        }
        audit.memory = hasher.finish().differences(view.state_hash());
        audit.applied = state_machine::check_applied(&frozen, index, view.state_hash())?;
        Ok(audit)
    }

    /// Persistently marks this replica as unusable, with a reason. The next start fails.
    pub fn mark_corrupt(&self, reason: &str) -> io::Result<()> {
        corruption_record::mark_corrupt(&*self.disk()?, reason);
        Ok(())
    }

    /// Persists the reason for rejecting writes, or clears it.
    pub fn halt(&self, reason: Option<&str>) -> io::Result<()> {
        corruption_record::halt(&*self.disk()?, reason);
        Ok(())
    }

    /// Returns the reason for rejecting writes that the previous run stored.
    pub fn halted(&self) -> io::Result<Option<String>> {
        corruption_record::halted(&*self.disk()?)
    }

    /// Changes one byte of a user on disk, like a faulty disk.
    #[cfg(test)]
    pub fn corrupt_a_user(&self) {
        let disk = self.disk().unwrap();
        let is_user = |(key, _): &Pair| Row::kind(key) == "users";
        let (key, value) = disk.scan(ColumnFamily::State, &[], None).map(Result::unwrap).find(is_user).unwrap();
        let damaged = String::from_utf8(value.into_vec()).unwrap().replacen("alice", "alicf", 1);
        let mut batch = disk.batch();
        batch.put(ColumnFamily::State, &key, damaged.as_bytes());
        batch.write();
    }

    /// Returns the applied position as it is stored.
    #[cfg(test)]
    pub fn stored_applied(&self) -> Vec<u8> {
        self.disk().unwrap().get(ColumnFamily::StateMeta, state_machine::APPLIED).unwrap().unwrap()
    }

    /// Stores `record` as the applied position from now on, like a faulty disk. Damage that was done
    /// only once would be repaired by the next log entry, which the leader can write at any time.
    #[cfg(test)]
    pub fn damage_applied(&self, record: Vec<u8>) {
        self.exclusively(|| self.damaged_applied.set(record).unwrap());
    }

    #[cfg(test)]
    fn write_damaged_applied(&self) {
        let (Some(record), Ok(disk)) = (self.damaged_applied.get(), self.disk()) else { return };
        let mut batch = disk.batch();
        batch.put(ColumnFamily::StateMeta, state_machine::APPLIED, record);
        batch.write();
    }

    pub(super) fn disk(&self) -> io::Result<Arc<Disk>> {
        self.disk.upgrade().ok_or_else(stopping)
    }
}

/// Compares the next keys from disk and memory, which are both iterated in key order.
fn order(left: Option<&Pair>, right: Option<&Row>) -> Ordering {
    match (left, right) {
        (Some((key, _)), Some(row)) => (**key).cmp(&row.key),
        (Some(_), None) => Ordering::Less,
        (None, _) => Ordering::Greater,
    }
}

fn stopping() -> io::Error {
    io::Error::other("this replica is stopping")
}
