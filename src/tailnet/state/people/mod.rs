//! How people sign in, and how they gain and lose access.

pub mod access;
pub mod accounts;
pub mod directory;
pub mod invites;
pub mod offboarding;
pub mod throttle;

mod merge;

use crate::apply::{Edited, Transaction, alerts};
use crate::index::Indexes;
use crate::table::{Accounts, People, UserApproval, Users};
use crate::*;
use serde::{Deserialize, Serialize};

/// What the released [`User`] has no fields for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// Oldest first.
    pub requests: Vec<access::AccessRequest>,
    /// When the user will be disabled.
    pub end: Option<Time>,
    /// The user is disabled until an admin enables them for the first time.
    pub needs_approval: bool,
    /// The user existed before they were linked to an identity provider, so policies use their earlier name.
    pub keeps_name: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum PeopleEdit {
    Invite(invites::InviteEdit),
    Account(Box<accounts::AccountEdit>),
    Access(access::AccessEdit),
    Directory(directory::DirectoryEdit),
    /// Counts a password attempt before the password is checked.
    CountAttempt(Vec<throttle::Bucket>),
    Merge {
        from: UserId,
        into: UserId,
    },
    Offboard(offboarding::Offboarding),
    /// Stores `users.approval`.
    RequireApproval(bool),
}

impl PeopleEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Invite(edit) => return edit.apply(txn),
            Self::Account(edit) => return edit.apply(txn),
            Self::Access(edit) => return edit.apply(txn),
            Self::Directory(edit) => return edit.apply(txn),
            Self::Merge { from, into } => return merge::merge(txn, *from, *into),
            Self::Offboard(offboarding) => return offboarding.apply(txn),
            Self::CountAttempt(buckets) => throttle::count(txn, buckets)?,
            Self::RequireApproval(true) => txn.put::<UserApproval>((), ()),
            Self::RequireApproval(false) => txn.delete::<UserApproval>(&()),
        }
        Ok(Edited::UNAUDITED)
    }
}

pub fn person(state: &State, user: UserId) -> Person {
    state.tables.people.get(&user).map(|person| Person::clone(person)).unwrap_or_default()
}

/// Returns the users that have a [`Person`] other than the default.
pub fn all(state: &State) -> impl Iterator<Item = (&User, &Person)> {
    state.tables.people.iter().filter_map(|(id, person)| Some((&**state.user(id)?, &**person)))
}

pub fn requires_approval(state: &State) -> bool {
    !state.tables.user_approval.is_empty()
}

/// Returns true for groups from access requests and SCIM. Those from a login end in a provider's name, which has no dot.
pub fn is_assigned_group(group: &str) -> bool {
    group.rsplit_once('@').is_none_or(|(_, suffix)| suffix.contains('.'))
}

fn find(state: &State, user: UserId) -> Result<User, Refused> {
    state.user(user).map(|user| User::clone(user)).ok_or(Refused::UserNotFound)
}

fn audited(action: &str, user: &User, detail: impl Into<String>) -> Result<Edited, Refused> {
    Ok(Edited::audited(Done::Nothing, action, &user.name, detail))
}

fn conflict<T>(text: impl Into<String>) -> Result<T, Refused> {
    Err(Refused::Conflict(text.into()))
}

fn edit_person(txn: &mut Transaction, user: UserId, edit: impl FnOnce(&mut Person)) {
    let mut record = person(txn, user);
    edit(&mut record);
    if record == Person::default() {
        txn.delete::<People>(&user)
    } else {
        txn.put::<People>(user, record)
    }
    update_groups(txn, user);
}

/// Copies a user's assigned groups to the record that policies read.
fn update_groups(txn: &mut Transaction, id: UserId) {
    let Ok(mut user) = find(txn, id) else { return };
    user.access.groups.retain(|group| !is_assigned_group(group));
    user.access.groups.extend(access::granted_groups(txn, id).chain(directory::groups_of(txn, id)));
    txn.put::<Users>(id, user);
}

/// Handles a user who was just created by a login at an identity provider.
pub(crate) fn admit(txn: &mut Transaction, user: &mut User) {
    if requires_approval(txn) {
        user.suspended = true;
        edit_person(txn, user.id, |person| person.needs_approval = true);
        alert(txn, AlertKind::UserNeedsApproval, user);
    }
}

fn alert(txn: &mut Transaction, kind: AlertKind, user: &User) {
    alerts::publish(txn, &Alert::new(txn.now(), kind, &[("user", &user.name)]));
}

/// Follows the users that a command has changed.
pub(crate) fn reconcile(txn: &mut Transaction) {
    for id in txn.touched_users() {
        let Ok(user) = find(txn, id) else {
            invites::revoke_all(txn, id);
            directory::forget(txn, id);
            txn.delete::<Accounts>(&id);
            txn.delete::<People>(&id);
            continue;
        };
        if let Some(before) = txn.record_before::<Users>(&id).filter(|before| before.name != user.name) {
            offboarding::move_webhooks(txn, &before.name, &user.name);
        }
        if user.is_disabled() {
            invites::revoke_all(txn, id);
        } else if person(txn, id).needs_approval {
            edit_person(txn, id, |person| person.needs_approval = false);
            alert(txn, AlertKind::UserApproved, &user);
        }
        update_groups(txn, id);
    }
}

pub(crate) fn reindex(ix: &mut Indexes, user: &UserId, old: Option<&Person>, new: Option<&Person>) {
    let due = |person: Option<&Person>| Some((access::next_end(person?)?, *user));
    if let Some(old) = due(old) {
        ix.access_end.remove(&old);
    }
    ix.access_end.extend(due(new));
}

/// Adjusts stored times after cluster time was moved back. `expiry` maps a time of issue and an expiry.
pub(crate) fn rewind(txn: &mut Transaction, expiry: &dyn Fn(Time, Time) -> Time) {
    access::rewind(txn, expiry);
    invites::rewind(txn, expiry);
    accounts::rewind(txn);
    throttle::clear(txn);
}
