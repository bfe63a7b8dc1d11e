//! Time-based expiry.

use super::Transaction;
use super::dedupe::{IDEMPOTENCY_AGE, delete_outcomes};
use super::hooks::Features;
use crate::bookkeeping::Clock;
use crate::credential::{disposable_keys, keys};
use crate::node::posture;
use crate::table::{ConsoleSessions, Incarnations, Invitations, Logins, RememberedRequests, SshApprovals, SshChecks};
use crate::{
    Done, INVITATION_KEPT, Invitation, LEADER_TICK_INTERVAL, Outcome, REVOKED_KEPT, State, Time, acme_challenge, lock,
    node, webhook,
};
use std::sync::Arc;
use std::time::Duration;

/// Expires or deletes everything that is due.
pub(super) fn tick(txn: &mut Transaction) -> Outcome {
    let now = txn.now();
    while let Some((_, node)) = txn.indexes.expiry.get_min().filter(|(time, _)| *time <= now).cloned() {
        txn.edit_node(node, |node| node.expired = true)?;
    }
    let inactive = txn.indexes.idle.iter().take_while(|(since, _)| idle_end(txn, *since) <= now);
    let inactive: Vec<_> = inactive.map(|(_, node)| *node).collect();
    node::ephemeral::expire(txn, inactive);
    while let Some((_, id)) = txn.indexes.login_deadline.get_min().filter(|(time, _)| *time <= now).cloned() {
        txn.delete::<Logins>(&id);
    }
    while let Some((_, id)) = txn.indexes.ssh_check_deadline.get_min().filter(|(time, _)| *time <= now).cloned() {
        txn.delete::<SshChecks>(&id);
    }
    while let Some((_, from, to)) = txn.indexes.ssh_approval_end.get_min().filter(|(time, ..)| *time <= now).copied() {
        txn.delete::<SshApprovals>(&(from, to));
    }
    while let Some((_, id)) = txn.indexes.console_session_end.get_min().filter(|(time, _)| *time <= now).cloned() {
        txn.delete::<ConsoleSessions>(&id);
    }
    while let Some((_, node)) = txn.indexes.acme_challenge_end.get_min().filter(|(time, _)| *time <= now).copied() {
        acme_challenge::expire(txn, node);
    }
    while let Some((_, id)) =
        txn.indexes.revoked_auth_key.get_min().filter(|(at, _)| *at + REVOKED_KEPT <= now).copied()
    {
        keys::delete_pre_auth_key(txn, id)?;
    }
    while let Some((_, id)) = disposable_keys::next_unused(txn).filter(|(time, _)| *time <= now) {
        keys::delete_pre_auth_key(txn, id)?;
    }
    Features::expire(txn)?;
    posture::expire(txn);
    lock::apply::expire_consent(txn);
    let is_due = |invitation: &&Arc<Invitation>| invitation.expires + INVITATION_KEPT <= now;
    let due: Vec<String> = txn.invitations().filter(is_due).map(|invitation| invitation.id.clone()).collect();
    due.iter().for_each(|id| txn.delete::<Invitations>(id));
    while let Some((_, id)) = txn.indexes.incarnation.get_min().filter(|(time, _)| *time <= now).cloned() {
        delete_outcomes(txn, id, u64::MAX);
        txn.delete::<Incarnations>(&id);
    }
    while let Some((_, key)) =
        txn.indexes.remembered_request.get_min().filter(|(at, _)| *at + IDEMPOTENCY_AGE <= now).cloned()
    {
        txn.delete::<RememberedRequests>(&key);
    }
    Ok(Done::Nothing)
}

/// See [`State::next_due`].
pub(crate) fn next_due(state: &State) -> Option<Time> {
    let ix = &state.indexes;
    let times = [
        ix.expiry.get_min().map(|(time, _)| *time),
        ix.idle.get_min().map(|(since, _)| idle_end(state, *since)),
        ix.login_deadline.get_min().map(|(time, _)| *time),
        ix.ssh_check_deadline.get_min().map(|(time, _)| *time),
        ix.ssh_approval_end.get_min().map(|(time, ..)| *time),
        ix.console_session_end.get_min().map(|(time, _)| *time),
        ix.acme_challenge_end.get_min().map(|(time, _)| *time),
        ix.posture_expiry.get_min().map(|(time, _)| *time),
        ix.revoked_auth_key.get_min().map(|(at, _)| *at + REVOKED_KEPT),
        disposable_keys::next_unused(state).map(|(time, _)| time),
        ix.incarnation.get_min().map(|(time, _)| *time),
        ix.remembered_request.get_min().map(|(at, _)| *at + IDEMPOTENCY_AGE),
        Features::next_due(state),
        state.hosted.next_due(),
        lock::apply::next_due(state),
        webhook::capture::next_due(state),
        // There are few invitations, so a scan is cheap.
        state.invitations().map(|invitation| invitation.expires + INVITATION_KEPT).min(),
        // Regular ticks make it possible to detect periods without a leader.
        ix.idle.get_min().map(|_| state.clock() + LEADER_TICK_INTERVAL),
    ];
    times.into_iter().flatten().min()
}

/// Returns the time at which a node that has been idle since `since` is deleted, assuming no further leaderless
/// periods.
fn idle_end(state: &State, since: Time) -> Time {
    let timeout = state.settings().map_or(Duration::MAX, |settings| settings.ephemeral_timeout);
    let clock = state.tables.clock.get(&()).map_or(Clock::default(), |clock| **clock);
    clock.to_wall_time(since + timeout)
}
