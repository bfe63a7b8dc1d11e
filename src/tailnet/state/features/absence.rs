//! Nodes that are offline: the alerts that were sent about them, and how long they have been away.
//!
//! Absence is measured with a clock of its own, which the leader advances by the time that it has seen the tailnet
//! work. A clock jump, an outage or the age of a backup therefore never counts.

use crate::apply::audit::Subject;
use crate::apply::{Edited, Transaction, alerts, nodes};
use crate::settings::{StoredSetting, StoredValue};
use crate::table::{AbsenceClock, AbsentSince, OfflineAlerts, SettingsVersion, StoredSettings, Users};
use crate::{Alert, AlertKind, Done, Node, NodeId, Refused, State, outbox, trash};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const WATCHED: &str = "node.offline_alerts.nodes";
const OWNERS: &str = "node.cleanup.owners";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedTime {
    /// A restored cluster has a new ID and starts over, because nodes may have connected after the backup.
    cluster: String,
    seconds: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AbsenceEdit {
    /// Sends the alerts for nodes that are offline or back, and forgets those that are no longer watched.
    Alert { offline: Vec<NodeId>, online: Vec<NodeId>, unwatched: Vec<NodeId>, emails: Vec<outbox::Message> },
    /// Advances the clock, and starts to count for some nodes.
    Observe { cluster: String, seconds: u64, absent: Vec<NodeId> },
    /// Moves a node to the trash, unless it has returned or the settings have changed.
    Delete { node: NodeId, after: Duration, settings_version: u64 },
}

/// Returns the nodes that were reported as offline, and not yet as back.
pub fn alerted(state: &State) -> impl Iterator<Item = NodeId> {
    <OfflineAlerts as crate::table::Table>::keys(&state.tables).into_iter()
}

/// Returns how long a node has been seen to be away.
pub fn observed(state: &State, node: NodeId) -> Option<Duration> {
    Some(Duration::from_secs(
        state.tables.absence_clock.get(&())?.seconds.saturating_sub(**state.tables.absent_since.get(&node)?),
    ))
}

/// Returns false for the nodes that never connect, that have their own timeout, or that can sign for tailnet lock.
pub fn may_delete(state: &State, node: &Node) -> bool {
    let signs = state.lock_log().zip(state.lock_key(node.id)).is_some_and(|(log, key)| log.trusts(&key));
    !(state.is_online(node.id) || signs || node.ephemeral || node.ingress || node.wireguard.is_some())
}

impl AbsenceEdit {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Alert { offline, online, unwatched, emails } => {
                offline.iter().try_for_each(|node| alert(txn, *node, AlertKind::NodeOffline))?;
                online.iter().try_for_each(|node| alert(txn, *node, AlertKind::NodeOnline))?;
                unwatched.iter().for_each(|node| txn.delete::<OfflineAlerts>(node));
                outbox::queue(txn, emails)?;
            }
            Self::Observe { cluster, seconds, absent } => observe(txn, cluster, *seconds, absent),
            Self::Delete { node, after, settings_version } => {
                let is_due =
                    observed(txn, *node) >= Some(*after) && txn.node(*node).is_some_and(|it| may_delete(txn, it));
                if !is_due || *settings_version != txn.settings_version() || !trash::has_room(txn) {
                    return Err(Refused::Stale);
                }
                let subject = Subject::node(txn, *node);
                nodes::remove(txn, *node);
                return Ok(Edited::audited(
                    Done::Nothing,
                    "node.delete",
                    subject,
                    "absent for longer than node.cleanup.after",
                ));
            }
        }
        Ok(Edited::UNAUDITED)
    }
}

/// Refuses a repeated alert, which another leader has already sent with its emails.
fn alert(txn: &mut Transaction, id: NodeId, kind: AlertKind) -> Result<(), Refused> {
    let node = txn.node(id).cloned().ok_or(Refused::Stale)?;
    match (kind, txn.tables.offline_alerts.get(&id)) {
        (AlertKind::NodeOffline, None) if !txn.is_online(id) => txn.put::<OfflineAlerts>(id, ()),
        (AlertKind::NodeOnline, Some(_)) => txn.delete::<OfflineAlerts>(&id),
        _ => return Err(Refused::Stale),
    }
    let name = txn.domain_name(&node).unwrap_or_else(|| node.given_name.clone());
    alerts::publish(txn, &Alert::new(txn.now(), kind, &[("nodeID", &id), ("deviceName", &name)]));
    Ok(())
}

fn observe(txn: &mut Transaction, cluster: &str, seconds: u64, absent: &[NodeId]) {
    let known = txn.tables.absence_clock.get(&()).filter(|clock| clock.cluster == cluster).map(|clock| clock.seconds);
    if known.is_none() {
        <AbsentSince as crate::table::Table>::keys(&txn.tables).iter().for_each(|node| txn.delete::<AbsentSince>(node));
    }
    let seconds = known.unwrap_or_default() + seconds;
    txn.put::<AbsenceClock>((), ObservedTime { cluster: cluster.into(), seconds });
    for node in absent {
        if observed(txn, *node).is_none() && txn.node(*node).is_some() && !txn.is_online(*node) {
            txn.put::<AbsentSince>(*node, seconds);
        }
    }
}

/// Stops counting for the nodes that a command has connected or logged in.
pub(super) fn reconcile(txn: &mut Transaction) {
    follow_names(txn);
    if txn.tables.absence_clock.is_empty() {
        return;
    }
    let key = |state: &State, id| state.node(id).map(|node| node.node_key);
    let mut present: Vec<_> = txn.written_keys::<crate::table::Sessions>().map(|session| session.node).collect();
    present.extend(
        txn.touched()
            .nodes
            .iter()
            .filter(|id| observed(txn, **id).is_some() && key(txn, **id) != key(txn.before(), **id)),
    );
    present.iter().for_each(|node| txn.delete::<AbsentSince>(node));
}

/// Keeps the settings on the same nodes and people, because their former names can pass to others.
fn follow_names(txn: &mut Transaction) {
    let mut nodes = Vec::new();
    for id in txn.touched().nodes.iter().filter(|_| txn.stored_setting(WATCHED).is_some()) {
        if let Some((old, new)) =
            txn.before().node(*id).zip(txn.node(*id)).filter(|(old, new)| old.given_name != new.given_name)
        {
            nodes.push((old.given_name.clone(), Some(new.given_name.clone())));
        }
    }
    rewrite(txn, WATCHED, &nodes, str::eq_ignore_ascii_case);
    let mut users = Vec::new();
    for old in txn.written_keys::<Users>().filter_map(|id| txn.before().user(id)) {
        let new = txn.user(old.id);
        let names = [(&old.name, new.map(|it| &it.name)), (&old.email, new.map(|it| &it.email))];
        users.extend(
            names
                .into_iter()
                .filter(|(old, new)| Some(*old) != *new)
                .map(|(old, new)| (old.clone(), new.filter(|it| !it.is_empty()).cloned())),
        );
    }
    rewrite(txn, OWNERS, &users, |entry, name| {
        entry.trim_end_matches('@') == name || name.contains('@') && entry.eq_ignore_ascii_case(name)
    });
}

/// Replaces or removes the entries of a stored list.
fn rewrite(txn: &mut Transaction, key: &str, changes: &[(String, Option<String>)], matches: fn(&str, &str) -> bool) {
    let Some(StoredValue::Json(text)) = txn.stored_setting(key).filter(|_| !changes.is_empty()) else { return };
    let before: Vec<String> = serde_json::from_str(text).unwrap_or_default();
    let current = |entry: &String| {
        changes.iter().find(|(old, _)| matches(entry, old)).map_or(Some(entry.clone()), |(_, new)| new.clone())
    };
    let after: Vec<_> = before.iter().filter_map(current).collect();
    if after != before {
        txn.put::<StoredSettings>(
            key.into(),
            StoredSetting { value: StoredValue::Json(serde_json::json!(after).to_string()) },
        );
        txn.put::<SettingsVersion>((), txn.settings_version() + 1);
    }
}
