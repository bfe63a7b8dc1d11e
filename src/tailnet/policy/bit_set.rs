//! Sets of small numbers.

/// A set of small numbers that grows as needed.
///
/// Numbers are never removed, so the last word is never zero and equal sets have equal words. Classes rely on this when
/// they use a set as a map key, and comparisons break ties by the order of the words. `fixedbitset` differs: its
/// equality, order and hash include the capacity.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct BitSet(Vec<u64>);

impl BitSet {
    pub fn set(&mut self, number: usize) {
        let word = number / 64;
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        self.0[word] |= 1 << (number % 64);
    }

    pub fn has(&self, number: usize) -> bool {
        self.0.get(number / 64).is_some_and(|word| word >> (number % 64) & 1 == 1)
    }

    /// Returns the lowest number that is not in the set.
    pub fn first_missing(&self) -> usize {
        let full = self.0.iter().take_while(|word| **word == u64::MAX).count();
        full * 64 + self.0.get(full).map_or(0, |word| word.trailing_ones() as usize)
    }

    /// Returns whether the two sets intersect.
    pub fn intersects(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).any(|(a, b)| a & b != 0)
    }

    /// Returns whether this set is a subset of `other`.
    pub fn is_within(&self, other: &Self) -> bool {
        let words = self.0.iter().enumerate();
        words.into_iter().all(|(index, word)| word & !other.0.get(index).copied().unwrap_or_default() == 0)
    }

    /// Returns the number of elements.
    pub fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Returns the memory that the set uses.
    pub fn bytes(&self) -> usize {
        size_of_val(self.0.as_slice())
    }

    /// Adds all numbers of the other set.
    pub fn add(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        self.0.iter_mut().zip(&other.0).for_each(|(a, b)| *a |= b);
    }

    /// Adds the numbers that are in exactly one of two sets.
    pub fn add_difference(&mut self, a: &Self, b: &Self) {
        let word = |set: &Self, index: usize| set.0.get(index).copied().unwrap_or_default();
        let mut words: Vec<u64> = (0..a.0.len().max(b.0.len())).map(|index| word(a, index) ^ word(b, index)).collect();
        while words.pop_if(|word| *word == 0).is_some() {}
        self.add(&Self(words));
    }

    /// Iterates over the elements in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        elements(self.0.iter().copied())
    }

    /// Iterates over the elements that `other` has too.
    pub fn intersection<'s>(&'s self, other: &'s Self) -> impl Iterator<Item = usize> + 's {
        elements(self.0.iter().zip(&other.0).map(|(a, b)| a & b))
    }

    /// Iterates over the elements that `other` lacks.
    pub fn difference<'s>(&'s self, other: &'s Self) -> impl Iterator<Item = usize> + 's {
        elements(self.0.iter().zip(other.0.iter().chain(std::iter::repeat(&0))).map(|(a, b)| a & !b))
    }
}

fn elements(words: impl Iterator<Item = u64>) -> impl Iterator<Item = usize> {
    words.enumerate().filter(|(_, word)| *word != 0).flat_map(|(index, mut rest)| {
        std::iter::from_fn(move || {
            let bit = rest.trailing_zeros() as usize;
            rest &= rest.wrapping_sub(1);
            (bit < 64).then_some(index * 64 + bit)
        })
    })
}

impl FromIterator<usize> for BitSet {
    fn from_iter<I: IntoIterator<Item = usize>>(numbers: I) -> Self {
        let mut bits = Self::default();
        numbers.into_iter().for_each(|number| bits.set(number));
        bits
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    proptest::proptest! {
        #[test]
        fn matches_set(a in proptest::collection::btree_set(0usize..200, 0..20),
                       b in proptest::collection::btree_set(0usize..200, 0..20)) {
            let (x, y): (BitSet, BitSet) = (a.iter().copied().collect(), b.iter().copied().collect());
            assert!(x.iter().eq(a.iter().copied()));
            assert_eq!(x.intersects(&y), !a.is_disjoint(&b));
            assert_eq!(x.is_within(&y), a.is_subset(&b));
            assert!(x.intersection(&y).eq(a.intersection(&b).copied()));
            assert!(x.difference(&y).eq(a.difference(&b).copied()));
            assert_eq!(x.len(), a.len());
            assert_eq!(x == y, a == b);
            let mut both = x.clone();
            both.add(&y);
            assert!(both.iter().eq(a.union(&b).copied().collect::<BTreeSet<_>>()));
            let mut difference = BitSet::default();
            difference.add_difference(&x, &y);
            assert_eq!(difference, (&a ^ &b).into_iter().collect());
            assert!((0..210).all(|n| x.has(n) == a.contains(&n)));
        }
    }
}
