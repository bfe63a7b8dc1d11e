//! Users, and the commands that change them.

pub(crate) mod access;
pub mod allow_lists;
pub(crate) mod audit;
pub mod confirmation;
pub(crate) mod groups;
pub(crate) mod provider;
pub(crate) mod provider_registry;

use crate::apply::Transaction;
use crate::credential::{console, keys};
use crate::table::Users;
use crate::view::sides;
use crate::{
    Done, Outcome, Owner, Refused, State, Time, UserAccess, UserConflict, UserId, node, people, tagged_devices,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A user. Names are unique, except that a user from an identity provider can share a local user's name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub id: UserId,
    pub name: String,
    pub display_name: String,
    pub email: String,
    pub profile_pic_url: String,
    /// `oidc`, or empty for a local user.
    pub provider: String,
    pub provider_id: String,
    pub created: Time,
    #[serde(default, skip_serializing_if = "UserAccess::is_default")]
    pub access: UserAccess,
    /// Whether an admin disabled the user. Unlike [`UserAccess::disabled`], a login does not clear this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
}

impl User {
    /// Returns true if an admin or the identity provider disabled the user.
    pub fn is_disabled(&self) -> bool {
        self.suspended || self.access.disabled
    }

    /// Returns true if the user comes from an identity provider and their name looks like an email address other than
    /// their verified address.
    pub fn has_unverified_address_as_name(&self) -> bool {
        !self.provider_id.is_empty() && self.name.contains('@') && !self.name.eq_ignore_ascii_case(&self.email)
    }

    /// Returns true if the user comes from an identity provider and has this address as their email address or name.
    pub fn holds_provider_address(&self, address: &str) -> bool {
        let is_held = self.email.eq_ignore_ascii_case(address) || self.name.eq_ignore_ascii_case(address);
        is_held && !self.provider_id.is_empty() && !address.is_empty()
    }
}

impl State {
    /// Returns all users, sorted by ID.
    pub fn users(&self) -> impl Iterator<Item = &Arc<User>> + '_ {
        self.tables.users.values()
    }

    pub fn user(&self, id: UserId) -> Option<&Arc<User>> {
        self.tables.users.get(&id)
    }

    /// Returns the users with this name or email address, regardless of ASCII case, in the order of their IDs.
    pub(crate) fn users_with_label<'s>(&'s self, label: &str) -> impl Iterator<Item = &'s Arc<User>> + use<'s> {
        let key = smol_str::SmolStr::new(label.to_ascii_lowercase());
        let entries = self.indexes.user_by_label.range((key.clone(), UserId(0))..=(key, UserId(u64::MAX)));
        entries.filter_map(move |(_, id)| self.user(*id))
    }

    /// Looks up a user by name. A local user takes precedence over a provider's user with the same name.
    pub fn user_by_name(&self, name: &str) -> Option<&Arc<User>> {
        let first = (name.to_owned(), false, UserId(0));
        let (_, _, id) = self.indexes.user_by_name.range(first..).next().filter(|(found, ..)| found == name)?;
        self.user(*id)
    }

    /// Looks up a user by their identity at the provider.
    pub fn user_by_provider_id(&self, provider_id: &str) -> Option<&Arc<User>> {
        let first = (provider_id.to_owned(), UserId(0));
        let (found, id) = self.indexes.user_by_provider_id.range(first..).next()?;
        self.user(*id).filter(|_| found == provider_id)
    }

    /// Returns the users that differ between two states. See [`State::differing_nodes`].
    pub fn differing_users<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s User>, Option<&'s User>)> + 's {
        self.tables.users.diff(&other.tables.users).into_iter().map(sides)
    }
}

/// The maximum length of a user name in bytes, enough for an email address (RFC 5321).
const MAX_NAME: usize = 254;

pub(crate) fn create(
    txn: &mut Transaction,
    name: &str,
    display_name: &str,
    email: &str,
    profile_pic_url: &str,
) -> Outcome {
    validate(name)?;
    if txn.user_by_name(name).is_some() {
        return Err(Refused::UserExists);
    }
    [name, email].into_iter().try_for_each(|address| people::addresses::check_free(txn, None, address))?;
    let user = User {
        id: UserId(txn.update_counters(|c| {
            c.users += 1;
            c.users
        })),
        name: name.into(),
        display_name: display_name.into(),
        email: email.into(),
        profile_pic_url: profile_pic_url.into(),
        provider: String::new(),
        provider_id: String::new(),
        created: txn.now(),
        access: Default::default(),
        suspended: false,
    };
    txn.put::<Users>(user.id, user.clone());
    Ok(Done::User(user))
}

pub(crate) fn rename(txn: &mut Transaction, id: UserId, name: &str) -> Outcome {
    let user = txn.user(id).ok_or(Refused::UserNotFound)?;
    let user = User { name: name.into(), ..User::clone(user) };
    validate(name)?;
    if txn.user_by_name(name).is_some_and(|other| other.id != id) {
        return Err(Refused::UserExists);
    }
    people::addresses::check_free(txn, txn.user(id).map(AsRef::as_ref), name)?;
    txn.put::<Users>(id, user.clone());
    people::confirm_name(txn, id);
    Ok(Done::User(user))
}

/// Disables or enables a user. Enabling also restores a user who was rejected by the identity provider.
pub(crate) fn set_disabled(txn: &mut Transaction, id: UserId, disabled: bool) -> Outcome {
    let mut user = User::clone(txn.user(id).ok_or(Refused::UserNotFound)?);
    user.suspended = disabled;
    user.access.disabled &= disabled;
    if disabled {
        console::end_all_of(txn, id);
    }
    put_access(txn, user.clone());
    Ok(Done::User(user))
}

/// Stores a user whose nodes may have lost or regained access. No quota limits revocations, so repeating one must be cheap.
pub(crate) fn put_access(txn: &mut Transaction, user: User) {
    let id = user.id;
    // Their clients show a warning during a grace period.
    let grace = |state: &State| state.refresh_token(id).and_then(|token| token.grace);
    let is_same = grace(txn) == grace(txn.before()) && txn.before().user(id).is_some_and(|before| **before == user);
    txn.put::<Users>(id, user);
    let nodes: Vec<_> = txn.nodes_of_user(id).take_while(|_| !is_same).map(|node| node.id).collect();
    nodes.into_iter().for_each(|node| txn.touch_node(node));
}

/// Rejects the login if the user is disabled.
pub(crate) fn check_enabled(state: &State, id: UserId) -> Result<(), Refused> {
    match state.user(id) {
        Some(user) if user.is_disabled() => Err(UserConflict::Disabled { user: user.name.clone(), id }.into()),
        _ => Ok(()),
    }
}

pub(crate) fn delete(txn: &mut Transaction, id: UserId) -> Outcome {
    if txn.user(id).is_none() {
        return Err(Refused::UserNotFound);
    }
    if txn.nodes_of_user(id).next().is_some() {
        return Err(Refused::UserNotEmpty);
    }
    let owned: Vec<_> = txn.pre_auth_keys().filter(|key| key.owner == Owner::User(id)).map(|key| key.id).collect();
    for key in owned {
        keys::delete_pre_auth_key(txn, key)?;
    }
    console::end_all_of(txn, id);
    txn.delete::<Users>(&id);
    Ok(Done::Nothing)
}

pub(crate) fn delete_with_nodes(txn: &mut Transaction, id: UserId) -> Outcome {
    let owned: Vec<_> = txn.nodes_of_user(id).map(|node| node.id).collect();
    owned.into_iter().for_each(|node| node::apply::remove(txn, node));
    delete(txn, id)
}

/// Rejects names that a policy cannot reference, that a client's strict JSON parser would not accept
/// (docs/contributing/protocol.md, "JSON"), or that are reserved.
pub(crate) fn validate(name: &str) -> Result<(), Refused> {
    let reason = if name.is_empty() {
        "it is empty"
    } else if name.len() > MAX_NAME {
        "it is longer than 254 bytes"
    } else if name.ends_with('@') {
        "it ends in \"@\", which is how a policy marks a user: leave the \"@\" out"
    } else if name.chars().any(|c| c.is_whitespace() || c.is_control()) {
        "it has spaces or control characters"
    } else if name.contains(['"', '\\', '/']) {
        "it has a quote, a backslash or a slash"
    } else if name == tagged_devices().name {
        "this name stands for all tagged nodes"
    } else {
        return Ok(());
    };
    Err(Refused::InvalidUserName { name: name.into(), reason: reason.into() })
}
