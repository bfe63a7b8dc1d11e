//! The JSON objects for webhooks, which the server and the CLI share.

use quorumscale_state::{Webhook as Record, WebhookAttempt, WebhookQueue};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A webhook endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Webhook {
    pub endpoint_id: String,
    /// Callers that cannot change webhooks get only the scheme and host, because the path may contain a token.
    pub endpoint_url: String,
    /// `slack`, `mattermost`, `googlechat`, `discord`, or empty for a JSON array of events.
    pub provider_type: String,
    /// Empty if the credential that created the webhook had no user.
    pub creator_login_name: String,
    pub created: String,
    pub last_modified: String,
    pub subscriptions: Vec<String>,
    /// The signing secret. Only returned when the webhook is created or its secret is rotated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    pub status: WebhookStatus,
}

/// The state of an endpoint's queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WebhookStatus {
    pub pending_events: u64,
    /// The number of events that were discarded because the queue was full or they were too old.
    pub dropped_events: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_dropped_at: Option<String>,
    /// The number of failed requests since the last successful one.
    pub consecutive_failures: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt_at: Option<String>,
}

/// All webhook endpoints. Tailscale's Go client rejects any other field.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WebhookList {
    pub webhooks: Vec<Webhook>,
}

/// One request to an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WebhookDelivery {
    pub time: String,
    pub duration_ms: u64,
    /// The replica that sent the request.
    pub replica: u64,
    pub event_count: u64,
    pub event_types: Vec<String>,
    /// The HTTP status, if the endpoint responded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status_code: Option<u16>,
    /// Why the request failed. Absent if the events were delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The latest successful and failed requests to an endpoint, newest first.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct WebhookDeliveries {
    pub deliveries: Vec<WebhookDelivery>,
}

impl Webhook {
    pub(super) fn new(record: &Record, endpoint_url: String, queue: WebhookQueue) -> Self {
        Self {
            endpoint_id: record.id.to_string(),
            endpoint_url,
            provider_type: record.provider.name().into(),
            creator_login_name: record.creator.clone(),
            created: record.created.to_string(),
            last_modified: record.modified.to_string(),
            subscriptions: record.subscriptions.iter().cloned().map(String::from).collect(),
            secret: None,
            status: WebhookStatus {
                pending_events: queue.pending(),
                dropped_events: queue.dropped,
                last_dropped_at: queue.last_dropped.map(|time| time.to_string()),
                consecutive_failures: queue.failures,
                next_attempt_at: queue.retry_at.filter(|_| queue.pending() > 0).map(|time| time.to_string()),
            },
        }
    }
}

impl From<&WebhookAttempt> for WebhookDelivery {
    fn from(attempt: &WebhookAttempt) -> Self {
        Self {
            time: attempt.started.to_string(),
            duration_ms: attempt.milliseconds,
            replica: attempt.replica.0,
            event_count: attempt.count,
            event_types: attempt.kinds.iter().map(|kind| kind.name().into()).collect(),
            status_code: attempt.status,
            error: attempt.error.clone(),
        }
    }
}
