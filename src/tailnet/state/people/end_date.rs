//! Disables users at their end date.

use super::{Rewind, audited, directory, edit_person, find, person};
use crate::apply::{Edited, Transaction};
use crate::{Refused, Time, UserConflict, UserId, user};
use serde::{Deserialize, Serialize};

/// An end date that has passed. It is kept in case the clock turns out to have been wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassedEnd {
    pub time: Time,
    /// Whether the user is disabled for no other reason.
    pub is_only_cause: bool,
}

pub(super) fn set(txn: &mut Transaction, id: UserId, end: Option<Time>) -> Result<Edited, Refused> {
    let user = find(txn, id)?;
    if let Some(end) = end.filter(|end| *end <= txn.now()) {
        return Err(UserConflict::PastEndDate(end).into());
    }
    edit_person(txn, id, |person| (person.end, person.passed_end) = (end, None));
    audited("user.end_date", &user, end.map_or("none".into(), |end| end.to_string()))
}

/// Disables a user whose end date has come, and returns their name.
pub(super) fn expire(txn: &mut Transaction, id: UserId) -> Result<Option<String>, Refused> {
    let Some(time) = person(txn, id).end.filter(|end| *end <= txn.now()) else { return Ok(None) };
    let user = find(txn, id)?;
    let passed = PassedEnd { time, is_only_cause: !user.is_disabled() };
    edit_person(txn, id, |person| (person.end, person.passed_end) = (None, Some(passed)));
    edit_person(txn, id, |person| person.needs_approval = false);
    directory::keep_disabled(txn, id);
    user::set_disabled(txn, id, true)?;
    Ok(Some(user.name))
}

/// Prevents a clock correction from enabling a user.
pub(super) fn keep_disabled(txn: &mut Transaction, id: UserId) {
    if let Some(passed) = person(txn, id).passed_end {
        edit_person(txn, id, |person| person.passed_end = Some(PassedEnd { is_only_cause: false, ..passed }));
    }
}

/// Brings back an end date that passed only because the clock was ahead.
pub(super) fn rewind(txn: &mut Transaction, id: UserId, expiry: Rewind) {
    let Some(passed) = person(txn, id).passed_end else { return };
    let time = expiry(Time::default(), passed.time);
    if time <= txn.now() {
        return edit_person(txn, id, |person| person.passed_end = Some(PassedEnd { time, ..passed }));
    }
    edit_person(txn, id, |person| (person.end, person.passed_end) = (Some(time), None));
    // Enabling a user would also override a rejection by their identity provider.
    if passed.is_only_cause && txn.user(id).is_some_and(|user| !user.access.disabled) {
        user::set_disabled(txn, id, false).expect("the user should exist");
    }
}
