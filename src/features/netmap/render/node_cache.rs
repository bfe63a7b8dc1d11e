//! Caches each node's JSON for all streams on this replica.

use super::Json;
use super::node::{self, NodeFields};
use super::patch::{Patch, patch};
use foldhash::HashMap;
use ipnet::IpNet;
use quorumscale_policy::PeerVisibility;
use quorumscale_state::{Node, NodeChange, NodeId, State};
use std::sync::Arc;

/// Deleted nodes are evicted once the cache exceeds twice the node count by this many entries. Streams that render an
/// older state can add them back.
const SPARE: usize = 64;
/// The maximum number of cached renderings per node. Most nodes look the same to every viewer, but a router needs one
/// rendering per kind of viewer.
const MAX_RENDERINGS: usize = 16;

/// The renderings of each node, valid until its fields change.
#[derive(Debug, Default)]
pub struct NodeCache {
    entries: HashMap<NodeId, Entry>,
}

/// The renderings of a node with their viewer-specific inputs, oldest first.
type Renderings<K> = Vec<(K, Option<Json>)>;

#[derive(Debug)]
struct Entry {
    /// The index of the state that the fields were last compared with.
    index: u64,
    fields: NodeFields,
    peer: Renderings<PeerVisibility>,
    /// The renderings with the addresses of services. A host of many services looks different to almost every viewer,
    /// so these are kept apart from the renderings that blocks are built from.
    with_services: Renderings<(PeerVisibility, Vec<IpNet>)>,
    /// The patches by kind of change. There are only a few kinds.
    patches: Vec<(NodeChange, Patch)>,
}

impl NodeCache {
    /// Returns a node as its peers see it, or `None` if clients would reject its name.
    pub fn peer(&mut self, state: &State, node: &Arc<Node>, visibility: PeerVisibility) -> Option<Json> {
        let Entry { fields, peer, .. } = self.entry(state, node);
        cached(peer, visibility, |visibility| node::peer(fields, visibility, &[]))
    }

    /// Like [`Self::peer`], for a viewer that reaches these service addresses through the node.
    pub fn peer_with_services(
        &mut self,
        state: &State,
        node: &Arc<Node>,
        visibility: PeerVisibility,
        addresses: Vec<IpNet>,
    ) -> Option<Json> {
        if addresses.is_empty() {
            return self.peer(state, node, visibility);
        }
        let Entry { fields, with_services, .. } = self.entry(state, node);
        cached(with_services, (visibility, addresses), |(visibility, addresses)| {
            node::peer(fields, visibility, addresses)
        })
    }

    /// Returns the patch for a change, for peers that already have the node.
    pub fn patch(&mut self, state: &State, node: &Arc<Node>, change: NodeChange) -> &Patch {
        let Entry { fields, patches, .. } = self.entry(state, node);
        let at = patches.iter().position(|(kind, _)| *kind == change).unwrap_or_else(|| {
            patches.push((change, patch(fields, change)));
            patches.len() - 1
        });
        &patches[at].1
    }

    /// Returns true if the cache's capacity far exceeds the node count.
    pub fn is_oversized(&self, state: &State) -> bool {
        self.entries.capacity() > 4 * (state.node_count() + SPARE)
    }

    fn entry(&mut self, state: &State, node: &Arc<Node>) -> &mut Entry {
        if self.entries.len() > 2 * state.node_count() + SPARE {
            self.entries.retain(|id, _| state.node(*id).is_some());
        }
        let fresh = || Entry {
            index: state.index(),
            fields: NodeFields::new(state, node),
            // Most nodes look the same to every viewer.
            peer: Vec::with_capacity(1),
            with_services: Vec::new(),
            patches: Vec::new(),
        };
        let entry = self.entries.entry(node.id).or_insert_with(fresh);
        if entry.index != state.index() {
            if entry.fields.is_current_for(state, node) {
                entry.index = state.index();
            } else {
                *entry = fresh();
            }
        }
        entry
    }
}

fn cached<K: PartialEq>(known: &mut Renderings<K>, key: K, render: impl FnOnce(&K) -> Option<Json>) -> Option<Json> {
    if let Some((_, json)) = known.iter().find(|(other, _)| *other == key) {
        return json.clone();
    }
    let json = render(&key);
    if known.len() == MAX_RENDERINGS {
        known.remove(0);
    }
    known.push((key, json.clone()));
    json
}
