//! Requests for temporary membership in a group.

use super::{Rewind, all, audited, edit_person, end_date, find, issuance, person};
use crate::apply::{Edited, Transaction};
use crate::{Limit, Missing, Refused, State, Time, User, UserConflict, UserId, audit, user};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long a request waits for a decision.
const PENDING_FOR: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// The number of requests that are kept for each user. A new one replaces the oldest closed one.
const MAX_REQUESTS: usize = 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRequest {
    pub id: u64,
    pub group: String,
    pub reason: String,
    /// Counted from the approval.
    pub duration: Duration,
    pub created: Time,
    pub status: RequestStatus,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestStatus {
    Pending,
    Active {
        until: Time,
    },
    /// The membership ran out. A clock correction can undo this.
    Expired {
        at: Time,
    },
    Rejected,
    /// The request was withdrawn or revoked, or lapsed without a decision.
    Ended,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum AccessEdit {
    Request {
        user: UserId,
        group: String,
        reason: String,
        duration: Duration,
    },
    Approve {
        id: u64,
        by: Option<UserId>,
    },
    /// Rejects or withdraws a pending request, or ends an active one.
    Close {
        id: u64,
        by: Option<UserId>,
    },
    SetEndDate {
        user: UserId,
        end: Option<Time>,
    },
    /// Starts a membership without a request. It replaces the user's open requests for the group.
    Grant {
        user: UserId,
        group: String,
        duration: Duration,
        by: Option<UserId>,
    },
}

impl AccessRequest {
    /// Returns when the request expires, or `None` if it is closed.
    pub fn end(&self) -> Option<Time> {
        match self.status {
            RequestStatus::Pending => Some(self.created + PENDING_FOR),
            RequestStatus::Active { until } => Some(until),
            RequestStatus::Expired { .. } | RequestStatus::Rejected | RequestStatus::Ended => None,
        }
    }
}

pub fn requests(state: &State) -> impl Iterator<Item = (&User, &AccessRequest)> {
    all(state).flat_map(|(user, person)| person.requests.iter().map(move |request| (user, request)))
}

pub fn request(state: &State, id: u64) -> Result<(User, AccessRequest), Refused> {
    let found = requests(state).find(|(_, request)| request.id == id);
    let missing = || Missing::AccessRequest(id).into();
    found.map(|(user, request)| (user.clone(), request.clone())).ok_or_else(missing)
}

impl AccessEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match *self {
            Self::Request { user, ref group, ref reason, duration } => {
                let (group, reason, status) = (group.clone(), audit::event::sanitize(reason), RequestStatus::Pending);
                let id = txn.new_id(|id| request(txn, id).is_ok());
                add(txn, user, AccessRequest { id, group, reason, duration, created: txn.now(), status })
            }
            Self::Approve { id, by } => approve(txn, id, by),
            Self::Close { id, by } => close(txn, id, by),
            Self::SetEndDate { user, end } => end_date::set(txn, user, end),
            Self::Grant { user, ref group, duration, by } => grant(txn, user, group, duration, by),
        }
    }
}

fn grant(
    txn: &mut Transaction,
    user: UserId,
    group: &str,
    duration: Duration,
    by: Option<UserId>,
) -> Result<Edited, Refused> {
    for open in person(txn, user).requests.iter().filter(|it| it.group == group && it.end().is_some()) {
        set_status(txn, user, open.id, RequestStatus::Ended);
    }
    let (id, created) = (txn.new_id(|id| request(txn, id).is_ok()), txn.now());
    let (group, reason, status) = (group.to_owned(), "Added by an admin".to_owned(), RequestStatus::Pending);
    add(txn, user, AccessRequest { id, group, reason, duration, created, status })?;
    approve(txn, id, by)
}

fn approve(txn: &mut Transaction, id: u64, by: Option<UserId>) -> Result<Edited, Refused> {
    let (user, request) = request(txn, id)?;
    // The requester can give their own credentials any label.
    if by == Some(user.id) || issuance::Issuance::by_caller(txn).0.people.contains(&user.id) {
        return Err(UserConflict::OwnRequest.into());
    }
    if request.status != RequestStatus::Pending {
        return Err(UserConflict::RequestNotPending(id).into());
    }
    user::check_enabled(txn, user.id)?;
    let until = txn.now() + request.duration;
    set_status(txn, user.id, id, RequestStatus::Active { until });
    audited("access.approve", &user, format!("{} until {until}", request.group))
}

fn close(txn: &mut Transaction, id: u64, by: Option<UserId>) -> Result<Edited, Refused> {
    let (user, request) = request(txn, id)?;
    let (action, status) = match request.status {
        RequestStatus::Pending if by != Some(user.id) => ("access.reject", RequestStatus::Rejected),
        RequestStatus::Pending | RequestStatus::Active { .. } => ("access.revoke", RequestStatus::Ended),
        RequestStatus::Expired { .. } | RequestStatus::Rejected | RequestStatus::Ended => {
            return Err(UserConflict::RequestClosed(id).into());
        }
    };
    set_status(txn, user.id, id, status);
    audited(action, &user, request.group)
}

fn add(txn: &mut Transaction, user: UserId, new: AccessRequest) -> Result<Edited, Refused> {
    let (mut requests, user) = (person(txn, user).requests, find(txn, user)?);
    if requests.iter().any(|other| other.group == new.group && other.status == RequestStatus::Pending) {
        return Err(UserConflict::RequestPending(new.group.clone()).into());
    }
    if requests.len() >= MAX_REQUESTS {
        let Some(closed) = requests.iter().position(|other| other.end().is_none()) else {
            return Err(Limit::AccessRequests(MAX_REQUESTS).into());
        };
        requests.remove(closed);
    }
    let detail = format!("{}: {}", new.group, new.reason);
    requests.push(new);
    edit_person(txn, user.id, |person| person.requests = requests);
    audited("access.request", &user, detail)
}

fn set_status(txn: &mut Transaction, user: UserId, id: u64, status: RequestStatus) {
    edit_person(txn, user, |person| {
        person.requests.iter_mut().filter(|request| request.id == id).for_each(|request| request.status = status);
    });
}

pub(super) fn granted_groups(state: &State, user: UserId) -> impl Iterator<Item = String> {
    let requests = person(state, user).requests.into_iter();
    requests.filter(|request| matches!(request.status, RequestStatus::Active { .. })).map(|request| request.group)
}

/// Closes a user's requests that are due, and describes the memberships that have expired.
pub(super) fn expire(txn: &mut Transaction, user: UserId) -> Result<Vec<String>, Refused> {
    let (now, name) = (txn.now(), find(txn, user)?.name);
    let mut expired = Vec::new();
    edit_person(txn, user, |person| {
        for request in person.requests.iter_mut().filter(|request| request.end().is_some_and(|end| end <= now)) {
            if let RequestStatus::Active { until } = request.status {
                request.status = RequestStatus::Expired { at: until };
                expired.push(format!("{name} in {}", request.group));
            } else {
                request.status = RequestStatus::Ended;
            }
        }
    });
    Ok(expired)
}

pub(super) fn rewind(txn: &mut Transaction, user: UserId, expiry: Rewind) {
    let now = txn.now();
    edit_person(txn, user, |person| {
        for request in &mut person.requests {
            let duration = request.duration;
            let corrected = |end: Time| expiry(end - duration, end).min(now + duration);
            request.created = request.created.min(now);
            request.status = match request.status {
                RequestStatus::Active { until } => RequestStatus::Active { until: corrected(until) },
                RequestStatus::Expired { at } if now < corrected(at) => RequestStatus::Active { until: corrected(at) },
                RequestStatus::Expired { at } => RequestStatus::Expired { at: corrected(at) },
                other => other,
            };
        }
    });
}
