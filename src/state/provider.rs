//! People as an identity provider knows them.

use serde::{Deserialize, Serialize};

/// What a provider said of somebody who logged in, checked at the edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderUser {
    /// The issuer and the subject there: this, and nothing else, makes the user.
    pub provider_id: String,
    /// What they would be called; `None`: the provider gave no name that a user can have.
    pub name: Option<String>,
    pub display_name: String,
    /// `None`: there is none that can be trusted, and what was known before stays.
    pub email: Option<String>,
    pub profile_pic_url: String,
    /// Whether they keep their name where a local user has the same one. (Format 8.)
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_name: bool,
}

impl ProviderUser {
    /// Returns the oldest [command format](super::Command::format) that can store this value.
    pub(super) fn format(&self) -> u32 {
        if self.shares_name { 8 } else { 4 }
    }
}
