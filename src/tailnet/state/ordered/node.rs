//! A copy-on-write B+ tree.

use std::borrow::Borrow;
use std::sync::Arc;

/// A write copies one node on each level, so nodes are small.
pub const MAX_LEN: usize = 16;
const MIN_LEN: usize = 4;

/// A subtree and the lower bound of its keys. The bound of the leftmost subtree on each level has no meaning.
pub type Child<K, V> = (K, Arc<Node<K, V>>);

/// True for all keys before some position, and false for the others.
pub type IsBefore<'a, K> = &'a dyn Fn(&K) -> bool;

/// A leaf is never empty, and a branch has at least two children.
#[derive(Clone)]
pub enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

fn route<K: Borrow<Q>, V, Q: Ord + ?Sized>(children: &[Child<K, V>], key: &Q) -> usize {
    search(&children[1..], key).map_or_else(|index| index, |index| index + 1)
}

fn search<K: Borrow<Q>, T, Q: Ord + ?Sized>(entries: &[(K, T)], key: &Q) -> Result<usize, usize> {
    entries.binary_search_by(|entry| entry.0.borrow().cmp(key))
}

fn count_before<K, T>(entries: &[(K, T)], is_before: IsBefore<K>) -> usize {
    entries.partition_point(|entry| is_before(&entry.0))
}

impl<K: Ord, V> Node<K, V> {
    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(children) => children.len(),
        }
    }

    fn key(&self, index: usize) -> &K {
        match self {
            Self::Leaf(entries) => &entries[index].0,
            Self::Branch(children) => &children[index].0,
        }
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => Some(&entries[search(entries, key).ok()?]),
            Self::Branch(children) => children[route(children, key)].1.get(key),
        }
    }

    /// Returns the first entry after a position, with the rest of its leaf. Sets `siblings` to the leaves that follow in the
    /// same branch.
    pub fn after<'a>(&'a self, is_before: IsBefore<K>, siblings: &mut &'a [Child<K, V>]) -> &'a [(K, V)] {
        match self {
            Self::Leaf(entries) => &entries[count_before(entries, is_before)..],
            Self::Branch(children) => {
                let mut rest = &children[count_before(&children[1..], is_before)..];
                while let Some((_, child)) = rest.split_off_first() {
                    *siblings = rest;
                    if let entries @ [_, ..] = child.after(is_before, siblings) {
                        return entries;
                    }
                }
                &[]
            }
        }
    }

    /// Returns the last entry before a position, with the start of its leaf.
    pub fn before(&self, is_before: IsBefore<K>) -> &[(K, V)] {
        match self {
            Self::Leaf(entries) => &entries[..count_before(entries, is_before)],
            Self::Branch(children) => {
                let index = count_before(&children[1..], is_before);
                match children[index].1.before(is_before) {
                    [] if index > 0 => children[index - 1].1.before(is_before),
                    entries => entries,
                }
            }
        }
    }

    fn shares(&self, node: &Self) -> bool {
        std::ptr::eq(self, node)
            || matches!(self, Self::Branch(children) if children[route(children, node.key(node.len() - 1))].1.shares(node))
    }

    /// Visits the entries of the leaves that are not part of another tree.
    pub fn visit_unshared(&self, other: Option<&Self>, visit: &mut dyn FnMut(&K, &V)) {
        match self {
            _ if other.is_some_and(|other| other.shares(self)) => {}
            Self::Leaf(entries) => {
                for (key, value) in entries {
                    visit(key, value);
                }
            }
            Self::Branch(children) => {
                for (_, child) in children {
                    child.visit_unshared(other, visit);
                }
            }
        }
    }
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    pub fn get_mut<'a>(node: &'a mut Arc<Self>, key: &K) -> Option<&'a mut V> {
        match Arc::make_mut(node) {
            Self::Leaf(entries) => search(entries, key).ok().map(|index| &mut entries[index].1),
            Self::Branch(children) => {
                let index = route(children, key);
                Self::get_mut(&mut children[index].1, key)
            }
        }
    }

    pub fn insert(root: &mut Option<Arc<Self>>, key: K, value: V) -> Option<V> {
        let root = Arc::make_mut(root.get_or_insert_with(|| Arc::new(Self::Leaf(Vec::new()))));
        let old = root.insert_below(key, value);
        if let Some(right) = root.split() {
            root.grow(right);
        }
        old
    }

    /// Adds a leaf whose keys are ascending, and higher than all others.
    pub fn append(root: &mut Option<Arc<Self>>, entries: Vec<(K, V)>) {
        let leaf = Self::Leaf(entries).into_child();
        let Some(root) = root.as_mut().map(Arc::make_mut) else { return *root = Some(leaf.1) };
        if let Some(right) = root.append_below(leaf) {
            root.grow(right);
        }
    }

    /// Returns this node's new sibling, if it has no room for the leaf.
    fn append_below(&mut self, leaf: Child<K, V>) -> Option<Child<K, V>> {
        let Self::Branch(children) = self else { return Some(leaf) };
        let last = children.len() - 1;
        let right = match &*children[last].1 {
            Self::Leaf(_) => leaf,
            Self::Branch(_) => Arc::make_mut(&mut children[last].1).append_below(leaf)?,
        };
        children.push(right);
        self.split()
    }

    /// Adds a level above the root and its new sibling.
    fn grow(&mut self, right: Child<K, V>) {
        let left = std::mem::replace(self, Self::Leaf(Vec::new()));
        *self = Self::Branch(vec![left.into_child(), right]);
    }

    fn insert_below(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Self::Leaf(entries) => match search(entries, &key) {
                Ok(index) => Some(std::mem::replace(&mut entries[index], (key, value)).1),
                Err(index) => {
                    entries.reserve_exact(1);
                    entries.insert(index, (key, value));
                    None
                }
            },
            Self::Branch(children) => {
                let index = route(children, &key);
                let child = Arc::make_mut(&mut children[index].1);
                let old = child.insert_below(key, value);
                if let Some(right) = child.split() {
                    children.insert(index + 1, right);
                }
                old
            }
        }
    }

    pub fn remove<Q: Ord + ?Sized>(root: &mut Option<Arc<Self>>, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let node = Arc::make_mut(root.as_mut()?);
        let old = node.remove_below(key);
        match node {
            Self::Leaf(entries) if entries.is_empty() => *root = None,
            Self::Branch(children) if children.len() == 1 => *root = Some(children.remove(0).1),
            _ => {}
        }
        old
    }

    fn remove_below<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => Some(entries.remove(search(entries, key).ok()?).1),
            Self::Branch(children) => {
                let index = route(children, key);
                let old = Arc::make_mut(&mut children[index].1).remove_below(key);
                if children[index].1.len() < MIN_LEN {
                    Self::merge_into_previous(children, index.max(1));
                }
                old
            }
        }
    }

    fn merge_into_previous(children: &mut Vec<Child<K, V>>, index: usize) {
        let mut right = children.remove(index).1;
        let left = Arc::make_mut(&mut children[index - 1].1);
        match (&mut *left, Arc::make_mut(&mut right)) {
            (Self::Leaf(left), Self::Leaf(right)) => left.append(right),
            (Self::Branch(left), Self::Branch(right)) => left.append(right),
            _ => unreachable!("all leaves have the same depth"),
        }
        if let Some(right) = left.split() {
            children.insert(index, right);
        }
    }

    /// Takes the last entries of a node that is too long. It keeps most, because keys tend to arrive in order.
    fn split(&mut self) -> Option<Child<K, V>> {
        fn split_off<T>(entries: &mut Vec<T>) -> Vec<T> {
            let mut all = std::mem::take(entries).into_iter();
            // An allocator may ignore a request to shrink.
            *entries = all.by_ref().take(MAX_LEN - MIN_LEN).collect();
            all.collect()
        }
        let right = match self {
            _ if self.len() <= MAX_LEN => return None,
            Self::Leaf(entries) => Self::Leaf(split_off(entries)),
            Self::Branch(children) => Self::Branch(split_off(children)),
        };
        Some(right.into_child())
    }

    fn into_child(self) -> Child<K, V> {
        (self.key(0).clone(), Arc::new(self))
    }
}
