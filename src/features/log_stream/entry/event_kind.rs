//! Maps our actions to Tailscale's events.

use quorumscale_state::{AuditFacts, AuditTarget, Expiry};

/// The three parts of one of Tailscale's events, such as `NODE.UPDATE.ACL_TAGS`.
#[derive(Clone, Copy)]
pub(super) struct EventKind {
    pub target: &'static str,
    pub action: &'static str,
    pub property: Option<&'static str>,
}

impl EventKind {
    /// Returns Tailscale's event for an entry. An action without an equivalent is an update of the closest resource.
    pub fn of(action: &str, facts: Option<&AuditFacts>) -> Self {
        let about = facts.and_then(|facts| facts.resource.as_ref()).map(|resource| &resource.target);
        let (resource, operation) = action.split_once('.').unwrap_or((action, ""));
        let (target, action, property) = match (resource, operation) {
            ("node", "register") => ("NODE", "CREATE", ""),
            ("login", "approve") if about.is_some() => ("NODE", "CREATE", ""),
            ("node", "login") => ("NODE", "LOGIN", ""),
            ("node", "logout") => ("NODE", "LOGOUT", ""),
            ("node" | "login", "approve") => ("NODE", "APPROVE", ""),
            ("node", "unapprove") | ("login", "reject") => ("NODE", "REVOKE", ""),
            ("node", "expire") => match facts.and_then(|facts| facts.expiry) {
                Some(Expiry::Never) => ("NODE", "DISABLE", "KEY_EXPIRY"),
                Some(Expiry::Now) => ("NODE", "EXPIRED", "KEY_EXPIRY_TIME"),
                _ => ("NODE", "UPDATE", "KEY_EXPIRY_TIME"),
            },
            ("node", "rename") => ("NODE", "UPDATE", "MACHINE_NAME"),
            ("node", "tags") => ("NODE", "UPDATE", "ACL_TAGS"),
            ("node", "routes") => ("NODE", "UPDATE", "ALLOWED_IPS"),
            ("node", "addresses") => ("NODE", "UPDATE", "ADDRESS"),
            ("node", "attributes") => ("NODE", "UPDATE", "ATTRIBUTES"),
            ("node", _) => ("NODE", verb(operation), ""),

            ("user", "disable") => ("USER", "SUSPEND", ""),
            ("user", "enable") => ("USER", "RESTORE", ""),
            ("user", "access") => ("USER", "UPDATE", "USER_ROLE"),
            ("user", _) => ("USER", verb(operation), ""),

            ("apikey" | "preauthkey" | "oauthclient" | "federatedidentity", "expire" | "revoke" | "delete") => {
                ("API_KEY", "REVOKE", "")
            }
            ("apikey" | "preauthkey" | "oauthclient" | "federatedidentity", _) => ("API_KEY", verb(operation), ""),

            ("console", "signin") => ("ADMIN_CONSOLE", "LOGIN", ""),
            ("console", "signout") => ("ADMIN_CONSOLE", "LOGOUT", ""),
            ("console", "link") => ("ADMIN_CONSOLE", "CREATE", ""),

            ("webhook", "rotate") => ("WEBHOOK_ENDPOINT", "UPDATE", "SECRET"),
            ("webhook", "update") => ("WEBHOOK_ENDPOINT", "UPDATE", "SUBSCRIBED_EVENTS"),
            ("webhook", _) => ("WEBHOOK_ENDPOINT", verb(operation), ""),

            ("service", "approve") => ("SERVICE", "APPROVE", ""),
            ("service", "reject") => ("SERVICE", "REVOKE", ""),
            ("service", _) => ("SERVICE", verb(operation), ""),

            ("policy", _) => ("TAILNET", "UPDATE", "ACL"),
            ("dns", _) => ("TAILNET", "UPDATE", "DNS_CONFIG"),
            ("settings", _) if about == Some(&AuditTarget::Dns) => ("TAILNET", "UPDATE", "DNS_CONFIG"),
            ("logstream", _) => ("TAILNET", verb(operation), "LOGSTREAM_ENDPOINT"),
            _ => ("TAILNET", "UPDATE", ""),
        };
        Self { target, action, property: Some(property).filter(|property| !property.is_empty()) }
    }
}

fn verb(operation: &str) -> &'static str {
    match operation {
        "create" => "CREATE",
        "delete" => "DELETE",
        _ => "UPDATE",
    }
}
