//! Renders the changes since a client's last message.

use super::message::Message;
use super::node::{self, NodeFields};
use super::patch::Patch;
use super::profile::{own_user, owner, profile, tagged_profile};
use super::sent_state::{SentState, TaggedPeer, fingerprint, same, visibility_fingerprint};
use super::service_routes::RouteChanges;
use super::{MessageDraft, RenderContext, Renderer, StreamOptions, ssh_json};
use crate::mailbox::{PendingChanges, RECORD};
use quorumscale_state::{Node, NodeChange, NodeId, State, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The effect of a set of changes on one client.
pub enum Delta {
    Message(MessageDraft),
    /// None of the changes is visible to the client.
    Nothing,
    /// The client's own node was deleted.
    NodeGone,
}

impl Renderer {
    /// Renders the message for `changes` from a state that includes all of them.
    pub fn delta(
        &self,
        state: &State,
        options: StreamOptions,
        changes: &PendingChanges,
        sent: &mut SentState,
    ) -> Delta {
        let viewer = sent.own.node.id;
        if sent.has_lost_node(state) {
            return Delta::NodeGone;
        }
        let Some(context) = self.context(state, viewer, options) else { return Delta::NodeGone };
        if changes.everything || context.has_access != sent.own.access.is_granted() {
            return self.next_full_map(state, options, sent).map_or(Delta::NodeGone, Delta::Message);
        }
        let mut message = Message::default();
        // The whole message must use a single policy. If the state's policy is newer than the changes, they don't cover
        // the peers that it makes visible.
        let is_ahead = !changes.policy && context.policy.rules() != sent.rules;
        let policy = changes.policy || is_ahead;
        sent.rules = context.policy.rules();
        let options_changed = policy && sent.options != *context.policy.options();
        if policy {
            sent.options = context.policy.options().clone();
        }
        let may_differ = policy || changes.rules || changes.visibility || changes.nodes.contains_key(&viewer);
        let routes = match may_differ || changes.services {
            true => self.update_service_routes(&context, sent),
            false => RouteChanges::default(),
        };
        let own_changed =
            (may_differ || changes.derp_map || routes.attributes) && self.add_own(&context, sent, &mut message);
        self.add_changed_peers(
            &context,
            changes,
            routes.hosts.as_deref().unwrap_or(&BTreeSet::new()),
            sent,
            &mut message,
        );
        if is_ahead || changes.visibility {
            self.add_visible_peers(&context, sent, &mut message);
        }
        self.add_ingresses(&context, sent, &mut message);
        // When a router goes offline or loses access, another may take over for only some viewers.
        let is_router = |id: &NodeId| state.node(*id).is_some_and(|node| !node.approved_routes.is_empty());
        let router_changed = |(id, change): (&NodeId, &NodeChange)| (change.online || change.key) && is_router(id);
        let choice_changed = update_regional_routers(&context, changes, sent) || changes.routers;
        if may_differ || changes.tailnet_lock || choice_changed || changes.nodes.iter().any(router_changed) {
            self.add_differing_peers(&context, sent, &mut message);
        }
        let is_due = sent.messages_due.is_some_and(|due| due <= *context.now);
        if may_differ || is_due || sent.recorders != super::Recorders::Current {
            add_rules(&context, sent, &mut message);
        }
        // Sending the DNS configuration makes clients rebuild their whole map. Only then do clients with
        // `--exit-node=auto:any` select a new exit node instead of keeping one that they can no longer use.
        let mut with_dns = policy && !message.is_empty() || message.exits_changed;
        // `tailscale status` also shows only the profiles that the client had when it last rebuilt its map.
        add_profiles(&context, changes, sent, &mut message);
        super::groups::add(&context, may_differ || !changes.users.is_empty(), sent, &mut message);
        super::guests::add_changes(&context, sent, &mut message);
        with_dns |= !message.profiles.is_empty() || message.owner_returned || message.guests_changed;
        if changes.derp_map || changes.replicas || options_changed {
            self.add_replicas(&context, sent, &mut message);
        }
        let connectors_may_differ = state.app_connectors().next().is_some()
            && (may_differ || changes.tailnet_lock || changes.nodes.values().any(|change| change.key));
        let profile_may_differ = may_differ && context.policy.has_dns_profiles();
        if changes.dns || profile_may_differ || with_dns || own_changed || options_changed || connectors_may_differ {
            self.add_dns(&context, with_dns, sent, &mut message);
        }
        if may_differ || is_due {
            self.add_display_messages(&context, sent, &mut message);
        }
        if message.is_empty() { Delta::Nothing } else { Delta::Message(MessageDraft::of_change(&message)) }
    }

    /// Adds the client's own node if it changed in a way that the client didn't report itself.
    fn add_own(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) -> bool {
        let before = std::mem::replace(&mut sent.own, NodeFields::new(context.state, context.viewer));
        let (visibility, features, attributes) =
            (context.own_visibility(), self.features(context.state, context.policy.options()), context.attributes());
        let services = context.own_services(sent.services.as_deref());
        let own_fingerprint = node::own_fingerprint(&sent.own, &visibility, features, &attributes, &services);
        if own_fingerprint == sent.own_fingerprint {
            return false;
        }
        let Some(own) = node::own(&sent.own, &visibility, features, &attributes, &services) else { return false };
        sent.own_fingerprint = own_fingerprint;
        message.node = Some(own);
        if let Some(profile) = tagged_profile(&sent.own) {
            message.profiles.extend(Some(profile).filter(|new| tagged_profile(&before).as_ref() != Some(new)));
        } else if sent.users.insert(owner(context.viewer).0) {
            message.profiles.extend(profile(context.state, owner(context.viewer)));
        }
        true
    }

    /// Adds the changed peers, and the `hosts` that gained or lost the addresses of services. Both hosts of a failover
    /// are in one message, so that the client never has two routes to a service, or none.
    fn add_changed_peers(
        &self,
        context: &RenderContext,
        changes: &PendingChanges,
        hosts: &BTreeSet<NodeId>,
        sent: &mut SentState,
        message: &mut Message,
    ) {
        let other_hosts = hosts.iter().filter(|id| !changes.nodes.contains_key(id)).map(|id| (id, &RECORD));
        for (&id, &change) in changes.nodes.iter().chain(other_hosts) {
            let change = NodeChange { record: change.record || hosts.contains(&id), ..change };
            match context.state.node(id).filter(|peer| context.sees(peer)) {
                Some(peer) => self.add_peer(context, peer, change, sent, message),
                None => remove_peer(id, sent, message),
            }
        }
    }

    /// Adds a visible peer, as a patch if possible and as a complete node otherwise.
    pub(super) fn add_peer(
        &self,
        context: &RenderContext,
        peer: &Arc<Node>,
        change: NodeChange,
        sent: &mut SentState,
        message: &mut Message,
    ) {
        let id = peer.id.0;
        let can_be_patched = sent.peers.contains(id) && sent.expired.contains(id) == peer.expired;
        if can_be_patched && let Patch::Patches(patches) = self.nodes().patch(context.state, peer, change) {
            message.patches.extend_from_slice(patches);
            return;
        }
        let visibility = context.visibility(peer);
        let (fingerprint, is_exit) = (visibility_fingerprint(&visibility), !visibility.exits.is_empty());
        let Some(rendered) = self.peer_with_services(context, sent.services.as_deref(), peer, visibility) else {
            return remove_peer(peer.id, sent, message);
        };
        let expires = is_exit && sent.expired.contains(id) != peer.expired;
        message.exits_changed |= expires || sent.exits.contains(id) != is_exit;
        message.add_changed(rendered);
        message.owner_returned |= may_have_lost_owner(context, peer, change, sent);
        sent.peers.insert(id);
        sent.set_visibility(id, fingerprint);
        sent.expired.set(id, peer.expired);
        sent.exits.set(id, is_exit);
        if sent.users.insert(owner(peer).0) {
            message.profiles.extend(profile(context.state, owner(peer)));
        }
    }

    /// Adds or removes the peers whose visibility changed. This is the only case that scans all peers.
    fn add_visible_peers(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) {
        let visible = context.visible_nodes();
        let hidden: Vec<u64> = sent.peers.iter().filter(|id| visible.binary_search(&NodeId(*id)).is_err()).collect();
        for id in hidden {
            remove_peer(NodeId(id), sent, message);
        }
        let unknown =
            visible.into_iter().filter(|id| !sent.peers.contains(id.0)).filter_map(|id| context.state.node(id));
        let new: Vec<_> = unknown.filter(|peer| context.sees(peer)).collect();
        for peer in new {
            self.add_peer(context, peer, RECORD, sent, message);
        }
    }

    /// Adds the known peers whose routes or policy attributes changed for this client.
    fn add_differing_peers(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) {
        let special = context.policy.special().iter().map(|id| id.0).filter(|id| sent.peers.contains(*id));
        let mut candidates: BTreeSet<u64> = special.chain(sent.visibilities.keys().copied()).collect();
        if context.changes_all_peers() {
            candidates.extend(sent.peers.iter());
        }
        for id in candidates {
            let Some(peer) = context.state.node(NodeId(id)).filter(|peer| context.sees(peer)) else { continue };
            if sent.visibility(id) != visibility_fingerprint(&context.visibility(peer)) {
                self.add_peer(context, peer, RECORD, sent, message);
            }
        }
    }

    /// Adds the replicas' relays and addresses.
    fn add_replicas(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) {
        let maps = if sent.avoids_own_relay { &self.detour_maps } else { &self.derp_maps };
        let derp_map = maps.get(context.state, context.policy.options());
        if !Arc::ptr_eq(&derp_map, &sent.derp_map) {
            if derp_map.get() != sent.derp_map.get() {
                message.derp_map = Some(derp_map.clone());
            }
            sent.derp_map = derp_map;
        }
        let plan = self.dial_plans.of(context.state, context.viewer.id, context.options);
        if plan != sent.dial_plan {
            // An empty plan clears the previous one.
            message.dial_plan = Some(plan.clone().unwrap_or_default());
            sent.dial_plan = plan;
        }
    }

    /// Adds the DNS configuration if it changed or `always` is set
    /// (docs/contributing/protocol.md, "DNS configuration").
    fn add_dns(&self, context: &RenderContext, always: bool, sent: &mut SentState, message: &mut Message) {
        let dns = self.dns.get(context, sent.services.as_deref());
        let now = fingerprint(&dns);
        if now != sent.dns || always {
            sent.dns = now;
            message.dns = Some(dns);
        }
    }
}

/// Records the regional routers, and returns true if a route may have moved between the routers of a region.
fn update_regional_routers(context: &RenderContext, changes: &PendingChanges, sent: &mut SentState) -> bool {
    let routers = &context.regional_routers;
    if Arc::ptr_eq(routers, &sent.regional_routers) {
        return !routers.is_empty() && changes.nodes.iter().any(|(id, change)| change.record && routers.contains(*id));
    }
    sent.regional_routers = routers.clone();
    true
}

/// Returns whether the client may have dropped the profile of a peer's owner. When a client rebuilds its map, it keeps
/// only the owners of its current peers.
fn may_have_lost_owner(context: &RenderContext, peer: &Node, change: NodeChange, sent: &mut SentState) -> bool {
    let (user, is_known) = (owner(peer), sent.peers.contains(peer.id.0));
    // A login replaces the node key, and may turn a tagged node into a user's node.
    if is_known && change.key && user != UserId::TAGGED_DEVICES {
        sent.tagged_peer.forget(peer.id);
    }
    if user == own_user(context.viewer) {
        return false;
    }
    if user != UserId::TAGGED_DEVICES {
        let is_other_peer = |node: &Arc<Node>| node.id != peer.id && sent.peers.contains(node.id.0);
        return (!is_known || change.key) && !context.state.nodes_of_user(user).any(is_other_peer);
    }
    let is_tagged = |id| context.state.node(id).is_some_and(|node| owner(node) == user);
    match sent.tagged_peer {
        TaggedPeer::NotNeeded => false,
        TaggedPeer::Known(id) if is_tagged(id) => false,
        TaggedPeer::Known(_) | TaggedPeer::Unknown => {
            sent.tagged_peer = TaggedPeer::Known(peer.id);
            true
        }
    }
}

pub(super) fn remove_peer(id: NodeId, sent: &mut SentState, message: &mut Message) {
    if sent.peers.remove(id.0) {
        sent.tagged_peer.forget(id);
        sent.expired.remove(id.0);
        message.exits_changed |= sent.exits.remove(id.0);
        sent.set_visibility(id.0, 0);
        message.removed.push(id.0);
    }
}

fn add_rules(context: &RenderContext, sent: &mut SentState, message: &mut Message) {
    let (filter, version) = (context.filter_fingerprint(), context.options.cap_ver);
    let (ssh, recorders) = super::recorders::keep(context.state, context.viewer, version, sent, context.ssh());
    sent.recorders = recorders;
    if filter != sent.filter {
        message.filter = Some(context.filter());
        sent.filter = filter;
    }
    if !same(&ssh, &sent.ssh) {
        message.ssh = Some(ssh_json(&ssh));
        sent.ssh = ssh;
    }
}

/// Adds the changed profiles that the client already has.
fn add_profiles(context: &RenderContext, changes: &PendingChanges, sent: &SentState, message: &mut Message) {
    for &UserId(id) in &changes.users {
        let is_new = message.profiles.iter().any(|profile| profile.id == id);
        if sent.users.contains(id) && !is_new {
            message.profiles.extend(profile(context.state, UserId(id)));
        }
    }
}
