//! Builds shared peer blocks for maps that contain only a small part of the tailnet.
//!
//! The peers' IDs are scattered, so each lookup causes a cache miss at every level of the state's trees. A block is
//! therefore reused without any lookups until one of its peers changes.

use super::peer_blocks::PeerBlock;
use super::profile::owner;
use super::{Json, SentState};
use foldhash::HashMap;
use quorumscale_policy::PolicyView;
use quorumscale_state::{NodeId, State, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of peers per block. Each changed peer, and the viewer itself, forces one block to be compressed again.
pub const PEERS: usize = 16;
/// The cache is cleared once it exceeds twice the node count by this many peers.
const SPARE: usize = 1024;

/// A block that is the same for all viewers.
#[derive(Debug)]
pub struct CommonBlock {
    ids: Vec<NodeId>,
    /// The owner of each node in `ids`.
    owners: Vec<UserId>,
    expired: Vec<NodeId>,
    block: Arc<PeerBlock>,
}

impl CommonBlock {
    /// Returns the block without the viewer, or `None` if that leaves it empty. Records its peers in `sent`.
    pub fn for_viewer(&self, viewer: NodeId, sent: &mut SentState) -> Option<Arc<PeerBlock>> {
        for (id, owner) in self.ids.iter().zip(&self.owners).filter(|(id, _)| **id != viewer) {
            sent.peers.insert(id.0);
            sent.users.insert(owner.0);
        }
        for id in self.expired.iter().filter(|id| **id != viewer) {
            sent.expired.insert(id.0);
        }
        match self.ids.binary_search(&viewer) {
            Ok(position) => self.block.without(position).map(Arc::new),
            Err(_) => Some(self.block.clone()),
        }
    }
}

/// A cache of blocks, keyed by their first peer.
#[derive(Debug, Default)]
pub struct SparseBlockCache {
    blocks: HashMap<NodeId, Arc<PeerBlock>>,
    common: HashMap<NodeId, CommonBlock>,
    /// Maps each peer to the first peer of every block that it is or was in.
    members: BTreeSet<(NodeId, NodeId)>,
    /// The state and policy for which the common blocks are valid.
    basis: Option<(State, Arc<PolicyView>)>,
}

impl SparseBlockCache {
    /// Evicts the common blocks that differ in `state`, which may be older than the previous one.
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

    /// Returns the cached block for these sorted peers, if it is the same for all viewers and still current.
    pub fn common(&self, ids: &[NodeId]) -> Option<&CommonBlock> {
        self.common.get(&ids[0]).filter(|known| known.ids == ids)
    }

    /// Returns the block for these renderings, which must come from the state passed to the last [`Self::update`].
    pub fn insert(&mut self, ids: &[NodeId], peers: Vec<Json>) -> Arc<PeerBlock> {
        let (first, is_complete) = (ids[0], peers.len() == ids.len());
        let known = self.blocks.get(&first).filter(|block| block.is_built_from(&peers)).cloned();
        let block = known.unwrap_or_else(|| Arc::new(PeerBlock::new(peers)));
        self.blocks.insert(first, block.clone());
        if let Some((state, policy)) = self.basis.as_ref().filter(|_| is_complete) {
            let nodes: Vec<_> = ids.iter().filter_map(|id| state.node(*id)).collect();
            if nodes.iter().all(|node| policy.is_same_for_all(node)) {
                let expired = nodes.iter().filter(|node| node.expired).map(|node| node.id).collect();
                let owners = nodes.iter().map(|node| owner(node)).collect();
                self.members.extend(ids.iter().map(|id| (*id, first)));
                self.common.insert(first, CommonBlock { ids: ids.into(), owners, expired, block: block.clone() });
            }
        }
        block
    }
}
