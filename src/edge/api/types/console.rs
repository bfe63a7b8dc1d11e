//! Console sessions and sign-in links.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A console session or an unused sign-in link.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleSession {
    pub created_at: String,
    pub expiration: String,
    pub id: String,
    /// Whether this is an unused sign-in link.
    pub is_link: bool,
    /// Whether it is a read-only session that exists only on the responding replica. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_outage: bool,
    pub owner: String,
    /// `admin`, `network-admin`, `member`, or `read-only` for an auditor.
    pub role: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsoleSessions {
    pub sessions: Vec<ConsoleSession>,
}

/// A single-use link for signing in to the console.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConsoleLink {
    pub url: String,
    /// The secret part of the URL.
    pub key: String,
    pub expiration: String,
    /// The reason that the cluster could not store a regular session. Present only for a read-only outage link.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_only_reason: Option<String>,
    /// The same link at other addresses of the responding replica, in case `url` cannot be reached.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_urls: Vec<String>,
    /// The SHA-256 fingerprint of the cluster's own certificate, if a link uses it. Browsers warn about that certificate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub certificate_fingerprint: Option<String>,
}
