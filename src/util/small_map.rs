//! A map for a handful of entries, implemented as a sorted vector that is copied on write.
//!
//! It compiles to a fraction of the code of a persistent B-tree, which is instantiated for each pair of types.

use std::borrow::Borrow;
use std::sync::Arc;

/// A map ordered by key. Cloning is cheap, and a write takes time proportional to the number of entries.
#[derive(Clone, Debug)]
pub struct SmallMap<K, V>(Arc<Vec<(K, V)>>);

impl<K, V> Default for SmallMap<K, V> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<K: Ord + Clone, V: Clone> SmallMap<K, V> {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0.iter().find(|entry| entry.0.borrow() == key).map(|(_, value)| value)
    }

    pub fn contains_key(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + ExactSizeIterator {
        self.0.iter().map(|(key, value)| (key, value))
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator {
        self.0.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator {
        self.0.iter().map(|(_, value)| value)
    }

    pub fn insert(&mut self, key: K, value: V) {
        match self.position(&key) {
            Ok(at) => Arc::make_mut(&mut self.0)[at].1 = value,
            Err(at) => Arc::make_mut(&mut self.0).insert(at, (key, value)),
        }
    }

    pub fn remove(&mut self, key: &K) {
        if let Ok(at) = self.position(key) {
            Arc::make_mut(&mut self.0).remove(at);
        }
    }

    fn position(&self, key: &K) -> Result<usize, usize> {
        self.0.binary_search_by(|entry| entry.0.cmp(key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_order_and_leaves_clones_unchanged() {
        let mut map = SmallMap::default();
        [(3, 'c'), (1, 'a'), (2, 'b')].into_iter().for_each(|(key, value)| map.insert(key, value));
        let before = map.clone();
        map.insert(1, 'z');
        map.remove(&2);
        map.remove(&9);
        assert_eq!((before.values().collect::<String>(), map.values().collect()), ("abc".into(), "zc".to_owned()));
        assert_eq!((map.get(&3), map.get(&2)), (Some(&'c'), None));
    }
}
