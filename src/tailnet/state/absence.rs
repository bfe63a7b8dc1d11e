//! Nodes that are offline: the alerts that were sent about them, and how long they have been away.
//!
//! Absence is measured with a clock of its own, which the leader advances by the time that it has seen the tailnet
//! work. A clock jump, an outage or the age of a backup therefore never counts.

use crate::apply::{Edited, Transaction};
use crate::audit::event::Subject;
use crate::generation::Takeover;
use crate::table::{AbsenceClock, AbsentSince, OfflineAlerts};
#[allow(clippy::disallowed_types, reason = "an outage affects all tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::webhook::alert;
use crate::{Alert, AlertKind, Done, Node, NodeId, Refused, State, Time, node, outbox, restoration, table, trash};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long clients may take to find a restored cluster, which includes the time to change its DNS records.
const AWAITED_FOR: Duration = Duration::from_secs(24 * 60 * 60);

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
    /// Postpones the deletion of offline ephemeral nodes in all tailnets, because clients cannot reach the cluster.
    KeepEphemeral,
}

/// Returns the nodes that were reported as offline, and not yet as back.
pub fn alerted(state: &State) -> impl Iterator<Item = NodeId> {
    <OfflineAlerts as table::Table>::keys(&state.tables).into_iter()
}

/// Returns false for a node that is connected but useless to its peers, for example because its key has expired.
pub fn is_reachable(state: &State, node: &Node) -> bool {
    state.is_online(node.id) && state.applied_node_access(node).is_granted()
}

/// Returns true if a client is connected. The replicas' own Funnel ingresses don't count.
pub fn has_clients(state: &State) -> bool {
    state.sessions().any(|session| state.node(session.node).is_some_and(|node| !node.ingress))
}

/// Returns true if a node has not been seen since a recent restore, recovery or confirmation, and may still be looking
/// for the old cluster. `takeover` is that of the whole cluster.
pub fn is_awaited(state: &State, takeover: Option<Takeover>, node: &Node, now: Time) -> bool {
    let moved = restoration::latest(state).map(|it| it.time).max(takeover.map(|it| it.time));
    moved.is_some_and(|time| node.last_seen <= Some(time) && now < time + AWAITED_FOR)
}

/// Returns true if [`AbsenceEdit::KeepEphemeral`] would change anything.
pub fn has_ephemeral_at_risk(root: &State) -> bool {
    root.has_current_rules() && root.all_tailnets().any(|tailnet| node::ephemeral::at_risk(tailnet).next().is_some())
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
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Alert { offline, online, unwatched, emails } => {
                offline.iter().try_for_each(|node| alert(txn, *node, AlertKind::NodeOffline))?;
                online.iter().try_for_each(|node| alert(txn, *node, AlertKind::NodeOnline))?;
                unwatched.iter().for_each(|node| txn.delete::<OfflineAlerts>(node));
                outbox::queue(txn, emails)?;
            }
            Self::Observe { cluster, seconds, absent } => observe(txn, cluster, *seconds, absent),
            Self::KeepEphemeral => node::ephemeral::keep_all(txn),
            Self::Delete { node, after, settings_version } => {
                let is_due =
                    observed(txn, *node) >= Some(*after) && txn.node(*node).is_some_and(|it| may_delete(txn, it));
                if !is_due || *settings_version != txn.settings_version() || !trash::has_room(txn) {
                    return Err(Refused::Stale);
                }
                let subject = Subject::node(txn, *node);
                node::apply::remove(txn, *node);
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
        (AlertKind::NodeOffline, None) if !is_reachable(txn, &node) => txn.put::<OfflineAlerts>(id, ()),
        (AlertKind::NodeOnline, Some(_)) => txn.delete::<OfflineAlerts>(&id),
        _ => return Err(Refused::Stale),
    }
    let name = txn.domain_name(&node).unwrap_or_else(|| node.given_name.clone());
    alert::publish(txn, &Alert::new(txn.now(), kind, &[("nodeID", &id), ("deviceName", &name)]));
    Ok(())
}

fn observe(txn: &mut Transaction, cluster: &str, seconds: u64, absent: &[NodeId]) {
    let known = txn.tables.absence_clock.get(&()).filter(|clock| clock.cluster == cluster).map(|clock| clock.seconds);
    if known.is_none() {
        <AbsentSince as table::Table>::keys(&txn.tables).iter().for_each(|node| txn.delete::<AbsentSince>(node));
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
    if txn.tables.absence_clock.is_empty() {
        return;
    }
    let key = |state: &State, id| state.node(id).map(|node| node.node_key);
    let mut present: Vec<_> = txn.written_keys::<table::Sessions>().map(|session| session.node).collect();
    present.extend(
        txn.touched()
            .nodes
            .iter()
            .filter(|id| observed(txn, **id).is_some() && key(txn, **id) != key(txn.before(), **id)),
    );
    present.iter().for_each(|node| txn.delete::<AbsentSince>(node));
}
