//! OAuth clients for the API.

use super::record::Tag;
use super::{KeyHash, Scope, State, Time, UserId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An OAuth client, which exchanges its secret (`hskey-client-ID-SECRET`) for API tokens that are valid for an hour.
/// Tokens are not stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OauthClient {
    /// A unique, public identifier of 12 hex digits.
    pub id: String,
    pub hash: KeyHash,
    /// The scopes of the client's tokens. Never empty.
    pub scopes: BTreeSet<Scope>,
    /// The tags that the client's tokens can assign. They can also assign any tag that these tags own in the policy.
    pub tags: BTreeSet<Tag>,
    pub created: Time,
    #[serde(default, skip_serializing_if = "KeyNote::is_empty")]
    pub note: KeyNote,
}

/// Formats the client for logs and audit entries: `OAuth client 0123456789ab (Terraform)`.
impl std::fmt::Display for OauthClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { id, note: KeyNote { description, .. }, .. } = self;
        write!(f, "OAuth client {id}")?;
        if description.is_empty() { Ok(()) } else { write!(f, " ({description})") }
    }
}

/// The editable fields that OAuth clients and federated identities have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OauthSettings {
    /// See [`OauthClient::scopes`].
    pub scopes: BTreeSet<Scope>,
    /// See [`OauthClient::tags`].
    pub tags: BTreeSet<Tag>,
    /// See [`KeyNote::description`].
    pub description: String,
}

impl State {
    /// Returns when an OAuth client was last updated or, if it never was, when it was created.
    pub fn oauth_client_updated(&self, client: &OauthClient) -> Time {
        self.tables.oauth_client_updates.get(&client.id).map_or(client.created, |updated| **updated)
    }
}

/// Descriptive metadata for a key. It affects behavior only for auth keys, where the creator determines whose personal
/// node a tagged key can convert and whether the key is self-service, and a disposable key is deleted automatically.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyNote {
    /// The user that the key was created by or for, who may have been deleted since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub creator: Option<UserId>,
    /// Free text, which may be empty. Limited to one line because it appears in tables and the audit log.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Whether this is a single-use auth key that an OAuth client or federated identity created. Automation creates
    /// one for each node and never deletes it, so the cluster does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disposable: bool,
}

impl KeyNote {
    /// The maximum length of a description in characters. Matches Headscale's limit.
    pub const MAX_DESCRIPTION: usize = 50;

    /// Returns true if no field is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
