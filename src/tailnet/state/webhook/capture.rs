//! Derives webhook events from the records that a command wrote, so that every way of changing a node, a user or the
//! policy causes the same events.

use super::apply::{edit_queue, enqueue};
use crate::apply::{Cause, Transaction};
use crate::people::{assets::AssetId, suspension};
use crate::table::{ForwardingReportTable, Nodes, PolicyTable, Users};
use crate::{
    BrokenForwarding, Command, Done, Node, NodeId, Outcome, Owner, Refused, State, Tag, Time, User, UserId,
    WebhookEvent, WebhookEventKind, WebhookSubject, lock,
};
use WebhookEventKind::*;
use std::ops::Bound;
use std::time::Duration;

/// How long before a key expires `nodeKeyExpiringInOneDay` is sent.
const EXPIRY_NOTICE: Duration = Duration::from_secs(24 * 60 * 60);
/// The maximum length of an event's actor and a node's owner, in characters.
const MAX_TEXT: usize = 254;

/// Queues the events for a command that was applied.
pub(crate) fn capture(txn: &mut Transaction, cause: Cause) {
    // The nodes and users of an import are not new to the tailnet, and would overflow the queues.
    if txn.tables.webhooks.is_empty() || matches!(cause.command, Some(Command::Import { .. })) {
        return;
    }
    let actor = cause.origin.map(|origin| origin.by.as_str());
    // A user is created before their nodes and deleted after them.
    let events = txn.touched_users().into_iter().flat_map(|id| user_events(txn, id));
    let (deletions, changes): (Vec<_>, Vec<_>) = events.partition(|(kind, _)| *kind == UserDeleted);
    for (kind, subject) in changes {
        publish(txn, kind, actor, subject);
    }
    for id in txn.touched_nodes() {
        capture_node(txn, id, actor);
    }
    for (kind, subject) in deletions {
        publish(txn, kind, actor, subject);
    }
    let version = txn.policy_version();
    if txn.record_before::<PolicyTable>(&()).map_or(0, |policy| policy.version) != version {
        publish(txn, PolicyUpdate, actor, WebhookSubject::Policy { version });
    }
    if matches!(cause.command, Some(Command::Tick)) {
        report_expiring_keys(txn);
    }
}

fn user_events(txn: &Transaction, id: UserId) -> Vec<(WebhookEventKind, WebhookSubject)> {
    let about = |kind, user: &User| (kind, WebhookSubject::User { name: user.name.clone() });
    match (txn.record_before::<Users>(&id).as_deref(), txn.user(id).map(|user| &**user)) {
        (None, None) => Vec::new(),
        (None, Some(new)) => vec![about(UserCreated, new)],
        (Some(old), None) => vec![about(UserDeleted, old)],
        (Some(old), Some(new)) => {
            let mut events = Vec::new();
            if old.is_disabled() != new.is_disabled() {
                events.push(about(if new.is_disabled() { UserSuspended } else { UserRestored }, new));
            }
            if old.access.role != new.access.role {
                let (name, old, new) = (new.name.clone(), old.access.role, new.access.role);
                events.push((UserRoleUpdated, WebhookSubject::UserRole { name, old, new }));
            }
            events
        }
    }
}

fn capture_node(txn: &mut Transaction, id: NodeId, actor: Option<&str>) {
    let (old, new) = (txn.record_before::<Nodes>(&id), txn.node(id).cloned());
    let Some(new) = new else {
        txn.delete::<ForwardingReportTable>(&id);
        if let Some(old) = old {
            let subject = node_subject(txn, &old);
            publish(txn, NodeDeleted, actor, subject);
        }
        return;
    };
    let (was_awaiting, was_expired, old_expiry) =
        old.as_ref().map_or((false, false, None), |old| (old.awaits_approval, old.expired, old.expiry));
    let was_locked_out = old.is_some() && lock::nodes::was_locked_out(txn, id);
    let has_new_key = old.as_ref().is_none_or(|old| old.node_key != new.node_key);
    for (kind, has_happened) in [
        (NodeCreated, old.is_none()),
        (NodeNeedsApproval, !was_awaiting && new.awaits_approval),
        (NodeApproved, was_awaiting && !new.awaits_approval),
        (NodeNeedsSignature, (has_new_key || !was_locked_out) && txn.is_locked_out(id)),
        (NodeSigned, was_locked_out && txn.is_signed(id)),
        (NodeKeyExpired, !was_expired && new.expired),
    ] {
        if has_happened {
            let subject = node_subject(txn, &new);
            publish(txn, kind, actor, subject);
        }
    }
    // Ticks only look ahead, so they would miss an expiry that moves into the period that they have already covered.
    if let Some(expiry) = new.expiry.filter(|_| !new.expired && new.expiry != old_expiry) {
        for webhook in subscribers(txn, NodeKeyExpiringInOneDay) {
            let reported_until = txn.webhook_queue(webhook).expiry_reported_until;
            // A client can shorten its expiry any number of times.
            let is_repeat = actor.is_none() && old_expiry.is_some_and(|old| expiry < old && old <= reported_until);
            if expiry <= reported_until && !is_repeat {
                report_expiring_key(txn, webhook, &new);
            }
        }
    }
}

fn report_expiring_keys(txn: &mut Transaction) {
    let horizon = txn.now() + EXPIRY_NOTICE;
    for webhook in subscribers(txn, NodeKeyExpiringInOneDay) {
        let due = unreported_expiries(txn, webhook).take_while(|(expiry, _)| *expiry <= horizon);
        let nodes: Vec<_> = due.filter_map(|(_, node)| txn.node(node).cloned()).collect();
        if !nodes.is_empty() {
            nodes.iter().for_each(|node| report_expiring_key(txn, webhook, node));
            edit_queue(txn, webhook, |_, queue| queue.expiry_reported_until = horizon);
        }
    }
}

fn report_expiring_key(txn: &mut Transaction, webhook: u64, node: &Node) {
    let subject = node_subject(txn, node);
    let event = WebhookEvent { time: txn.now(), kind: NodeKeyExpiringInOneDay, actor: None, subject };
    enqueue(txn, webhook, event);
}

fn unreported_expiries(state: &State, webhook: u64) -> impl Iterator<Item = (Time, NodeId)> + '_ {
    let last_reported = (state.webhook_queue(webhook).expiry_reported_until, NodeId(u64::MAX));
    state.indexes.expiry.range((Bound::Excluded(last_reported), Bound::Unbounded)).copied()
}

/// Returns the time at which the next key has to be reported as expiring.
pub(crate) fn next_due(state: &State) -> Option<Time> {
    let webhooks = subscribers(state, NodeKeyExpiringInOneDay).into_iter();
    let (expiry, _) = webhooks.filter_map(|webhook| unreported_expiries(state, webhook).next()).min()?;
    Some(expiry - EXPIRY_NOTICE)
}

pub(crate) fn report_forwarding(txn: &mut Transaction, id: NodeId, broken: BrokenForwarding) -> Outcome {
    let (node, now) = (txn.node(id).cloned().ok_or(Refused::NodeNotFound)?, txn.now());
    for kind in txn.forwarding_events(id, broken, now) {
        let mut last = txn.tables.forwarding_reports.get(&id).map(|last| **last).unwrap_or_default();
        match kind {
            SubnetIpForwardingNotEnabled => last.subnets = Some(now),
            _ => last.exit_node = Some(now),
        }
        txn.put::<ForwardingReportTable>(id, last);
        let subject = node_subject(txn, &node);
        publish(txn, kind, None, subject);
    }
    Ok(Done::Nothing)
}

fn node_subject(txn: &Transaction, node: &Node) -> WebhookSubject {
    let owner = match &node.owner {
        Owner::User(id) => {
            // The same command may have deleted the user.
            let user = txn.user(*id).cloned().or_else(|| txn.record_before::<Users>(id));
            user.map(|user| user.name.clone()).unwrap_or_default()
        }
        Owner::Tags(tags) => tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(","),
    };
    let name = txn.domain_name(node).unwrap_or_else(|| node.given_name.clone());
    WebhookSubject::Node { id: node.id, name, owner: truncate(&owner), expiry: node.expiry }
}

fn publish(txn: &mut Transaction, kind: WebhookEventKind, actor: Option<&str>, subject: WebhookSubject) {
    let event = WebhookEvent { time: txn.now(), kind, actor: actor.map(truncate), subject };
    for webhook in subscribers(txn, kind) {
        enqueue(txn, webhook, event.clone());
    }
}

fn subscribers(state: &State, kind: WebhookEventKind) -> Vec<u64> {
    let subscribed = state.webhooks().filter(|webhook| webhook.is_subscribed(kind)).map(|webhook| webhook.id);
    subscribed.filter(|id| !suspension::is_suspended(state, &AssetId::Webhook(*id))).collect()
}

fn truncate(text: &str) -> String {
    text.chars().take(MAX_TEXT).collect()
}
