//! Each node's JSON, rendered once for all streams of this replica.

use super::Json;
use super::node::{self, NodeFields};
use super::patch::{Patch, patch};
use foldhash::HashMap;
use quorumscale_policy::PeerVisibility;
use quorumscale_state::{Node, NodeChange, NodeId, State};
use std::sync::Arc;

/// Entries of deleted nodes are removed when there are so many entries more than twice the number of nodes. Streams
/// that render an older state add deleted nodes again.
const SPARE: usize = 64;
/// How many renderings of one node are kept. Most viewers see the same of a node; of a router, there is one rendering
/// for each kind of viewer.
const MAX_RENDERINGS: usize = 16;

/// What was rendered of each node, until its fields change.
#[derive(Debug, Default)]
pub struct NodeCache {
    entries: HashMap<NodeId, Entry>,
}

#[derive(Debug)]
struct Entry {
    /// The index of the state that the fields were last compared with.
    index: u64,
    fields: NodeFields,
    /// By what viewers see of it, the oldest first.
    peer: Vec<(PeerVisibility, Option<Json>)>,
    /// By kind of change: a few.
    patches: Vec<(NodeChange, Patch)>,
}

impl NodeCache {
    /// The node for its peers; `None`: clients do not accept its name.
    pub fn peer(&mut self, state: &State, node: &Arc<Node>, visibility: PeerVisibility) -> Option<Json> {
        let entry = self.entry(state, node);
        if let Some((_, json)) = entry.peer.iter().find(|(known, _)| *known == visibility) {
            return json.clone();
        }
        let json = node::peer(&entry.fields, &visibility);
        if entry.peer.len() == MAX_RENDERINGS {
            entry.peer.remove(0);
        }
        entry.peer.push((visibility, json.clone()));
        json
    }

    /// A change of the node, for peers that have it.
    pub fn patch(&mut self, state: &State, node: &Arc<Node>, what: NodeChange) -> &Patch {
        let Entry { fields, patches, .. } = self.entry(state, node);
        let at = patches.iter().position(|(kind, _)| *kind == what).unwrap_or_else(|| {
            patches.push((what, patch(fields, what)));
            patches.len() - 1
        });
        &patches[at].1
    }

    fn entry(&mut self, state: &State, node: &Arc<Node>) -> &mut Entry {
        if self.entries.len() > 2 * state.node_count() + SPARE {
            self.entries.retain(|id, _| state.node(*id).is_some());
        }
        let fresh = || Entry {
            index: state.index(),
            fields: NodeFields::new(state, node),
            // Most viewers see the same.
            peer: Vec::with_capacity(1),
            patches: Vec::new(),
        };
        let entry = self.entries.entry(node.id).or_insert_with(fresh);
        if entry.index != state.index() {
            if entry.fields.are_of(state, node) {
                entry.index = state.index();
            } else {
                *entry = fresh();
            }
        }
        entry
    }
}
