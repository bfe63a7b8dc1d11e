//! Adds the ingresses to maps: they and the nodes that run a Funnel or serve an application see each other, regardless
//! of the policy's rules (docs/contributing/protocol.md, "Funnel").

use super::delta::remove_peer;
use super::message::Message;
use super::peer_blocks::PeerBlock;
use super::sent_state::{SentState, visibility_fingerprint};
use super::{RenderContext, Renderer};
use crate::mailbox::RECORD;
use quorumscale_policy::IngressAccess;
use quorumscale_state::{Node, NodeId, apps};
use std::sync::Arc;

impl RenderContext<'_> {
    /// Returns true if the viewer sees `peer`, where at least one of them is an ingress.
    pub(super) fn sees_through_funnel(&self, peer: &Node) -> bool {
        if peer.ingress {
            return self.sees_ingresses();
        }
        self.policy.publishes(self.state, peer) || !apps::open_ports(self.state, peer).is_empty()
    }

    pub(super) fn sees_ingresses(&self) -> bool {
        self.publishes || !self.open_ports.is_empty()
    }

    /// Returns the nodes that the policy or Funnel makes visible, in ascending order and possibly including the viewer.
    pub(super) fn visible_nodes(&self) -> Vec<NodeId> {
        if self.viewer.ingress {
            let mut nodes = apps::target_nodes(self.state);
            nodes.extend(self.policy.published(self.state).map(|node| node.id));
            return nodes.into_iter().collect();
        }
        let mut nodes = self.policy.visible_nodes(self.viewer.id);
        for ingress in self.ingress_peers() {
            nodes.insert(nodes.partition_point(|id| *id < ingress.id), ingress.id);
        }
        nodes
    }

    pub(super) fn ingress_access(&self) -> IngressAccess {
        let ingresses = self.state.ingress_nodes().filter(|_| self.sees_ingresses());
        let addresses = ingresses.flat_map(|node| node.addresses()).collect();
        IngressAccess { addresses, has_funnel: self.publishes, ports: self.open_ports.clone() }
    }

    /// Returns the ingresses in the viewer's map. Unhealthy ones are included, because resolvers may have cached their
    /// addresses, and a replica without a quorum still forwards connections.
    fn ingress_peers(&self) -> impl Iterator<Item = &Arc<Node>> {
        (self.sees_ingresses() && self.has_peers()).then(|| self.state.ingress_nodes()).into_iter().flatten()
    }
}

impl Renderer {
    /// Adds the viewer's Funnel peers to the blocks of a full map, keeping the peers sorted by ID.
    pub(super) fn with_funnel_peers(
        &self,
        context: &RenderContext,
        sent: &mut SentState,
        mut blocks: Vec<Arc<PeerBlock>>,
    ) -> Vec<Arc<PeerBlock>> {
        let block = |peers: Vec<_>| (!peers.is_empty()).then(|| Arc::new(PeerBlock::new(peers)));
        if context.viewer.ingress && context.has_peers() {
            let peers = context.visible_nodes().into_iter().filter_map(|id| context.state.node(id));
            blocks.extend(block(self.render_peers(peers, context, sent)));
        }
        for ingress in context.ingress_peers() {
            let position = sent.peers.iter().take_while(|id| *id < ingress.id.0).count();
            if let Some(block) = block(self.render_peers(std::iter::once(ingress), context, sent)) {
                insert(&mut blocks, position, block);
            }
        }
        sent.ingresses = context.ingress_peers().map(|node| node.id).collect();
        blocks
    }

    /// Brings a publisher's ingresses and its packet filter up to date. Both must be in the same message, even if the
    /// state is ahead of the stream's changes: otherwise, rules with the source `*` would briefly match an ingress.
    pub(super) fn add_ingresses(&self, context: &RenderContext, sent: &mut SentState, message: &mut Message) {
        if !context.sees_ingresses() && sent.ingresses.is_empty() {
            return;
        }
        let known = std::mem::replace(&mut sent.ingresses, context.ingress_peers().map(|node| node.id).collect());
        for id in known {
            if !sent.ingresses.contains(&id) {
                remove_peer(id, sent, message);
            }
        }
        for ingress in context.ingress_peers() {
            let visibility = visibility_fingerprint(&context.visibility(ingress));
            if !sent.peers.contains(ingress.id.0) || sent.visibility(ingress.id.0) != visibility {
                self.add_peer(context, ingress, RECORD, sent, message);
            }
        }
        let filter = context.filter_fingerprint();
        if std::mem::replace(&mut sent.filter, filter) != filter {
            message.filter = Some(context.filter());
        }
    }
}

/// Inserts a block after the first `position` peers, splitting another block if necessary.
fn insert(blocks: &mut Vec<Arc<PeerBlock>>, mut position: usize, new: Arc<PeerBlock>) {
    let mut at = 0;
    while let Some(block) = blocks.get(at).filter(|block| block.len() <= position) {
        position -= block.len();
        at += 1;
    }
    let Some(block) = blocks.get(at) else { return blocks.push(new) };
    let parts = [block.slice(0..position), Some(new), block.slice(position..block.len())];
    blocks.splice(at..=at, parts.into_iter().flatten());
}
