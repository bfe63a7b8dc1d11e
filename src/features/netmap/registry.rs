//! Tracks this replica's streams and their sessions.

use super::client_activity::ClientActivity;
use super::lock;
use super::mailbox::{Mailbox, StreamEnd};
use super::meters::METERS;
use super::update_scheduler::UpdateScheduler;
use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_state::{ClientReport, NodeId, NodeUpdate, SessionId, State};
use quorumscale_tailcfg::{CapVer, DiscoKey, NodeKey};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// All streams, by node. A stream is registered before its session is proposed, so that it can't miss a change applied
/// afterward.
pub(super) struct StreamRegistry {
    cluster: Cluster,
    updates: Arc<UpdateScheduler>,
    table: Mutex<Table>,
    /// The number of streams that this registry has added to the gauge, which all tailnets share.
    published: AtomicUsize,
}

#[derive(Default)]
struct Table {
    /// Clients cannot choose node IDs, so the seed can be fixed. That makes the order repeatable in the simulation.
    nodes: HashMap<NodeId, NodeStreams, foldhash::fast::FixedState>,
    streams: usize,
    /// The last number assigned to a stream or session. Numbers start at 1.
    last_number: u64,
    /// True once new streams are rejected.
    is_closed: bool,
}

/// One node's streams. The entry exists while the node has a stream or a session waiting to be closed.
struct NodeStreams {
    streams: Vec<StreamEntry>,
    /// The latest session that is open in the state. Older ones are safe to close.
    latest_open: u64,
    /// Notifies the tasks that close sessions. `None` if there are no such tasks.
    latest_open_sender: Option<watch::Sender<u64>>,
    /// The number of sessions whose streams have ended and that are waiting to be closed.
    closing: usize,
}

struct StreamEntry {
    stream: StreamId,
    /// The stream's current session, which is replaced if the cluster closes it.
    session: SessionId,
    /// Whether the session has been observed open in the state.
    is_open: bool,
    mailbox: Arc<Mailbox>,
    node_key: NodeKey,
    cap_ver: CapVer,
    /// Identifies the client's process.
    disco_key: Option<DiscoKey>,
    /// Whether a task is checking if the stream belongs to a clone.
    is_displaced: bool,
    /// The host name that the client uses for this server.
    host: Option<Arc<str>>,
    activity: ClientActivity,
}

/// The details needed to ping a client.
pub(super) struct PingTarget {
    pub stream: StreamId,
    pub session: SessionId,
    pub mailbox: Arc<Mailbox>,
    /// See [`Hub::open`](super::Hub::open).
    pub host: Option<Arc<str>>,
    pub activity: ClientActivity,
}

impl PingTarget {
    fn of(entry: &StreamEntry) -> Self {
        Self {
            stream: entry.stream,
            session: entry.session,
            mailbox: entry.mailbox.clone(),
            host: entry.host.clone(),
            activity: entry.activity.clone(),
        }
    }
}

/// Identifies a stream on this replica. Newer streams have larger numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StreamId {
    pub node: NodeId,
    number: u64,
}

/// A session that must be closed because its stream has ended.
pub(super) struct ClosingSession {
    pub session: SessionId,
    /// The node's latest open session on this replica.
    pub latest_open: watch::Receiver<u64>,
}

/// A newly registered stream.
pub(super) struct RegisteredStream {
    pub stream: StreamId,
    pub session: SessionId,
    pub mailbox: Arc<Mailbox>,
}

impl StreamRegistry {
    /// Frees the space of streams that have ended.
    pub fn shrink(&self) {
        let nodes = &mut lock(&self.table).nodes;
        nodes.shrink_to(2 * nodes.len());
    }

    /// Creates an empty registry.
    pub fn new(cluster: Cluster, updates: Arc<UpdateScheduler>) -> Self {
        // A hosted tailnet gets a new registry after it was idle, and its session IDs must not repeat.
        static HOSTED_REGISTRIES: AtomicU64 = AtomicU64::new(0);
        let generation =
            if cluster.tailnet().is_default() { 0 } else { HOSTED_REGISTRIES.fetch_add(1, Ordering::Relaxed) };
        let table = Mutex::new(Table { last_number: generation << 32, ..Table::default() });
        Self { cluster, updates, table, published: Default::default() }
    }

    /// Registers a new stream for a node. Its session is not open yet.
    pub fn register(
        &self,
        update: &NodeUpdate,
        host: Option<&str>,
        activity: ClientActivity,
    ) -> Result<RegisteredStream, Unavailable> {
        let mut table = lock(&self.table);
        if table.is_closed {
            return Err(Unavailable::Stopping);
        }
        let session = table.new_session(&self.cluster, update.node);
        let stream = StreamId { node: update.node, number: session.number };
        let mailbox = Arc::new(Mailbox::new(self.updates.clone()));
        let entry = StreamEntry {
            stream,
            session,
            is_open: false,
            mailbox: mailbox.clone(),
            node_key: update.node_key,
            cap_ver: update.cap_ver,
            disco_key: update.disco_key.filter(|key| !key.is_zero()),
            is_displaced: false,
            host: host.map(Into::into),
            activity,
        };
        table.nodes.entry(update.node).or_insert_with(NodeStreams::new).streams.push(entry);
        table.streams += 1;
        self.publish_count(&table);
        Ok(RegisteredStream { stream, session, mailbox })
    }

    /// Records that a session is open in the state. Returns false if its stream has ended.
    pub fn session_opened(&self, session: SessionId) -> bool {
        let mut table = lock(&self.table);
        let Some(node) = table.nodes.get_mut(&session.node) else { return false };
        if session.number > node.latest_open {
            node.latest_open = session.number;
            if let Some(sender) = &node.latest_open_sender {
                sender.send_replace(session.number);
            }
        }
        let entry = node.streams.iter_mut().find(|entry| entry.session == session);
        entry.map(|entry| entry.is_open = true).is_some()
    }

    /// Removes an ended stream and returns the session to close, or `None` if the stream was already removed.
    pub fn remove(&self, stream: StreamId) -> Option<ClosingSession> {
        let mut table = lock(&self.table);
        let StreamEntry { session, mailbox, .. } = self.take(&mut table, stream)?;
        METERS.ended(mailbox.ended());
        let node = table.nodes.get_mut(&stream.node)?;
        node.closing += 1;
        let sender = node.latest_open_sender.get_or_insert_with(|| watch::Sender::new(node.latest_open));
        Some(ClosingSession { session, latest_open: sender.subscribe() })
    }

    /// Removes a stream whose session was never opened.
    pub fn remove_unopened(&self, stream: StreamId) {
        let mut table = lock(&self.table);
        self.take(&mut table, stream);
        table.remove_if_unused(stream.node);
    }

    /// Records that a [`ClosingSession`] has been closed.
    pub fn session_closed(&self, session: SessionId) {
        let mut table = lock(&self.table);
        if let Some(node) = table.nodes.get_mut(&session.node) {
            node.closing -= 1;
            if node.closing == 0 {
                node.latest_open_sender = None;
            }
        }
        table.remove_if_unused(session.node);
    }

    fn take(&self, table: &mut Table, stream: StreamId) -> Option<StreamEntry> {
        let node = table.nodes.get_mut(&stream.node)?;
        let at = node.streams.iter().position(|entry| entry.stream == stream)?;
        let entry = node.streams.remove(at);
        table.streams -= 1;
        self.publish_count(table);
        Some(entry)
    }

    /// Handles a session that the cluster closed. If its stream still exists, assigns it a new session and returns the
    /// report that opens it.
    pub fn replace_session(&self, closed: SessionId) -> Option<(StreamId, SessionId, ClientReport)> {
        let mut table = lock(&self.table);
        let session = table.new_session(&self.cluster, closed.node);
        let node = table.nodes.get_mut(&closed.node)?;
        let entry = node.streams.iter_mut().find(|entry| entry.session == closed)?;
        if entry.mailbox.ended().is_some() {
            return None;
        }
        (entry.session, entry.is_open) = (session, false);
        let update = NodeUpdate {
            node: closed.node,
            node_key: entry.node_key,
            cap_ver: entry.cap_ver,
            disco_key: None,
            endpoints: None,
            hostinfo: None,
        };
        Some((entry.stream, session, ClientReport::Open { session, update }))
    }

    /// Returns true if a stream has this session.
    pub fn has_session(&self, session: SessionId) -> bool {
        let table = lock(&self.table);
        table.nodes.get(&session.node).is_some_and(|node| node.streams.iter().any(|entry| entry.session == session))
    }

    /// Returns the open sessions that are missing from `view`. `view` is called after the sessions are collected, so it
    /// is at least as recent as they are.
    pub fn missing_in(&self, view: impl FnOnce() -> Arc<State>) -> Vec<SessionId> {
        let open = |node: &NodeStreams| {
            node.streams.iter().filter(|entry| entry.is_open).map(|entry| entry.session).collect::<Vec<_>>()
        };
        let sessions: Vec<SessionId> = lock(&self.table).nodes.values().flat_map(open).collect();
        let view = view();
        sessions.into_iter().filter(|session| !view.sessions_of(session.node).any(|open| open == *session)).collect()
    }

    /// Returns the node's older streams, except for those that are known to come from another client process.
    pub fn older_than(&self, stream: StreamId) -> Vec<StreamId> {
        let table = lock(&self.table);
        let entries = || table.nodes.get(&stream.node).into_iter().flat_map(|node| &node.streams);
        let own = entries().find(|entry| entry.stream == stream).and_then(|entry| entry.disco_key);
        let same_client = entries().filter(|entry| entry.disco_key.zip(own).is_none_or(|(key, own)| key == own));
        same_client.map(|entry| entry.stream).filter(|other| other.number < stream.number).collect()
    }

    /// Returns the node's open streams whose disco key is not `current`, unless they have been returned before.
    pub fn claim_displaced(&self, node: NodeId, current: DiscoKey) -> Vec<StreamId> {
        let mut table = lock(&self.table);
        let entries = table.nodes.get_mut(&node).into_iter().flat_map(|node| &mut node.streams);
        let displaced = entries.filter(|entry| entry.is_open && entry.disco_key.is_some_and(|key| key != current));
        displaced
            .filter_map(|entry| (!std::mem::replace(&mut entry.is_displaced, true)).then_some(entry.stream))
            .collect()
    }

    /// Records that a displaced stream's own client has changed its disco key.
    pub fn release_displaced(&self, stream: StreamId, disco_key: Option<DiscoKey>) {
        let mut table = lock(&self.table);
        let mut entries = table.nodes.get_mut(&stream.node).into_iter().flat_map(|node| &mut node.streams);
        if let Some(entry) = entries.find(|entry| entry.stream == stream) {
            (entry.disco_key, entry.is_displaced) = (disco_key, false);
        }
    }

    /// Returns the details for pinging a stream, or `None` if it has ended.
    pub fn ping_target(&self, stream: StreamId) -> Option<PingTarget> {
        let table = lock(&self.table);
        table.nodes.get(&stream.node)?.streams.iter().find(|entry| entry.stream == stream).map(PingTarget::of)
    }

    /// Returns a node's streams.
    pub fn of(&self, node: NodeId) -> Vec<StreamId> {
        let table = lock(&self.table);
        let streams = table.nodes.get(&node).map(|node| node.streams.iter().map(|entry| entry.stream).collect());
        streams.unwrap_or_default()
    }

    /// Returns a node's newest stream.
    pub fn newest(&self, node: NodeId) -> Option<PingTarget> {
        let table = lock(&self.table);
        table.nodes.get(&node)?.streams.last().map(PingTarget::of)
    }

    /// Signals a stream to end. Its body finishes the next time it is polled.
    pub fn end(&self, stream: StreamId, reason: StreamEnd) {
        let table = lock(&self.table);
        let streams = table.nodes.get(&stream.node).map(|node| &node.streams);
        if let Some(entry) = streams.into_iter().flatten().find(|entry| entry.stream == stream) {
            entry.mailbox.end(reason);
        }
    }

    /// Returns all streams with their mailboxes.
    pub fn all(&self) -> Vec<(StreamId, Arc<Mailbox>)> {
        let table = lock(&self.table);
        let entries = table.nodes.values().flat_map(|node| &node.streams);
        entries.map(|entry| (entry.stream, entry.mailbox.clone())).collect()
    }

    /// Returns the nodes whose newest stream is on a matching connection.
    pub fn nodes_where(&self, matches: impl Fn(&ClientActivity) -> bool) -> Vec<NodeId> {
        let table = lock(&self.table);
        let newest = table.nodes.values().filter_map(|node| node.streams.last());
        newest.filter(|entry| matches(&entry.activity)).map(|entry| entry.stream.node).collect()
    }

    /// Returns the streams of the given nodes with their mailboxes.
    pub fn streams_of(&self, nodes: impl IntoIterator<Item = NodeId>) -> Vec<(StreamId, Arc<Mailbox>)> {
        let table = lock(&self.table);
        let nodes = nodes.into_iter().filter_map(|node| table.nodes.get(&node));
        nodes.flat_map(|node| &node.streams).map(|entry| (entry.stream, entry.mailbox.clone())).collect()
    }

    fn publish_count(&self, table: &Table) {
        self.cluster.set_clients(table.streams as u64);
        // Each tailnet has its own registry, and the gauge is their sum.
        let before = self.published.swap(table.streams, Ordering::Relaxed);
        METERS.streams.increment(table.streams as f64 - before as f64);
    }

    /// Returns the number of streams.
    pub fn count(&self) -> usize {
        lock(&self.table).streams
    }

    /// Rejects all further registrations.
    pub fn close(&self) {
        lock(&self.table).is_closed = true;
    }
}

impl Table {
    /// Removes the entry of a node that has no streams and no sessions to close.
    fn remove_if_unused(&mut self, node: NodeId) {
        if self.nodes.get(&node).is_some_and(|node| node.closing == 0 && node.streams.is_empty()) {
            self.nodes.remove(&node);
        }
    }

    fn new_session(&mut self, cluster: &Cluster, node: NodeId) -> SessionId {
        self.last_number += 1;
        SessionId { node, replica: cluster.id(), incarnation: cluster.incarnation(), number: self.last_number }
    }
}

impl NodeStreams {
    fn new() -> Self {
        // Most nodes have one stream.
        Self { streams: Vec::with_capacity(1), latest_open: 0, latest_open_sender: None, closing: 0 }
    }
}
