//! The few selectors that one part of a rule refers to.

use super::bit_set::BitSet;
use std::sync::Arc;

/// Selector numbers in ascending order. A [`BitSet`] for each destination would grow with the number of selectors in
/// the whole policy, which makes memory quadratic. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SelectorSet(Arc<[usize]>);

impl SelectorSet {
    /// Returns true if any of the selectors matches a node with these bits.
    pub fn intersects(&self, bits: &BitSet) -> bool {
        self.iter().any(|selector| bits.has(selector))
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        self.0.iter().copied()
    }
}

impl FromIterator<usize> for SelectorSet {
    fn from_iter<I: IntoIterator<Item = usize>>(selectors: I) -> Self {
        let mut selectors = Vec::from_iter(selectors);
        selectors.sort_unstable();
        selectors.dedup();
        Self(selectors.into())
    }
}
