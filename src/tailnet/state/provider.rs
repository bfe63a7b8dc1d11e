//! User profiles from an identity provider.

use serde::{Deserialize, Serialize};

/// The provider's claims about a user who logged in, already validated by the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderUser {
    /// The issuer and subject. This is the only field that identifies the user.
    pub provider_id: String,
    /// The preferred user name, or `None` if the provider sent no valid one.
    pub name: Option<String>,
    pub display_name: String,
    /// The trusted email address. If `None`, the stored address is kept.
    pub email: Option<String>,
    pub profile_pic_url: String,
    /// Whether the user keeps their name even if a local user has the same one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_name: bool,
}
