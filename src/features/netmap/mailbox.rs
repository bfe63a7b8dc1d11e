//! Tracks the changes that a stream has yet to send.
//!
//! A mailbox records which things changed instead of queuing messages. It holds at most one entry per node no matter
//! how long a client stalls, and the client gets the latest state when it resumes reading.

use super::c2n::QueuedRequest;
use super::idset::IdSet;
use super::lock;
use super::meters::METERS;
use super::policy_delivery::Delivery;
use super::propagation_timer::PropagationTimer;
use super::update_scheduler::UpdateScheduler;
use quorumscale_state::tka::AumHash;
use quorumscale_state::{NodeChange, NodeId, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::Notify;

/// Entries for deleted nodes remain until they are sent, and IDs are never reused. Once the entries outnumber the nodes
/// by this many, a full map is cheaper.
const ENTRIES_BEYOND_NODES: usize = 1024;

/// The changes since the last message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PendingChanges {
    /// The changed nodes, including the client's own. Adding or removing a node counts as a change to its record.
    pub nodes: BTreeMap<NodeId, NodeChange>,
    pub users: BTreeSet<UserId>,
    /// The policy was replaced.
    pub policy: bool,
    /// The policy is unchanged, but its rules may expand differently for this client, because addresses in them changed
    /// or the client moved to another class.
    pub rules: bool,
    /// Any peer may have become visible or invisible, not only those in `nodes`.
    pub visibility: bool,
    /// A service that this client may use was edited, or its choice of hosts changed.
    pub services: bool,
    /// The client's peers in other tailnets changed.
    pub guests: bool,
    /// Another router may now serve this client's region or `via` grants.
    pub routers: bool,
    pub dns: bool,
    pub derp_map: bool,
    /// Replicas were added, removed or changed.
    pub replicas: bool,
    /// The cluster's or the client's tailnet lock log changed.
    pub tailnet_lock: bool,
    /// The changes are unknown, so a full map must be sent.
    pub everything: bool,
}

/// Why a stream ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StreamEnd {
    /// A newer stream for the same node is sending its first message, or the client has moved to another replica.
    Replaced,
    /// The client should reconnect to this replica instead.
    Moved(quorumscale_state::ReplicaId),
    /// The node was deleted or its key changed.
    NodeGone,
    /// This replica lost quorum or is shutting down.
    Stopping,
}

impl PendingChanges {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Adds a change to one node.
    pub fn add_node(&mut self, node: NodeId, change: NodeChange) {
        let known = self.nodes.entry(node).or_default();
        *known = union(*known, change);
    }
}

/// A change that requires sending the complete node.
pub(super) const RECORD: NodeChange =
    NodeChange { record: true, online: false, endpoints: false, home_derp: false, disco_key: false, key: false };

/// Merges two changes to a node.
pub(super) fn union(a: NodeChange, b: NodeChange) -> NodeChange {
    NodeChange {
        online: a.online | b.online,
        endpoints: a.endpoints | b.endpoints,
        home_derp: a.home_derp | b.home_derp,
        disco_key: a.disco_key | b.disco_key,
        key: a.key | b.key,
        record: a.record | b.record,
    }
}

/// The mailbox of one stream. Any task may add changes, but only the stream takes them, after the [`UpdateScheduler`]
/// wakes it.
#[derive(Debug)]
pub(super) struct Mailbox {
    content: Mutex<Content>,
    changed: Notify,
    updates: Arc<UpdateScheduler>,
}

#[derive(Debug, Default)]
struct Content {
    changes: PendingChanges,
    /// Whether the stream may take the changes.
    is_woken: bool,
    avoids_own_relay: bool,
    releases_recorders: bool,
    delivery: Delivery,
    end: Option<StreamEnd>,
    /// The URL that the client must request in response to a ping.
    ping: Option<String>,
    has_ping_response: bool,
    /// The c2n requests to send, oldest first. The limit on requests in flight bounds their number.
    requests: Vec<QueuedRequest>,
    /// Boxed because most tailnets don't use tailnet lock.
    lock_head: Option<Box<AumHash>>,
    /// The log index of the last full map.
    full_map_index: u64,
    /// The users whose profiles the client has. `None` while the stream is rendering, which may add any user.
    known_users: Option<IdSet>,
    /// The timer of the oldest pending change.
    timer: Option<Arc<PropagationTimer>>,
}

impl Mailbox {
    /// Creates an empty mailbox.
    pub fn new(updates: Arc<UpdateScheduler>) -> Self {
        Self { content: Mutex::default(), changed: Notify::new(), updates }
    }

    /// Adds changes from the log up to `index`, unless the last full map already covered them. `add` receives that
    /// map's index.
    pub fn add_from_log(
        self: &Arc<Self>,
        index: u64,
        timer: &Arc<PropagationTimer>,
        nodes: usize,
        add: impl FnOnce(&mut PendingChanges, u64),
    ) {
        let content = lock(&self.content);
        let full_map_index = content.full_map_index;
        if index > full_map_index {
            self.add_to(content, Some(timer), nodes, |changes| add(changes, full_map_index));
        }
    }

    /// Adds changes and schedules the stream for the next round. `nodes` is the size of the tailnet, which bounds the
    /// mailbox.
    pub fn add(self: &Arc<Self>, nodes: usize, add: impl FnOnce(&mut PendingChanges)) {
        self.add_to(lock(&self.content), None, nodes, add);
    }

    fn add_to(
        self: &Arc<Self>,
        mut content: MutexGuard<'_, Content>,
        timer: Option<&Arc<PropagationTimer>>,
        nodes: usize,
        add: impl FnOnce(&mut PendingChanges),
    ) {
        let Content { changes, timer: oldest, known_users, delivery, .. } = &mut *content;
        let was_empty = changes.is_empty();
        if !changes.everything {
            add(changes);
        }
        // A pending full map hides what the changes are.
        delivery.is_queued |= changes.policy || changes.everything;
        if let Some(known) = known_users.as_ref().filter(|_| !changes.users.is_empty()) {
            changes.users.retain(|user| known.contains(user.0));
        }
        if changes.everything || changes.nodes.len() > nodes + ENTRIES_BEYOND_NODES {
            // The full map covers all other changes.
            *changes = PendingChanges { everything: true, ..PendingChanges::default() };
        }
        let is_empty = changes.is_empty();
        if !is_empty && oldest.is_none() {
            *oldest = timer.cloned();
        }
        drop(content);
        if !is_empty {
            METERS.marked.increment(1);
            METERS.coalesced.increment(u64::from(!was_empty));
        }
        // A stream that is already scheduled will pick up everything added before it wakes.
        if was_empty && !is_empty {
            self.updates.add(self.clone());
        }
    }

    /// Returns the lowest ID among the changed nodes.
    pub fn first_changed_node(&self) -> Option<NodeId> {
        lock(&self.content).changes.nodes.keys().next().copied()
    }

    /// Wakes the stream if it has pending changes.
    pub fn wake(&self) {
        let mut content = lock(&self.content);
        content.is_woken = !content.changes.is_empty();
        if content.is_woken {
            drop(content);
            self.changed.notify_one();
        }
    }

    #[cfg(test)]
    pub fn is_woken(&self) -> bool {
        lock(&self.content).is_woken
    }

    /// Ends the stream. Only the first reason is kept.
    pub fn end(&self, reason: StreamEnd) {
        lock(&self.content).end.get_or_insert(reason);
        self.changed.notify_one();
    }

    /// Returns why the stream was ended, if it was.
    pub fn ended(&self) -> Option<StreamEnd> {
        lock(&self.content).end
    }

    /// Queues a ping that asks the client to request `url`, replacing any unsent ping.
    pub fn ping(&self, url: String) {
        lock(&self.content).ping = Some(url);
        self.changed.notify_one();
    }

    pub fn record_ping_response(&self) {
        lock(&self.content).has_ping_response = true;
    }

    /// Returns true if the client has ever requested the URL of one of this stream's pings.
    pub fn has_ping_response(&self) -> bool {
        lock(&self.content).has_ping_response
    }

    /// Makes the connection poll the stream, and send any HTTP/2 ping that was requested.
    pub fn wake_connection(&self) {
        self.changed.notify_one();
    }

    /// Switches the stream to a relay map that avoids this replica's relay. Returns false if it already has one.
    pub fn avoid_own_relay(&self) -> bool {
        !std::mem::replace(&mut lock(&self.content).avoids_own_relay, true)
    }

    pub fn avoids_own_relay(&self) -> bool {
        lock(&self.content).avoids_own_relay
    }

    /// Makes the next message replace any recorders that the client was allowed to keep.
    pub fn release_recorders(&self) {
        lock(&self.content).releases_recorders = true;
    }

    pub fn take_recorder_release(&self) -> bool {
        std::mem::take(&mut lock(&self.content).releases_recorders)
    }

    pub fn delivery<R>(&self, with: impl FnOnce(&mut Delivery) -> R) -> R {
        with(&mut lock(&self.content).delivery)
    }

    /// Takes the pending ping, if any.
    pub fn take_ping(&self) -> Option<String> {
        lock(&self.content).ping.take()
    }

    /// Stores the tailnet lock head that the client reported. Returns true if it changed.
    pub fn set_lock_head(&self, head: Option<AumHash>) -> bool {
        std::mem::replace(&mut lock(&self.content).lock_head, head.map(Box::new)).as_deref() != head.as_ref()
    }

    /// Returns the tailnet lock head that the client last reported.
    pub fn lock_head(&self) -> Option<AumHash> {
        lock(&self.content).lock_head.as_deref().copied()
    }

    /// Queues a c2n request.
    pub fn queue_request(&self, request: QueuedRequest) {
        let mut content = lock(&self.content);
        content.requests.retain(QueuedRequest::is_wanted);
        content.requests.push(request);
        drop(content);
        self.changed.notify_one();
    }

    /// Takes the oldest c2n request whose caller is still waiting.
    pub fn take_request(&self) -> Option<QueuedRequest> {
        let requests = &mut lock(&self.content).requests;
        requests.retain(QueuedRequest::is_wanted);
        (!requests.is_empty()).then(|| requests.remove(0))
    }

    /// Waits until there are changes, a ping or a request to take, or the stream was ended.
    pub async fn wait(&self) {
        loop {
            {
                let content = lock(&self.content);
                if content.end.is_some() || content.is_woken || content.ping.is_some() || !content.requests.is_empty() {
                    return;
                }
            }
            self.changed.notified().await;
        }
    }

    /// Waits until the stream is ended.
    pub async fn wait_for_end(&self) -> StreamEnd {
        loop {
            if let Some(reason) = self.ended() {
                return reason;
            }
            self.changed.notified().await;
        }
    }

    /// Records that a full map was rendered from a view at `index`, read after the last [`Mailbox::take`]. Older
    /// changes that arrive later are ignored.
    pub fn record_full_map(&self, index: u64) {
        lock(&self.content).full_map_index = index;
    }

    /// Stores the users whose profiles the client has, so that changes to other users don't wake the stream.
    pub fn set_known_users(&self, users: IdSet) {
        lock(&self.content).known_users = Some(users);
    }

    /// Takes the known users back. Call this before reading the view for a message, so that no later change is lost.
    pub fn take_known_users(&self) -> IdSet {
        lock(&self.content).known_users.take().unwrap_or_default()
    }

    /// Takes all pending changes. Any view read afterward includes them.
    pub fn take(&self) -> PendingChanges {
        self.take_with_timer().0
    }

    /// Takes the changes like [`Mailbox::take`], and also returns the timer of the oldest one.
    pub fn take_with_timer(&self) -> (PendingChanges, Option<Arc<PropagationTimer>>) {
        let mut content = lock(&self.content);
        content.is_woken = false;
        content.delivery.take();
        (std::mem::take(&mut content.changes), content.timer.take())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONLINE: NodeChange =
        NodeChange { online: true, endpoints: false, home_derp: false, disco_key: false, key: false, record: false };
    const ENDPOINTS: NodeChange = NodeChange { online: false, endpoints: true, ..ONLINE };

    fn mailbox() -> Arc<Mailbox> {
        Arc::new(Mailbox::new(Arc::new(UpdateScheduler::new(Arc::default()))))
    }

    #[test]
    fn merges_changes_to_one_node() {
        let mailbox = mailbox();
        for _ in 0..1000 {
            mailbox.add(10, |changes| changes.add_node(NodeId(7), ONLINE));
            mailbox.add(10, |changes| changes.add_node(NodeId(7), ENDPOINTS));
        }
        let changes = mailbox.take();
        assert_eq!(changes.nodes, BTreeMap::from([(NodeId(7), union(ONLINE, ENDPOINTS))]));
        assert!(mailbox.take().is_empty());
    }

    #[test]
    fn ignores_unknown_users_except_while_rendering() {
        let (mailbox, mut known) = (mailbox(), IdSet::default());
        let is_kept = |user| {
            mailbox.add(10, |changes| changes.users.extend([UserId(user)]));
            !mailbox.take().is_empty()
        };
        known.insert(1);
        mailbox.set_known_users(known);
        assert_eq!([1, 2].map(is_kept), [true, false]);
        assert!(mailbox.take_known_users().contains(1));
        assert_eq!([1, 2].map(is_kept), [true, true]);
    }

    #[test]
    fn undrained_mailbox_stays_bounded() {
        let mailbox = mailbox();
        for id in 0..1_000_000 {
            mailbox.add(100, |changes| changes.add_node(NodeId(id), ONLINE));
            assert!(lock(&mailbox.content).changes.nodes.len() <= 100 + ENTRIES_BEYOND_NODES);
        }
        let changes = mailbox.take();
        assert!(changes.everything);
        assert!(changes.nodes.is_empty());
    }

    #[test]
    fn skips_changes_covered_by_full_map() {
        let mailbox = mailbox();
        let add = |index| {
            let timer = PropagationTimer::start();
            mailbox.add_from_log(index, &timer, 10, |changes, _| changes.add_node(NodeId(7), ONLINE));
        };
        mailbox.record_full_map(8);
        add(8);
        assert!(mailbox.take().is_empty());
        add(9);
        assert_eq!(mailbox.take().nodes.len(), 1);
    }

    #[tokio::test]
    async fn end_wakes_stream_and_keeps_first_reason() {
        let mailbox = mailbox();
        mailbox.end(StreamEnd::NodeGone);
        mailbox.end(StreamEnd::Replaced);
        mailbox.wait().await;
        assert_eq!(mailbox.ended(), Some(StreamEnd::NodeGone));
    }
}
