//! Groups and roles of users.

use super::{Role, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What decides about a user's access, in addition to their name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserAccess {
    /// The groups at the identity provider, as policies name them: `group:NAME@PROVIDER`.
    pub groups: BTreeSet<String>,
    pub role: Role,
    /// Whether the identity provider no longer confirms them. Their personal nodes have no access then.
    pub disabled: bool,
}

impl UserAccess {
    /// Returns whether it is that of an ordinary member without groups.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the oldest [command format](super::Command::format) that can store this value.
    pub(super) fn format(&self) -> u32 {
        9
    }
}

/// The token with which the leader asks the identity provider about a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshToken {
    pub issuer: String,
    /// The user's identifier at the provider.
    pub subject: String,
    /// The token, encrypted under the cluster's data key.
    pub sealed: String,
    /// When the provider last described the user.
    pub refreshed: Time,
}

impl RefreshToken {
    /// Returns the oldest [command format](super::Command::format) that can store this value.
    pub(super) fn format(&self) -> u32 {
        9
    }
}
