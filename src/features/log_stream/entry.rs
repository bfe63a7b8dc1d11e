//! Converts audit log entries to the format of Tailscale's configuration audit log.

mod event_kind;
#[cfg(test)]
mod tests;

use crate::TAILNET_ID;
use event_kind::EventKind;
use quorumscale_state::{
    Actor, AuditAuthor, AuditChange, AuditFacts, AuditRecord, AuditResource, AuditTarget, State, Time,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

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
    /// `ADMIN_CONSOLE`, `CONFIG_API`, `CONTROL`, `IDENTITY_PROVIDER` or `NODE`. Empty before 0.4.0.
    pub origin: &'static str,
    pub actor: LogActor,
    pub target: LogTarget,
    /// The kind of change, such as `CREATE`, `UPDATE` or `DELETE`.
    pub action: &'static str,
    /// The previous name, tags or routes.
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
    /// `USER`, `OAUTH_CLIENT`, `NODE`, `AUTOMATED_WORKER` or `LOGSTREAM`. Empty before 0.4.0.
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
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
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
    /// The resource, such as `node:ID`, `user:ID`, `authkey:ID`, `svc:NAME` or `settings`.
    pub target: String,
    pub field: String,
    /// The previous value, of any JSON type.
    pub before: Value,
    /// The new value, of any JSON type.
    pub after: Value,
}

impl FieldChange {
    /// Converts the changes of an entry.
    pub fn list(changes: Vec<AuditChange>) -> Vec<Self> {
        let convert =
            |AuditChange { target, field, before, after }| Self { target: target.to_string(), field, before, after };
        changes.into_iter().map(convert).collect()
    }
}

impl LogEntry {
    pub fn new(time: Time, event: LogEvent) -> Self {
        Self { event_time: time.to_string(), event }
    }
}

impl LogEvent {
    /// Converts a stored entry, and lets `encode` append it to `text`. If that would make a batch too large for a
    /// collector, replaces the result with that for an event without the details.
    pub fn append(view: &State, record: &AuditRecord, text: &mut Vec<u8>, encode: impl Fn(Self, &mut Vec<u8>)) {
        const MAX_SIZE: usize = 256 << 10;
        let start = text.len();
        encode(Self::with_details(view, record).in_tailnet(view), text);
        if text.len() - start > MAX_SIZE {
            text.truncate(start);
            encode(Self::without_details(view, record).in_tailnet(view), text);
        }
    }

    fn in_tailnet(mut self, view: &State) -> Self {
        if self.target.r#type == "TAILNET" {
            self.target.id = view.tailnet_id().to_string();
        }
        self
    }

    fn with_details(view: &State, record: &AuditRecord) -> Self {
        let facts = view.audit_facts(record.id);
        let mut event = Self::of(&view.audit_entry(record), facts.as_ref());
        event.quorumscale.changes = FieldChange::list(facts.map(|facts| facts.changes).unwrap_or_default());
        event
    }

    fn without_details(view: &State, record: &AuditRecord) -> Self {
        let facts = view.audit_facts(record.id);
        let mut entry = view.audit_entry(record).into_owned();
        for (text, stored) in [(&mut entry.subject, &record.subject), (&mut entry.detail, &record.detail)] {
            if text.len() > stored.len() {
                text.replace_range(text.floor_char_boundary(stored.len()).., "…");
            }
        }
        Self::of(&entry, facts.map(|facts| AuditFacts { changes: Vec::new(), unchanged: None, ..facts }).as_ref())
    }

    /// Converts an entry. One from 0.3.0 or earlier has no `facts`, so it has only its stored text.
    fn of(record: &AuditRecord, facts: Option<&AuditFacts>) -> Self {
        let resource = facts.and_then(|facts| id_and_name(facts.resource.as_ref()?, &record.subject));
        let kind = EventKind::of(&record.action, facts);
        let target = LogTarget::new(kind, resource, &record.subject);
        let (old, new) = facts.and_then(|facts| values(record, facts)).unwrap_or_default();
        let (origin, actor_type, actor_id) = source(record, facts.map(|facts| &facts.author));
        Self {
            r#type: "CONFIG",
            event_group_id: record.id.to_string(),
            origin,
            actor: LogActor::new(actor_id, actor_type, &record.by),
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

impl LogTarget {
    fn new(kind: EventKind, resource: Option<(String, &str)>, subject: &str) -> Self {
        let (id, name) = match (kind.target, resource) {
            ("TAILNET", _) => (TAILNET_ID.into(), subject),
            (_, None) => (String::new(), subject),
            // An API key, an auth key and an OAuth client have the same type, so their names must distinguish them.
            ("API_KEY", Some((id, _))) => (id, subject),
            (_, Some(resource)) => resource,
        };
        Self { id, name: name.into(), r#type: kind.target, property: kind.property }
    }
}

/// Returns the ID and the name of a resource. The subject is the name of a resource that has none.
fn id_and_name<'a>(resource: &'a AuditResource, subject: &'a str) -> Option<(String, &'a str)> {
    let id = match &resource.target {
        AuditTarget::Node(id) => id.to_string(),
        AuditTarget::User(id) => id.to_string(),
        AuditTarget::Client(id) | AuditTarget::Session(id) => id.clone(),
        AuditTarget::AuthKey(id) => id.to_string(),
        AuditTarget::ApiKey(id) => id.to_string(),
        AuditTarget::Service(name) => name.to_string(),
        AuditTarget::Webhook(id) | AuditTarget::Feature { id, .. } => id.to_string(),
        AuditTarget::Policy
        | AuditTarget::Dns
        | AuditTarget::Addresses
        | AuditTarget::Settings
        | AuditTarget::Tailnet => return None,
    };
    Some((id, resource.name.as_deref().unwrap_or(subject)))
}

impl LogActor {
    fn new(id: String, r#type: &'static str, name: &str) -> Self {
        Self { id, r#type, login_name: name.into(), display_name: name.into() }
    }
}

/// Returns the origin, the actor's type and the actor's ID.
fn source(record: &AuditRecord, author: Option<&AuditAuthor>) -> (&'static str, &'static str, String) {
    let (origin, actor_type) = match author {
        Some(AuditAuthor::Token { client }) => return ("CONFIG_API", "OAUTH_CLIENT", client.clone()),
        Some(AuditAuthor::ApiKey | AuditAuthor::Socket) => ("CONFIG_API", "USER"),
        Some(AuditAuthor::Session) => ("ADMIN_CONSOLE", "USER"),
        Some(AuditAuthor::Node) => ("NODE", "NODE"),
        Some(AuditAuthor::ProviderUser) => ("IDENTITY_PROVIDER", "USER"),
        Some(AuditAuthor::Provider) => ("IDENTITY_PROVIDER", "AUTOMATED_WORKER"),
        Some(AuditAuthor::Cluster) => ("CONTROL", "AUTOMATED_WORKER"),
        None => ("", ""),
    };
    let id = match &record.actor {
        // The entry names the node's owner, whose bare ID would be read as the ID of a node.
        Some(Actor::Member(user)) if author == Some(&AuditAuthor::Node) => format!("user {user}"),
        Some(Actor::Member(user)) => user.to_string(),
        // A user keeps their ID when their role changes.
        Some(Actor::Operator(id)) => id.strip_prefix("user ").unwrap_or(id).to_owned(),
        Some(Actor::Tagged(tag)) => tag.clone(),
        None => record.by.clone(),
    };
    (origin, actor_type, id)
}

/// Returns the old and the new value, for the actions that change one field.
fn values(record: &AuditRecord, facts: &AuditFacts) -> Option<(Option<LogValue>, Option<LogValue>)> {
    let field = match record.action.as_str() {
        "node.rename" | "user.rename" => "name",
        "node.tags" => "tags",
        "node.routes" => "approvedRoutes",
        _ => return None,
    };
    let values = match facts.changes.iter().find(|change| change.field == field) {
        Some(change) => [&change.before, &change.after],
        None => [facts.unchanged.as_ref()?; 2],
    };
    let [old, new] = values.map(|value| LogValue::deserialize(value).ok());
    Some((old, new))
}
