//! Users of the tailnet.

use super::{Time, UserAccess, UserId};
use serde::{Deserialize, Serialize};

/// A person. Names are unique.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub id: UserId,
    pub name: String,
    pub display_name: String,
    pub email: String,
    pub profile_pic_url: String,
    /// `oidc`, or empty for a user that an administrator made.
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
}
