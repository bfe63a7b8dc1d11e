//! The response to a registration request (docs/contributing/protocol.md, "Register response").

use serde::Serialize;

/// `tailcfg.RegisterResponse`. Every field is always serialized, because Tailscale's Rust client requires them all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct RegisterResponse {
    pub user: RegisteredUser,
    pub login: Login,
    /// If true, the client generates a new node key and registers again.
    pub node_key_expired: bool,
    pub machine_authorized: bool,
    /// The URL at which the user completes the login. Empty if no interactive login is needed.
    #[serde(rename = "AuthURL")]
    pub auth_url: String,
    /// The tailnet lock signature of the previous node key, in base64. If it is set, the client generates another node
    /// key, signs it, and registers again.
    pub node_key_signature: Option<String>,
    /// A human-readable error, which `tailscale up` prints.
    pub error: String,
}

/// `tailcfg.User`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RegisteredUser {
    #[serde(rename = "ID")]
    pub id: u64,
    #[serde(rename = "DisplayName")]
    pub display_name: String,
    #[serde(rename = "ProfilePicURL", skip_serializing_if = "String::is_empty")]
    pub profile_pic_url: String,
}

/// `tailcfg.Login`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Login {
    #[serde(rename = "ID")]
    pub id: u64,
    #[serde(rename = "Provider")]
    pub provider: String,
    #[serde(rename = "LoginName")]
    pub login_name: String,
    #[serde(rename = "DisplayName")]
    pub display_name: String,
    #[serde(rename = "ProfilePicURL", skip_serializing_if = "String::is_empty")]
    pub profile_pic_url: String,
}
