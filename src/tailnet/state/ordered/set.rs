//! A set with the interface of `BTreeSet`.

use super::map::{Iter, OrdMap};
use std::fmt;
use std::ops::RangeBounds;

#[derive(Clone)]
pub struct OrdSet<T>(OrdMap<T, ()>);

impl<T> Default for OrdSet<T> {
    fn default() -> Self {
        Self(OrdMap::default())
    }
}

impl<T: Ord + Clone> OrdSet<T> {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, member: &T) -> bool {
        self.0.contains_key(member)
    }

    pub fn get_min(&self) -> Option<&T> {
        Some(&self.0.get_min()?.0)
    }

    pub fn get_max(&self) -> Option<&T> {
        Some(&self.0.get_max()?.0)
    }

    pub fn iter(&self) -> <&Self as IntoIterator>::IntoIter {
        self.into_iter()
    }

    pub fn range(&self, range: impl RangeBounds<T>) -> impl DoubleEndedIterator<Item = &T> {
        self.0.range(range).map(|(member, ())| member)
    }

    pub fn insert(&mut self, member: T) -> bool {
        self.0.insert(member, ()).is_none()
    }

    /// See [`OrdMap::extend_sorted`].
    pub fn extend_sorted(&mut self, members: Vec<T>) {
        self.0.extend_sorted(members.into_iter().map(|member| (member, ())));
    }

    pub fn remove(&mut self, member: &T) -> bool {
        self.0.remove(member).is_some()
    }
}

impl<T: Ord + Clone> Extend<T> for OrdSet<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, members: I) {
        for member in members {
            self.insert(member);
        }
    }
}

impl<T: Ord> PartialEq for OrdSet<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T: Ord + fmt::Debug> fmt::Debug for OrdSet<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self).finish()
    }
}

impl<'a, T: Ord> IntoIterator for &'a OrdSet<T> {
    type Item = &'a T;
    type IntoIter = std::iter::Map<Iter<'a, T, ()>, fn((&'a T, &'a ())) -> &'a T>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter().map(|(member, ())| member)
    }
}
