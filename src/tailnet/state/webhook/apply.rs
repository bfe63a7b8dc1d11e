//! Applies changes to webhook endpoints, and maintains their queues.

use super::alert;
use crate::apply::{Edited, Rank, Transaction};
use crate::audit::event::{AuditEvent, Subject, event};
use crate::table::{
    ForwardingReportTable, Table, WebhookAlerts, WebhookAttempts, WebhookEvents, WebhookQueues, Webhooks,
};
use crate::{
    AuditTarget, Done, Limit, Missing, Outcome, Refused, State, Webhook, WebhookAttempt, WebhookEdit, WebhookEvent,
    WebhookEventKind, WebhookProvider, WebhookQueue, WebhookSubject, WebhookSubscription, WebhookUrl, webhook,
};
use std::time::Duration;

/// The maximum number of endpoints. Each has its own copy of its undelivered events.
pub const MAX_WEBHOOKS: usize = 20;
/// The maximum number of undelivered events per endpoint. All are held in memory and in each snapshot.
pub const MAX_WEBHOOK_BACKLOG: u64 = 10_000;
/// A failed attempt drops the events that are older than this, so that an event that the endpoint always rejects doesn't
/// block the queue forever. Three days cover an outage over a weekend.
const MAX_EVENT_AGE: Duration = Duration::from_secs(3 * 24 * 60 * 60);
/// The delay after the first failure. It doubles with each further failure.
const FIRST_RETRY: Duration = Duration::from_secs(2);
const MAX_RETRY: Duration = Duration::from_secs(10 * 60);
/// The number of attempts to deliver `webhookDeleted`. The receiver is often removed along with its endpoint.
const FINAL_ATTEMPTS: u32 = 5;
/// The number of successful attempts that are kept. As many failed ones are kept, so that successes don't hide them.
const ATTEMPTS_KEPT: usize = 10;

pub(crate) fn edit(txn: &mut Transaction, edit: &WebhookEdit) -> Outcome {
    match edit {
        WebhookEdit::Create { url, provider, subscriptions, creator, url_digest: _ } => {
            create(txn, url, *provider, subscriptions, creator)
        }
        WebhookEdit::Subscribe { id, subscriptions } => {
            let webhook = find(txn, *id)?;
            if webhook.subscriptions == *subscriptions {
                return Ok(Done::Webhook(webhook));
            }
            update(txn, Webhook { subscriptions: subscriptions.clone(), ..webhook })
        }
        WebhookEdit::SetUrl { id, url, subscriptions } => {
            let webhook = find(txn, *id)?;
            let subscriptions = subscriptions.as_ref().unwrap_or(&webhook.subscriptions).clone();
            update(txn, Webhook { url: url.clone(), subscriptions, ..webhook })
        }
        WebhookEdit::RotateSecret { id } => {
            let webhook = Webhook { secret_salt: (txn.index(), txn.now()), ..find(txn, *id)? };
            update(txn, webhook)
        }
        WebhookEdit::Test { id } => {
            find(txn, *id)?;
            notify(txn, *id, WebhookEventKind::Test);
            Ok(Done::Nothing)
        }
        WebhookEdit::Delete { id } => delete(txn, *id),
        WebhookEdit::RecordAttempt { id, attempt } => {
            record_attempt(txn, *id, attempt);
            Ok(Done::Nothing)
        }
        WebhookEdit::ReportForwarding { node, broken } => webhook::capture::report_forwarding(txn, *node, *broken),
    }
}

fn find(state: &State, id: u64) -> Result<Webhook, Refused> {
    let webhook = state.webhook(id).ok_or(Missing::Webhook(id))?;
    Ok(Webhook::clone(webhook))
}

fn create(
    txn: &mut Transaction,
    url: &WebhookUrl,
    provider: WebhookProvider,
    subscriptions: &[WebhookSubscription],
    creator: &str,
) -> Outcome {
    if txn.webhooks().count() >= MAX_WEBHOOKS {
        return Err(Limit::Webhooks(MAX_WEBHOOKS).into());
    }
    let now = txn.now();
    let webhook = Webhook {
        id: txn.update_counters(|counters| {
            counters.webhooks += 1;
            counters.webhooks
        }),
        url: url.clone(),
        provider,
        subscriptions: subscriptions.to_vec(),
        creator: creator.into(),
        created: now,
        modified: now,
        secret_salt: (txn.index(), now),
        deleted: false,
    };
    txn.put::<Webhooks>(webhook.id, webhook.clone());
    Ok(Done::Webhook(webhook))
}

fn update(txn: &mut Transaction, webhook: Webhook) -> Outcome {
    let webhook = Webhook { modified: txn.now(), ..webhook };
    txn.put::<Webhooks>(webhook.id, webhook.clone());
    notify(txn, webhook.id, WebhookEventKind::WebhookUpdated);
    Ok(Done::Webhook(webhook))
}

pub(crate) fn delete(txn: &mut Transaction, id: u64) -> Outcome {
    let webhook = Webhook { deleted: true, ..find(txn, id)? };
    let deleted: Vec<u64> = txn.webhooks_including_deleted().filter(|old| old.deleted).map(|old| old.id).collect();
    if deleted.len() >= MAX_WEBHOOKS {
        purge(txn, deleted[0]);
    }
    txn.put::<Webhooks>(id, webhook);
    edit_queue(txn, id, |txn, queue| {
        advance(txn, id, queue, u64::MAX);
        queue.failures = 0;
    });
    notify(txn, id, WebhookEventKind::WebhookDeleted);
    Ok(Done::Nothing)
}

fn purge(txn: &mut Transaction, id: u64) {
    let mut queue = txn.webhook_queue(id);
    advance(txn, id, &mut queue, u64::MAX);
    txn.delete::<Webhooks>(&id);
    // Deleted nodes are only noticed while an endpoint exists.
    if txn.tables.webhooks.is_empty() {
        let nodes: Vec<_> = txn.tables.forwarding_reports.keys().collect();
        nodes.iter().for_each(|node| txn.delete::<ForwardingReportTable>(node));
    }
}

/// Queues an event about the endpoint itself. Cancels the retry delay, because an admin is waiting for the result.
fn notify(txn: &mut Transaction, id: u64, kind: WebhookEventKind) {
    let event = WebhookEvent { time: txn.now(), kind, actor: None, subject: WebhookSubject::Webhook };
    enqueue(txn, id, event);
    edit_queue(txn, id, |_, queue| queue.retry_at = None);
}

/// Adds an event to an endpoint's queue. A full queue drops its oldest event, unless a node or a member could have
/// caused the new one. Such events also cannot fill more than half of a queue for one owner.
pub(crate) fn enqueue(txn: &mut Transaction, id: u64, event: WebhookEvent) {
    if let WebhookSubject::Node { owner, .. } = &event.subject
        && txn.rank == Rank::Other
    {
        let of_owner = txn.indexes.queued_node_events.get(&(id, owner.clone())).copied().unwrap_or(0);
        if of_owner >= MAX_WEBHOOK_BACKLOG / 2 || txn.webhook_queue(id).pending() >= MAX_WEBHOOK_BACKLOG {
            return edit_queue(txn, id, |txn, queue| {
                (queue.dropped, queue.last_dropped) = (queue.dropped + 1, Some(txn.now()));
            });
        }
    }
    append::<WebhookEvents>(txn, id, event);
}

/// Like [`enqueue`], for either table of queued events.
pub(crate) fn append<T: Table<Key = (u64, u64)>>(txn: &mut Transaction, id: u64, event: T::Record) {
    edit_queue(txn, id, |txn, queue| {
        txn.put::<T>((id, queue.next), event);
        queue.next += 1;
        let excess = queue.pending().saturating_sub(MAX_WEBHOOK_BACKLOG);
        drop_oldest(txn, id, queue, excess);
    });
}

/// Postpones an endpoint's next request, unless its backoff is already longer.
pub(crate) fn delay(txn: &mut Transaction, id: u64, seconds: u32) -> Edited {
    if txn.tables.webhooks.get(&id).is_some() {
        let until = txn.now() + Duration::from_secs(seconds.into());
        edit_queue(txn, id, |_, queue| queue.retry_at = queue.retry_at.max(Some(until)));
    }
    Edited::UNAUDITED
}

fn record_attempt(txn: &mut Transaction, id: u64, attempt: &WebhookAttempt) {
    let Some(is_deleted) = txn.tables.webhooks.get(&id).map(|webhook| webhook.deleted) else { return };
    alert::record_attempt(txn, id, attempt);
    let now = txn.now();
    edit_queue(txn, id, |txn, queue| {
        if attempt.error.is_none() {
            let skipped = attempt.first.saturating_sub(queue.first).min(queue.pending());
            drop_oldest(txn, id, queue, skipped);
            advance(txn, id, queue, attempt.first.saturating_add(attempt.count));
            (queue.failures, queue.retry_at) = (0, None);
            return;
        }
        let delay = FIRST_RETRY.saturating_mul(2_u32.saturating_pow(queue.failures)).min(MAX_RETRY);
        (queue.failures, queue.retry_at) = (queue.failures.saturating_add(1), Some(now + delay));
        let too_old = txn.webhook_backlog(id).take_while(|event| event.time() + MAX_EVENT_AGE <= now).count();
        drop_oldest(txn, id, queue, too_old as u64);
    });
    let queue = txn.webhook_queue(id);
    if is_deleted && (queue.pending() == 0 || queue.failures >= FINAL_ATTEMPTS) {
        return purge(txn, id);
    }
    let mut attempts = txn.webhook_attempts(id).to_vec();
    let has_same_result = |other: &WebhookAttempt| other.error.is_some() == attempt.error.is_some();
    if attempts.iter().filter(|other| has_same_result(other)).count() >= ATTEMPTS_KEPT
        && let Some(oldest) = attempts.iter().position(has_same_result)
    {
        attempts.remove(oldest);
    }
    attempts.push(attempt.clone());
    txn.put::<WebhookAttempts>(id, attempts);
}

pub(crate) fn edit_queue(txn: &mut Transaction, id: u64, edit: impl FnOnce(&mut Transaction, &mut WebhookQueue)) {
    let mut queue = txn.webhook_queue(id);
    edit(txn, &mut queue);
    txn.put::<WebhookQueues>(id, queue);
}

/// Removes the events that are numbered below `position`.
fn advance(txn: &mut Transaction, id: u64, queue: &mut WebhookQueue, position: u64) {
    while queue.first < position.min(queue.next) {
        txn.delete::<WebhookEvents>(&(id, queue.first));
        txn.delete::<WebhookAlerts>(&(id, queue.first));
        queue.first += 1;
    }
}

fn drop_oldest(txn: &mut Transaction, id: u64, queue: &mut WebhookQueue, count: u64) {
    if count > 0 {
        let position = queue.first + count;
        advance(txn, id, queue, position);
        (queue.dropped, queue.last_dropped) = (queue.dropped + count, Some(txn.now()));
    }
}

/// Describes an edit for the audit log.
pub(crate) fn describe(txn: &Transaction, edit: &WebhookEdit, done: &Done) -> Option<AuditEvent> {
    let (action, id) = match (edit, done) {
        (WebhookEdit::Create { .. }, Done::Webhook(webhook)) => ("webhook.create", webhook.id),
        (WebhookEdit::Subscribe { id, subscriptions }, _) => {
            txn.record_before::<Webhooks>(id).filter(|before| before.subscriptions != *subscriptions)?;
            ("webhook.update", *id)
        }
        (WebhookEdit::SetUrl { id, .. }, _) => ("webhook.update", *id),
        (WebhookEdit::RotateSecret { id }, _) => ("webhook.rotate", *id),
        (WebhookEdit::Test { id }, _) => ("webhook.test", *id),
        (WebhookEdit::Delete { id }, _) => ("webhook.delete", *id),
        (WebhookEdit::Create { .. } | WebhookEdit::RecordAttempt { .. } | WebhookEdit::ReportForwarding { .. }, _) => {
            return None;
        }
    };
    let subscriptions: Vec<_> = match edit {
        WebhookEdit::Create { subscriptions, .. } | WebhookEdit::Subscribe { subscriptions, .. } => {
            subscriptions.iter().map(WebhookSubscription::as_str).collect()
        }
        WebhookEdit::SetUrl { subscriptions, .. } => {
            ["new URL"].into_iter().chain(subscriptions.iter().flatten().map(WebhookSubscription::as_str)).collect()
        }
        _ => Vec::new(),
    };
    let origin = &txn.tables.webhooks.get(&id)?.url.origin;
    event(
        action,
        Subject::new(format!("webhook {id} ({origin})"), AuditTarget::Webhook(id), Some(origin)),
        subscriptions.join(", "),
    )
}
