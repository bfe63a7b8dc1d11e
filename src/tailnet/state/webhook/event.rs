//! The events that webhooks deliver.

use crate::{NodeId, Role, Time};
use serde::{Deserialize, Serialize};

/// A queued event. It contains the names that were current at the time, because its subject may be deleted before the
/// event is delivered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookEvent {
    pub time: Time,
    pub kind: WebhookEventKind,
    /// The author of the change, as in the audit log. `None` for scheduled changes and client reports.
    pub actor: Option<String>,
    pub subject: WebhookSubject,
}

/// The resource that an event is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookSubject {
    Node {
        id: NodeId,
        name: String,
        /// A user name, or comma-separated tags.
        owner: String,
        expiry: Option<Time>,
    },
    User {
        name: String,
    },
    UserRole {
        name: String,
        old: Role,
        new: Role,
    },
    /// A policy version. Its text is read from the history when the event is delivered, to keep the queues small.
    Policy {
        version: u64,
    },
    /// The endpoint that receives the event.
    Webhook,
}

/// A type of event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "camelCase")]
pub enum WebhookEventKind {
    NodeCreated,
    NodeNeedsApproval,
    NodeApproved,
    NodeNeedsSignature,
    NodeSigned,
    NodeKeyExpiringInOneDay,
    NodeKeyExpired,
    NodeDeleted,
    PolicyUpdate,
    UserCreated,
    UserSuspended,
    UserRestored,
    UserDeleted,
    UserRoleUpdated,
    #[strum(serialize = "subnetIPForwardingNotEnabled")]
    SubnetIpForwardingNotEnabled,
    #[strum(serialize = "exitNodeIPForwardingNotEnabled")]
    ExitNodeIpForwardingNotEnabled,
    Test,
    WebhookUpdated,
    WebhookDeleted,
}

impl WebhookEventKind {
    pub const ALL: &[Self] = <Self as strum::VariantArray>::VARIANTS;

    /// Returns Tailscale's name for the event.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
