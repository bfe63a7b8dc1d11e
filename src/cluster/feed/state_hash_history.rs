//! Keeps the state hashes of recent log indexes. Replicas apply an index at different times, so comparing them requires
//! a short history.

use quorumscale_state::{KindHash, StateHash};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The number of indexes kept. It covers the entries that a busy cluster applies while a message is in transit.
const KEPT: usize = 2048;

/// The hash of the records at each of the latest indexes.
pub struct StateHashHistory(Mutex<History>);

/// A hash takes a few kilobytes, but a command changes few of its tables. So only the latest hash is stored whole.
struct History {
    indexes: VecDeque<u64>,
    latest: StateHash,
    /// The changes after the first index, oldest first.
    changes: VecDeque<TableChange>,
}

struct TableChange {
    index: u64,
    table: u8,
    before: KindHash,
}

impl StateHashHistory {
    /// Creates a history that begins at the replica's starting index or at an installed snapshot.
    pub fn new(index: u64, state_hash: StateHash) -> Self {
        Self(Mutex::new(History::new(index, state_hash)))
    }

    /// Adds the next index.
    pub fn push(&self, index: u64, state_hash: &StateHash) {
        let mut history = self.lock();
        let earlier = std::mem::replace(&mut history.latest, state_hash.clone());
        let changes = earlier.kinds_unlike(state_hash).map(|(table, before)| TableChange { index, table, before });
        if history.indexes.len() >= KEPT {
            history.forget_oldest(1);
        }
        history.changes.extend(changes);
        history.indexes.push_back(index);
    }

    /// Resets the history after a snapshot has replaced the state.
    pub fn restart(&self, index: u64, state_hash: StateHash) {
        *self.lock() = History::new(index, state_hash);
    }

    /// Removes the hashes before an index.
    pub fn forget_before(&self, index: u64) {
        let mut history = self.lock();
        let count = history.indexes.partition_point(|at| *at < index);
        history.forget_oldest(count);
        history.indexes.shrink_to_fit();
        history.changes.shrink_to_fit();
    }

    /// Returns the hash at exactly this index, or `None` if the index was removed, skipped, or not
    /// applied yet.
    pub fn at(&self, index: u64) -> Option<StateHash> {
        let history = self.lock();
        history.indexes.binary_search(&index).ok()?;
        let mut kinds: BTreeMap<_, _> = history.latest.kinds().collect();
        for change in history.changes.iter().rev().take_while(|change| change.index > index) {
            kinds.insert(change.table, change.before);
        }
        Some(StateHash::from_kinds(kinds))
    }

    fn lock(&self) -> MutexGuard<'_, History> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl History {
    fn new(index: u64, latest: StateHash) -> Self {
        Self { indexes: VecDeque::from([index]), latest, changes: VecDeque::new() }
    }

    fn forget_oldest(&mut self, count: usize) {
        self.indexes.drain(..count);
        let first = self.indexes.front().copied().unwrap_or(u64::MAX);
        self.changes.drain(..self.changes.partition_point(|change| change.index <= first));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_recent_indexes_until_snapshot() {
        let history = StateHashHistory::new(5, StateHash::default());
        let mut state_hash = StateHash::default();
        for index in 6..6 + KEPT as u64 {
            state_hash.add(&[1], &index.to_be_bytes());
            history.push(index, &state_hash);
        }
        assert_eq!(history.at(5 + KEPT as u64), Some(state_hash.clone()));
        assert!(history.at(5).is_none() && history.at(6).is_some(), "the oldest hash is evicted");
        history.restart(9000, state_hash.clone());
        assert!(history.at(5 + KEPT as u64).is_none() && history.at(9001).is_none());
        assert_eq!(history.at(9000), Some(state_hash));
    }

    #[test]
    fn restores_each_hash_while_tables_fill_and_empty() {
        let (history, mut state_hash) = (StateHashHistory::new(0, StateHash::default()), StateHash::default());
        let mut expected = Vec::new();
        for step in 1..=KEPT as u64 + 100 {
            // Each table gains a record and loses it again. Every third command changes nothing.
            let key = [(step % 7) as u8];
            match step % 3 {
                0 => {}
                _ if state_hash.kinds().any(|(table, _)| table == key[0]) => state_hash.remove(&key, b"record"),
                _ => state_hash.add(&key, b"record"),
            }
            history.push(2 * step, &state_hash);
            expected.push((2 * step, state_hash.clone()));
        }
        for (index, state_hash) in &expected[100..] {
            assert_eq!(history.at(*index).as_ref(), Some(state_hash), "at {index}");
            assert_eq!(history.at(index + 1), None, "skipped");
        }
        assert!(history.lock().changes.len() < KEPT);
        let (index, state_hash) = &expected[KEPT];
        history.forget_before(*index);
        assert_eq!((history.at(index - 2), history.at(*index).as_ref()), (None, Some(state_hash)));
    }
}
