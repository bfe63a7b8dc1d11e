//! Records which leader wrote which committed entries, so that two logs can be compared after both were purged.

use crate::raft::types::{LogId, TypeConfig};
use openraft::RaftState;
use serde::{Deserialize, Serialize};

/// The number of leaders that are remembered. Every status response contains the history.
const LEADERS: usize = 32;

/// The known parts of a committed log, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History(Vec<Run>);

/// Consecutive entries of one leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// The term and the replica. They never decrease along a log.
    pub leader: (u64, u64),
    pub first: u64,
    pub last: u64,
    /// The index and a hash of one command. A replica whose disk was reverted can win the same term twice, and then
    /// gives the same IDs to different entries.
    pub sample: Option<(u64, u64)>,
}

impl From<LogId> for Run {
    fn from(id: LogId) -> Self {
        Self { leader: (id.leader_id.term, id.leader_id.node_id), first: id.index, last: id.index, sample: None }
    }
}

impl Run {
    /// Returns an index at which two logs with these runs must differ.
    fn conflict(&self, other: &Self) -> Option<u64> {
        if self.leader == other.leader {
            let ((index, hash), (other_index, other_hash)) = (self.sample?, other.sample?);
            return (index == other_index && hash != other_hash).then_some(index);
        }
        let (earlier, later) = if self.leader < other.leader { (self, other) } else { (other, self) };
        (earlier.last >= later.first).then_some(later.first)
    }
}

/// Returns the committed runs that are still in the log, newest first. Omits entry 0, which each founder writes for
/// itself.
pub fn committed_runs(state: &RaftState<TypeConfig>) -> Vec<Run> {
    let (log, mut runs) = (&state.log_ids, Vec::new());
    let mut next = state.local_committed().copied();
    // After an interrupted snapshot installation, the log may not lead up to the committed entry.
    let is_in_log = next.is_some_and(|id| log.get(id.index) == Some(id));
    let oldest = log.purged().map_or(1, |id| id.index.max(1));
    while let Some(last) = next.filter(|id| id.index > 0 && runs.len() < LEADERS) {
        let (mut low, mut first) = (if is_in_log { oldest } else { last.index }, last.index);
        while low < first {
            let middle = low.midpoint(first);
            match log.get(middle).is_some_and(|id| id.leader_id == last.leader_id) {
                true => first = middle,
                false => low = middle + 1,
            }
        }
        runs.push(Run { first, ..Run::from(last) });
        next = log.get(first - 1).filter(|_| is_in_log);
    }
    runs
}

impl History {
    pub fn newest(&self) -> Option<&Run> {
        self.0.last()
    }

    /// Returns the first index at which a log with these runs is known to differ from this one.
    pub fn conflict(&self, runs: &[Run]) -> Option<u64> {
        self.0.iter().flat_map(|own| runs.iter().filter_map(move |run| own.conflict(run))).min()
    }

    /// Returns true if this log is known to have the last entry of a run, and therefore all earlier ones.
    pub fn includes(&self, run: &Run) -> bool {
        self.0.iter().any(|own| own.leader == run.leader && own.last >= run.last)
    }

    pub fn runs(&self) -> &[Run] {
        &self.0
    }

    /// Returns true if the run's leader has a sample already.
    pub fn has_sample(&self, run: &Run) -> bool {
        self.0.iter().any(|own| own.leader == run.leader && own.sample.is_some())
    }

    /// Adds committed entries. Returns true if that did more than extend a known run, which the log itself records.
    pub fn add(&mut self, run: Run) -> bool {
        match self.0.binary_search_by_key(&run.leader, |own| own.leader) {
            Ok(position) => {
                let own = &mut self.0[position];
                let before = (own.first, own.sample);
                own.first = own.first.min(run.first);
                own.last = own.last.max(run.last);
                own.sample = own.sample.into_iter().chain(run.sample).min_by_key(|(index, _)| *index);
                before != (own.first, own.sample)
            }
            Err(0) if self.0.len() >= LEADERS => false,
            Err(position) => {
                self.0.insert(position, run);
                if self.0.len() > LEADERS {
                    self.0.remove(0);
                }
                true
            }
        }
    }

    /// Copies the past from a replica with the same newest leader, because a snapshot leaves a gap in the history.
    /// Returns true like [`Self::add`].
    pub fn fill_from(&mut self, other: &Self) -> bool {
        let Some(newest) = self.newest().copied() else { return false };
        if other.newest().is_none_or(|theirs| theirs.leader != newest.leader) {
            return false;
        }
        let mut has_changed = false;
        for run in &other.0 {
            let sample = run.sample.filter(|(index, _)| *index <= newest.last);
            has_changed |= self.add(Run { last: run.last.min(newest.last), sample, ..*run });
        }
        has_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(runs: &[(u64, u64, u64)]) -> History {
        History(runs.iter().map(|&(term, first, last)| Run { leader: (term, 1), first, last, sample: None }).collect())
    }

    #[test]
    fn only_different_entries_at_one_index_conflict() {
        let own = history(&[(1, 1, 10), (3, 11, 20)]);
        for (theirs, expected) in [
            (history(&[(1, 1, 7)]), None),
            (history(&[(1, 1, 10), (3, 11, 25), (4, 26, 30)]), None),
            (history(&[(9, 500, 600)]), None),
            (history(&[(1, 1, 10), (3, 11, 14), (4, 15, 900)]), Some(15)),
            (history(&[(1, 1, 10), (2, 11, 11)]), Some(11)),
            (history(&[(1, 1, 8), (3, 9, 20)]), Some(9)),
        ] {
            assert_eq!((own.conflict(theirs.runs()), theirs.conflict(own.runs())), (expected, expected), "{theirs:?}");
        }
    }

    #[test]
    fn term_that_was_won_twice_conflicts() {
        let run = |sample| Run { leader: (2, 1), first: 10, last: 20, sample };
        let own = History(vec![run(Some((11, 7)))]);
        let conflicts = [Some((11, 8)), Some((11, 7)), Some((15, 8)), None].map(|it| own.conflict(&[run(it)]));
        assert_eq!(conflicts, [Some(11), None, None, None]);
    }

    #[test]
    fn gap_of_a_snapshot_is_filled_only_from_the_same_leader() {
        let (returning, leader) = (history(&[(1, 1, 20)]), history(&[(1, 1, 14), (2, 15, 900)]));
        let mut own = history(&[(2, 800, 850)]);
        assert!(!own.fill_from(&returning));
        assert_eq!(own.conflict(returning.runs()), None);
        assert!(own.fill_from(&leader));
        assert_eq!(own, history(&[(1, 1, 14), (2, 15, 850)]));
        assert_eq!(own.conflict(returning.runs()), Some(15));
    }

    #[test]
    fn only_the_newest_leaders_are_kept() {
        let mut own = History::default();
        let run = |term| Run { leader: (term, 1), first: term, last: term, sample: None };
        assert!((1..=100).all(|term| own.add(run(term))));
        assert!(!own.add(run(1)));
        assert_eq!((own.runs().len(), own.newest()), (LEADERS, Some(&run(100))));
    }
}
