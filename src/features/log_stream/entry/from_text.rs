//! Derives the facts from the text of entries that have no typed form: those that 0.3.0 and earlier wrote, or that were
//! written while such a replica was a member. Entries whose changes were dropped to save space also get their values
//! here. The wording is frozen, so new actions need no code here.

use super::event_kind::Particulars;
use super::{LogTarget, LogValue};
use quorumscale_state::{Actor, AuditAuthor, AuditRecord, Expiry};

/// How the names of principals that use OAuth tokens start.
const CLIENTS: [&str; 2] = ["OAuth client ", "federated identity "];

pub(super) fn author(record: &AuditRecord) -> AuditAuthor {
    let AuditRecord { by, from, actor, .. } = record;
    // `by` can include a name that the caller chose, so the actor takes precedence.
    let (principal, is_operator) = match actor {
        Some(Actor::Operator(name)) => (name, true),
        _ => (by, false),
    };
    let is_session = by.contains("(console session ") || by.contains("(outage session ");
    let client = CLIENTS.iter().find_map(|start| principal.strip_prefix(start));
    if let Some(client) = client.filter(|_| is_operator || !is_session) {
        AuditAuthor::Token { client: if is_operator { client } else { by }.into() }
    } else if is_session {
        AuditAuthor::Session
    } else if principal.starts_with("API key ") {
        AuditAuthor::ApiKey
    } else if from.starts_with("socket") {
        AuditAuthor::Socket
    } else if record.action.starts_with("console.") {
        AuditAuthor::Session
    } else if principal.starts_with("oidc ") {
        // Only logins come from an address. The other changes result from token refreshes.
        if from.parse::<std::net::IpAddr>().is_ok() { AuditAuthor::ProviderUser } else { AuditAuthor::Provider }
    } else if ["pre-auth key ", "machine ", "node "].iter().any(|start| principal.starts_with(start)) {
        AuditAuthor::Node
    } else {
        AuditAuthor::Cluster
    }
}

pub(super) fn particulars(record: &AuditRecord) -> Particulars {
    let expiry = match record.detail.as_str() {
        "never" => Some(Expiry::Never),
        "now" => Some(Expiry::Now),
        _ => None,
    };
    Particulars {
        has_resource: resource(&record.subject).is_some(),
        is_dns: record.subject.starts_with("dns."),
        expiry,
    }
}

/// Returns the ID and the name in a subject of the form `service NAME`, `KIND ID` or `KIND ID (NAME)`.
pub(super) fn resource(subject: &str) -> Option<(String, &str)> {
    const KINDS: [&str; 6] = ["node ", "user ", "pre-auth key ", "API key ", "session ", "webhook "];
    if let Some(name) = subject.strip_prefix("service ") {
        return Some((name.into(), name));
    }
    let rest = KINDS.iter().chain(&CLIENTS).find_map(|kind| subject.strip_prefix(kind))?;
    Some(match rest.split_once(" (") {
        Some((id, name)) => (id.into(), name.strip_suffix(')').unwrap_or(name)),
        None => (rest.into(), subject),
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
