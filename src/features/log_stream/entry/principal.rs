//! Classifies the author of an entry.
//!
//! An entry names the kind of credential that a request to the network API used. For all other authors, the released
//! `Origin` has only their names, which each component builds from a fixed prefix.

use quorumscale_state::{Actor, AuditRecord};

/// How the names of principals that use OAuth tokens start.
pub(super) const CLIENTS: [&str; 2] = ["OAuth client ", "federated identity "];

/// Returns the origin and the actor's type, for an entry without a credential.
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
