//! Describes events for people.

use quorumscale_state::{WebhookEvent, WebhookEventKind, WebhookSubject};

/// Returns a one-line description. All text that users control is passed through `quote`.
pub(crate) fn describe(event: &WebhookEvent, quote: fn(&str) -> String) -> String {
    use WebhookEventKind::*;
    let subject = match &event.subject {
        WebhookSubject::Node { name, owner, .. } => format!("Node {} (owned by {})", quote(name), quote(owner)),
        WebhookSubject::User { name } => format!("User {}", quote(name)),
        WebhookSubject::UserRole { name, old, new } => format!("The role of user {} ({old} to {new})", quote(name)),
        WebhookSubject::Policy { version } => format!("The tailnet policy (version {version})"),
        WebhookSubject::Webhook => "This webhook".into(),
    };
    let change = match event.kind {
        NodeCreated | UserCreated => "was created",
        NodeDeleted | UserDeleted | WebhookDeleted => "was deleted",
        PolicyUpdate | UserRoleUpdated | WebhookUpdated => "was updated",
        NodeNeedsApproval => "needs approval",
        NodeApproved => "was approved",
        NodeNeedsSignature => "needs a tailnet lock signature",
        NodeSigned => "was signed",
        NodeKeyExpiringInOneDay => "has a key that expires in less than a day",
        NodeKeyExpired => "has an expired key",
        UserSuspended => "was disabled",
        UserRestored => "was enabled",
        SubnetIpForwardingNotEnabled => "advertises subnet routes, but IP forwarding is turned off",
        ExitNodeIpForwardingNotEnabled => "is an exit node, but IP forwarding is turned off",
        Test => return "This is a test event".into(),
    };
    match &event.actor {
        Some(actor) if change.starts_with("was ") => format!("{subject} {change} by {}", quote(actor)),
        _ => format!("{subject} {change}"),
    }
}

/// Replaces the characters that could start a new line or reorder the text around them.
pub(crate) fn single_line(text: &str) -> String {
    let is_unsafe = |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(is_unsafe, "\u{fffd}")
}
