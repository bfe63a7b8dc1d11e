//! Alerts: the opt-in events about the cluster's health and the approvals inbox, which Tailscale doesn't have.
//!
//! They share each endpoint's queue and its numbering with the other events.

use super::{WebhookAttempt, WebhookEvent};
use crate::{ReplicaId, State, Time};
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
        subscribed.map(|webhook| webhook.id).collect()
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
