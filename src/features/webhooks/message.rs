//! Describes events for people.

use quorumscale_state::{Alert, AlertKind, QueuedEvent, WebhookEvent, WebhookEventKind, WebhookSubject};

/// Returns a one-line description. All text that users control is passed through `quote`.
pub(crate) fn describe(event: QueuedEvent, quote: fn(&str) -> String) -> String {
    match event {
        QueuedEvent::Tailnet(event) => describe_event(event, quote),
        QueuedEvent::Alert(alert) => describe_alert(alert, quote),
    }
}

fn describe_alert(alert: &Alert, quote: fn(&str) -> String) -> String {
    use AlertKind::*;
    let field = |name: &str| quote(alert.data.get(name).map_or("", String::as_str));
    let (replica, node) = (field("replica"), field("deviceName"));
    match alert.kind {
        ReplicaDown => format!("Replica {replica} is down or unreachable"),
        ReplicaBack => format!("Replica {replica} is back"),
        ReplicaWithdrawn => {
            format!("Replica {replica} was withdrawn because it failed its probes: {}", field("reason"))
        }
        ReplicaRepaired => format!(
            "The data of replica {replica} was corrupt, and its server rejoined as replica {}: {}",
            field("successor"),
            field("reason")
        ),
        QuorumLost => format!(
            "Replica {replica} cannot reach a quorum. Run \"quorumscale cluster status\" there for the next step"
        ),
        QuorumRestored => "The quorum was restored".into(),
        ClockCorrected => {
            format!("Cluster time was moved back by {} seconds to match the replicas' clocks", field("seconds"))
        }
        BackupFailed => format!("A scheduled backup failed on replica {replica}: {}", field("reason")),
        CertificateExpiring if alert.data.contains_key("replica") => {
            format!("The TLS certificate of replica {replica} expires at {}", field("expiration"))
        }
        CertificateExpiring => {
            format!(
                "The TLS certificate for {} could not be renewed, and expires at {}",
                field("hostname"),
                field("expiration")
            )
        }
        CredentialSuspended if alert.data.get("credential").is_some_and(|id| id.starts_with("node:")) => format!(
            "The key of {} expires at {} unless an admin adopts the node, because {}",
            field("credential"),
            field("from"),
            field("reason")
        ),
        CredentialSuspended => format!(
            "Credential {} is suspended from {} until an admin adopts it, because {}",
            field("credential"),
            field("from"),
            field("reason")
        ),
        NodeOffline => format!("Node {node} is offline"),
        NodeOnline => format!("Node {node} is back online"),
        RouteUnavailable => format!("Route {} has no healthy router", field("route")),
        ServiceUnavailable => format!("Service {} has no healthy host", field("service")),
        LoginNeedsApproval => format!("A login from {node} is waiting for approval"),
        SshCheckNeedsApproval => format!("An SSH session from {node} to {} needs approval", field("destination")),
        RouteNeedsApproval => format!("Node {node} needs approval for route {}", field("route")),
        ExitNodeNeedsApproval => format!("Node {node} needs approval as an exit node"),
        ServiceHostNeedsApproval => format!("Node {node} needs approval as a host of {}", field("service")),
        AccessNeedsApproval => format!("User {} requests access to {}", field("user"), field("group")),
        UserNeedsApproval => format!("User {} needs approval", field("user")),
        UserApproved => format!("User {} was approved", field("user")),
    }
}

fn describe_event(event: &WebhookEvent, quote: fn(&str) -> String) -> String {
    use WebhookEventKind::*;
    let subject = match &event.subject {
        WebhookSubject::Node { name, owner, .. } => format!("Node {} (owned by {})", quote(name), quote(owner)),
        WebhookSubject::User { name } => format!("User {}", quote(name)),
        WebhookSubject::UserRole { name, old, new } => format!("The role of user {} ({old} to {new})", quote(name)),
        WebhookSubject::Policy { version } => format!("The tailnet policy (version {version})"),
        WebhookSubject::Webhook => "This webhook".into(),
    };
    let by_actor = |change: &str| match &event.actor {
        Some(actor) => format!("{change} by {}", quote(actor)),
        None => change.into(),
    };
    let change: &str = match event.kind {
        NodeCreated | UserCreated => &by_actor("was created"),
        NodeDeleted | UserDeleted | WebhookDeleted => &by_actor("was deleted"),
        PolicyUpdate | UserRoleUpdated | WebhookUpdated => &by_actor("was updated"),
        NodeNeedsApproval => "needs approval",
        NodeApproved => &by_actor("was approved"),
        NodeNeedsSignature => "needs a tailnet lock signature",
        NodeSigned => &by_actor("was signed"),
        NodeKeyExpiringInOneDay => "has a key that expires in less than a day",
        NodeKeyExpired => "has an expired key",
        UserSuspended => &by_actor("was disabled"),
        UserRestored => &by_actor("was enabled"),
        SubnetIpForwardingNotEnabled => "advertises subnet routes, but IP forwarding is turned off",
        ExitNodeIpForwardingNotEnabled => "is an exit node, but IP forwarding is turned off",
        Test => return "This is a test event".into(),
    };
    format!("{subject} {change}")
}

/// Replaces the characters that could start a new line or reorder the text around them.
pub(crate) fn single_line(text: &str) -> String {
    let is_unsafe = |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(is_unsafe, "\u{fffd}")
}
