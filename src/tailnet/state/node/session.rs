//! Applies client reports: opened and closed streams, and node updates.

use super::{ephemeral, names};
use crate::apply::Transaction;
use crate::table::{DuplicateSessions, Nodes, Sessions};
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{
    ClientReport, Done, Node, NodeId, NodeUpdate, Outcome, Refused, ReplicaId, Standing, State, Time, login,
    restoration,
};
use quorumscale_tailcfg::Hostinfo;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// Identifies a node's map stream on a replica. A node is online while it has at least one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId {
    pub node: NodeId,
    pub replica: ReplicaId,
    /// Identifies the replica's process, and changes on every start.
    pub incarnation: u64,
    /// A sequence number within the incarnation.
    pub number: u64,
}

impl State {
    /// Returns how many nodes are [shown online](Self::is_shown_online). Scans the sessions without reading node
    /// records.
    pub fn online_count(&self) -> usize {
        if self.is_active() { self.connected_count() } else { 0 }
    }

    /// Like [`Self::online_count`], but also counts in a suspended tailnet, whose clients keep their sessions.
    pub fn connected_count(&self) -> usize {
        let mut previous = None;
        let nodes = self.sessions().map(|session| session.node).filter(|node| previous.replace(*node) != Some(*node));
        nodes.filter(|node| !self.indexes.expired_node.contains(node)).count()
    }

    /// Returns true if the node has a session.
    pub fn is_online(&self, node: NodeId) -> bool {
        self.sessions_of(node).next().is_some()
    }

    /// Returns true if peers see the node as online: it has a session, its key has not expired, and its tailnet is not
    /// suspended. In those cases, the client stays connected but is unreachable.
    pub fn is_shown_online(&self, node: &Node) -> bool {
        !node.expired && self.is_active() && self.is_online(node.id)
    }

    /// Returns when a node was last seen. The stored time is that of its last disconnection, which is too early for a
    /// node that is shown as offline although it still has a session.
    pub fn last_seen(&self, node: &Node) -> Option<Time> {
        if !node.expired && self.is_active() {
            return node.last_seen;
        }
        let opened = self.tables.sessions.range(session_range(node.id)).map(|(_, time)| **time).max();
        let online_until = if node.expired { node.expiry } else { Some(self.clock()) };
        node.last_seen.max(opened).max(opened.and(online_until))
    }

    /// Returns all open sessions, sorted by node.
    pub fn sessions(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.keys().copied()
    }

    /// Returns the number of nodes in all tailnets whose only sessions are on this incarnation of a replica.
    pub fn online_only_at(&self, replica: ReplicaId, incarnation: u64) -> usize {
        self.all_tailnets().map(|tailnet| tailnet.own_nodes_only_at(replica, incarnation)).sum()
    }

    fn own_nodes_only_at(&self, replica: ReplicaId, incarnation: u64) -> usize {
        if !self.indexes.sessions_of_run.contains_key(&(replica, incarnation)) {
            return 0;
        }
        let is_in_run = |session: &SessionId| (session.replica, session.incarnation) == (replica, incarnation);
        let sessions: Vec<_> = self.sessions().map(|session| (session.node, is_in_run(&session))).collect();
        sessions.chunk_by(|a, b| a.0 == b.0).filter(|of_node| of_node.iter().all(|(_, in_run)| *in_run)).count()
    }

    /// Returns the replica ID and incarnation of each run that has open sessions in any tailnet.
    pub fn runs_with_sessions(&self) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
        let own = &self.indexes.sessions_of_run;
        own.keys().copied().chain(self.hosted.runs_with_sessions().filter(|run| !own.contains_key(run)))
    }

    /// Returns true if the node has a session that is on an available replica and has not failed a probe.
    pub fn is_reached(&self, node: NodeId) -> bool {
        let silent_in = self.node(node).and_then(|node| node.silent_in);
        self.sessions_of(node).any(|session| Some(session) != silent_in && !self.is_away(session))
    }

    /// Returns true if the session's node also has one on another available replica.
    pub fn has_session_elsewhere(&self, own: SessionId) -> bool {
        self.sessions_of(own.node).any(|other| other.replica != own.replica && !self.is_away(other))
    }

    fn is_away(&self, session: SessionId) -> bool {
        let replica = self.replica(session.replica).filter(|known| known.incarnation == session.incarnation);
        replica.is_some_and(|replica| replica.standing == Standing::Away)
    }

    /// Returns a node's open sessions.
    pub fn sessions_of(&self, node: NodeId) -> impl Iterator<Item = SessionId> + '_ {
        self.tables.sessions.range(session_range(node)).map(|(id, _)| *id)
    }
}

/// Applies reports in order. Each is accepted or rejected independently.
pub(crate) fn report(txn: &mut Transaction, reports: &[ClientReport]) -> Vec<Result<(), Refused>> {
    let apply_one = |report: &ClientReport| match report {
        ClientReport::Open { session, update } => open(txn, *session, update),
        ClientReport::Update(update) => apply_update(txn, update, |_| {}),
        ClientReport::Close { session } => {
            close(txn, *session);
            Ok(())
        }
    };
    reports.iter().map(apply_one).collect()
}

pub(crate) fn flag_duplicate(txn: &mut Transaction, session: SessionId) -> Outcome {
    if txn.tables.sessions.contains_key(&session) {
        txn.put::<DuplicateSessions>(session, ());
    }
    Ok(Done::Nothing)
}

pub(crate) fn close_all_of(txn: &mut Transaction, replica: ReplicaId, incarnation: u64) -> Outcome {
    let is_current = txn.replica(replica).is_none_or(|stored| stored.incarnation == incarnation);
    close_where(txn, |session| session.replica == replica && (is_current || session.incarnation == incarnation));
    Ok(Done::Nothing)
}

/// Closes the sessions for which `should_close` returns true.
pub(crate) fn close_where(txn: &mut Transaction, should_close: impl Fn(&SessionId) -> bool) {
    let sessions: Vec<_> = txn.sessions().filter(should_close).collect();
    for session in sessions {
        close(txn, session);
        // The client may know only the address of a replica that a recovery or a removal has dropped.
        if txn.has_current_rules() && txn.replica(session.replica).is_none() {
            ephemeral::keep(txn, session.node);
        }
    }
}

/// Merges a client's host info into its node. Omitted network info keeps its stored value, because most requests have
/// no `NetInfo` and a node without a home relay would be unreachable (docs/contributing/protocol.md, "Map request").
pub(crate) fn merge_hostinfo(txn: &mut Transaction, id: NodeId, reported: &Hostinfo) -> Result<(), Refused> {
    let node = txn.node(id).cloned().ok_or(Refused::NodeNotFound)?;
    let old = &node.hostinfo;
    let merged = Hostinfo {
        net_info: reported.net_info.clone().or_else(|| old.net_info.clone()),
        preferred_derp: reported.preferred_derp.or(old.preferred_derp),
        ..reported.clone()
    };
    if merged == *old {
        return Ok(());
    }
    let (base, old_base) = (names::sanitize(&merged.hostname), names::sanitize(&old.hostname));
    let keeps_name = node.renamed || base == old_base || base == node.given_name;
    let given_name = if keeps_name { node.given_name.clone() } else { txn.choose_name(&base, &node.owner) };
    txn.edit_node(id, |node| {
        node.hostinfo = merged;
        node.given_name = given_name;
    })
}

fn open(txn: &mut Transaction, session: SessionId, update: &NodeUpdate) -> Result<(), Refused> {
    let is_of_an_earlier_run =
        txn.replica(session.replica).is_some_and(|replica| replica.incarnation != session.incarnation);
    if is_of_an_earlier_run {
        return Err(Refused::ReplicaGone);
    }
    if session.node != update.node {
        return Err(Refused::NodeNotFound);
    }
    apply_update(txn, update, |node| node.idle_since = None)?;
    if !txn.tables.sessions.contains_key(&session) {
        let now = txn.now();
        txn.put::<Sessions>(session, now);
    }
    Ok(())
}

/// Closes a session. An already closed session is not an error, because its replica may not have seen the close yet.
fn close(txn: &mut Transaction, session: SessionId) {
    let Some(opened) = txn.tables.sessions.get(&session).map(|time| **time) else { return };
    txn.delete::<Sessions>(&session);
    if txn.is_online(session.node) {
        return;
    }
    let Some(node) = txn.node(session.node).cloned() else { return };
    // A session from a backup or a lost cluster shows only that the node was online at the end of that data.
    let saved = [restoration::latest(txn).map(|it| it.data_time), txn.takeover.map(|it| it.data_time)];
    let saved = saved.into_iter().flatten().find(|saved| opened <= *saved);
    let last_seen = saved.filter(|_| txn.has_current_rules()).unwrap_or(txn.now());
    let idle_since = node.ephemeral.then(|| txn.leader_time());
    txn.put::<Nodes>(node.id, Node { last_seen: Some(last_seen), idle_since, ..Node::clone(&node) });
}

/// Stores an update. Empty values never overwrite stored ones, because a stream and a lite update can arrive in either
/// order (docs/contributing/protocol.md, "Map request").
fn apply_update(txn: &mut Transaction, update: &NodeUpdate, edit: impl FnOnce(&mut Node)) -> Result<(), Refused> {
    let node = txn.node(update.node).ok_or(Refused::NodeNotFound)?;
    if node.node_key != update.node_key {
        return Err(Refused::NodeKeyUnknown);
    }
    login::retry::end(txn, update.node);
    if let Some(hostinfo) = &update.hostinfo {
        merge_hostinfo(txn, update.node, hostinfo)?;
    }
    txn.edit_node(update.node, |node| {
        edit(node);
        node.cap_ver = update.cap_ver;
        node.disco_key = update.disco_key.filter(|key| !key.is_zero()).or(node.disco_key);
        if let Some(endpoints) = update.endpoints.as_ref().filter(|endpoints| !endpoints.is_empty()) {
            node.endpoints.clone_from(endpoints);
        }
    })
}

/// Returns the range that covers all of a node's session IDs.
pub(crate) fn session_range(node: NodeId) -> RangeInclusive<SessionId> {
    let bound = |n: u64| SessionId { node, replica: ReplicaId(n), incarnation: n, number: n };
    bound(0)..=bound(u64::MAX)
}
