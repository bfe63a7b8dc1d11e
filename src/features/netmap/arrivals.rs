//! Announces nodes to their peers in bulk while a large fleet comes online.
//!
//! Each node that comes online is a message to every peer. With hundreds per second, every round would wake every stream,
//! and both the connecting clients and all other changes would wait for those rounds. Arrivals are collected instead,
//! and a slow sweep gives each stream all of them in one message.

use super::distribute::{ChangeSet, ChangedNodes, Distributed, FanOut};
use super::mailbox::union;
use super::priority::Priority;
use super::propagation_timer::PropagationTimer;
use super::{Inner, lock};
use quorumscale_state::{Node, NodeChange, NodeId};
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::Notify;

/// The number of simultaneous arrivals that starts a sweep.
pub(super) const CROWD: usize = 16;
/// A sweep visits at least this many streams per step, and more if it would otherwise exceed the number of steps.
pub(super) const STREAMS_PER_STEP: usize = 250;
const MAX_STEPS: usize = 40;
const STEP: Duration = Duration::from_millis(250);
/// A sweep only pauses while this many nodes arrive within that many steps.
const BUSY_ARRIVALS: usize = 64;
const QUIET_STEPS: usize = 4;
/// Someone is probably waiting to reach a node that is younger than this.
pub(super) const NEW_NODE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Arrivals {
    /// The nodes for the next sweep, or `None` if arrivals are announced at once.
    waiting: Mutex<Option<ChangedNodes>>,
    started: Notify,
}

impl Arrivals {
    /// Removes the changes that are left to a sweep. `streams` is the number on this replica.
    pub fn defer(&self, nodes: &mut ChangedNodes, now: &Distributed, streams: usize) {
        let mut waiting = lock(&self.waiting);
        let is_crowd = || nodes.iter().filter(|(id, (change, _))| can_wait(**id, *change, now)).count() >= CROWD;
        if waiting.is_none() && streams > STREAMS_PER_STEP && is_crowd() {
            *waiting = Some(ChangedNodes::new());
            self.started.notify_one();
        }
        let Some(waiting) = waiting.as_mut() else { return };
        nodes.retain(|id, (change, index)| {
            // A client reports its endpoints just after it has connected.
            *change = waiting.remove(id).map_or(*change, |(earlier, _)| union(earlier, *change));
            let waits = can_wait(*id, *change, now);
            if waits {
                waiting.insert(*id, (*change, *index));
            }
            !waits
        });
    }

    /// Announces the deferred arrivals until the future is dropped.
    pub async fn run(&self, inner: &Inner) {
        loop {
            self.started.notified().await;
            while let Some(nodes) = self.take() {
                self.sweep(inner, nodes).await;
            }
        }
    }

    /// Takes the nodes for a sweep. If there are few, it is the last one.
    fn take(&self) -> Option<ChangedNodes> {
        let mut waiting = lock(&self.waiting);
        let nodes = waiting.take()?;
        *waiting = (nodes.len() >= CROWD).then(ChangedNodes::new);
        Some(nodes)
    }

    async fn sweep(&self, inner: &Inner, nodes: ChangedNodes) {
        inner.policies.ready().await;
        let (view, timer) = (inner.cluster.view(), PropagationTimer::start());
        let now = Distributed::of(&inner.policies, view.clone());
        let mut changes = ChangeSet::of_nodes(view.clone(), nodes);
        let Some(fan_out) = FanOut::new(&mut changes, now.clone(), &now) else { return };
        let mut streams = match fan_out.audience(inner.registry.count()) {
            Some(viewers) => inner.registry.streams_of(viewers),
            None => inner.registry.all(),
        };
        // Streams with the same changes share a rendering if they are in the same round.
        streams.sort_by_cached_key(|(stream, _)| fan_out.first_seen_by(stream.node));
        let (mut crowds, mut last_busy) = (0, 0);
        for (step, streams) in streams.chunks(STREAMS_PER_STEP.max(streams.len().div_ceil(MAX_STEPS))).enumerate() {
            for (stream, mailbox) in streams {
                mailbox.add_from_log(view.index(), &timer, view.node_count(), |pending, full_map_index| {
                    fan_out.add_to(pending, full_map_index, stream.node);
                });
            }
            inner.updates.request_round(Priority::Routine);
            let arrived = lock(&self.waiting).as_ref().map(|waiting| waiting.len() / BUSY_ARRIVALS);
            if let Some(arrived) = arrived.filter(|arrived| *arrived > crowds) {
                (crowds, last_busy) = (arrived, step);
            }
            match arrived.is_some() && step < last_busy + QUIET_STEPS {
                true => tokio::time::sleep(STEP).await,
                false => tokio::task::yield_now().await,
            }
        }
    }
}

/// Returns true if a node has only come online. Changes of access, new nodes and infrastructure never wait.
fn can_wait(id: NodeId, change: NodeChange, now: &Distributed) -> bool {
    let can_wait = |node: &Node| now.view.clock().since(node.created) >= NEW_NODE && !is_infrastructure(node, now);
    change.online
        && !change.record
        && !change.key
        && now.view.is_online(id)
        && now.view.node(id).is_some_and(|node| can_wait(node))
}

/// Returns true if other nodes' traffic or sessions depend on a node.
fn is_infrastructure(node: &Node, now: &Distributed) -> bool {
    !node.approved_routes.is_empty()
        || node.ingress
        || node.hostinfo.is_peer_relay()
        || now.view.advertisement(node.id).is_some()
        || node.owner.has_any_tag(now.policy.recorder_tags())
}
