//! Remembers who has given up each user name and email address.
//!
//! Applications match accounts by name or address, and keep them after a user has left. The next user with that name or
//! address must therefore not arrive under it.

use super::exist;
use crate::apply::Transaction;
use crate::people::addresses::{NameSource, Provider, assigns_names, name_source};
use crate::table::{AppFormerUsers, Users};
use crate::trash::{self, Deleted};
use crate::{State, User, UserId};
use serde::{Deserialize, Serialize};

/// Limits the rows that a user can add by editing their profile at a provider.
const MAX_PER_USER: usize = 32;

/// A user who had a name or address. A row lists them in the order in which they gave it up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerUser {
    pub user: UserId,
    /// Identifies a deleted user who logs in again. Empty for a local user.
    provider_id: String,
    /// The name came from a login, so applications only received it if the provider assigns names. That setting can be
    /// in a replica's file, which commands cannot read.
    is_from_login: bool,
}

/// Returns true if applications may have an account for someone else under a user's name or address.
pub fn is_inherited(state: &State, providers: &[Provider], user: &User, label: &str) -> bool {
    let mut former = recorded(state, &label.to_ascii_lowercase()).iter();
    let first = former.find(|it| !it.is_from_login || assigns_names(state, providers, &it.provider_id));
    first.is_some_and(|it| it.user != user.id && (it.provider_id.is_empty() || it.provider_id != user.provider_id))
}

fn recorded<'s>(state: &'s State, key: &str) -> &'s [FormerUser] {
    state.tables.app_former_users.get(key).map(|row| row.as_slice()).unwrap_or_default()
}

fn has(user: &User, label: &str) -> bool {
    user.name.eq_ignore_ascii_case(label) || user.email.eq_ignore_ascii_case(label)
}

/// Records the names and addresses that a command has taken from their users.
pub(super) fn reconcile(txn: &mut Transaction) {
    for id in txn.touched_users() {
        let Some(old) = txn.record_before::<Users>(&id).filter(|_| !txn.merged.contains(&id)) else { continue };
        for label in [&old.name, &old.email] {
            if txn.user(id).is_none_or(|user| !has(user, label)) {
                record(txn, &old, label, id);
            }
        }
    }
}

/// Gives the merged user the current and former names and addresses of the other.
pub(crate) fn follow_merge(txn: &mut Transaction, from: UserId, into: UserId) {
    for (key, row) in txn.tables.app_former_users.clone().iter() {
        if row.iter().any(|it| it.user == from) {
            let mut row = row.to_vec();
            row.iter_mut().filter(|it| it.user == from).for_each(|it| it.user = into);
            txn.put::<AppFormerUsers>(key.clone(), row);
        }
    }
    if let Some(old) = txn.record_before::<Users>(&from) {
        record(txn, &old, &old.name, into);
        record(txn, &old, &old.email, into);
    }
}

/// Reserves a name or address of `old` for `user`, unless someone else has an earlier claim to it.
fn record(txn: &mut Transaction, old: &User, label: &str, user: UserId) {
    let has_apps = || exist(txn) || trash::items(txn).any(|(_, item)| matches!(item.content, Deleted::App(_)));
    if label.is_empty() || !has_apps() {
        return;
    }
    let (before, key) = (txn.before(), label.to_ascii_lowercase());
    let came_from_login = |holder: &User| !label.contains('@') && name_source(before, &[], holder) == NameSource::User;
    let is_from_login = came_from_login(old);
    let is_senior = |other: &User| {
        other.id < old.id
            && has(other, label)
            && (!came_from_login(other) || is_from_login && is_same_provider(other, old))
    };
    let mut row = recorded(txn, &key).to_vec();
    let is_claimed = before.users().any(|other| is_senior(other))
        || row.iter().any(|it| !it.is_from_login || is_from_login && it.user == user);
    let own_rows = txn.tables.app_former_users.values().filter(|row| row.iter().any(|it| it.user == user)).count();
    let is_limited = !old.provider_id.is_empty() && txn.user(user).is_some() && own_rows >= MAX_PER_USER;
    if !is_claimed && !is_limited {
        row.push(FormerUser { user, provider_id: old.provider_id.clone(), is_from_login });
        txn.put::<AppFormerUsers>(key, row);
    }
}

/// Compares the issuers. A subject with a slash only makes two users of one provider look unrelated.
fn is_same_provider(first: &User, second: &User) -> bool {
    let [first, second] = [first, second].map(|user| user.provider_id.rsplit_once('/').map(|(issuer, _)| issuer));
    first == second
}
