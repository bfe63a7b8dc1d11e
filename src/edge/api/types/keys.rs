//! Auth keys, API keys and OAuth clients.

use super::User;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PreAuthKey {
    pub acl_tags: Vec<String>,
    pub created_at: String,
    pub ephemeral: bool,
    pub expiration: Option<String>,
    pub id: String,
    /// The full key when it is created, and `hskey-auth-PREFIX-***` afterward.
    pub key: String,
    /// Whether the key's nodes skip approval. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub preapproved: bool,
    /// The ID of the node that the key's machine replaces. Absent for other keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    pub reusable: bool,
    pub used: bool,
    pub user: Option<User>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ApiKey {
    pub created_at: String,
    pub expiration: Option<String>,
    pub id: String,
    /// When the key was last used, to the minute.
    pub last_seen: Option<String>,
    /// A free-form label for the key's owner.
    pub owner: String,
    /// `hskey-api-PREFIX-***`.
    pub prefix: String,
    /// `admin`, `network-admin`, or `read-only` for an auditor.
    pub role: String,
    /// The name of the user who created the key in the console. The key never has more rights than this user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// An auth key (`auth`) or OAuth client (`client`) in `/api/v2`, in Tailscale's format.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TailnetKey {
    pub capabilities: KeyCapabilities,
    pub created: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    /// The key's lifetime, measured from its creation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expiry_seconds: Option<u64>,
    pub id: String,
    /// Whether the key is expired, revoked or used up.
    pub invalid: bool,
    /// The secret, which is returned only when the key is created.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    pub key_type: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoked: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
    /// The user who owns the key's nodes, or who created the OAuth client.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_id: Option<String>,
}

/// The capabilities of a [`TailnetKey`] that is an auth key.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyCapabilities {
    pub devices: DeviceCapabilities,
}

/// The device-related part of [`KeyCapabilities`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct DeviceCapabilities {
    pub create: NewDevices,
}

/// The properties of the devices that a key registers.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NewDevices {
    pub ephemeral: bool,
    /// Whether the devices skip approval.
    pub preauthorized: bool,
    pub reusable: bool,
    /// Go clients send `null` for an empty list.
    #[serde(deserialize_with = "none_if_null")]
    pub tags: Vec<String>,
}

fn none_if_null<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}
