//! The peers of maps that have only a small part of the tailnet, in blocks that their viewers share.
//!
//! Their ids are scattered, so looking up each peer costs a cache miss at every level of the state's trees. A block is
//! therefore used without any lookup until one of its peers changes.

use super::Json;
use super::peer_blocks::PeerBlock;
use super::profile::owner;
use foldhash::HashMap;
use quorumscale_policy::PolicyView;
use quorumscale_state::{NodeId, State};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The peers of one block. A changed peer, and the viewer itself, each cause one block to be compressed again.
pub const PEERS: usize = 16;
/// The cache is emptied when it has so many peers more than twice the number of nodes.
const SPARE: usize = 1024;

/// A block that is the same for all viewers.
#[derive(Debug)]
pub struct CommonBlock {
    pub ids: Vec<NodeId>,
    pub expired: Vec<NodeId>,
    pub users: Vec<u64>,
    pub block: Arc<PeerBlock>,
}

/// Blocks by their first peer.
#[derive(Debug, Default)]
pub struct SparseBlockCache {
    blocks: HashMap<NodeId, Arc<PeerBlock>>,
    common: HashMap<NodeId, CommonBlock>,
    /// Each peer with the first peer of a block that it is or was in.
    members: BTreeSet<(NodeId, NodeId)>,
    /// What the common blocks are valid for.
    basis: Option<(State, Arc<PolicyView>)>,
}

impl SparseBlockCache {
    /// Removes the common blocks that are different in `state`, which may be older than the last one.
    pub fn update(&mut self, state: &State, policy: &Arc<PolicyView>) {
        if self.members.len().max(self.blocks.len() * PEERS) > 2 * state.node_count() + SPARE {
            *self = Self::default();
        }
        if self.basis.as_ref().is_some_and(|(known, _)| known.index() == state.index()) {
            return;
        }
        match self.basis.replace((state.clone(), policy.clone())) {
            Some((old, old_policy)) if old.settings() == state.settings() && old_policy.rules() == policy.rules() => {
                let changed = old.differing_nodes(state).filter_map(|(old, new)| Some(old.or(new)?.id));
                for id in changed.chain(old_policy.moved_nodes(policy)) {
                    for (_, first) in self.members.range((id, NodeId(0))..=(id, id)) {
                        self.common.remove(first);
                    }
                }
            }
            _ => self.common.clear(),
        }
    }

    /// Returns the block of these peers, which are ascending, if it is the same for all viewers and none has changed.
    pub fn common(&self, ids: &[NodeId]) -> Option<&CommonBlock> {
        self.common.get(&ids[0]).filter(|known| known.ids == ids)
    }

    /// Returns the block with these renderings of the peers, which are by the state of the last [`Self::update`].
    pub fn insert(&mut self, ids: &[NodeId], peers: Vec<Json>) -> Arc<PeerBlock> {
        let (first, is_complete) = (ids[0], peers.len() == ids.len());
        let known = self.blocks.get(&first).filter(|block| block.is_of(&peers)).cloned();
        let block = known.unwrap_or_else(|| Arc::new(PeerBlock::new(peers)));
        self.blocks.insert(first, block.clone());
        if let Some((state, policy)) = self.basis.as_ref().filter(|_| is_complete) {
            let nodes: Vec<_> = ids.iter().filter_map(|id| state.node(*id)).collect();
            if nodes.iter().all(|node| policy.is_same_for_all(node)) {
                let expired = nodes.iter().filter(|node| node.expired).map(|node| node.id).collect();
                let users = Vec::from_iter(nodes.iter().map(|node| owner(node).0).collect::<BTreeSet<_>>());
                self.members.extend(ids.iter().map(|id| (*id, first)));
                self.common.insert(first, CommonBlock { ids: ids.into(), expired, users, block: block.clone() });
            }
        }
        block
    }
}
