//! Compares two versions of a table. They share structure, so the cost follows the number of changes.

use crate::ordered::OrdMap;
use crate::table::Single;
use quorumscale_util::id_map::{Id, IdMap};
use quorumscale_util::small_map::SmallMap;

pub(super) trait ChangedKeys<K> {
    /// Returns the keys of the records that were added, changed or deleted.
    fn changed_keys(&self, earlier: &Self) -> Vec<K>;
}

impl<R: PartialEq> ChangedKeys<()> for Single<(), R> {
    fn changed_keys(&self, earlier: &Self) -> Vec<()> {
        (self.get(&()) != earlier.get(&())).then_some(()).into_iter().collect()
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> ChangedKeys<K> for SmallMap<K, V> {
    fn changed_keys(&self, earlier: &Self) -> Vec<K> {
        let written = self.keys().filter(|key| self.get(*key) != earlier.get(*key));
        written.chain(earlier.keys().filter(|key| !self.contains_key(key))).cloned().collect()
    }
}

impl<K: Id, V: Clone + PartialEq> ChangedKeys<K> for IdMap<K, V> {
    fn changed_keys(&self, earlier: &Self) -> Vec<K> {
        self.diff(earlier).into_iter().map(|(key, ..)| key).collect()
    }
}

impl<K: Ord + Clone, V: PartialEq> ChangedKeys<K> for OrdMap<K, V> {
    fn changed_keys(&self, earlier: &Self) -> Vec<K> {
        let mut keys = Vec::new();
        self.visit_unshared(earlier, &mut |key, value| {
            if earlier.get(key) != Some(value) {
                keys.push(key.clone());
            }
        });
        earlier.visit_unshared(self, &mut |key, _| {
            if !self.contains_key(key) {
                keys.push(key.clone());
            }
        });
        keys
    }
}
