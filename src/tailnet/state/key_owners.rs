//! The owners of API keys. A key works only while its owner has access.

use super::{ApiKey, State, User, UserId};

impl User {
    /// Returns true if an owner label is this user's name or email address.
    pub(crate) fn has_label(&self, owner: &str) -> bool {
        !owner.is_empty() && (owner.eq_ignore_ascii_case(&self.name) || owner.eq_ignore_ascii_case(&self.email))
    }
}

impl State {
    /// Returns the owner of a key.
    pub(crate) fn key_owner(&self, key: &ApiKey) -> Option<UserId> {
        self.tables.api_key_owners.get(&key.id.0).map(|user| **user)
    }

    /// Returns true if the key's owner is a user who has been disabled or deleted.
    pub(crate) fn has_lost_owner(&self, key: &ApiKey) -> bool {
        self.key_owner(key).is_some_and(|user| self.user(user).is_none_or(|user| user.is_disabled()))
    }
}
