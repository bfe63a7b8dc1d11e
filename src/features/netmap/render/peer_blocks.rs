//! Splits the peers of full maps into blocks that streams can share.

use super::Json;
use crate::meters::METERS;
use crate::splice::CompressedPart;
use crate::{frame, lock};
use bytes::Bytes;
use quorumscale_state::State;
use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock};

/// The number of consecutive IDs per block. It is large enough to compress as well as a full map, and small enough that
/// rebuilding a block after a change is cheap.
pub const IDS: u64 = 64;

/// The maximum number of cached versions per block, since viewers with different rules see different peers. If more are
/// in use at once, they are compressed again for each map.
const MAX_VERSIONS: usize = 8;

/// Blocks without nodes are evicted once the cache exceeds twice the blocks in use by this many.
const SPARE: usize = 16;

/// The maximum number of cached slices per block. One set of service hosts needs at most one slice per peer.
const MAX_SLICES: usize = 4 * IDS as usize;

/// A run of consecutive peers in a list.
#[derive(Debug)]
pub struct PeerBlock {
    peers: Vec<Json>,
    /// The encodings for the start of a list and for later positions, where a comma precedes every peer.
    first: Encodings,
    other: Encodings,
    slices: Mutex<foldhash::HashMap<Range<usize>, Arc<Self>>>,
}

/// The lazily computed encodings of a block.
#[derive(Debug, Default)]
struct Encodings {
    plain: OnceLock<Bytes>,
    compressed: OnceLock<CompressedPart>,
}

impl PeerBlock {
    /// Creates a block. `peers` must not be empty.
    pub fn new(peers: Vec<Json>) -> Self {
        Self { peers, first: Encodings::default(), other: Encodings::default(), slices: Mutex::default() }
    }

    /// Returns the number of peers.
    pub fn len(&self) -> usize {
        self.peers.len()
    }

    /// Returns a shared block with the peers at these positions, or `None` if the range is empty.
    pub fn slice(self: &Arc<Self>, range: Range<usize>) -> Option<Arc<Self>> {
        if range.is_empty() {
            return None;
        }
        if range.len() == self.len() {
            return Some(self.clone());
        }
        let mut slices = lock(&self.slices);
        if slices.len() >= MAX_SLICES {
            slices.clear();
        }
        Some(slices.entry(range.clone()).or_insert_with(|| Arc::new(Self::new(self.peers[range].into()))).clone())
    }

    /// Returns a copy without the peer at `position`, or `None` if that is the only peer.
    pub fn without(&self, position: usize) -> Option<Self> {
        (self.len() > 1).then(|| Self::new([&self.peers[..position], &self.peers[position + 1..]].concat()))
    }

    /// Returns the block's JSON.
    pub fn plain(&self, is_first: bool) -> Bytes {
        self.encodings(is_first).plain.get_or_init(|| self.json(is_first).into()).clone()
    }

    /// Returns the block's compressed JSON.
    pub fn compressed(&self, is_first: bool) -> CompressedPart {
        self.encodings(is_first).compressed.get_or_init(|| frame::compress_part(&self.json(is_first))).clone()
    }

    fn encodings(&self, is_first: bool) -> &Encodings {
        if is_first { &self.first } else { &self.other }
    }

    fn json(&self, is_first: bool) -> Vec<u8> {
        let mut json = Vec::with_capacity(self.peers.iter().map(|peer| peer.get().len() + 1).sum());
        for peer in &self.peers {
            if !(is_first && json.is_empty()) {
                json.push(b',');
            }
            json.extend_from_slice(peer.get().as_bytes());
        }
        METERS.rendered_bytes.increment(json.len() as u64);
        json
    }

    /// Returns true if the block was built from these renderings.
    pub fn is_built_from(&self, peers: &[Json]) -> bool {
        self.peers.len() == peers.len() && self.peers.iter().zip(peers).all(|(a, b)| Arc::ptr_eq(a, b))
    }
}

/// A cache of recently used blocks.
#[derive(Debug, Default)]
pub struct PeerBlockCache {
    /// The versions of each block by block number, most recently used first.
    blocks: HashMap<u64, VecDeque<Arc<PeerBlock>>>,
    /// The number of blocks that had nodes at the last eviction.
    used: usize,
}

impl PeerBlockCache {
    /// Returns the block for these peers, whose IDs divided by [`IDS`] equal `number`.
    pub fn get(&mut self, number: u64, peers: Vec<Json>) -> Arc<PeerBlock> {
        let versions = self.blocks.entry(number).or_default();
        let block = match versions.iter().position(|block| block.is_built_from(&peers)) {
            Some(0) => return versions[0].clone(),
            Some(at) => versions.remove(at).expect("the index is in bounds"),
            None => Arc::new(PeerBlock::new(peers)),
        };
        versions.truncate(MAX_VERSIONS - 1);
        versions.push_front(block.clone());
        block
    }

    /// Evicts blocks without nodes once enough have accumulated.
    pub fn sweep(&mut self, state: &State) {
        self.sweep_with(state.node_count(), || state.nodes().map(|node| node.id.0 / IDS).collect());
    }

    fn sweep_with(&mut self, nodes: usize, find_used: impl FnOnce() -> HashSet<u64>) {
        if self.blocks.len() > 2 * self.used.min(nodes) + SPARE {
            let used = find_used();
            self.blocks.retain(|number, _| used.contains(number));
            self.used = used.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(names: &[&str]) -> Vec<Json> {
        names.iter().map(super::super::to_json).collect()
    }

    #[test]
    fn reuses_block_for_same_renderings() {
        let (mut blocks, rendered) = (PeerBlockCache::default(), peers(&["a", "b"]));
        let first = blocks.get(3, rendered.clone());
        assert!(Arc::ptr_eq(&first, &blocks.get(3, rendered.clone())));
        let other = blocks.get(3, vec![rendered[0].clone(), peers(&["b2"])[0].clone()]);
        assert_eq!(other.plain(false), &br#","a","b2""#[..]);
        assert_eq!(other.plain(true), &br#""a","b2""#[..]);
        assert!(Arc::ptr_eq(&first, &blocks.get(3, rendered)));
        assert_eq!(first.compressed(true).blocks.as_ptr(), first.compressed(true).blocks.as_ptr());
    }

    #[test]
    fn blocks_of_short_lived_nodes_do_not_accumulate() {
        const LASTING: u64 = 10;
        let mut blocks = PeerBlockCache::default();
        for number in 0..500 {
            blocks.get(number, peers(&["node"]));
            blocks.sweep_with((LASTING * IDS) as usize, || (0..LASTING).chain([number]).collect());
            assert!(blocks.blocks.len() <= 2 * (LASTING as usize + 1) + SPARE, "after block {number}");
        }
        assert!((0..LASTING).all(|number| blocks.blocks.contains_key(&number)));
    }

    #[test]
    fn slices_are_shared() {
        let block = Arc::new(PeerBlock::new(peers(&["a", "b", "c"])));
        let slice = block.slice(1..3).unwrap();
        assert_eq!(slice.plain(true), &br#""b","c""#[..]);
        assert!(Arc::ptr_eq(&slice, &block.slice(1..3).unwrap()));
        assert!(Arc::ptr_eq(&block, &block.slice(0..3).unwrap()));
        assert!(block.slice(3..3).is_none());
    }

    #[test]
    fn keeps_most_recently_used_versions() {
        let (mut blocks, used) = (PeerBlockCache::default(), peers(&["used"]));
        let first = blocks.get(0, used.clone());
        for n in 0..100 {
            blocks.get(0, peers(&[&n.to_string()]));
            assert!(Arc::ptr_eq(&first, &blocks.get(0, used.clone())));
        }
        assert_eq!(blocks.blocks[&0].len(), MAX_VERSIONS);
    }
}
