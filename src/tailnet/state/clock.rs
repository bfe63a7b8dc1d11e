//! Jumps of cluster time, and their corrections.
//!
//! When the replicas' clocks are behind cluster time, either they were ahead and have been fixed, or they are wrong
//! now. A recent forward jump that is at least as large is evidence of the former.
//!
//! Records jumps of cluster time, and moves it back when the replicas' clocks have been fixed.
//!
//! A revocation sets an expiry to the time of its command, which is never inside a jump. Expiries that a jump skipped
//! can therefore be undone, while everything else that has expired stays expired.

use crate::apply::hooks::Features;
use crate::apply::{Transaction, dedupe};
use crate::replica::cluster_event;
use crate::table::{
    AcmeChallengeTable, ApiKeys, AuditTable, Certificates, ClientUpdateTable, ClockHistoryTable, ClockTable,
    ConsoleSessions, Incarnations, Invitations, LockConsentTable, LogObjectTime, LogStreamTable, LoginRetryDeadlines,
    Logins, Nodes, PreAuthKeys, RefreshTokens, RememberedRequests, Replicas, SshApprovals, SshChecks, Table,
    TailnetTable, WebhookQueues,
};
use crate::webhook::alert;
use crate::{
    Alert, AlertKind, ClusterEvent, ClusterHistory, Done, Node, Outcome, ReplicaId, State, Time, tailnets, trash,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How far cluster time may be ahead of the replicas' clocks without being corrected.
pub const CLOCK_TOLERANCE: Duration = Duration::from_secs(15);
/// The leader writes at least this often, so that an idle period doesn't look like a jump.
pub const CLOCK_PULSE: Duration = Duration::from_secs(10 * 60);
/// The shortest gap between two commands that is recorded as a jump.
pub(crate) const MIN_JUMP: Duration = Duration::from_secs(11 * 60);
/// How long a jump counts as evidence. Outages are recorded as jumps too, and old ones prove nothing.
const EVIDENCE_PERIOD: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClockHistory {
    /// Cluster time when recording began.
    pub since: Time,
    /// Both lists are sorted from oldest to newest.
    pub jumps: Vec<Jump>,
    pub corrections: Vec<ClockCorrection>,
}

/// The times of two consecutive commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Jump {
    pub from: Time,
    pub to: Time,
}

/// An occasion on which cluster time was moved back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockCorrection {
    /// The corrected time.
    pub time: Time,
    /// How far cluster time was ahead.
    pub amount: Duration,
    pub observer: ReplicaId,
    /// The number of nodes that had expired only because of the jump.
    pub restored_nodes: u64,
}

impl Jump {
    /// Returns true if cluster time passed over `time`, so that no command can have been applied then.
    pub fn skipped(&self, time: Time) -> bool {
        self.from < time && time < self.to
    }
}

impl State {
    /// Returns the recent corrections, oldest first.
    pub fn clock_corrections(&self) -> &[ClockCorrection] {
        self.tables.clock_history.get(&()).map_or(&[], |history| &history.corrections)
    }

    /// Returns true if cluster time can plausibly be ahead of `time` because of an earlier fault: the difference is too
    /// small to have been recorded, a recorded jump accounts for it, or an earlier release left cluster time stuck.
    pub fn explains_clock_lead(&self, time: Time) -> bool {
        let is_inherited = self.tables.clock_history.get(&()).is_none_or(|history| history.since == self.clock());
        self.clock().since(time) <= MIN_JUMP || !self.jumps_to_undo(time).is_empty() || is_inherited
    }

    /// Returns the latest jumps that together account for the lead over `time`, or none if there aren't enough.
    pub(crate) fn jumps_to_undo(&self, time: Time) -> &[Jump] {
        let jumps = self.clock_jumps();
        let (mut lead, mut later) = (self.clock().since(time), self.clock());
        for (position, jump) in jumps.iter().enumerate().rev() {
            if later.since(jump.to) > EVIDENCE_PERIOD {
                break;
            }
            (lead, later) = (lead.saturating_sub(jump.to.since(jump.from)), jump.from);
            if lead <= CLOCK_TOLERANCE {
                return &jumps[position..];
            }
        }
        &[]
    }

    /// Returns true if an expiry at `time` could be undone by a correction. A revocation must not keep such a time.
    pub(crate) fn was_skipped(&self, time: Time) -> bool {
        self.clock_jumps().iter().any(|jump| jump.skipped(time))
    }

    fn clock_jumps(&self) -> &[Jump] {
        self.tables.clock_history.get(&()).map_or(&[], |history| &history.jumps)
    }
}

/// The number of jumps and of corrections that are kept.
const KEPT: usize = 16;

/// Starts the history, or adds a jump if this command is much later than the previous one.
pub(crate) fn record_jump(txn: &mut Transaction) {
    if txn.tailnet().is_some() {
        return;
    }
    let to = txn.now();
    let from = txn.record_before::<ClockTable>(&()).map_or(to, |clock| clock.time);
    let is_jump = to.since(from) >= MIN_JUMP;
    if is_jump || txn.tables.clock_history.is_empty() {
        edit_history(txn, |history| history.jumps.extend(is_jump.then_some(Jump { from, to })));
    }
}

fn edit_history(txn: &mut Transaction, edit: impl FnOnce(&mut ClockHistory)) {
    let empty = ClockHistory { since: txn.now(), jumps: Vec::new(), corrections: Vec::new() };
    let mut history = txn.tables.clock_history.get(&()).map_or(empty, |history| ClockHistory::clone(history));
    edit(&mut history);
    history.jumps.drain(..history.jumps.len().saturating_sub(KEPT));
    history.corrections.drain(..history.corrections.len().saturating_sub(KEPT));
    txn.put::<ClockHistoryTable>((), history);
}

/// Moves cluster time back to `to`, along with the times in all records that affect a decision.
pub(crate) fn correct(txn: &mut Transaction, to: Time, observer: ReplicaId) -> Outcome {
    let rewind = Rewind { from: txn.now(), to, jumps: txn.jumps_to_undo(to).to_vec() };
    if rewind.amount() <= CLOCK_TOLERANCE {
        return Ok(Done::Nothing);
    }
    tailnets::apply::for_each(txn, &mut |txn| rewind_tailnet(txn, &rewind, observer));
    rewind_tailnet(txn, &rewind, observer)
}

fn rewind_tailnet(txn: &mut Transaction, rewind: &Rewind, observer: ReplicaId) -> Outcome {
    let to = rewind.to;
    txn.rewind_clock(to);
    let restored_nodes = rewind_nodes(txn, rewind);
    rewind_credentials(txn, rewind);
    if let Some(mut tailnet) = txn.tailnet().cloned() {
        tailnet.deletion.iter_mut().for_each(|deletion| deletion.time = rewind.past(deletion.time));
        txn.put::<TailnetTable>((), tailnet);
    }
    Features::rewind(txn, &|issued, expiry| rewind.expiry(issued, expiry));
    rewind_timers(txn, rewind);
    rewind_histories(txn, rewind);
    alert::publish(txn, &Alert::new(to, AlertKind::ClockCorrected, &[("seconds", &rewind.amount().as_secs())]));
    let correction = ClockCorrection { time: to, amount: rewind.amount(), observer, restored_nodes };
    edit_history(txn, |history| {
        history.jumps.retain(|jump| jump.to <= to && !rewind.jumps.contains(jump));
        history.corrections.push(correction);
    });
    Ok(Done::Nothing)
}

/// Maps times from before a correction to times after it.
struct Rewind {
    from: Time,
    to: Time,
    /// The jumps that are undone. Empty if the cause is unknown.
    jumps: Vec<Jump>,
}

impl Rewind {
    fn amount(&self) -> Duration {
        self.from.since(self.to)
    }

    /// Maps the time of something that has happened. Preserves the order of such times.
    fn past(&self, time: Time) -> Time {
        time.min(self.to)
    }

    /// Maps a deadline so that the remaining time stays the same.
    fn deadline(&self, time: Time) -> Time {
        if time > self.from { time - self.amount() } else { self.past(time) }
    }

    /// Maps the expiry of a long-lived credential. One that was issued after a jump must not gain the jump's length.
    fn expiry(&self, issued: Time, expiry: Time) -> Time {
        let is_issued_after_jump = self.jumps.first().is_some_and(|jump| (jump.to..=self.from).contains(&issued));
        let is_skipped = self.jumps.iter().any(|jump| jump.skipped(expiry));
        if is_skipped || (expiry > self.from && !is_issued_after_jump) { expiry } else { self.deadline(expiry) }
    }
}

/// Edits every record of a table.
macro_rules! edit_all {
    ($txn:ident, $Table:ty, $field:ident, |$record:ident| $edit:expr) => {
        for (key, stored) in $txn.tables.$field.clone().iter() {
            let mut $record = <$Table as Table>::Record::clone(stored);
            $edit;
            $txn.put::<$Table>(key.to_owned(), $record);
        }
    };
}

/// Returns the number of nodes that are no longer expired.
fn rewind_nodes(txn: &mut Transaction, rewind: &Rewind) -> u64 {
    let lifetime = txn.settings().map_or(Duration::ZERO, |settings| settings.node_expiry);
    let correct = |node: &mut Node| {
        if let Some(expiry) = node.expiry {
            let issued = if node.expiry_set_by_admin { Time::default() } else { expiry - lifetime };
            let expiry = rewind.expiry(issued, expiry);
            (node.expiry, node.expired) = (Some(expiry), node.expired && expiry <= rewind.to);
        }
        if let Some(limit) = &mut node.notice_expiry {
            limit.normal = limit.normal.map(|expiry| rewind.expiry(expiry - lifetime, expiry));
        }
        if !rewind.jumps.is_empty() {
            (node.created, node.last_seen) = (rewind.past(node.created), node.last_seen.map(|time| rewind.past(time)));
        }
    };
    let mut restored = 0;
    edit_all!(txn, Nodes, nodes, |node| {
        let was_expired = node.expired;
        correct(&mut node);
        restored += u64::from(was_expired && !node.expired);
    });
    trash::rewind(txn, &correct);
    restored
}

fn rewind_credentials(txn: &mut Transaction, rewind: &Rewind) {
    edit_all!(txn, PreAuthKeys, pre_auth_keys, |key| {
        key.expiration = key.expiration.map(|expiration| rewind.expiry(key.created, expiration));
        (key.created, key.revoked) = (rewind.past(key.created), key.revoked.map(|time| rewind.past(time)));
    });
    edit_all!(txn, ApiKeys, api_keys, |key| {
        key.expiration = key.expiration.map(|expiration| rewind.expiry(key.created, expiration));
        (key.created, key.last_used) = (rewind.past(key.created), key.last_used.map(|time| rewind.past(time)));
    });
    edit_all!(txn, ConsoleSessions, console_sessions, |session| {
        (session.created, session.expires) = (rewind.past(session.created), rewind.deadline(session.expires));
    });
    edit_all!(txn, Invitations, invitations, |invitation| invitation.expires = rewind.deadline(invitation.expires));
    edit_all!(txn, LockConsentTable, lock_consent, |consent| consent.expires = rewind.deadline(consent.expires));
    edit_all!(txn, SshApprovals, ssh_approvals, |approval| {
        (approval.approved, approval.until) = (approval.approved - rewind.amount(), rewind.deadline(approval.until));
    });
    edit_all!(txn, RefreshTokens, refresh_tokens, |token| {
        token.refreshed = rewind.past(token.refreshed);
        if let Some(grace) = &mut token.grace {
            grace.deadline = rewind.expiry(grace.started, grace.deadline);
            (grace.started, grace.last_refused) = (rewind.past(grace.started), rewind.past(grace.last_refused));
        }
    });
}

fn rewind_timers(txn: &mut Transaction, rewind: &Rewind) {
    edit_all!(txn, Logins, logins, |login| {
        (login.created, login.deadline) = (rewind.past(login.created), rewind.deadline(login.deadline));
    });
    edit_all!(txn, SshChecks, ssh_checks, |check| {
        (check.created, check.deadline) = (rewind.past(check.created), rewind.deadline(check.deadline));
    });
    edit_all!(txn, LoginRetryDeadlines, login_retry_deadlines, |deadline| deadline = rewind.deadline(deadline));
    edit_all!(txn, AcmeChallengeTable, acme_challenges, |all| {
        for challenge in all.challenges.iter_mut().chain(all.services.values_mut().flatten()) {
            challenge.expires = rewind.deadline(challenge.expires);
        }
    });
    edit_all!(txn, Certificates, certificates, |certificate| {
        certificate.trouble.iter_mut().for_each(|failure| failure.next = rewind.deadline(failure.next));
    });
    edit_all!(txn, WebhookQueues, webhook_queues, |queue| {
        queue.retry_at = None;
        queue.expiry_reported_until = rewind.deadline(queue.expiry_reported_until);
    });
    edit_all!(txn, LogStreamTable, log_stream, |stream| {
        stream.progress.last_request = stream.progress.last_request.map(|time| rewind.past(time));
    });
    edit_all!(txn, LogObjectTime, log_object_time, |time| time = rewind.past(time));
    edit_all!(txn, ClientUpdateTable, client_updates, |update| update.started = rewind.past(update.started));
    edit_all!(txn, RememberedRequests, remembered_requests, |request| request.at = rewind.past(request.at));
    edit_all!(txn, Incarnations, incarnations, |run| {
        run.forget_at = run.forget_at.min(rewind.to + dedupe::INCARNATION_IDLE);
    });
}

/// Keeps the audit log and the cluster history sorted by time, which their readers rely on.
fn rewind_histories(txn: &mut Transaction, rewind: &Rewind) {
    for (key, stored) in txn.tables.audit.clone().iter() {
        let record = stored.decode();
        if rewind.past(record.time) != record.time {
            txn.put::<AuditTable>(*key, crate::AuditRecord { time: rewind.past(record.time), ..record });
        }
    }
    edit_all!(txn, Replicas, replicas, |replica| replica.since = rewind.past(replica.since));
    let history = txn.cluster_history();
    let events: Vec<_> =
        history.iter().map(|event| ClusterEvent { time: rewind.past(event.time), ..event.clone() }).collect();
    cluster_event::replace(txn, &ClusterHistory::default().with(&events));
}
