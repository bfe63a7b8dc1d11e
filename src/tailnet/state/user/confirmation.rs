//! Limits how long a user of an identity provider keeps access without the provider's confirmation.
//!
//! A login or a conclusive refresh confirms a user. When the confirmation lapses, the user is disabled as if the provider
//! had rejected them, which covers their nodes, sessions, password and keys. Unlike a rejection, a lapse is undone as
//! soon as its cause is.

use super::allow_lists;
use crate::apply::Transaction;
use crate::credential::console;
use crate::index::Indexes;
use crate::restoration::CopyStatus;
use crate::table::{Confirmations, Users};
use crate::{Command, Role, State, Time, User, UserId, people, settings};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// The default of `users.reauthenticate_after`.
pub const DEFAULT_PERIOD: Duration = DAY.saturating_mul(30);
/// How long an admin has to move the users of a provider that was replaced by another.
pub const HANDOVER: Duration = DAY;
const MAX_NOTICE: Duration = DAY.saturating_mul(7);
/// Keeps one command short, because disabling a user looks at all credentials.
const MAX_REVIEWS: usize = 200;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmation {
    confirmed: Time,
    deadline: Time,
    /// Whether an upgrade or an import started the period, and the provider has not confirmed the user since.
    pub is_presumed: bool,
    /// The verified address in the last login. A directory or another user can keep it from being the user's own.
    pub address: Option<String>,
    /// When access ends because the provider was removed.
    pub handover: Option<Time>,
    /// Whether a change of the `allowed_*` lists has left the user out.
    pub is_excluded: bool,
    stage: Stage,
    /// Whether the lapse is the only reason for [`UserAccess::disabled`](crate::UserAccess::disabled).
    has_disabled: bool,
    /// The time of the next [`review`].
    due: Option<Time>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Stage {
    #[default]
    Current,
    /// The user is asked to log in.
    Warned,
    Lapsed(Lapse),
}

/// Why a user is disabled although their provider has not rejected them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
pub enum Lapse {
    #[strum(to_string = "did not log in again in time")]
    Unconfirmed,
    #[strum(to_string = "not in the allowed lists")]
    NotAllowed,
    #[strum(to_string = "identity provider removed")]
    ProviderRemoved,
}

impl Confirmation {
    fn end(&self) -> Time {
        self.handover.map_or(self.deadline, |handover| handover.min(self.deadline))
    }

    /// Returns the deadline while the user is asked to log in.
    pub(crate) fn warning(&self) -> Option<Time> {
        (self.stage == Stage::Warned).then(|| self.end())
    }

    fn renew(&mut self, state: &State) {
        (self.confirmed, self.deadline) = (state.clock(), state.clock() + period(state));
        self.is_presumed = false;
    }

    /// Leaves the user only the time in which they are warned.
    pub(super) fn shorten(&mut self, state: &State) {
        self.deadline = self.deadline.min(state.clock() + notice(period(state)));
    }

    /// Leaves time for a warning after `start`, unless the user has been warned or the deadline was shortened.
    fn leave_notice(&mut self, start: Time, period: Duration) {
        if self.stage == Stage::Current && self.confirmed + period <= self.deadline {
            self.deadline = self.deadline.max(start + notice(period));
        }
    }

    fn stage_at(&self, now: Time, period: Duration) -> (Stage, Option<Time>) {
        let warning = self.deadline.min(self.confirmed + period) - notice(period);
        if self.is_excluded {
            (Stage::Lapsed(Lapse::NotAllowed), None)
        } else if self.handover.is_some_and(|end| end <= now) {
            (Stage::Lapsed(Lapse::ProviderRemoved), None)
        } else if self.deadline <= now {
            (Stage::Lapsed(Lapse::Unconfirmed), None)
        } else if self.handover.is_some() || warning <= now {
            (Stage::Warned, Some(self.end()))
        } else {
            (Stage::Current, Some(warning))
        }
    }
}

impl State {
    /// Returns when an enabled user loses access unless their identity provider confirms them again.
    pub fn confirmation_deadline(&self, user: UserId) -> Option<Time> {
        let end = self.tables.confirmations.get(&user)?.end();
        (!self.user(user)?.is_disabled()).then_some(end)
    }

    pub fn lapse(&self, user: UserId) -> Option<Lapse> {
        match **self.tables.confirmations.get(&user)? {
            Confirmation { stage: Stage::Lapsed(lapse), has_disabled: true, .. } => Some(lapse),
            _ => None,
        }
    }

    /// Returns the verified address in a user's last login.
    pub fn login_address(&self, user: UserId) -> Option<&str> {
        self.tables.confirmations.get(&user)?.address.as_deref()
    }

    /// Returns `users.reauthenticate_after`.
    pub fn confirmation_period(&self) -> Duration {
        period(self)
    }

    /// Returns a warning about the users whose deadline could surprise them: those who have not logged in since it was
    /// introduced, those whose provider was replaced, and those whose credentials show no warning of their own.
    pub fn confirmation_warning(&self) -> Option<String> {
        let key_owners: std::collections::BTreeSet<_> = self
            .api_keys()
            .filter(|key| key.expiration.is_none_or(|end| self.clock() < end))
            .filter_map(|key| key.user.or_else(|| self.key_owner(key)))
            .collect();
        let is_at_risk = |user: UserId, it: &Confirmation| {
            let is_warned = it.stage == Stage::Warned;
            let is_new = it.handover.is_some() || it.is_presumed && (is_warned || self.refresh_token(user).is_none());
            let serves_others = |user: &User| {
                user.access.role > Role::Member && !people::suspension::depending_on(self, user).is_empty()
            };
            let has_key = (is_warned || is_new)
                && (key_owners.contains(&user) || self.user(user).is_some_and(|user| serves_others(user)));
            is_warned && has_key || is_new && (has_key || self.nodes_of_user(user).any(|node| !node.expired))
        };
        let at_risk = self.tables.confirmations.iter().filter(|(user, it)| is_at_risk(*user, it));
        let deadlines: Vec<_> = at_risk.filter_map(|(user, _)| self.confirmation_deadline(user)).collect();
        let first = deadlines.iter().min()?.to_jiff().strftime("%Y-%m-%d at %H:%M UTC");
        let users = if deadlines.len() == 1 { "1 user".into() } else { format!("{} users", deadlines.len()) };
        Some(format!(
            "{users} must log in through their identity provider, or their nodes and credentials stop working. The first \
             deadline is {first}; \"quorumscale users roles\" lists them all"
        ))
    }
}

fn period(state: &State) -> Duration {
    settings::derived::confirmation_period(state)
}

fn notice(period: Duration) -> Duration {
    MAX_NOTICE.min(period / 4)
}

/// Edits a provider user's record, and then disables or enables the user to match it.
fn review(txn: &mut Transaction, id: UserId, edit: impl FnOnce(&mut Confirmation, &State)) {
    let user = txn.user(id).filter(|user| !user.provider_id.is_empty() && txn.has_current_rules());
    let Some(mut user) = user.map(|user| User::clone(user)) else { return txn.delete::<Confirmations>(&id) };
    let (now, period, before) = (txn.now(), period(txn), txn.tables.confirmations.get(&id).cloned());
    let presumed = Confirmation { confirmed: now, deadline: now + period, is_presumed: true, ..Default::default() };
    let mut record = before.as_deref().cloned().unwrap_or(presumed);
    edit(&mut record, txn);
    record.handover = record.handover.filter(|_| is_stranded(txn, &user));
    record.is_excluded = record.is_excluded && !allow_lists::admit(txn, &user, &record);
    // A copy holds back the refresh that would confirm a user from an old backup, so they need time to log in.
    let would_refresh = txn.refresh_token(id).is_some_and(|token| token.grace.is_none() && !token.is_inconclusive);
    if let Some(takeover) = txn.takeover.filter(|_| would_refresh && txn.copy_status != CopyStatus::Confirmed) {
        record.leave_notice(takeover.time, period);
    }
    (record.stage, record.due) = record.stage_at(now, period);

    let has_lapsed = matches!(record.stage, Stage::Lapsed(_));
    let disabled = has_lapsed || user.access.disabled && !record.has_disabled;
    record.has_disabled = has_lapsed && (record.has_disabled || !user.access.disabled);
    if disabled != user.access.disabled || record.warning() != before.and_then(|it| it.warning()) {
        let nodes: Vec<_> = txn.nodes_of_user(id).map(|node| node.id).collect();
        nodes.into_iter().for_each(|node| txn.touch_node(node));
    }
    txn.put::<Confirmations>(id, record);
    if disabled != std::mem::replace(&mut user.access.disabled, disabled) {
        txn.put::<Users>(id, user);
        if disabled {
            console::end_all_of(txn, id);
            console::end_invalid(txn);
        }
    }
}

/// Returns true if a user's provider was removed, and no admin has moved them to another.
pub(super) fn is_stranded(state: &State, user: &User) -> bool {
    state.provider_removal(user).is_some() && people::person(state, user.id).moves_to.is_none()
}

/// Records a login. The command that stores its groups and role enables the user.
pub(super) fn log_in(txn: &mut Transaction, id: UserId, address: Option<&String>) {
    review(txn, id, |record, state| {
        record.renew(state);
        (record.address, record.has_disabled) = (address.cloned(), false);
    });
}

/// Records a refresh that showed that the user may still log in.
pub(super) fn refresh(txn: &mut Transaction, id: UserId) {
    review(txn, id, Confirmation::renew);
}

/// Records that the provider has rejected a user, so that the end of a lapse doesn't enable them.
pub(super) fn reject(txn: &mut Transaction, id: UserId) {
    review(txn, id, |record, _| record.has_disabled = false);
}

/// Starts the period of the users who existed before the upgrade.
pub(crate) fn start_all(txn: &mut Transaction) {
    let users: Vec<_> = txn.users().filter(|user| !user.provider_id.is_empty()).map(|user| user.id).collect();
    users.into_iter().for_each(|id| review(txn, id, |_, _| {}));
}

/// Keeps the records in step with the users that a command has written.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>) {
    // An admin's word counts as a confirmation, or the user would be disabled again at once.
    if let Some(Command::SetUserDisabled { user, disabled: false }) = command
        && txn.record_before::<Users>(user).is_some_and(|before| before.access.disabled)
    {
        review(txn, *user, |record, state| {
            record.renew(state);
            (record.handover, record.is_excluded) = (None, false);
        });
    }
    for id in txn.touched_users() {
        // The provider or its lists may have changed while the user was in the trash.
        let is_restored = command.is_none() && txn.record_before::<Users>(&id).is_none();
        review(txn, id, |record, state| {
            if is_restored && !record.is_presumed {
                (record.handover, record.is_excluded) = (record.handover.or(Some(state.clock())), true);
            }
        });
    }
}

/// Gives a user the rest of their period to log in at the provider that an admin has moved everyone to.
pub(crate) fn follow_move(txn: &mut Transaction, id: UserId) {
    review(txn, id, |record, _| record.handover = None);
}

/// Keeps the better record of two users who are being merged.
pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    let records = [into, from].map(|id| txn.tables.confirmations.get(&id).cloned());
    if let Some(latest) = records.into_iter().flatten().max_by_key(|it| (it.handover.is_none(), it.confirmed)) {
        txn.put::<Confirmations>(into, Confirmation::clone(&latest));
    }
}

/// Edits all records. Those for which `edit` returns true are reviewed by the next calls of [`expire`].
pub(super) fn schedule(txn: &mut Transaction, edit: impl Fn(&State, &User, &mut Confirmation) -> bool) {
    for (id, stored) in txn.tables.confirmations.clone().iter() {
        let mut record = Confirmation::clone(stored);
        if txn.user(id).is_some_and(|user| edit(txn, user, &mut record)) {
            txn.put::<Confirmations>(id, Confirmation { due: Some(txn.now()), ..record });
        }
    }
}

/// Applies a new `users.reauthenticate_after`. A shorter period still gives everyone notice.
pub(crate) fn follow_period(txn: &mut Transaction) {
    let (earliest, period) = (txn.now() + notice(period(txn.before())), period(txn));
    schedule(txn, |_, _, record| {
        record.deadline = (record.confirmed + period).max(record.deadline.min(earliest));
        true
    });
}

/// Adjusts the deadlines after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
    let now = txn.now();
    schedule(txn, |_, _, record| {
        (record.confirmed, record.deadline) = (record.confirmed.min(now), expiry(record.confirmed, record.deadline));
        record.handover = record.handover.map(|end| expiry(end - HANDOVER, end));
        true
    });
}

pub(crate) fn next_due(state: &State) -> Option<Time> {
    state.indexes.features.confirmation_due.get_min().map(|(time, _)| *time)
}

/// Reviews users who are due, and describes those who have lost access.
pub(crate) fn expire(txn: &mut Transaction) -> Vec<String> {
    let due = txn.indexes.features.confirmation_due.iter().take_while(|(time, _)| *time <= txn.now());
    let due: Vec<_> = due.take(MAX_REVIEWS).map(|(_, id)| *id).collect();
    let lapse = |id| {
        let had_lapsed = txn.lapse(id).is_some();
        review(txn, id, |_, _| {});
        Some(format!("{} ({})", txn.user(id)?.name, txn.lapse(id).filter(|_| !had_lapsed)?))
    };
    due.into_iter().filter_map(lapse).collect()
}

pub(crate) fn reindex(ix: &mut Indexes, user: &UserId, old: Option<&Confirmation>, new: Option<&Confirmation>) {
    let due = |record: &Confirmation| Some((record.due?, *user));
    if let Some(old) = old.and_then(due) {
        ix.features.confirmation_due.remove(&old);
    }
    ix.features.confirmation_due.extend(new.and_then(due));
}
