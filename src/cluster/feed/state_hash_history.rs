//! Keeps the state hashes of recent log indexes. Replicas apply an index at different times, so comparing them requires
//! a short history.

use quorumscale_state::StateHash;
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

/// The number of entries kept, at up to a few kilobytes each. It covers the entries that a busy cluster applies while a
/// message is in transit.
const KEPT: usize = 2048;

/// The hash of the records at each of the latest indexes.
pub struct StateHashHistory(Mutex<VecDeque<(u64, StateHash)>>);

impl StateHashHistory {
    /// Creates a history that begins at the replica's starting index or at an installed snapshot.
    pub fn new(index: u64, state_hash: StateHash) -> Self {
        Self(Mutex::new(VecDeque::from([(index, state_hash)])))
    }

    /// Adds the next index.
    pub fn push(&self, index: u64, state_hash: &StateHash) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if kept.len() >= KEPT {
            kept.pop_front();
        }
        kept.push_back((index, state_hash.clone()));
    }

    /// Resets the history after a snapshot has replaced the state.
    pub fn restart(&self, index: u64, state_hash: StateHash) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.clear();
        kept.push_back((index, state_hash));
    }

    /// Removes the hashes before an index.
    pub fn forget_before(&self, index: u64) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        kept.retain(|(at, _)| *at >= index);
        kept.shrink_to_fit();
    }

    /// Returns the hash at exactly this index, or `None` if the index was removed, skipped, or not
    /// applied yet.
    pub fn at(&self, index: u64) -> Option<StateHash> {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let at = kept.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        kept.get(at).map(|(_, state_hash)| state_hash.clone())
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
}
