//! Converts audit log entries to the format of Tailscale's configuration audit log.
//!
//! Stored entries consist of text, such as `node 7 (web-1)`, whose wording never changes because it is part of the
//! state hash. This module derives Tailscale's fields from that text.

mod event_kind;
#[cfg(test)]
mod tests;

use crate::TAILNET_ID;
use event_kind::EventKind;
use quorumscale_state::{Actor, AuditChange, AuditRecord, State, Time};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// How the names of principals that use OAuth tokens start.
const CLIENTS: [&str; 2] = ["OAuth client ", "federated identity "];

/// An entry of the configuration audit log.
#[derive(Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LogEntry {
    /// The time of the change (RFC 3339).
    pub event_time: String,
    #[serde(flatten)]
    pub event: LogEvent,
}

/// An entry without its time.
#[derive(Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LogEvent {
    /// Always `CONFIG`.
    pub r#type: &'static str,
    /// The entry's ID, as in `GET /api/v1/audit`.
    #[serde(rename = "eventGroupID")]
    pub event_group_id: String,
    /// `ADMIN_CONSOLE`, `CONFIG_API`, `CONTROL`, `IDENTITY_PROVIDER` or `NODE`.
    pub origin: &'static str,
    pub actor: LogActor,
    pub target: LogTarget,
    /// The kind of change, such as `CREATE`, `UPDATE` or `DELETE`.
    pub action: &'static str,
    /// The previous name of a renamed node or user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old: Option<LogValue>,
    /// The new name, tags or routes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<LogValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub action_details: Option<String>,
    /// Only in a stream: reports entries that were evicted before they could be sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    pub quorumscale: LogSource,
}

/// The principal that made a change.
#[derive(Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LogActor {
    /// The ID of a user, an OAuth client or a federated identity, or else a stable name such as `API key 3`.
    pub id: String,
    /// `USER`, `OAUTH_CLIENT`, `NODE`, `AUTOMATED_WORKER` or `LOGSTREAM`.
    pub r#type: &'static str,
    pub login_name: String,
    pub display_name: String,
}

/// The resource that was changed.
#[derive(Debug, JsonSchema, Serialize)]
pub struct LogTarget {
    pub id: String,
    pub name: String,
    /// The kind of resource, such as `NODE`, `USER`, `API_KEY` or `TAILNET`.
    pub r#type: &'static str,
    /// The part of the resource that changed, such as `ACL_TAGS`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub property: Option<&'static str>,
}

/// The value of a target's property.
#[derive(Debug, JsonSchema, Serialize)]
#[serde(untagged)]
pub enum LogValue {
    Text(String),
    List(Vec<String>),
}

/// The fields of the original entry that Tailscale's format has no place for.
#[derive(Debug, JsonSchema, Serialize)]
pub struct LogSource {
    /// The action as in `GET /api/v1/audit`, such as `node.tags`. It is more specific than Tailscale's.
    pub action: String,
    /// The origin of the request: an IP address or a socket.
    pub from: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<FieldChange>,
}

/// The values of a field before and after a change. `null` means that the field was unset.
#[derive(Debug, JsonSchema, Serialize)]
pub struct FieldChange {
    /// `node:ID`, `user:ID`, `client:ID` or `settings`.
    pub target: String,
    pub field: String,
    /// The previous value, of any JSON type.
    pub before: Value,
    /// The new value, of any JSON type.
    pub after: Value,
}

impl FieldChange {
    /// Returns the changes of an entry.
    pub fn list(view: &State, id: u64) -> Vec<Self> {
        let convert =
            |AuditChange { target, field, before, after }| Self { target: target.to_string(), field, before, after };
        view.audit_changes(id).into_iter().map(convert).collect()
    }
}

impl LogEntry {
    pub fn new(time: Time, event: LogEvent) -> Self {
        Self { event_time: time.to_string(), event }
    }
}

impl LogEvent {
    /// Converts a stored entry. The details are omitted if they would make a batch too large for a collector.
    pub fn with_details(view: &State, record: &AuditRecord) -> Self {
        const MAX_SIZE: usize = 256 << 10;
        let mut event = Self::of(&view.audit_entry(record));
        event.quorumscale.changes = FieldChange::list(view, record.id);
        if serde_json::to_vec(&event).is_ok_and(|json| json.len() <= MAX_SIZE) {
            return event;
        }
        let mut entry = view.audit_entry(record).into_owned();
        for (text, stored) in [(&mut entry.subject, &record.subject), (&mut entry.detail, &record.detail)] {
            if text.len() > stored.len() {
                text.replace_range(text.floor_char_boundary(stored.len()).., "…");
            }
        }
        Self::of(&entry)
    }

    fn of(record: &AuditRecord) -> Self {
        let kind = EventKind::of(record);
        let target = target(record, kind);
        let (old, new) = values(record, &target);
        let (origin, actor_type) = origin(record);
        Self {
            r#type: "CONFIG",
            event_group_id: record.id.to_string(),
            origin,
            actor: LogActor::new(actor_id(record, actor_type), actor_type, &record.by),
            target,
            action: kind.action,
            old,
            new,
            action_details: Some(record.detail.clone()).filter(|detail| !detail.is_empty()),
            error: None,
            quorumscale: LogSource { action: record.action.clone(), from: record.from.clone(), changes: Vec::new() },
        }
    }

    /// Creates the event that notifies a destination of a gap. `position` is the stream's position before the gap.
    pub(crate) fn evictions(position: u64, count: u64) -> Self {
        let (id, name) = (TAILNET_ID.into(), "log stream".into());
        Self {
            r#type: "CONFIG",
            event_group_id: format!("evicted-after-{position}"),
            origin: "CONTROL",
            actor: LogActor::new("log stream".into(), "LOGSTREAM", "log stream"),
            target: LogTarget { id, name, r#type: "TAILNET", property: Some("LOGSTREAM_ENDPOINT") },
            action: "EXPIRED",
            old: None,
            new: None,
            action_details: None,
            error: Some(format!("audit log entries evicted before they were streamed: {count}")),
            quorumscale: LogSource { action: "logstream.evicted".into(), from: String::new(), changes: Vec::new() },
        }
    }

    /// Returns the name by which Tailscale's API filters events, such as `NODE.UPDATE.ACL_TAGS`.
    pub fn name(&self) -> String {
        let parts = [self.target.r#type, self.action].into_iter().chain(self.target.property);
        parts.collect::<Vec<_>>().join(".")
    }
}

impl LogActor {
    fn new(id: String, r#type: &'static str, name: &str) -> Self {
        Self { id, r#type, login_name: name.into(), display_name: name.into() }
    }
}

/// Returns the origin and the actor's type.
fn origin(record: &AuditRecord) -> (&'static str, &'static str) {
    let AuditRecord { by, from, actor, .. } = record;
    // `by` can include a name that the caller chose, so the actor takes precedence.
    let principal = match actor {
        Some(Actor::Operator(name)) => name,
        _ => by,
    };
    let is_client = CLIENTS.iter().any(|start| principal.starts_with(start));
    if is_client && matches!(actor, Some(Actor::Operator(_))) {
        ("CONFIG_API", "OAUTH_CLIENT")
    } else if by.contains("(console session ") || by.contains("(outage session ") {
        ("ADMIN_CONSOLE", "USER")
    } else if is_client {
        ("CONFIG_API", "OAUTH_CLIENT")
    } else if principal.starts_with("API key ") || from.starts_with("socket") {
        ("CONFIG_API", "USER")
    } else if record.action.starts_with("console.") {
        ("ADMIN_CONSOLE", "USER")
    } else if principal.starts_with("oidc ") {
        // Only logins come from an address. The other changes result from token refreshes.
        ("IDENTITY_PROVIDER", if from.parse::<std::net::IpAddr>().is_ok() { "USER" } else { "AUTOMATED_WORKER" })
    } else if ["pre-auth key ", "machine ", "node "].iter().any(|start| principal.starts_with(start)) {
        ("NODE", "NODE")
    } else {
        ("CONTROL", "AUTOMATED_WORKER")
    }
}

fn actor_id(record: &AuditRecord, actor_type: &str) -> String {
    match &record.actor {
        // The entry names the node's owner, whose bare ID would be read as the ID of a node.
        Some(Actor::Member(user)) if actor_type == "NODE" => format!("user {user}"),
        Some(Actor::Member(user)) => user.to_string(),
        Some(Actor::Operator(name)) => {
            CLIENTS.iter().chain(&["user "]).find_map(|start| name.strip_prefix(start)).unwrap_or(name).to_owned()
        }
        Some(Actor::Tagged(tag)) => tag.clone(),
        None => record.by.clone(),
    }
}

fn target(record: &AuditRecord, kind: EventKind) -> LogTarget {
    let subject = record.subject.as_str();
    let (id, name) = match kind.target {
        "TAILNET" => (TAILNET_ID, subject),
        "SERVICE" => subject.strip_prefix("service ").map_or(("", subject), |name| (name, name)),
        _ => split_subject(subject).unwrap_or(("", subject)),
    };
    // An API key, an auth key and an OAuth client have the same type, so their names must distinguish them.
    let name = if kind.target == "API_KEY" { subject } else { name };
    LogTarget { id: id.into(), name: name.into(), r#type: kind.target, property: kind.property }
}

/// Splits a subject of the form `KIND ID` or `KIND ID (NAME)` into the ID and the name.
fn split_subject(subject: &str) -> Option<(&str, &str)> {
    const KINDS: [&str; 6] = ["node ", "user ", "pre-auth key ", "API key ", "session ", "webhook "];
    let rest = KINDS.iter().chain(&CLIENTS).find_map(|kind| subject.strip_prefix(kind))?;
    Some(match rest.split_once(" (") {
        Some((id, name)) => (id, name.strip_suffix(')').unwrap_or(name)),
        None => (rest, subject),
    })
}

/// Returns the old and the new value, for the actions whose details consist of them.
fn values(record: &AuditRecord, target: &LogTarget) -> (Option<LogValue>, Option<LogValue>) {
    let text = |text: &str| LogValue::Text(text.into());
    match (record.action.as_str(), record.detail.as_str()) {
        // A truncated value would be mistaken for the whole.
        (_, detail) if detail.ends_with('…') => (None, None),
        ("node.rename" | "user.rename", detail) => (Some(text(&target.name)), detail.strip_prefix("now ").map(text)),
        ("node.routes", "none") => (None, Some(LogValue::List(Vec::new()))),
        ("node.routes" | "node.tags", list) => (None, Some(LogValue::List(list.split(", ").map(Into::into).collect()))),
        _ => (None, None),
    }
}
