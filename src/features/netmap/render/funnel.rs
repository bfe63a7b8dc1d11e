//! Adds Funnel to maps: the ingresses and the nodes that publish see each other, regardless of the policy's rules
//! (docs/contributing/protocol.md, "Funnel").

use super::delta::remove_peer;
use super::message::Message;
use super::peer_blocks::PeerBlock;
use super::sent_state::SentState;
use super::{RenderContext, Renderer};
use crate::mailbox::RECORD;
use quorumscale_state::{Node, NodeId};
use std::net::IpAddr;
use std::sync::Arc;

impl RenderContext<'_> {
    /// Returns true if the viewer sees `peer`, where at least one of them is an ingress.
    pub(super) fn sees_through_funnel(&self, peer: &Node) -> bool {
        if peer.ingress { self.publishes } else { self.policy.publishes(self.state, peer) }
    }

    /// Returns the nodes that the policy or Funnel makes visible, in ascending order and possibly including the viewer.
    pub(super) fn visible_nodes(&self) -> Vec<NodeId> {
        if self.viewer.ingress {
            return self.policy.published(self.state).map(|node| node.id).collect();
        }
        let mut nodes = self.policy.visible_nodes(self.viewer.id);
        for ingress in self.ingress_peers() {
            nodes.insert(nodes.partition_point(|id| *id < ingress.id), ingress.id);
        }
        nodes
    }

    /// Returns the addresses of the ingresses if the viewer publishes.
    pub(super) fn ingress_addresses(&self) -> Vec<IpAddr> {
        self.state.ingress_nodes().filter(|_| self.publishes).flat_map(|node| node.addresses()).collect()
    }

    /// Returns the ingresses in the viewer's map. Unhealthy ones are included, because resolvers may have cached their
    /// addresses, and a replica without a quorum still forwards connections.
    fn ingress_peers(&self) -> impl Iterator<Item = &Arc<Node>> {
        (self.publishes && self.has_peers()).then(|| self.state.ingress_nodes()).into_iter().flatten()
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
            blocks.extend(block(self.render_peers(context.policy.published(context.state), context, sent)));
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
        if !context.publishes && sent.ingresses.is_empty() {
            return;
        }
        let known = std::mem::replace(&mut sent.ingresses, context.ingress_peers().map(|node| node.id).collect());
        for id in known {
            if !sent.ingresses.contains(&id) {
                remove_peer(id, sent, message);
            }
        }
        for ingress in context.ingress_peers() {
            if !sent.peers.contains(ingress.id.0) {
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
