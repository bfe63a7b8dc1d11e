//! The audit log and the stream of changes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Audit log entries, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct AuditList {
    pub records: Vec<AuditRecord>,
}

/// An entry in the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AuditRecord {
    /// The resource type and the operation, such as `user.create`.
    pub action: String,
    /// The actor, such as an API key, an operating system user on a replica, or an auth key.
    pub by: String,
    /// The details of the change. May be empty.
    pub detail: String,
    /// The origin of the request: an IP address or a socket.
    pub from: String,
    /// The entry's ID, which increases over time.
    pub id: String,
    /// The affected resource.
    pub subject: String,
    pub time: String,
}

/// The changes since the previous event.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ChangeEvent {
    /// The last log index that this replica has applied.
    pub index: String,
    /// Any of `cluster`, `login`, `node`, `policy`, `service`, `settings` and `user`. Empty in a keepalive event.
    pub kinds: Vec<String>,
    /// The IDs of the changed nodes, or `null` if there are too many to list.
    pub nodes: Option<Vec<String>>,
}
