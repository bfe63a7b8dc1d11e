//! A persistent map for sequential IDs, implemented as a radix tree whose clones share unchanged nodes.
//!
//! Inserting ascending keys into a B-tree leaves its nodes half empty, and a lookup searches every node on its path.
//! With 100,000 entries that costs a dozen cache misses. A radix tree indexes each level directly by a digit of the ID.
//! `imbl` has no equivalent that is ordered and can be diffed against an earlier version.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

/// The number of ID bits per level. A write copies one node on each level, so wider nodes make writes slower.
const BITS: u32 = 4;
const WIDTH: usize = 1 << BITS;

/// A numeric key. Any value works, but dense keys use less memory.
pub trait Id: Copy {
    fn number(self) -> u64;
    fn of_number(number: u64) -> Self;
}

impl Id for usize {
    fn number(self) -> u64 {
        self as u64
    }

    fn of_number(number: u64) -> Self {
        Self::try_from(number).expect("the ID should fit in a usize")
    }
}

/// A map ordered by ID. Cloning is cheap.
#[derive(Clone)]
pub struct IdMap<K, V> {
    root: Option<Arc<Node<V>>>,
    /// The shift that extracts the root's digit from an ID, or 0 if the root is a leaf.
    shift: u32,
    len: usize,
    key: PhantomData<K>,
}

/// A tree node. Empty nodes are always removed.
#[derive(Clone)]
enum Node<V> {
    Branch([Option<Arc<Node<V>>>; WIDTH]),
    Leaf([Option<V>; WIDTH]),
}

/// An ID and its differing values in two maps.
pub type Difference<'m, K, V> = (K, Option<&'m V>, Option<&'m V>);

fn digit(number: u64, shift: u32) -> usize {
    usize::from((number >> shift).to_le_bytes()[0]) % WIDTH
}

impl<K, V> Default for IdMap<K, V> {
    fn default() -> Self {
        Self { root: None, shift: 0, len: 0, key: PhantomData }
    }
}

impl<K: Id, V> IdMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn get(&self, id: &K) -> Option<&V> {
        let number = id.number();
        let (mut node, mut shift) = (self.root.as_deref().filter(|_| self.has_room_for(number))?, self.shift);
        loop {
            match node {
                Node::Branch(children) => node = children[digit(number, shift)].as_deref()?,
                Node::Leaf(values) => return values[digit(number, 0)].as_ref(),
            }
            shift -= BITS;
        }
    }

    pub fn contains_key(&self, id: &K) -> bool {
        self.get(id).is_some()
    }

    pub fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        self.iter_from(K::of_number(0))
    }

    pub fn keys(&self) -> impl Iterator<Item = K> {
        self.iter().map(|(id, _)| id)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Returns the entries whose IDs are at least `first`.
    pub fn iter_from(&self, first: K) -> impl Iterator<Item = (K, &V)> {
        let first = first.number();
        let leaf = move |from: u64| self.root.as_ref().filter(|_| self.has_room_for(from))?.leaf_from(self.shift, from);
        let leaves = std::iter::successors(leaf(first), move |(start, _)| leaf(start.checked_add(WIDTH as u64)?));
        let entries = leaves.flat_map(|(start, values)| {
            values.iter().enumerate().filter_map(move |(at, value)| Some((start + at as u64, value.as_ref()?)))
        });
        entries.filter(move |(number, _)| *number >= first).map(|(number, value)| (K::of_number(number), value))
    }

    /// Returns the entries that differ in `other`, in ascending order. Shared subtrees are skipped.
    pub fn diff<'m>(&'m self, other: &'m Self) -> Vec<Difference<'m, K, V>>
    where
        V: PartialEq,
    {
        let mut found = Vec::new();
        let [one, two] = [self, other].map(|map| Subtree { node: map.root.as_deref(), shift: map.shift });
        one.diff(&two, self.shift.max(other.shift), 0, &mut found);
        found
    }

    fn has_room_for(&self, number: u64) -> bool {
        number >> self.shift < WIDTH as u64
    }
}

impl<K: Id, V: Clone> IdMap<K, V> {
    pub fn insert(&mut self, id: K, value: V) {
        while !self.has_room_for(id.number()) {
            self.root = self.root.take().map(|root| {
                let mut children = [const { None }; WIDTH];
                children[0] = Some(root);
                Arc::new(Node::Branch(children))
            });
            self.shift += BITS;
        }
        let old = self.slot(id.number()).replace(value);
        self.len += usize::from(old.is_none());
    }

    pub fn get_mut(&mut self, id: &K) -> Option<&mut V> {
        if self.contains_key(id) { self.slot(id.number()).as_mut() } else { None }
    }

    pub fn remove(&mut self, id: &K) {
        if self.contains_key(id) {
            Node::remove(&mut self.root, self.shift, id.number());
            self.len -= 1;
        }
    }

    /// Returns the slot for a value, creating missing nodes and copying shared ones along the path.
    fn slot(&mut self, number: u64) -> &mut Option<V> {
        let (mut link, mut shift) = (&mut self.root, self.shift);
        loop {
            match Arc::make_mut(link.get_or_insert_with(|| Arc::new(Node::empty(shift)))) {
                Node::Branch(children) => link = &mut children[digit(number, shift)],
                Node::Leaf(values) => return &mut values[digit(number, 0)],
            }
            shift -= BITS;
        }
    }
}

impl<K: Id + fmt::Debug, V: fmt::Debug> fmt::Debug for IdMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<V> Node<V> {
    fn empty(shift: u32) -> Self {
        if shift == 0 { Self::Leaf([const { None }; WIDTH]) } else { Self::Branch([const { None }; WIDTH]) }
    }

    /// Returns the leaf that covers `from`, or else the next one, along with the ID of its first slot.
    fn leaf_from(&self, shift: u32, from: u64) -> Option<(u64, &[Option<V>; WIDTH])> {
        let own = digit(from, shift);
        let start_of = |at: usize| ((from >> shift) + (at - own) as u64) << shift;
        match self {
            Self::Leaf(values) => Some((from - own as u64, values)),
            Self::Branch(children) => {
                (own..WIDTH).find_map(|at| children[at].as_ref()?.leaf_from(shift - BITS, start_of(at).max(from)))
            }
        }
    }

    /// Removes a value and prunes empty nodes, since IDs are never reused.
    fn remove(link: &mut Option<Arc<Self>>, shift: u32, number: u64)
    where
        V: Clone,
    {
        let is_empty = link.as_mut().is_some_and(|node| match Arc::make_mut(node) {
            Self::Branch(children) => {
                Self::remove(&mut children[digit(number, shift)], shift - BITS, number);
                children.iter().all(Option::is_none)
            }
            Self::Leaf(values) => {
                values[digit(number, 0)] = None;
                values.iter().all(Option::is_none)
            }
        });
        if is_empty {
            *link = None;
        }
    }
}

/// One side of a diff. The root of the shallower tree stands in for the levels that it lacks.
struct Subtree<'m, V> {
    node: Option<&'m Node<V>>,
    shift: u32,
}

impl<'m, V: PartialEq> Subtree<'m, V> {
    /// Diffs the range of IDs that starts at `start` and is covered by a node with this `shift`.
    fn diff<K: Id>(&self, other: &Self, shift: u32, start: u64, found: &mut Vec<Difference<'m, K, V>>) {
        if self.node.map(std::ptr::from_ref) == other.node.map(std::ptr::from_ref) {
            return;
        }
        for at in 0..WIDTH {
            let number = start | (at as u64) << shift;
            if shift > 0 {
                self.child(shift, at).diff(&other.child(shift, at), shift - BITS, number, found);
            } else if self.value(at) != other.value(at) {
                found.push((K::of_number(number), self.value(at), other.value(at)));
            }
        }
    }

    fn child(&self, shift: u32, at: usize) -> Self {
        match self.node {
            Some(Node::Branch(children)) if self.shift == shift => {
                Self { node: children[at].as_deref(), shift: shift - BITS }
            }
            node => Self { node: node.filter(|_| at == 0), shift: self.shift },
        }
    }

    fn value(&self, at: usize) -> Option<&'m V> {
        match self.node? {
            Node::Leaf(values) => values[at].as_ref(),
            Node::Branch(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::cell::Cell;
    use std::collections::{BTreeMap, BTreeSet};

    fn id() -> impl Strategy<Value = usize> {
        prop_oneof![8 => 0..40usize, 4 => 0..5000usize, 1 => usize::MAX - 20..=usize::MAX, 1 => any::<usize>()]
    }

    proptest! {
        #[test]
        fn every_version_matches_btree_map(steps in prop::collection::vec((id(), prop::option::of(0..3u8)), 0..60)) {
            let (mut map, mut model) = (IdMap::default(), BTreeMap::new());
            let mut versions = vec![(map.clone(), model.clone())];
            for &(id, value) in &steps {
                match (value, map.get_mut(&id)) {
                    (Some(0), Some(known)) => *known = 0,
                    (Some(value), _) => map.insert(id, value),
                    (None, _) => map.remove(&id),
                }
                _ = match value {
                    Some(value) => model.insert(id, value),
                    None => model.remove(&id),
                };
                versions.push((map.clone(), model.clone()));
            }
            for (old, old_model) in &versions {
                assert_eq!(old.len(), old_model.len());
                for (id, _) in steps.iter().chain(&[(0, None)]) {
                    assert_eq!(old.get(id), old_model.get(id));
                    assert!(old.iter_from(*id).eq(old_model.range(id..).map(|(id, value)| (*id, value))));
                }
                let ids: BTreeSet<_> = old_model.keys().chain(model.keys()).collect();
                let both = ids.into_iter().map(|id| (*id, old_model.get(id), model.get(id)));
                let expected: Vec<_> = both.filter(|(_, old, new)| old != new).collect();
                assert_eq!(old.diff(&map), expected);
                assert!(map.diff(old).into_iter().map(|(id, new, old)| (id, old, new)).eq(expected));
            }
            model.keys().for_each(|id| map.remove(id));
            assert!(map.root.is_none(), "an empty map should have no nodes");
        }
    }

    #[derive(Clone)]
    struct Counted<'c>(&'c Cell<usize>);

    impl PartialEq for Counted<'_> {
        fn eq(&self, _: &Self) -> bool {
            self.0.set(self.0.get() + 1);
            true
        }
    }

    #[test]
    fn diff_skips_shared_leaves() {
        let comparisons = Cell::new(0);
        let mut old = IdMap::default();
        (0..4096usize).for_each(|id| old.insert(id, Counted(&comparisons)));
        let mut new = old.clone();
        new.remove(&77);
        new.insert(4096, Counted(&comparisons));
        assert!(old.diff(&new).iter().map(|(id, ..)| *id).eq([77, 4096]));
        assert_eq!(comparisons.get(), WIDTH - 1);
    }
}
