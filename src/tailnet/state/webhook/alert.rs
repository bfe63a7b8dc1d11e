//! Alerts: the opt-in events about the cluster's health and the approvals inbox, which Tailscale doesn't have.
//!
//! They share each endpoint's queue and its numbering with the other events.

use super::apply::{append, edit_queue};
use crate::apply::Transaction;
use crate::people::{assets::AssetId, suspension};
use crate::table::{AttemptedAlerts, Conditions, WebhookAlerts};
use crate::{
    ClusterEventKind, ClusterHistory, Done, MAX_WEBHOOK_BACKLOG, Outcome, ReplicaId, State, Time, WebhookAttempt,
    WebhookEvent,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(super) const CLUSTER_HEALTH: &str = "categoryClusterHealth";
pub(super) const APPROVALS: &str = "categoryApprovals";

/// The number of conditions of one kind that are reported at a time. Further ones wait until some have ended.
pub const MAX_CONDITIONS: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub time: Time,
    pub kind: AlertKind,
    pub data: AlertData,
}

/// The fields of an event's `data` object.
pub type AlertData = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "camelCase")]
pub enum AlertKind {
    ReplicaDown,
    ReplicaBack,
    ReplicaWithdrawn,
    ReplicaRepaired,
    QuorumLost,
    QuorumRestored,
    ClockCorrected,
    BackupFailed,
    CertificateExpiring,
    RouteUnavailable,
    ServiceUnavailable,
    LoginNeedsApproval,
    SshCheckNeedsApproval,
    RouteNeedsApproval,
    ExitNodeNeedsApproval,
    ServiceHostNeedsApproval,
    AccessNeedsApproval,
    UserNeedsApproval,
    UserApproved,
    NodeOffline,
    NodeOnline,
    CredentialSuspended,
}

/// The conditions of one kind that one observer keeps track of. Each causes one alert when it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConditionGroup {
    pub kind: AlertKind,
    /// The replica that the conditions are local to, or `None` if the leader observes them.
    pub replica: Option<ReplicaId>,
}

/// An entry in an endpoint's queue.
#[derive(Clone, Copy, Debug)]
pub enum QueuedEvent<'a> {
    Tailnet(&'a WebhookEvent),
    Alert(&'a Alert),
}

impl Alert {
    pub fn new(time: Time, kind: AlertKind, fields: &[(&str, &dyn ToString)]) -> Self {
        Self { time, kind, data: Self::data(fields) }
    }

    /// Builds an alert's data. Values are truncated, because some come from unauthenticated clients.
    pub fn data(fields: &[(&str, &dyn ToString)]) -> AlertData {
        fields.iter().map(|(name, value)| ((*name).into(), value.to_string().chars().take(300).collect())).collect()
    }
}

impl AlertKind {
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns true if the alert is about a request in the approvals inbox.
    pub fn is_request(self) -> bool {
        use AlertKind::*;
        matches!(
            self,
            LoginNeedsApproval
                | SshCheckNeedsApproval
                | RouteNeedsApproval
                | ExitNodeNeedsApproval
                | ServiceHostNeedsApproval
                | AccessNeedsApproval
                | UserNeedsApproval
                | UserApproved
        )
    }
}

impl ConditionGroup {
    /// Returns the stored key of one of the group's conditions.
    pub(crate) fn key(self, condition: &str) -> (ReplicaId, String) {
        (self.replica.unwrap_or(ReplicaId(0)), format!("{}/{condition}", self.kind.name()))
    }
}

impl QueuedEvent<'_> {
    pub fn time(self) -> Time {
        match self {
            Self::Tailnet(event) => event.time,
            Self::Alert(alert) => alert.time,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Tailnet(event) => event.kind.name(),
            Self::Alert(alert) => alert.kind.name(),
        }
    }
}

impl State {
    /// Returns an endpoint's undelivered events and alerts, oldest first.
    pub fn webhook_backlog(&self, id: u64) -> impl Iterator<Item = QueuedEvent<'_>> {
        let (queue, tables) = (self.webhook_queue(id), &self.tables);
        (queue.first..queue.next).filter_map(move |number| {
            let alert = || tables.webhook_alerts.get(&(id, number)).map(|alert| QueuedEvent::Alert(alert));
            tables.webhook_events.get(&(id, number)).map(|event| QueuedEvent::Tailnet(event)).or_else(alert)
        })
    }

    /// Returns the IDs of the endpoints that receive this kind of alert.
    pub fn alert_subscribers(&self, kind: AlertKind) -> Vec<u64> {
        let names = [kind.name(), if kind.is_request() { APPROVALS } else { CLUSTER_HEALTH }];
        let subscribed =
            self.webhooks().filter(|webhook| webhook.subscriptions.iter().any(|name| names.contains(&name.as_str())));
        // A suspended endpoint still gets the one alert that explains its silence.
        let is_active = |id: &u64| {
            kind == AlertKind::CredentialSuspended || !suspension::is_suspended(self, &AssetId::Webhook(*id))
        };
        subscribed.map(|webhook| webhook.id).filter(is_active).collect()
    }

    /// Returns the conditions that have been reported and have not ended.
    pub fn reported_conditions(&self, group: ConditionGroup) -> impl Iterator<Item = &str> {
        let (replica, prefix) = group.key("");
        let rows = self.tables.conditions.range((replica, prefix.clone())..);
        rows.map_while(move |((owner, key), _)| key.strip_prefix(&prefix).filter(|_| *owner == replica))
    }

    /// Returns the distinct kinds of the alerts in one of an endpoint's recent attempts.
    pub fn attempted_alerts(&self, id: u64, attempt: &WebhookAttempt) -> impl Iterator<Item = AlertKind> {
        let sent = self.tables.attempted_alerts.get(&id).map_or(&[][..], |sent| sent);
        let is_included =
            |kind: &AlertKind| sent.iter().any(|(number, sent)| sent == kind && attempt.includes(*number));
        AlertKind::ALL.iter().copied().filter(is_included)
    }
}

impl WebhookAttempt {
    pub(crate) fn includes(&self, number: u64) -> bool {
        number.checked_sub(self.first).is_some_and(|offset| offset < self.count)
    }
}

pub(crate) fn publish(txn: &mut Transaction, alert: &Alert) {
    for id in txn.alert_subscribers(alert.kind) {
        // Clients can cause any number of requests, which must not push other events out of the queue.
        if alert.kind.is_request() && txn.webhook_queue(id).pending() >= MAX_WEBHOOK_BACKLOG / 2 {
            edit_queue(txn, id, |txn, queue| {
                (queue.dropped, queue.last_dropped) = (queue.dropped + 1, Some(txn.now()))
            });
        } else {
            append::<WebhookAlerts>(txn, id, alert.clone());
        }
    }
}

pub(crate) fn report(
    txn: &mut Transaction,
    group: ConditionGroup,
    begun: &[(String, AlertData)],
    ended: &[String],
) -> Outcome {
    ended.iter().for_each(|condition| txn.delete::<Conditions>(&group.key(condition)));
    let room = MAX_CONDITIONS.saturating_sub(txn.reported_conditions(group).count());
    for (condition, data) in begun.iter().take(room) {
        if !txn.tables.conditions.contains_key(&group.key(condition)) {
            txn.put::<Conditions>(group.key(condition), ());
            publish(txn, &Alert { time: txn.now(), kind: group.kind, data: data.clone() });
        }
    }
    Ok(Done::Nothing)
}

pub(crate) fn remove_replica(txn: &mut Transaction, id: ReplicaId) {
    let keys: Vec<_> = txn.tables.conditions.keys().filter(|(replica, _)| *replica == id).cloned().collect();
    keys.iter().for_each(|key| txn.delete::<Conditions>(key));
}

/// Queues the alerts for the events that `after` adds to the cluster history, none of which is earlier than `since`.
pub(crate) fn publish_history(txn: &mut Transaction, after: &ClusterHistory, since: Time) {
    // A second report of a change can replace the first one, with an earlier time.
    let mut known = alerts_of(&txn.cluster_history(), since);
    for alert in alerts_of(after, since) {
        match known.iter().position(|old| old.kind == alert.kind && old.data == alert.data) {
            Some(position) => drop(known.remove(position)),
            None => publish(txn, &alert),
        }
    }
}

/// A lost quorum is not among the results, because a surviving replica sends that alert without the queue.
fn alerts_of(history: &ClusterHistory, since: Time) -> Vec<Alert> {
    use ClusterEventKind::*;
    let mut down = std::collections::BTreeSet::new();
    let alerts = history.iter().filter_map(|event| {
        let (kind, data) = match &event.kind {
            ReplicaDown(replica) if down.insert(*replica) => {
                (AlertKind::ReplicaDown, Alert::data(&[("replica", replica)]))
            }
            ReplicaBack(replica) | ReplicaStarted { replica, .. } if down.remove(replica) => {
                (AlertKind::ReplicaBack, Alert::data(&[("replica", replica)]))
            }
            BackupFailed { replica, reason } => {
                (AlertKind::BackupFailed, Alert::data(&[("replica", replica), ("reason", reason)]))
            }
            ReplicaRepaired { replica, successor, reason } => {
                let data = Alert::data(&[("replica", replica), ("successor", successor), ("reason", reason)]);
                (AlertKind::ReplicaRepaired, data)
            }
            QuorumRestored => (AlertKind::QuorumRestored, AlertData::new()),
            _ => return None,
        };
        Some(Alert { time: event.time, kind, data })
    });
    alerts.filter(|alert| alert.time >= since).collect()
}

/// Remembers the kinds of the alerts in an attempt, for as long as the attempt is kept. They must still be queued.
pub(crate) fn record_attempt(txn: &mut Transaction, id: u64, attempt: &WebhookAttempt) {
    let mut sent = txn.tables.attempted_alerts.get(&id).map_or(Vec::new(), |sent| Vec::clone(sent));
    sent.retain(|(number, _)| {
        !attempt.includes(*number) && txn.webhook_attempts(id).iter().any(|kept| kept.includes(*number))
    });
    let queued = txn.tables.webhook_alerts.range((id, attempt.first)..=(id, u64::MAX));
    sent.extend(
        queued.map(|((_, number), alert)| (*number, alert.kind)).take_while(|(number, _)| attempt.includes(*number)),
    );
    if sent.is_empty() { txn.delete::<AttemptedAlerts>(&id) } else { txn.put::<AttemptedAlerts>(id, sent) }
}
