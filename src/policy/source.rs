//! The addresses of one set of sources, as filters and SSH rules name them.
//!
//! A list is kept in blocks of neighbouring node ids, so that a node that comes or
//! goes costs its block and not the list.

use super::bit_set::BitSet;
use super::ranges::Range;
use imbl::OrdMap;
use quorumscale_state::NodeId;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, OnceLock};

/// Node ids whose addresses share a block.
const BLOCK: u64 = 128;

/// What hangs on one set of sources. Classes are by number.
#[derive(Clone, Debug, Default)]
pub(super) struct SourceSet {
    /// Classes whose devices are among the sources.
    pub from: Arc<BitSet>,
    /// Classes whose addresses the list has.
    pub fed_by: Arc<BitSet>,
    /// Classes that packets from here may reach.
    pub to: Arc<BitSet>,
    /// Classes whose filter or SSH rules name the list.
    pub used_by: Arc<BitSet>,
    /// Made when first asked for.
    pub list: OnceLock<Arc<SourceList>>,
    /// The list as SSH rules have it.
    pub principals: OnceLock<Arc<str>>,
}

/// A set of ranges.
#[derive(Clone, Debug)]
pub struct SourceList {
    everywhere: bool,
    /// What rules name themselves.
    fixed: Arc<BTreeSet<Range>>,
    /// Whether the list is without what one of `fixed` covers.
    merged: bool,
    fixed_part: Arc<RangeGroup>,
    /// By node id, divided.
    blocks: OrdMap<u64, Arc<RangeGroup>>,
    /// Equal for equal sets, whatever rules they come from.
    pub hash: u128,
    /// The length of the blocks' texts, with a comma for each.
    blocks_len: usize,
}

/// Some of the ranges: their JSON texts with commas between, and the sum of their hashes.
#[derive(Debug, Default)]
struct RangeGroup {
    text: String,
    hash: u128,
}

/// The block of a node.
pub(super) fn block(node: NodeId) -> u64 {
    node.0 / BLOCK
}

/// The lowest node id of a block.
pub(super) fn first_id(block: u64) -> NodeId {
    NodeId(block * BLOCK)
}

impl SourceList {
    /// With what rules name themselves, and no block.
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

    /// As [`SourceList::new`], but without what is in another one of the prefixes: so the service names the sources
    /// of a rule, where `*` is none of them.
    pub(super) fn merged(everywhere: bool, prefixes: &BTreeSet<Range>) -> Self {
        let mut outermost: Vec<Range> = Vec::new();
        // Prefixes are one in the other or apart. In their order, what is in another one comes after it, or right
        // before it where both begin with the same address.
        for prefix in prefixes {
            while outermost.pop_if(|last| prefix.covers(last)).is_some() {}
            if !outermost.last().is_some_and(|last| last.covers(prefix)) {
                outermost.push(*prefix);
            }
        }
        Self { merged: true, ..Self::new(everywhere, outermost.into_iter().collect()) }
    }

    /// Puts a block's addresses in the place of those that it had.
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

    /// Whether what rules name themselves says this range already.
    fn is_named(&self, range: &Range) -> bool {
        if !self.merged {
            return self.fixed.contains(range);
        }
        // They are apart, so it can only be in the last one that does not begin after it.
        let end = Range { first: range.first, last: IpAddr::V6(Ipv6Addr::from_bits(u128::MAX)) };
        self.fixed.range(..=end).next_back().is_some_and(|last| last.covers(range))
    }

    /// Whether nothing comes from here.
    pub(super) fn is_empty(&self) -> bool {
        !self.everywhere && self.fixed.is_empty() && self.blocks.is_empty()
    }

    /// Returns about how many bytes [`Self::write_to`] writes.
    pub fn text_len(&self) -> usize {
        if self.everywhere { "\"*\"".len() } else { self.fixed_part.text.len() + self.blocks_len }
    }

    /// Writes the inside of `SrcIPs`.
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
            // Writing to a text cannot fail.
            let _ = write!(part.text, "{comma}\"{range}\"");
            part.hash = part.hash.wrapping_add(hash(range));
        }
        part
    }
}

/// 128 bits, so that two lists which are taken for one are one.
fn hash(range: &Range) -> u128 {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, range).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    half(1) << 64 | half(2)
}
