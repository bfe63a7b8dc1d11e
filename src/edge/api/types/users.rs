//! Users and their roles.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct User {
    pub created_at: String,
    /// Whether an admin or the identity provider disabled the user. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    pub display_name: String,
    pub email: String,
    pub id: String,
    pub name: String,
    pub profile_pic_url: String,
    pub provider: String,
    pub provider_id: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct UserRoles {
    pub users: Vec<UserRole>,
}

/// The role and the groups of a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UserRole {
    /// When the user loses access unless a login or a refresh confirms them. `null` for a local or disabled user.
    pub confirmation_deadline: Option<String>,
    /// Whether an admin or the identity provider disabled the user.
    pub disabled: bool,
    /// Whether an admin disabled the user, which a login does not undo.
    pub disabled_by_admin: bool,
    /// The groups at the identity provider, as policies name them.
    pub groups: Vec<String>,
    /// Whether the user is limited to applications. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
    pub id: String,
    /// Why the user is disabled, if their identity provider has not rejected them but no longer confirms them.
    pub lapse: Option<String>,
    /// The time by which the user must log in again. Set during the grace period after the provider rejects their
    /// token, and shortly before `confirmationDeadline`.
    pub login_deadline: Option<String>,
    pub name: String,
    /// When the user was last refreshed from the identity provider, or `null` without a refresh token.
    pub refreshed_at: Option<String>,
    /// `admin`, `network-admin`, `auditor` or `member`.
    pub role: String,
    /// Whether an admin created the user, and can therefore set their role.
    pub has_editable_role: bool,
}
