//! Tracks the data that a stream has sent to its client.

use super::Json;
use super::node::NodeFields;
use super::service_routes::ServiceRoutes;
use crate::idset::IdSet;
use quorumscale_policy::{NetworkOptions, PeerVisibility, RulesId};
use quorumscale_state::{NodeId, Time};
use quorumscale_tailcfg::ControlDialPlan;
use std::collections::HashMap;
use std::hash::{BuildHasher, Hash};
use std::sync::{Arc, LazyLock};

/// The client's current view, against which changes are computed. Large parts are shared with other streams or stored
/// as fingerprints.
#[derive(Debug)]
pub struct SentState {
    /// The peers' node IDs.
    pub peers: IdSet,
    /// The peers that were sent as expired. A patch can't undo that.
    pub expired: IdSet,
    /// The peers that the client may use as exit nodes.
    pub exits: IdSet,
    /// The peers that are Funnel ingresses.
    pub ingresses: Box<[NodeId]>,
    /// The peers in other tailnets, which are not in `peers`.
    pub guests: Option<Arc<[quorumscale_policy::sharing::Guest]>>,
    /// The users whose profiles were sent. Between messages, the stream's mailbox holds this set.
    pub users: IdSet,
    /// The fingerprints of the groups in those profiles that have any.
    pub groups: std::collections::BTreeMap<u64, u64>,
    /// The client's own node.
    pub own: NodeFields,
    /// The result of [`super::node::own_fingerprint`].
    pub own_fingerprint: u64,
    /// The rules that determined the visible peers.
    pub rules: RulesId,
    /// The policy's relays and DNS records.
    pub options: Arc<NetworkOptions>,
    pub tagged_peer: TaggedPeer,
    /// The fingerprint of the packet filter.
    pub filter: u64,
    pub ssh: Arc<str>,
    pub recorders: super::Recorders,
    pub derp_map: Json,
    pub dial_plan: Option<ControlDialPlan>,
    pub avoids_own_relay: bool,
    pub dns: u64,
    /// The fingerprint of the display messages, or 0 if there are none.
    pub messages: u64,
    /// When the display messages or the SSH rules will next change even if the state doesn't.
    pub messages_due: Option<Time>,
    /// The fingerprints of viewer-specific peer details, for the peers that have any.
    pub visibilities: HashMap<u64, u64>,
    /// The regional routers from which the peers' routes were derived.
    pub regional_routers: Arc<quorumscale_policy::regional::RegionalRouters>,
    /// `None` if the client may not use any service.
    pub services: Option<Box<ServiceRoutes>>,
}

/// Evidence that a client's map still has the profile of tagged nodes. Searching the peers for one would take too long.
#[derive(Clone, Copy, Debug, Default)]
pub enum TaggedPeer {
    /// No peer was removed since the full map, so the client has every profile that was sent.
    #[default]
    NotNeeded,
    Unknown,
    /// The client has the profile while it has this peer.
    Known(NodeId),
}

impl TaggedPeer {
    /// Records that a peer which may have been tagged was removed or now belongs to a user.
    pub fn forget(&mut self, id: NodeId) {
        if !matches!(self, Self::Known(known) if *known != id) {
            *self = Self::Unknown;
        }
    }
}

impl SentState {
    /// Returns true if the client's node was deleted, or another machine has replaced it.
    pub(super) fn has_lost_node(&self, state: &quorumscale_state::State) -> bool {
        state.node(self.own.node.id).is_none_or(|node| node.machine_key != self.own.node.machine_key)
    }

    /// Returns true if the display messages are due to be rendered again.
    pub fn are_messages_due(&self) -> bool {
        self.messages_due.is_some_and(|due| due <= Time::cluster_now())
    }

    /// Returns the fingerprint of a peer's viewer-specific details, or 0 if it has none.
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

/// Hashes a peer's viewer-specific details. Returns 0 if it has none.
pub fn visibility_fingerprint(visibility: &PeerVisibility) -> u64 {
    if *visibility == PeerVisibility::default() {
        return 0;
    }
    fingerprint(visibility).max(1)
}

/// Hashes a value. The result is meaningful only within this process.
pub fn fingerprint(value: impl Hash) -> u64 {
    static HASHER: LazyLock<foldhash::quality::RandomState> = LazyLock::new(Default::default);
    HASHER.hash_one(value)
}

/// Compares two strings, with a fast path if they share an allocation.
pub fn same(a: &Arc<str>, b: &Arc<str>) -> bool {
    Arc::ptr_eq(a, b) || a == b
}
