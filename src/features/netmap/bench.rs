//! Exposes map rendering without streams, for the benchmarks in `benches`.

use super::distribute::{ChangeSet, Distributed, FanOut};
use super::mailbox::PendingChanges;
use super::render::{Delta, MessageDraft, Renderer, SentState};
use super::{StreamOptions, frame};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{Batch, Change, NodeChange, NodeId, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// The rendering part of one node's stream.
pub struct RenderBench {
    renderer: Renderer,
    viewer: NodeId,
    options: StreamOptions,
    sent: SentState,
}

impl RenderBench {
    /// Creates a renderer for a stream that has already sent its full map.
    pub fn new(policies: Arc<CompiledPolicies>, state: &State, viewer: NodeId, options: StreamOptions) -> Self {
        let renderer = renderer(policies);
        let (_, sent) = renderer.full_map(state, viewer, options).expect("the viewer exists");
        Self { renderer, viewer, options, sent }
    }

    /// Renders a full map and returns its size in bytes.
    pub fn full_map(&self, state: &State) -> usize {
        let map = self.renderer.full_map(state, self.viewer, self.options);
        let parts = map.map(|(draft, _)| self.renderer.frame(draft, self.options.zstd));
        parts.iter().flatten().map(bytes::Bytes::len).sum()
    }

    /// Renders an endpoint change for a node and returns the message size in bytes.
    pub fn endpoint_change(&mut self, state: &State, node: NodeId) -> usize {
        let mut changes = PendingChanges::default();
        changes.add_node(node, NodeChange { endpoints: true, ..NodeChange::default() });
        match self.renderer.delta(state, self.options, &changes, &mut self.sent) {
            Delta::Message(draft) => self.renderer.frame(draft, self.options.zstd).iter().map(bytes::Bytes::len).sum(),
            Delta::Nothing | Delta::NodeGone => 0,
        }
    }
}

/// A replica on which every node has a stream. It distributes and renders changes on the calling thread.
pub struct FanOutBench {
    policies: Arc<CompiledPolicies>,
    renderer: Renderer,
    options: StreamOptions,
    /// The last state whose changes were sent.
    view: Arc<State>,
    streams: BTreeMap<NodeId, SentState>,
}

/// The work that a change caused.
#[derive(Clone, Copy, Debug, Default)]
pub struct FanOutCost {
    /// The number of streams that were woken.
    pub woken: usize,
    /// The number of streams that sent a message.
    pub messages: usize,
    /// The total size of the messages.
    pub bytes: usize,
}

impl FanOutBench {
    /// Creates a stream for every node, as if it had sent its full map.
    pub fn new(state: &State, options: StreamOptions) -> Self {
        let policies = Arc::<CompiledPolicies>::default();
        let renderer = renderer(policies.clone());
        let stream = |id| Some((id, renderer.full_map(state, id, options)?.1));
        let streams = state.nodes().filter_map(|node| stream(node.id)).collect();
        Self { policies, renderer, options, view: Arc::new(state.clone()), streams }
    }

    /// Renders a node's full map and returns its size in bytes.
    pub fn full_map(&self, viewer: NodeId) -> usize {
        self.renderer.full_map(&self.view, viewer, self.options).map_or(0, |(draft, _)| self.framed_len(draft))
    }

    /// Sends the changes that led to `state` to all affected streams.
    pub fn send(&mut self, state: &State, changes: Vec<Change>) -> FanOutCost {
        let view = Arc::new(state.clone());
        let before = Distributed::of(&self.policies, std::mem::replace(&mut self.view, view.clone()));
        let after = Distributed::of(&self.policies, view.clone());
        let mut changes = ChangeSet::new(Arc::new(Batch { index: state.index(), view, changes }));
        let mut cost = FanOutCost::default();
        let Some(fan_out) = FanOut::new(&mut changes, before, &after) else { return cost };
        for viewer in fan_out.audience(self.streams.len()).unwrap_or_else(|| self.streams.keys().copied().collect()) {
            let mut pending = PendingChanges::default();
            fan_out.add_to(&mut pending, 0, viewer);
            let Some(sent) = self.streams.get_mut(&viewer).filter(|_| !pending.is_empty()) else { continue };
            cost.woken += 1;
            if let Delta::Message(draft) = self.renderer.delta(state, self.options, &pending, sent) {
                cost.messages += 1;
                cost.bytes += self.framed_len(draft);
            }
        }
        cost
    }

    fn framed_len(&self, draft: MessageDraft) -> usize {
        self.renderer.frame(draft, self.options.zstd).iter().map(bytes::Bytes::len).sum()
    }
}

fn renderer(policies: Arc<CompiledPolicies>) -> Renderer {
    let (derp_map, dns) = (watch::Sender::new(Arc::default()), watch::Sender::new(Arc::default()));
    Renderer::of(policies, derp_map.subscribe(), dns.subscribe(), "example.net".into())
}

/// Returns the length of a message's zstd frame.
pub fn compressed_len(json: &[u8]) -> usize {
    frame::compress(json).len()
}
