//! The names of a user's groups.
//!
//! An edit of a large group copies, compares and encodes the list of every member. All lists therefore share one copy of
//! each name and of its JSON.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, iter, slice};

/// A sorted set of group names. Only `serde_json` can serialize it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct UserGroups(Vec<GroupName>);

impl UserGroups {
    pub fn iter(&self) -> <&Self as IntoIterator>::IntoIter {
        self.0.iter().map(GroupName::text)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.binary_search_by(|it| it.text().as_str().cmp(name)).is_ok()
    }

    /// Returns the names that `other` doesn't have.
    pub(crate) fn difference<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a String> {
        let mut others = other.0.iter().peekable();
        let is_missing = move |name: &&'a GroupName| {
            while others.next_if(|it| it < name).is_some() {}
            others.next_if(|it| it == name).is_none()
        };
        self.0.iter().filter(is_missing).map(GroupName::text)
    }

    pub(crate) fn set(&mut self, name: &GroupName, is_member: bool) {
        match (self.0.binary_search(name), is_member) {
            (Ok(position), false) => _ = self.0.remove(position),
            (Err(position), true) => {
                self.0.reserve_exact(1);
                self.0.insert(position, name.clone());
            }
            _ => {}
        }
    }

    pub(crate) fn add_all(&mut self, names: impl Iterator<Item = GroupName>) {
        self.0.extend(names);
        self.0.sort();
        self.0.dedup();
        self.0.shrink_to_fit();
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.0.retain(|name| keep(name.text().as_str()));
    }
}

impl<'a> IntoIterator for &'a UserGroups {
    type Item = &'a String;
    type IntoIter = iter::Map<slice::Iter<'a, GroupName>, fn(&'a GroupName) -> &'a String>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl FromIterator<String> for UserGroups {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> Self {
        let mut groups = Self::default();
        groups.add_all(names.into_iter().map(GroupName::new));
        groups
    }
}

impl<const N: usize> From<[String; N]> for UserGroups {
    fn from(names: [String; N]) -> Self {
        Self::from_iter(names)
    }
}

impl fmt::Debug for UserGroups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

impl Serialize for UserGroups {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(|name| &*name.0.json))
    }
}

impl<'de> Deserialize<'de> for UserGroups {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Vec::<String>::deserialize(deserializer)?.into_iter().collect())
    }
}

/// An interned name: equal names have the same address.
#[derive(Clone)]
pub struct GroupName(Arc<Name>);

struct Name {
    text: String,
    json: Box<RawValue>,
}

struct Interner {
    names: BTreeSet<GroupName>,
    /// The size at which the unused names are removed.
    limit: usize,
}

/// This is not part of a state, because records are decoded without one.
static INTERNER: Mutex<Interner> = Mutex::new(Interner { names: BTreeSet::new(), limit: 0 });

impl GroupName {
    pub(crate) fn new(text: String) -> Self {
        let mut interner = INTERNER.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(name) = interner.names.get(text.as_str()) {
            return name.clone();
        }
        if interner.names.len() >= interner.limit {
            interner.names.retain(|name| Arc::strong_count(&name.0) > 1);
            interner.limit = 2 * interner.names.len();
        }
        let json = to_raw_value(&text).expect("strings should serialize to JSON");
        let name = Self(Arc::new(Name { text, json }));
        interner.names.insert(name.clone());
        name
    }

    pub(crate) fn text(&self) -> &String {
        &self.0.text
    }
}

impl Borrow<str> for GroupName {
    fn borrow(&self) -> &str {
        &self.0.text
    }
}

impl PartialEq for GroupName {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for GroupName {}

impl Ord for GroupName {
    fn cmp(&self, other: &Self) -> Ordering {
        if self == other { Ordering::Equal } else { self.0.text.cmp(&other.0.text) }
    }
}

impl PartialOrd for GroupName {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAMES: [&str; 4] = ["group:z", "group:\"a\\\n", "group:é", "group:b"];

    /// Returns the names whose bits are set.
    fn subset<T: FromIterator<String>>(bits: usize) -> T {
        (0..NAMES.len()).filter(|&at| bits & (1 << at) != 0).map(|at| NAMES[at].to_owned()).collect()
    }

    #[test]
    fn groups_behave_and_are_stored_like_a_set_of_strings() {
        for bits in 0..16 {
            let (groups, plain): (UserGroups, BTreeSet<String>) = (subset(bits), subset(bits));
            let json = serde_json::to_string(&groups).unwrap();
            assert_eq!(json, serde_json::to_string(&plain).unwrap());
            assert_eq!(serde_json::to_value(&groups).unwrap(), serde_json::to_value(&plain).unwrap());
            assert_eq!(serde_json::from_str::<UserGroups>(&json).unwrap(), groups);
            for other in 0..16 {
                assert!(groups.difference(&subset(other)).eq(plain.difference(&subset(other))));
            }
            for (at, name) in NAMES.into_iter().enumerate() {
                assert_eq!(groups.contains(name), plain.contains(name));
                for (is_member, expected) in [(true, bits | (1 << at)), (false, bits & !(1 << at))] {
                    let mut edited = groups.clone();
                    edited.set(&GroupName::new(name.into()), is_member);
                    assert_eq!(edited, subset::<UserGroups>(expected));
                }
            }
        }
    }

    #[test]
    fn only_names_in_use_are_kept() {
        let kept = GroupName::new("group:kept".into());
        let unused = Arc::downgrade(&GroupName::new("group:unused".into()).0);
        for number in 0..10_000 {
            GroupName::new(format!("group:{number}"));
        }
        assert!(unused.upgrade().is_none());
        assert!(Arc::ptr_eq(&kept.0, &GroupName::new("group:kept".into()).0));
    }
}
