//! Queues alerts for the endpoints that subscribe to them.

use super::super::table::{AttemptedAlerts, Conditions, WebhookAlerts};
use super::super::*;
use super::transaction::Transaction;
use super::webhooks::{append, edit_queue};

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

pub(super) fn report(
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

pub(super) fn remove_replica(txn: &mut Transaction, id: ReplicaId) {
    let keys: Vec<_> = txn.tables.conditions.keys().filter(|(replica, _)| *replica == id).cloned().collect();
    keys.iter().for_each(|key| txn.delete::<Conditions>(key));
}

/// Queues the alerts for the events that `after` adds to the cluster history, none of which is earlier than `since`.
pub(super) fn publish_history(txn: &mut Transaction, after: &ClusterHistory, since: Time) {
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
            QuorumRestored => (AlertKind::QuorumRestored, AlertData::new()),
            _ => return None,
        };
        Some(Alert { time: event.time, kind, data })
    });
    alerts.filter(|alert| alert.time >= since).collect()
}

/// Remembers the kinds of the alerts in an attempt, for as long as the attempt is kept. They must still be queued.
pub(super) fn record_attempt(txn: &mut Transaction, id: u64, attempt: &WebhookAttempt) {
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
