//! A set of IDs that is compact when the IDs are few or mostly consecutive.

/// The maximum number of IDs stored as a list.
const MAX_LISTED: usize = 1024;

#[derive(Clone, Debug)]
pub(super) enum IdSet {
    /// Sorted in ascending order. Storing scattered IDs as runs would take eight times as much memory.
    List(Vec<u32>),
    Runs(IdRuns),
}

impl Default for IdSet {
    fn default() -> Self {
        Self::List(Vec::new())
    }
}

impl IdSet {
    pub fn contains(&self, id: u64) -> bool {
        match self {
            Self::List(list) => u32::try_from(id).is_ok_and(|id| list.binary_search(&id).is_ok()),
            Self::Runs(runs) => runs.contains(id),
        }
    }

    /// Inserts `id`, and returns true if it was not already present.
    pub fn insert(&mut self, id: u64) -> bool {
        match (&mut *self, u32::try_from(id)) {
            (Self::List(list), Ok(id)) if list.len() < MAX_LISTED => {
                // A full map inserts its peers in ascending order.
                let found = if list.last() < Some(&id) { Err(list.len()) } else { list.binary_search(&id) };
                found.map_err(|at| list.insert(at, id)).is_err()
            }
            _ => self.edit_runs(|runs| runs.insert(id)),
        }
    }

    /// Removes `id`, and returns true if it was present.
    pub fn remove(&mut self, id: u64) -> bool {
        match self {
            Self::List(list) => {
                u32::try_from(id).is_ok_and(|id| list.binary_search(&id).map(|at| list.remove(at)).is_ok())
            }
            Self::Runs(runs) => runs.remove(id),
        }
    }

    /// Inserts or removes `id`, depending on `is_in`.
    pub fn set(&mut self, id: u64, is_in: bool) {
        _ = if is_in { self.insert(id) } else { self.remove(id) };
    }

    /// Replaces the 64 IDs starting at `64 * high` with the bitmap `word`.
    pub fn set_word(&mut self, high: u64, word: u64) {
        self.edit_runs(|runs| runs.set_word(high, word));
    }

    /// Frees unused capacity.
    pub fn shrink(&mut self) {
        match self {
            Self::List(list) => list.shrink_to_fit(),
            Self::Runs(runs) => runs.runs.shrink_to_fit(),
        }
    }

    /// Iterates over the IDs in ascending order.
    pub fn iter(&self) -> Box<dyn Iterator<Item = u64> + '_> {
        match self {
            Self::List(list) => Box::new(list.iter().copied().map(u64::from)),
            Self::Runs(runs) => Box::new(runs.iter()),
        }
    }

    fn edit_runs<T>(&mut self, edit: impl FnOnce(&mut IdRuns) -> T) -> T {
        let mut runs = IdRuns::default();
        match std::mem::take(self) {
            Self::List(list) => list.into_iter().for_each(|id| _ = runs.insert(id.into())),
            Self::Runs(known) => runs = known,
        }
        let result = edit(&mut runs);
        *self = Self::Runs(runs);
        result
    }
}

/// A run-length encoded bitmap. Node IDs are consecutive and most streams have sent nearly all of them, so 10,000 peers
/// take a few hundred bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct IdRuns {
    /// Runs of identical words, in ascending order. Each word is a bitmap of 64 IDs, and each run starts at an ID
    /// divided by 64. Adjacent runs differ, and the last word is 0.
    runs: Vec<(u64, u64)>,
}

impl IdRuns {
    pub fn contains(&self, id: u64) -> bool {
        self.word(id / 64) & bit(id) != 0
    }

    /// Inserts `id`, and returns true if it was not already present.
    pub fn insert(&mut self, id: u64) -> bool {
        let word = self.word(id / 64);
        self.set_word(id / 64, word | bit(id));
        word & bit(id) == 0
    }

    /// Removes `id`, and returns true if it was present.
    pub fn remove(&mut self, id: u64) -> bool {
        let word = self.word(id / 64);
        self.set_word(id / 64, word & !bit(id));
        word & bit(id) != 0
    }

    /// Replaces the 64 IDs starting at `64 * high` with the bitmap `word`.
    pub fn set_word(&mut self, high: u64, word: u64) {
        if self.word(high) == word {
            return;
        }
        let before = high.checked_sub(1).map_or(0, |before| self.word(before));
        let after = self.word(high + 1);
        let begin = self.runs.partition_point(|(from, _)| *from < high);
        let end = begin + self.runs[begin..].iter().take_while(|(from, _)| *from <= high + 1).count();
        let here = (word != before).then_some((high, word));
        let next = (word != after).then_some((high + 1, after));
        self.runs.splice(begin..end, here.into_iter().chain(next));
    }

    /// Iterates over the IDs in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u64> + '_ {
        let words = self.runs.windows(2).filter(|pair| pair[0].1 != 0);
        let words = words.flat_map(|pair| (pair[0].0..pair[1].0).map(|high| (high, pair[0].1)));
        words.flat_map(|(high, word)| (0..64).filter(move |n| word >> n & 1 == 1).map(move |n| high * 64 + n))
    }

    fn word(&self, high: u64) -> u64 {
        let next = self.runs.partition_point(|(from, _)| *from <= high);
        next.checked_sub(1).map_or(0, |at| self.runs[at].1)
    }
}

fn bit(id: u64) -> u64 {
    1 << (id % 64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    proptest::proptest! {
        #[test]
        fn behaves_like_a_set(runs in proptest::collection::vec((0u64..300, proptest::bool::ANY), 0..300)) {
            let (mut set, mut model) = (IdSet::default(), BTreeSet::new());
            for (id, is_in) in runs {
                let id = if id > 290 { u64::MAX - id } else { id };
                if is_in {
                    assert_eq!(set.insert(id), model.insert(id));
                } else {
                    assert_eq!(set.remove(id), model.remove(&id));
                }
                assert_eq!(set.contains(id), model.contains(&id));
            }
            assert!(set.iter().eq(model.iter().copied()));
            let set = set.edit_runs(|runs| runs.clone());
            assert!(set.iter().eq(model.iter().copied()));
            assert!(set.runs.is_sorted_by(|one, next| one.0 < next.0 && one.1 != next.1));
            assert!(set.runs.last().is_none_or(|last| last.1 == 0));
        }

        /// Models a stream that has sent all but a few peers.
        #[test]
        fn long_runs_are_small(gaps in proptest::collection::btree_set(0u64..10_000, 0..5)) {
            let mut set = IdRuns::default();
            for high in 0..10_000 / 64 {
                set.set_word(high, u64::MAX);
            }
            for gap in &gaps {
                set.remove(*gap);
            }
            assert!(set.runs.len() <= 2 + 2 * gaps.len(), "{set:?}");
            assert!(set.iter().all(|id| !gaps.contains(&id)));
        }
    }
}
