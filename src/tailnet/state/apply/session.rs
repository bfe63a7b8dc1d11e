//! Applies client reports: opened and closed streams, and node updates.

use super::super::table::{DuplicateSessions, Nodes, Sessions};
use super::super::*;
use super::transaction::Transaction;
use quorumscale_tailcfg::Hostinfo;

/// Applies reports in order. Each is accepted or rejected independently.
pub(super) fn report(txn: &mut Transaction, reports: &[ClientReport]) -> Vec<Result<(), Refused>> {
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

pub(super) fn flag_duplicate(txn: &mut Transaction, session: SessionId) -> Outcome {
    if txn.tables.sessions.contains_key(&session) {
        txn.put::<DuplicateSessions>(session, ());
    }
    Ok(Done::Nothing)
}

pub(super) fn close_all_of(txn: &mut Transaction, replica: ReplicaId, incarnation: u64) -> Outcome {
    let is_current = txn.replica(replica).is_none_or(|stored| stored.incarnation == incarnation);
    close_where(txn, |session| session.replica == replica && (is_current || session.incarnation == incarnation));
    Ok(Done::Nothing)
}

/// Closes the sessions for which `should_close` returns true.
pub(crate) fn close_where(txn: &mut Transaction, should_close: impl Fn(&SessionId) -> bool) {
    let sessions: Vec<_> = txn.sessions().filter(should_close).collect();
    for session in sessions {
        close(txn, session);
    }
}

/// Merges a client's host info into its node. Omitted network info keeps its stored value, because most requests have
/// no `NetInfo` and a node without a home relay would be unreachable (docs/contributing/protocol.md, "Map request").
pub(super) fn merge_hostinfo(txn: &mut Transaction, id: NodeId, reported: &Hostinfo) -> Result<(), Refused> {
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
    if !txn.tables.sessions.contains_key(&session) {
        return;
    }
    txn.delete::<Sessions>(&session);
    if txn.is_online(session.node) {
        return;
    }
    let Some(node) = txn.node(session.node).cloned() else { return };
    let now = txn.now();
    let idle_since = node.ephemeral.then(|| txn.leader_time());
    txn.put::<Nodes>(node.id, Node { last_seen: Some(now), idle_since, ..Node::clone(&node) });
}

/// Stores an update. Empty values never overwrite stored ones, because a stream and a lite update can arrive in either
/// order (docs/contributing/protocol.md, "Map request").
fn apply_update(txn: &mut Transaction, update: &NodeUpdate, edit: impl FnOnce(&mut Node)) -> Result<(), Refused> {
    let node = txn.node(update.node).ok_or(Refused::NodeNotFound)?;
    if node.node_key != update.node_key {
        return Err(Refused::NodeKeyUnknown);
    }
    super::login_retry::end(txn, update.node);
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
