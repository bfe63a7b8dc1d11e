//! The names that an endpoint can subscribe to.

use super::alert::{APPROVALS, AlertKind, CLUSTER_HEALTH};
use crate::WebhookEventKind;
use serde::{Deserialize, Serialize};

const TAILNET_MANAGEMENT: &str = "categoryTailnetManagement";
const DEVICE_MISCONFIGURATIONS: &str = "categoryDeviceMisconfigurations";

/// The name of an event or a category of events. Categories are not expanded, because Terraform compares the names
/// with the ones that it sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct WebhookSubscription(String);

/// An unknown [`WebhookSubscription`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a webhook event: use {known}", known = active_names().collect::<Vec<_>>().join(", "))]
pub struct WebhookSubscriptionError(pub String);

impl WebhookSubscription {
    /// Returns all valid names.
    pub fn names() -> impl Iterator<Item = &'static str> {
        active_names()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if this is the name of the event or of its category.
    pub fn covers(&self, kind: WebhookEventKind) -> bool {
        use WebhookEventKind::{ExitNodeIpForwardingNotEnabled, SubnetIpForwardingNotEnabled};
        let category = match kind {
            SubnetIpForwardingNotEnabled | ExitNodeIpForwardingNotEnabled => DEVICE_MISCONFIGURATIONS,
            _ => TAILNET_MANAGEMENT,
        };
        self.0 == kind.name()
            || self.0 == category
            || (self.0 == APPROVALS && kind == WebhookEventKind::NodeNeedsApproval)
    }
}

fn active_names() -> impl Iterator<Item = &'static str> {
    [TAILNET_MANAGEMENT, DEVICE_MISCONFIGURATIONS]
        .into_iter()
        .chain(WebhookEventKind::ALL.iter().map(|kind| kind.name()))
        .chain(alert_names())
}

fn alert_names() -> impl Iterator<Item = &'static str> {
    [CLUSTER_HEALTH, APPROVALS].into_iter().chain(AlertKind::ALL.iter().map(|kind| kind.name()))
}

impl TryFrom<String> for WebhookSubscription {
    type Error = WebhookSubscriptionError;
    fn try_from(name: String) -> Result<Self, Self::Error> {
        if Self::names().any(|known| known == name) { Ok(Self(name)) } else { Err(WebhookSubscriptionError(name)) }
    }
}

impl From<WebhookSubscription> for String {
    fn from(subscription: WebhookSubscription) -> String {
        subscription.0
    }
}
