//! The parts of a message and their JSON encoding. [`MessageDraft`](super::MessageDraft) adds the parts shared between
//! streams.

use super::peer_blocks::PeerBlock;
use super::service_routes::RenderedPeer;
use super::shared_list::Object;
use super::{Json, filter_json};
use quorumscale_policy::PacketFilter;
use quorumscale_state::Time;
use quorumscale_tailcfg::tka::TkaInfo;
use quorumscale_tailcfg::{ClientVersion, ControlDialPlan, Debug, DisplayMessage, MapResponse, UserProfile};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The parts of a message. Empty parts are omitted, which clients interpret as unchanged.
#[derive(Debug, Default)]
pub struct Message {
    pub node: Option<Object>,
    pub derp_map: Option<Json>,
    pub changed: Vec<Json>,
    /// The changed peers that precede those in `changed`, if any of them is compressed once for many streams.
    pub changed_blocks: Vec<Arc<PeerBlock>>,
    pub removed: Vec<u64>,
    pub patches: Vec<Json>,
    pub dns: Option<Object>,
    pub filter: Option<PacketFilter>,
    pub profiles: Vec<UserProfile>,
    pub ssh: Option<Json>,
    pub dial_plan: Option<ControlDialPlan>,
    pub display_messages: Option<BTreeMap<&'static str, Option<DisplayMessage>>>,
    pub health: Option<Vec<String>>,
    pub client_version: Option<ClientVersion>,
    /// Set only in full maps.
    pub constants: Option<Constants>,
    /// Set only in full maps. Changes are announced in messages of their own.
    pub tailnet_lock: Option<TkaInfo>,
    /// True if one of the client's exit nodes was added, removed or expired, so that it has to select one again. Not
    /// sent.
    pub exits_changed: bool,
    /// True if a new peer's owner may be missing from the client's map, although the profile was sent. Not sent.
    pub owner_returned: bool,
    /// True if a peer in another tailnet was removed, along with its DNS route. Not sent.
    pub guests_changed: bool,
}

/// The settings that are sent only in full maps.
#[derive(Clone, Debug)]
pub struct Constants {
    pub domain: String,
    pub logtail: bool,
}

impl Message {
    /// Returns true if there is nothing to send.
    pub fn is_empty(&self) -> bool {
        let Self {
            node, derp_map, changed, removed, patches, dns, filter, profiles, ssh, dial_plan, constants, ..
        } = self;
        node.is_none()
            && derp_map.is_none()
            && changed.is_empty()
            && self.changed_blocks.is_empty()
            && removed.is_empty()
            && patches.is_empty()
            && dns.is_none()
            && filter.is_none()
            && profiles.is_empty()
            && ssh.is_none()
            && dial_plan.is_none()
            && self.display_messages.is_none()
            && self.health.is_none()
            && constants.is_none()
    }

    pub fn add_changed(&mut self, peer: RenderedPeer) {
        match peer {
            RenderedPeer::Small(json) => self.changed.push(json),
            RenderedPeer::Shared(block) => {
                let earlier = Some(std::mem::take(&mut self.changed)).filter(|peers| !peers.is_empty());
                self.changed_blocks
                    .extend(earlier.map(|peers| Arc::new(PeerBlock::new(peers))).into_iter().chain([block]));
            }
        }
    }

    /// Returns all changed peers in blocks, or nothing if none of them is shared.
    pub fn shared_changed(&self) -> Vec<Arc<PeerBlock>> {
        let has_rest = !self.changed_blocks.is_empty() && !self.changed.is_empty();
        let rest = has_rest.then(|| Arc::new(PeerBlock::new(self.changed.clone())));
        self.changed_blocks.iter().cloned().chain(rest).collect()
    }

    /// Returns the filter if it has long lists of sources.
    pub fn large_filter(&self) -> Option<&PacketFilter> {
        self.filter.as_ref().filter(|filter| !filter.lists.is_empty())
    }

    /// Returns true if the message has parts that are compressed once for all streams.
    pub fn has_shared_parts(&self) -> bool {
        self.large_filter().is_some()
            || !self.changed_blocks.is_empty()
            || self.node.iter().chain(&self.dns).any(|object| object.whole().is_none())
    }

    /// Encodes the message as JSON, omitting the fields with [shared parts](Self::has_shared_parts).
    pub fn encode(&self, time: Option<Time>) -> Vec<u8> {
        let filter =
            self.filter.as_ref().filter(|filter| filter.lists.is_empty()).map(|filter| filter_json(&filter.json));
        let response = MapResponse {
            control_time: time.map(Time::to_jiff),
            node: self.node.as_ref().and_then(Object::whole),
            derp_map: self.derp_map.as_deref(),
            peers_changed: if self.changed_blocks.is_empty() { refs(&self.changed) } else { Vec::new() },
            peers_removed: &self.removed,
            peers_changed_patch: refs(&self.patches),
            dns_config: self.dns.as_ref().and_then(Object::whole),
            domain: self.constants.as_ref().map_or("", |c| &c.domain),
            collect_services: self.constants.as_ref().map(|_| false),
            packet_filters: filter.map(|rules| BTreeMap::from([("base", rules)])).unwrap_or_default(),
            user_profiles: &self.profiles,
            ssh_policy: self.ssh.as_deref(),
            debug: self.constants.as_ref().filter(|c| !c.logtail).map(|_| Debug { disable_log_tail: true }),
            control_dial_plan: self.dial_plan.as_ref(),
            display_messages: self.display_messages.as_ref(),
            health: self.health.as_deref(),
            client_version: self.client_version.as_ref(),
            tka_info: self.tailnet_lock.as_ref(),
        };
        serde_json::to_vec(&response).expect("all keys are strings")
    }
}

fn refs(parts: &[Json]) -> Vec<&RawValue> {
    parts.iter().map(|part| &**part).collect()
}
