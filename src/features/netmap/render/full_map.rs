//! Renders the full map, which is sent first on every stream and again whenever the changes are unknown
//! (docs/contributing/protocol.md, "Full map").

use super::message::Message;
use super::node::{self, NodeFields};
use super::peer_blocks::{IDS, PeerBlock};
use super::peer_list::{PeerList, PeerListContext};
use super::profile::{owner, profile, tagged_profile};
use super::sent_state::{SentState, TaggedPeer, fingerprint, visibility_fingerprint};
use super::{Json, MessageDraft, RecorderLists, RenderContext, Renderer, StreamOptions, sparse_blocks, ssh_json};
use crate::idset::IdSet;
use crate::lock;
use quorumscale_state::{Node, NodeId, State, UserId};
use quorumscale_tailcfg::tka::TkaInfo;
use std::collections::HashMap;
use std::sync::Arc;

/// A map is sparse if it has at most this many peers, and these are at most a quarter of all nodes.
const MAX_SPARSE_PEERS: usize = 1024;

/// Returns the maximum number of peers in a sparse map.
fn sparse_limit(state: &State) -> usize {
    MAX_SPARSE_PEERS.min(state.node_count() / 4)
}

impl Renderer {
    /// Returns whether a node sees only a small part of the tailnet.
    pub fn is_sparse(&self, state: &State, viewer: NodeId) -> bool {
        self.policies.in_force(state).sees_at_most(viewer, sparse_limit(state))
    }

    /// Returns the peers of a sparse map in blocks. Viewers that see the same nodes share every block except the one
    /// they are in.
    fn sparse_blocks(&self, context: &RenderContext, sent: &mut SentState) -> Vec<Arc<PeerBlock>> {
        let visible = context.policy.visible_nodes(context.viewer.id);
        if context.changes_all_peers() {
            let others = visible.iter().filter(|id| **id != context.viewer.id).filter_map(|id| context.state.node(*id));
            let peers = self.render_peers(others, context, sent);
            return (!peers.is_empty()).then(|| Arc::new(PeerBlock::new(peers))).into_iter().collect();
        }
        let mut cache = lock(&self.sparse_blocks);
        cache.update(context.state, &context.policy);
        let block = |ids: &[NodeId]| {
            if let Some(common) = cache.common(ids) {
                return common.for_viewer(context.viewer.id, sent);
            }
            let is_own = ids.contains(&context.viewer.id);
            let others = ids.iter().filter(|id| **id != context.viewer.id).filter_map(|id| context.state.node(*id));
            let peers = self.render_peers(others, context, sent);
            (!peers.is_empty()).then(|| if is_own { Arc::new(PeerBlock::new(peers)) } else { cache.insert(ids, peers) })
        };
        visible.chunks(sparse_blocks::PEERS).filter_map(block).collect()
    }

    /// Renders a node's full map. Returns `None` if the node doesn't exist or clients would reject its name.
    pub fn full_map(&self, state: &State, viewer: NodeId, options: StreamOptions) -> Option<(MessageDraft, SentState)> {
        let (message, peers, sent) = self.full_message(state, viewer, options, 0)?;
        Some((MessageDraft::full(&message, peers), sent))
    }

    /// Like [`Self::full_map`], for a client that was allowed to keep its recorders before it reconnected.
    pub fn full_map_holding(
        &self,
        state: &State,
        viewer: NodeId,
        options: StreamOptions,
        held: RecorderLists,
    ) -> Option<(MessageDraft, SentState)> {
        let (mut message, peers, mut sent) = self.full_message(state, viewer, options, 0)?;
        (sent.ssh, sent.recorders) =
            super::recorders::hold(state, &sent.own.node, options.cap_ver, || held, sent.ssh.clone());
        message.ssh = Some(ssh_json(&sent.ssh));
        Some((MessageDraft::full(&message, peers), sent))
    }

    /// Renders a full map for a stream that has already sent one.
    pub fn next_full_map(&self, state: &State, options: StreamOptions, sent: &mut SentState) -> Option<MessageDraft> {
        let viewer = sent.own.node.id;
        let (mut message, peers, mut new) = self.full_message(state, viewer, options, sent.messages)?;
        if peers.is_empty() {
            // Clients treat an empty peer list as unchanged, so the peers must be removed explicitly.
            let guests = sent.guests.iter().flat_map(|guests| guests.iter()).map(|guest| guest.id().0);
            message.removed = sent.peers.iter().chain(guests).collect();
        }
        if new.dial_plan.is_none() && sent.dial_plan.is_some() {
            message.dial_plan = Some(Default::default());
        }
        (new.ssh, new.recorders) = super::recorders::keep(state, &new.own.node, options.cap_ver, sent, new.ssh.clone());
        message.ssh = Some(ssh_json(&new.ssh));
        if sent.avoids_own_relay {
            (new.avoids_own_relay, new.derp_map) = (true, self.detour_maps.get(state, &new.options));
            message.derp_map = Some(new.derp_map.clone());
        }
        *sent = new;
        Some(MessageDraft::full(&message, peers))
    }

    fn full_message(
        &self,
        state: &State,
        viewer: NodeId,
        options: StreamOptions,
        sent_messages: u64,
    ) -> Option<(Message, Vec<Arc<PeerBlock>>, SentState)> {
        let context = self.context(state, viewer, options)?;
        let fields = NodeFields::new(state, context.viewer);
        let features = self.features(state, context.policy.options());
        let (visibility, attributes) = (context.own_visibility(), context.attributes());
        let services = self.service_routes(&context);
        let own_services = context.own_services(services.as_deref());
        let own = node::own(&fields, &visibility, features, &attributes, &own_services)?;
        let derp_map = self.derp_maps.get(state, context.policy.options());
        let dial_plan = self.dial_plans.of(state, viewer, options);
        let dns = self.dns.get(&context, services.as_deref());
        let mut sent = SentState {
            peers: IdSet::default(),
            expired: IdSet::default(),
            exits: IdSet::default(),
            ingresses: Box::default(),
            guests: context.guests.clone(),
            users: IdSet::default(),
            groups: Default::default(),
            own_fingerprint: node::own_fingerprint(&fields, &visibility, features, &attributes, &own_services),
            own: fields,
            rules: context.policy.rules(),
            options: context.policy.options().clone(),
            tagged_peer: TaggedPeer::default(),
            filter: context.filter_fingerprint(),
            ssh: context.ssh(),
            recorders: Default::default(),
            derp_map: derp_map.clone(),
            dial_plan: dial_plan.clone(),
            avoids_own_relay: false,
            dns: fingerprint(&dns),
            messages: sent_messages,
            messages_due: None,
            visibilities: HashMap::new(),
            regional_routers: context.regional_routers.clone(),
            services,
        };
        let tagged_profile = tagged_profile(&sent.own);
        if tagged_profile.is_none() {
            sent.users.insert(owner(context.viewer).0);
        }
        let blocks = self.peers(&context, &mut sent);
        let blocks = self.with_service_routes(&context, &sent, blocks);
        let mut blocks = self.with_funnel_peers(&context, &mut sent, blocks);
        sent.peers.shrink();
        let mut message = Message {
            node: Some(own),
            derp_map: Some(derp_map),
            dns: Some(dns),
            filter: Some(context.filter()),
            profiles: sent.users.iter().filter_map(|id| profile(state, UserId(id))).chain(tagged_profile).collect(),
            ssh: Some(ssh_json(&sent.ssh)),
            dial_plan,
            constants: Some(self.constants()),
            tailnet_lock: state.lock_log().map(|log| TkaInfo::Head(log.head().to_string())),
            ..Message::default()
        };
        super::groups::add(&context, false, &mut sent, &mut message);
        super::guests::add_all(&context, &mut blocks, &mut message);
        self.add_display_messages(&context, &mut sent, &mut message);
        Some((message, blocks, sent))
    }

    /// Returns all peers in blocks. The blocks are shared with other maps, except for the viewer's own block and those
    /// with a peer that looks different to different viewers.
    fn peers(&self, context: &RenderContext, sent: &mut SentState) -> Vec<Arc<PeerBlock>> {
        if !context.has_peers() {
            return Vec::new();
        }
        if context.policy.sees_at_most(context.viewer.id, sparse_limit(context.state)) {
            return self.sparse_blocks(context, sent);
        }
        let Some(list) = self.peer_list(context) else { return Vec::new() };
        let mut blocks = Vec::with_capacity(list.segments.len());
        for segment in &list.segments {
            let is_own = segment.number == context.viewer.id.0 / IDS;
            if segment.is_common && !is_own && !context.changes_all_peers() {
                sent.peers.set_word(segment.number, segment.ids);
                sent.expired.set_word(segment.number, segment.expired);
                segment.users.iter().for_each(|user| _ = sent.users.insert(*user));
                blocks.push(segment.block.clone());
                continue;
            }
            let peers = self.peers_of_segment(segment.number, context, sent);
            if !peers.is_empty() {
                blocks.push(match is_own {
                    true => Arc::new(PeerBlock::new(peers)),
                    false => lock(&self.blocks).get(segment.number, peers),
                });
            }
        }
        blocks
    }

    fn peer_list(&self, context: &RenderContext) -> Option<Arc<PeerList>> {
        let class = context.policy.viewer_class(context.viewer.id)?;
        let mut lists = lock(&self.peer_lists);
        let (mut nodes, mut blocks) = (lock(&self.nodes), lock(&self.blocks));
        blocks.sweep(context.state);
        let list_context =
            PeerListContext { state: context.state, policy: &context.policy, nodes: &mut nodes, blocks: &mut blocks };
        Some(lists.get(context.viewer, class, list_context))
    }

    /// Returns the peers whose ID divided by [`IDS`] is `number`, as this viewer sees them.
    fn peers_of_segment(&self, number: u64, context: &RenderContext, sent: &mut SentState) -> Vec<Json> {
        let all = (number * IDS..(number + 1) * IDS).filter_map(|id| context.state.node(NodeId(id)));
        // Ingresses are added separately, because shared segments never contain them.
        self.render_peers(all.filter(|peer| !peer.ingress && context.sees(peer)), context, sent)
    }

    pub(super) fn render_peers<'a>(
        &self,
        visible: impl Iterator<Item = &'a Arc<Node>>,
        context: &RenderContext,
        sent: &mut SentState,
    ) -> Vec<Json> {
        let mut nodes = self.nodes();
        let mut peers = Vec::new();
        for peer in visible {
            let id = peer.id.0;
            let visibility = context.visibility(peer);
            let (fingerprint, is_exit) = (visibility_fingerprint(&visibility), !visibility.exits.is_empty());
            let Some(json) = nodes.peer(context.state, peer, visibility) else { continue };
            sent.set_visibility(id, fingerprint);
            sent.peers.insert(id);
            sent.expired.set(id, peer.expired);
            sent.exits.set(id, is_exit);
            sent.users.insert(owner(peer).0);
            peers.push(json);
        }
        peers
    }
}
