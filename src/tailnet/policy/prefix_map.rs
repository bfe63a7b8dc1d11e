//! Finds the prefixes that cover an address, with one lookup for each prefix length in use.

use super::ipset::bounds;
use super::ranges::Range;
use foldhash::HashMap;
use std::collections::BTreeMap;

/// Values that belong to prefixes. Every range that it receives must be a prefix or a single address.
#[derive(Clone, Debug)]
pub(super) struct PrefixMap<T> {
    /// Keyed by the family and the host mask, and then by the first address.
    by_mask: BTreeMap<(bool, u128), HashMap<u128, Vec<T>>>,
}

impl<T> PrefixMap<T> {
    pub fn add(&mut self, prefix: Range, value: T) {
        let (v6, first, last) = bounds(prefix);
        self.by_mask.entry((v6, first ^ last)).or_default().entry(first).or_default().push(value);
    }

    /// Returns the values of the prefixes that contain all of `prefix`, starting with the longest.
    pub fn covering(&self, prefix: Range) -> impl Iterator<Item = &T> {
        let (v6, first, last) = bounds(prefix);
        let wider = self.by_mask.range((v6, first ^ last)..=(v6, u128::MAX));
        wider.filter_map(move |((_, mask), values)| values.get(&(first & !mask))).flatten()
    }

    /// Returns the number of steps that a search takes.
    pub fn steps(&self) -> usize {
        4 * self.by_mask.len()
    }
}

impl<T> Default for PrefixMap<T> {
    fn default() -> Self {
        Self { by_mask: BTreeMap::new() }
    }
}
