//! Adds the nodes of other tailnets to maps (docs/contributing/protocol.md, "Shared nodes"). They are tracked apart from
//! the other peers, because neither the state nor the policy of the viewer's tailnet has them.

use super::message::Message;
use super::peer_blocks::PeerBlock;
use super::sent_state::SentState;
use super::{Json, RenderContext, to_json};
use ipnet::IpNet;
use quorumscale_policy::sharing::Guest;
use quorumscale_tailcfg::{PeerHostinfo, ShownHostinfo, UserProfile, WireguardFields, plain};
use std::sync::Arc;

impl RenderContext<'_> {
    pub(super) fn guests(&self) -> &[Guest] {
        self.guests.as_deref().unwrap_or_default()
    }
}

/// Adds the guests to a full map, keeping the peers sorted by ID.
pub(super) fn add_all(context: &RenderContext, blocks: &mut Vec<Arc<PeerBlock>>, message: &mut Message) {
    // Each tailnet has its own range of IDs.
    let (below, above) = context.guests().split_at(context.guests().partition_point(|it| it.id() < context.viewer.id));
    let block =
        |guests: &[Guest]| (!guests.is_empty()).then(|| Arc::new(PeerBlock::new(guests.iter().map(render).collect())));
    blocks.splice(0..0, block(below));
    blocks.extend(block(above));
    context.guests().iter().for_each(|guest| add_profile(guest, message));
}

/// Adds the guests that changed. The packet filter must be in the same message, or `*` would briefly match a new guest.
pub(super) fn add_changes(context: &RenderContext, sent: &mut SentState, message: &mut Message) {
    if sent.guests == context.guests {
        return;
    }
    let known = std::mem::replace(&mut sent.guests, context.guests.clone()).unwrap_or_default();
    let find = |guests: &'_ [Guest], guest: &Guest| guests.binary_search_by_key(&guest.id(), Guest::id).ok();
    for gone in known.iter().filter(|guest| find(context.guests(), guest).is_none()) {
        message.removed.push(gone.id().0);
        message.exits_changed |= gone.is_exit_node();
        message.guests_changed = true;
    }
    for guest in context.guests() {
        let before = find(&known, guest).map(|position| &known[position]);
        if before == Some(guest) {
            continue;
        }
        message.changed.push(render(guest));
        message.exits_changed |= before.is_some_and(Guest::is_exit_node) != guest.is_exit_node();
        let identity = |guest: &Guest| (guest.peer.name.clone(), profile(guest), guest.outbound.is_empty());
        if before.map(identity) != Some(identity(guest)) {
            add_profile(guest, message);
        }
    }
    let filter = context.filter_fingerprint();
    if std::mem::replace(&mut sent.filter, filter) != filter {
        message.filter = Some(context.filter());
    }
}

fn profile(guest: &Guest) -> UserProfile {
    let name = plain(&guest.peer.login_name);
    UserProfile { id: guest.peer.user.0, login_name: name.clone(), display_name: name, ..UserProfile::default() }
}

fn add_profile(guest: &Guest, message: &mut Message) {
    if message.profiles.iter().all(|profile| profile.id != guest.peer.user.0) {
        message.profiles.push(profile(guest));
    }
}

/// Renders a guest without its tags and subnet routes.
fn render(guest: &Guest) -> Json {
    let (peer, node) = (&guest.peer, &guest.peer.node);
    let (name, addresses): (_, Vec<IpNet>) =
        (format!("{}.", peer.name), guest.addresses.iter().map(IpNet::from).collect());
    let exits = guest.addresses.iter().map(|address| IpNet::new_assert(address, 0).trunc());
    let hostinfo = if guest.outbound.is_empty() { Some(PeerHostinfo::sharee()) } else { node.hostinfo.for_peers() };
    to_json(&quorumscale_tailcfg::Node {
        id: node.id.0,
        stable_id: node.id.to_string(),
        name: &name,
        user: peer.user.0,
        key: node.node_key,
        key_signature: None,
        key_expiry: node.expiry.map(|time| time.to_jiff()),
        machine: node.machine_key,
        disco_key: node.disco_key,
        allowed_ips: guest.is_exit_node().then(|| addresses.iter().copied().chain(exits).collect()),
        addresses,
        endpoints: node.endpoints.iter().map(|endpoint| endpoint.addr).collect(),
        home_derp: peer.home_relay,
        hostinfo: hostinfo.map(ShownHostinfo::OfPeer),
        created: node.created.to_jiff(),
        cap: node.cap_ver,
        tags: Vec::new(),
        primary_routes: Vec::new(),
        last_seen: node.last_seen.filter(|_| !peer.is_online).map(|time| time.to_jiff()),
        online: Some(peer.is_online),
        machine_authorized: true,
        cap_map: Default::default(),
        tailnet: None,
        expired: false,
        wireguard: Some(WireguardFields {
            is_jailed: guest.inbound.is_empty(),
            masquerade_v4: guest.masquerade.ipv4,
            masquerade_v6: guest.masquerade.ipv6,
            ..Default::default()
        }),
    })
}
