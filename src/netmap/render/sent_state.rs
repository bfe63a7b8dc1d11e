//! What one stream has sent its client so far.

use super::Json;
use super::node::NodeFields;
use crate::idset::IdSet;
use quorumscale_policy::PeerVisibility;
use quorumscale_policy::RulesId;
use quorumscale_state::Time;
use quorumscale_tailcfg::ControlDialPlan;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// What the client has, to find what changed for it. Large parts are shared with other streams, or kept as
/// fingerprints.
#[derive(Debug)]
pub struct SentState {
    /// Peers, by node id.
    pub peers: IdSet,
    /// Those of them that were sent as expired, which no patch can change.
    pub expired: IdSet,
    /// Those of them that it may use as exit nodes.
    pub exits: IdSet,
    /// Owners whose profile it has.
    pub users: IdSet,
    /// The client's own node.
    pub own: NodeFields,
    /// By [`super::node::own_fingerprint`].
    pub own_fingerprint: u64,
    /// The rules that decided which peers it sees.
    pub rules: RulesId,
    /// The fingerprint of its packet filter.
    pub filter: u64,
    pub ssh: Arc<str>,
    pub derp_map: Json,
    pub dial_plan: Option<ControlDialPlan>,
    pub dns: u64,
    /// The fingerprint of the messages for its user; 0: none.
    pub messages: u64,
    /// When these change without a change of the state.
    pub messages_due: Option<Time>,
    /// The fingerprints of what it sees of peers, where not all viewers see the same.
    pub visibilities: HashMap<u64, u64>,
}

impl SentState {
    /// Returns whether the messages for the client's user have to be rendered again by now.
    pub fn are_messages_due(&self) -> bool {
        self.messages_due.is_some_and(|due| due <= Time::now())
    }

    /// The fingerprint of what it sees of a peer; 0: what all viewers see.
    pub fn visibility(&self, id: u64) -> u64 {
        self.visibilities.get(&id).copied().unwrap_or_default()
    }

    pub fn set_visibility(&mut self, id: u64, fingerprint: u64) {
        match fingerprint {
            0 => self.visibilities.remove(&id),
            other => self.visibilities.insert(id, other),
        };
    }
}

/// A number that differs where what viewers see of a peer differs; 0: what all viewers see.
pub fn visibility_fingerprint(visibility: &PeerVisibility) -> u64 {
    if *visibility == PeerVisibility::default() {
        return 0;
    }
    let mut hasher = DefaultHasher::new();
    visibility.hash(&mut hasher);
    hasher.finish().max(1)
}

/// A hash that stands for a value within this process.
pub fn fingerprint(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Whether two texts are equal. This is fast if they are shared.
pub fn same(a: &Arc<str>, b: &Arc<str>) -> bool {
    Arc::ptr_eq(a, b) || a == b
}
