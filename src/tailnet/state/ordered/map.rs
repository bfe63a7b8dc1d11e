//! A map with the interface of `BTreeMap`.

use super::node::{Child, IsBefore, MAX_LEN, Node};
use std::borrow::Borrow;
use std::fmt;
use std::ops::{Bound, Index, RangeBounds};
use std::sync::Arc;

#[derive(Clone)]
pub struct OrdMap<K, V> {
    root: Option<Arc<Node<K, V>>>,
    len: usize,
}

impl<K, V> Default for OrdMap<K, V> {
    fn default() -> Self {
        Self { root: None, len: 0 }
    }
}

impl<K: Ord, V> OrdMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns true if neither map has been written since one was cloned from the other.
    pub fn ptr_eq(&self, other: &Self) -> bool {
        self.root.as_ref().map(Arc::as_ptr) == other.root.as_ref().map(Arc::as_ptr)
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(&self.root.as_ref()?.get(key)?.1)
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub fn get_min(&self) -> Option<&(K, V)> {
        self.root.as_ref()?.after(&|_| false, &mut &[][..]).first()
    }

    pub fn get_max(&self) -> Option<&(K, V)> {
        self.root.as_ref()?.before(&|_| true).last()
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { range: self.between(&|_| false, &|_| true), len: self.len }
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + ExactSizeIterator {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + ExactSizeIterator {
        self.iter().map(|(_, value)| value)
    }

    /// A reversed range is empty.
    pub fn range<R: RangeBounds<Q>, Q: Ord + ?Sized>(&self, range: R) -> Range<'_, K, V>
    where
        K: Borrow<Q>,
    {
        self.between(&|key| !(range.start_bound(), Bound::Unbounded).contains(key.borrow()), &|key| {
            (Bound::Unbounded, range.end_bound()).contains(key.borrow())
        })
    }

    fn between(&self, start: IsBefore<K>, end: IsBefore<K>) -> Range<'_, K, V> {
        let mut siblings = &[][..];
        if let Some(root) = self.root.as_deref()
            && let front @ [(first, _), ..] = root.after(start, &mut siblings)
            && end(first)
        {
            return Range { root: Some(root), front, siblings, back: root.before(end) };
        }
        Range { root: None, front: &[], siblings, back: &[] }
    }

    /// Visits the entries that are missing or different in `other`, and some of their neighbors.
    pub fn visit_unshared(&self, other: &Self, visit: &mut dyn FnMut(&K, &V)) {
        if let Some(root) = &self.root {
            root.visit_unshared(other.root.as_deref(), visit);
        }
    }
}

impl<K: Ord + Clone, V: Clone> OrdMap<K, V> {
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        // A miss must not copy anything.
        self.get(key)?;
        Node::get_mut(self.root.as_mut()?, key)
    }

    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        if !self.contains_key(&key) {
            self.insert(key.clone(), V::default());
        }
        self.root.as_mut().and_then(|root| Node::get_mut(root, &key)).expect("the key should be present")
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let old = Node::insert(&mut self.root, key, value);
        self.len += usize::from(old.is_none());
        old
    }

    /// Inserts entries in ascending order. It is several times faster than `extend` if they follow all existing keys.
    pub fn extend_sorted(&mut self, mut entries: impl ExactSizeIterator<Item = (K, V)>) {
        while entries.len() >= MAX_LEN {
            let leaf: Vec<_> = entries.by_ref().take(MAX_LEN).collect();
            if self.get_max().into_iter().chain(&leaf).is_sorted_by(|a, b| a.0 < b.0) {
                self.len += leaf.len();
                Node::append(&mut self.root, leaf);
            } else {
                self.extend(leaf);
            }
        }
        self.extend(entries);
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.get(key)?;
        self.len -= 1;
        Node::remove(&mut self.root, key)
    }
}

impl<K: Ord, V: PartialEq> PartialEq for OrdMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.ptr_eq(other) || self.len == other.len && self.iter().eq(other)
    }
}

impl<K: Ord, V: Eq> Eq for OrdMap<K, V> {}

impl<K: Ord + Borrow<Q>, V, Q: Ord + ?Sized> Index<&Q> for OrdMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key should be present")
    }
}

impl<K: Ord + Clone, V: Clone> Extend<(K, V)> for OrdMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for OrdMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<'a, K: Ord, V> IntoIterator for &'a OrdMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The entries from the first of `front` to the last of `back`. It finds each leaf from the root, so it needs no stack.
pub struct Range<'a, K, V> {
    /// `None` once the two ends have met.
    root: Option<&'a Node<K, V>>,
    front: &'a [(K, V)],
    /// Saves a search from the root for most leaves.
    siblings: &'a [Child<K, V>],
    back: &'a [(K, V)],
}

impl<'a, K: Ord, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        let (root, entry) = (self.root?, self.front.split_off_first()?);
        if std::ptr::eq(entry, self.back.last()?) {
            self.root = None;
        } else if self.front.is_empty() {
            self.front = match self.siblings.split_off_first().map(|(_, node)| &**node) {
                Some(Node::Leaf(entries)) => entries,
                _ => root.after(&|key| *key <= entry.0, &mut self.siblings),
            };
        }
        Some((&entry.0, &entry.1))
    }
}

impl<K: Ord, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let (root, entry) = (self.root?, self.back.split_off_last()?);
        if std::ptr::eq(entry, self.front.first()?) {
            self.root = None;
        } else if self.back.is_empty() {
            self.back = root.before(&|key| *key < entry.0);
        }
        Some((&entry.0, &entry.1))
    }
}

pub struct Iter<'a, K, V> {
    range: Range<'a, K, V>,
    len: usize,
}

impl<'a, K: Ord, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        self.len = self.len.checked_sub(1)?;
        self.range.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.len, Some(self.len))
    }
}

impl<K: Ord, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.len = self.len.checked_sub(1)?;
        self.range.next_back()
    }
}

impl<K: Ord, V> ExactSizeIterator for Iter<'_, K, V> {}
