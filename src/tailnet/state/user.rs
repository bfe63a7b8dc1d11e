//! Users of the tailnet.

use super::{Time, UserAccess, UserId};
use serde::{Deserialize, Serialize};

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
