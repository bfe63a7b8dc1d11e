//! Derives fields from an entry's text, for the entries that have no typed details: those of earlier releases, of nodes
//! and of the cluster itself. The wording never changes, because it is part of the state hash.

use super::event_kind::EventKind;
use super::{LogTarget, LogValue};
use crate::TAILNET_ID;
use quorumscale_state::{Actor, AuditRecord};

/// How the names of principals that use OAuth tokens start.
const CLIENTS: [&str; 2] = ["OAuth client ", "federated identity "];

/// Returns the origin and the actor's type.
pub(super) fn origin(record: &AuditRecord) -> (&'static str, &'static str) {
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

pub(super) fn actor_id(record: &AuditRecord, actor_type: &str) -> String {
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

pub(super) fn target(record: &AuditRecord, kind: EventKind) -> LogTarget {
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
pub(super) fn values(record: &AuditRecord, target: &LogTarget) -> (Option<LogValue>, Option<LogValue>) {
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
