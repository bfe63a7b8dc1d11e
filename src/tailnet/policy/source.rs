//! The address list of a source set, as it appears in packet filters and SSH rules.
//!
//! A list is stored in blocks of consecutive node IDs, so adding or removing a node rebuilds only one block.

use super::bit_set::BitSet;
use super::ranges::{EVERYWHERE, Range};
use imbl::OrdMap;
use quorumscale_state::NodeId;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, OnceLock};

/// The number of node IDs per block.
const BLOCK: u64 = 128;

/// The classes and cached lists that belong to a source set. The bit sets hold class numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct SourceSet {
    /// The classes whose nodes are among the sources.
    pub from: Arc<BitSet>,
    /// The classes whose addresses are in the list.
    pub listed_classes: Arc<BitSet>,
    /// The classes that these sources may reach.
    pub to: Arc<BitSet>,
    /// The classes whose packet filter or SSH rules contain the list.
    pub used_by: Arc<BitSet>,
    /// Computed on first use.
    pub list: OnceLock<Arc<SourceList>>,
    /// The addresses as SSH principals: once for each node, and once for each tag. Computed on first use.
    pub principals: [OnceLock<Arc<[IpAddr]>>; 2],
}

/// The source address ranges of a rule.
#[derive(Clone, Debug)]
pub struct SourceList {
    everywhere: bool,
    /// The ranges that the rule names explicitly.
    fixed: Arc<BTreeSet<Range>>,
    /// Whether the list omits ranges that are covered by a range in `fixed`.
    merged: bool,
    fixed_part: Arc<RangeGroup>,
    /// The node addresses, keyed by block number.
    blocks: OrdMap<u64, Arc<RangeGroup>>,
    /// A hash that is equal for equal sets, even if they come from different rules.
    pub hash: u128,
    /// The total length of the blocks' JSON, including one comma per block.
    blocks_len: usize,
}

/// A group of ranges, stored as comma-separated JSON strings and the sum of their hashes.
#[derive(Debug, Default)]
struct RangeGroup {
    text: String,
    hash: u128,
}

/// Returns the number of the block that contains a node.
pub(super) fn block(node: NodeId) -> u64 {
    node.0 / BLOCK
}

/// Returns the lowest node ID in a block.
pub(super) fn first_id(block: u64) -> NodeId {
    NodeId(block * BLOCK)
}

impl SourceList {
    /// Creates a list with the given explicit ranges and no node addresses.
    pub(super) fn new(everywhere: bool, fixed: BTreeSet<Range>) -> Self {
        let fixed_part = Arc::new(RangeGroup::of(fixed.iter()));
        let hash = fixed_part.hash.wrapping_add(u128::from(everywhere));
        Self {
            everywhere,
            fixed: Arc::new(fixed),
            merged: false,
            fixed_part,
            blocks: OrdMap::new(),
            hash,
            blocks_len: 0,
        }
    }

    /// Like [`SourceList::new`], but omits ranges that another prefix covers. Tailscale does this for rules
    /// that do not have `*` as a source.
    pub(super) fn merged(everywhere: bool, prefixes: &BTreeSet<Range>) -> Self {
        let mut outermost: Vec<Range> = Vec::new();
        // Two prefixes are either nested or disjoint. In sorted order, a nested prefix follows the one that covers it,
        // or comes directly before it if both start at the same address.
        for prefix in prefixes {
            while outermost.pop_if(|last| prefix.covers(last)).is_some() {}
            if !outermost.last().is_some_and(|last| last.covers(prefix)) {
                outermost.push(*prefix);
            }
        }
        Self { merged: true, ..Self::new(everywhere, outermost.into_iter().collect()) }
    }

    /// Replaces the addresses in a block.
    pub(super) fn set_block(&mut self, block: u64, ranges: impl Iterator<Item = Range>) {
        let ranges: BTreeSet<Range> = ranges.filter(|range| !self.is_named(range)).collect();
        if let Some(old) = self.blocks.remove(&block) {
            self.hash = self.hash.wrapping_sub(old.hash);
            self.blocks_len -= old.text.len() + 1;
        }
        if !ranges.is_empty() {
            let part = RangeGroup::of(ranges.iter());
            self.hash = self.hash.wrapping_add(part.hash);
            self.blocks_len += part.text.len() + 1;
            self.blocks.insert(block, Arc::new(part));
        }
    }

    /// Returns a list without the `excluded` addresses, which must not belong to nodes in the policy's tailnet.
    pub(super) fn without(self: Arc<Self>, excluded: &[IpAddr]) -> Arc<Self> {
        if !excluded.iter().any(|ip| self.everywhere || self.fixed.iter().any(|range| range.contains(*ip))) {
            return self;
        }
        let subtract = |ranges: BTreeSet<Range>| {
            excluded.iter().fold(ranges, |ranges, ip| ranges.into_iter().flat_map(|range| range.without(*ip)).collect())
        };
        if self.everywhere {
            return Arc::new(Self::new(false, subtract(EVERYWHERE.into())));
        }
        let fixed = Self::new(false, subtract(BTreeSet::clone(&self.fixed)));
        let hash = self.hash.wrapping_sub(self.fixed_part.hash).wrapping_add(fixed.hash);
        Arc::new(Self { blocks: self.blocks.clone(), blocks_len: self.blocks_len, hash, ..fixed })
    }

    /// Returns whether the explicit ranges already include this range.
    fn is_named(&self, range: &Range) -> bool {
        if !self.merged {
            return self.fixed.contains(range);
        }
        // The ranges are disjoint, so only the last one that starts at or before `range` can cover it.
        let end = Range { first: range.first, last: IpAddr::V6(Ipv6Addr::from_bits(u128::MAX)) };
        self.fixed.range(..=end).next_back().is_some_and(|last| last.covers(range))
    }

    /// Returns whether the list matches no addresses.
    pub(super) fn is_empty(&self) -> bool {
        !self.everywhere && self.fixed.is_empty() && self.blocks.is_empty()
    }

    /// Estimates the number of bytes that [`Self::write_to`] writes.
    pub fn text_len(&self) -> usize {
        if self.everywhere { "\"*\"".len() } else { self.fixed_part.text.len() + self.blocks_len }
    }

    /// Writes the elements of the `SrcIPs` array.
    pub fn write_to(&self, text: &mut String) {
        if self.everywhere {
            return text.push_str("\"*\"");
        }
        let parts = std::iter::once(&self.fixed_part).chain(self.blocks.values());
        let mut comma = "";
        for part in parts.filter(|part| !part.text.is_empty()) {
            text.push_str(comma);
            text.push_str(&part.text);
            comma = ",";
        }
    }
}

impl RangeGroup {
    fn of<'r>(ranges: impl Iterator<Item = &'r Range>) -> Self {
        use std::fmt::Write;
        let mut part = Self::default();
        for range in ranges {
            let comma = if part.text.is_empty() { "" } else { "," };
            // Writing to a `String` cannot fail.
            let _ = write!(part.text, "{comma}\"{range}\"");
            part.hash = part.hash.wrapping_add(hash(range));
        }
        part
    }
}

/// Hashes a range to 128 bits, so that lists with equal hashes can safely be treated as equal.
fn hash(range: &Range) -> u128 {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, range).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    half(1) << 64 | half(2)
}
