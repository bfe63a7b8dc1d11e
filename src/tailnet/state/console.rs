//! Web console sessions.

use super::{ApiKeyId, Role, SecretHash, State, Time, UserId};
use serde::{Deserialize, Serialize};

/// A browser that is signed in to the console, or a sign-in link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleSession {
    /// A unique, public identifier of 12 hex digits.
    pub id: String,
    pub hash: SecretHash,
    pub kind: ConsoleSessionKind,
    /// The role that the session was created with. A user's own session has the user's current role instead.
    #[serde(serialize_with = "Role::serialize_wire_name")]
    pub role: Role,
    /// The name for the audit log.
    pub owner: String,
    pub created: Time,
    /// The session is deleted at this time.
    pub expires: Time,
    /// The credential that created the session. Absent for a user's own session, and for sessions from before 0.3.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<Issuer>,
}

/// How a session is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsoleSessionKind {
    /// A single-use sign-in link.
    Link,
    /// The cookie of a browser that signed in with a link or an API key.
    Browser,
    /// The cookie of a user who signed in through the identity provider, with any role.
    Member(UserId),
}

/// The credential that issued a session or link. Revoking it also revokes the session or link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Issuer {
    /// The admin socket, which cannot be revoked.
    Socket,
    ApiKey(ApiKeyId),
    /// Another session, by its ID.
    Session(String),
}

impl ConsoleSession {
    /// Returns true for a link that has not been used yet.
    pub fn is_link(&self) -> bool {
        self.kind == ConsoleSessionKind::Link
    }

    /// Returns the session's role without checking that the session is still valid.
    pub fn nominal_role(&self, state: &State) -> Role {
        match self.kind {
            ConsoleSessionKind::Member(user) => state.user(user).map(|user| user.access.role).unwrap_or_default(),
            ConsoleSessionKind::Link | ConsoleSessionKind::Browser => self.role,
        }
    }
}
