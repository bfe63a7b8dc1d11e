//! Webhook endpoints, and their queues of undelivered events.
//!
//! A command adds its events to the queues in the transaction that causes them, so no event depends on the audit log or
//! on which replica was the leader. An event leaves its queue when the leader records its delivery.

pub(crate) mod alert;
pub(crate) mod apply;
pub(crate) mod capture;
mod event;
mod subscription;

pub use alert::{Alert, AlertData, AlertKind, ConditionGroup, MAX_CONDITIONS, QueuedEvent};
pub use event::{WebhookEvent, WebhookEventKind, WebhookSubject};
pub use subscription::{WebhookSubscription, WebhookSubscriptionError};

use crate::{NodeId, ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// How long to wait before reporting again that the same node doesn't forward packets.
const FORWARDING_REMINDER: Duration = Duration::from_secs(24 * 60 * 60);

/// An endpoint that receives events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Webhook {
    pub id: u64,
    pub url: WebhookUrl,
    pub provider: WebhookProvider,
    /// In the order in which they were submitted, without duplicates.
    pub subscriptions: Vec<WebhookSubscription>,
    /// The name of the user who created the endpoint, or empty if the credential had no user.
    pub creator: String,
    pub created: Time,
    pub modified: Time,
    /// The log index and time of the last rotation. The signing secret is derived from this and the data key, and is
    /// never stored.
    pub secret_salt: (u64, Time),
    /// Whether the endpoint was deleted, and is only kept to deliver its `webhookDeleted` event.
    pub deleted: bool,
}

/// An endpoint's URL. Chat services put a token in the path, so only the origin is stored in plain text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookUrl {
    /// The scheme, host and port.
    pub origin: String,
    /// The full URL, encrypted under the data key.
    pub sealed: String,
}

/// The format of an endpoint's requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookProvider {
    /// A JSON array of events.
    Generic,
    Slack,
    Mattermost,
    GoogleChat,
    Discord,
}

/// An endpoint's position in its events. The events numbered `first..next` are undelivered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookQueue {
    pub first: u64,
    pub next: u64,
    /// The number of events that were discarded because the queue was full or they were too old.
    pub dropped: u64,
    pub last_dropped: Option<Time>,
    /// The number of failed attempts since the last successful one.
    pub failures: u32,
    /// The earliest time for the next attempt, after a failure.
    pub retry_at: Option<Time>,
    /// Node keys that expire up to this time have been reported as expiring.
    pub(super) expiry_reported_until: Time,
}

/// One request to an endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookAttempt {
    pub started: Time,
    pub milliseconds: u64,
    pub replica: ReplicaId,
    /// The number of the first event in the request.
    pub first: u64,
    pub count: u64,
    /// The distinct kinds of the events.
    pub kinds: Vec<WebhookEventKind>,
    /// The HTTP status, if the endpoint responded.
    pub status: Option<u16>,
    /// Why the attempt failed, or `None` if the events were delivered.
    pub error: Option<String>,
}

/// The kinds of advertised routes that a node cannot serve, because IP forwarding is turned off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenForwarding {
    pub subnets: bool,
    pub exit_node: bool,
}

/// When each kind of [`BrokenForwarding`] was last reported for a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ForwardingReports {
    pub subnets: Option<Time>,
    pub exit_node: Option<Time>,
}

/// A change to the endpoints or their queues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WebhookEdit {
    Create {
        url: WebhookUrl,
        /// A keyed hash of the URL. It identifies a retry, because the encrypted URL differs on every attempt.
        url_digest: String,
        provider: WebhookProvider,
        subscriptions: Vec<WebhookSubscription>,
        creator: String,
    },
    Subscribe {
        id: u64,
        subscriptions: Vec<WebhookSubscription>,
    },
    /// Replaces the URL, and the subscriptions if there are any. Undelivered events go to the new URL.
    SetUrl {
        id: u64,
        url: WebhookUrl,
        subscriptions: Option<Vec<WebhookSubscription>>,
    },
    RotateSecret {
        id: u64,
    },
    /// Queues a test event.
    Test {
        id: u64,
    },
    /// Deletes an endpoint and its undelivered events.
    Delete {
        id: u64,
    },
    /// Advances the queue after a successful attempt, or schedules a retry after a failed one.
    RecordAttempt {
        id: u64,
        attempt: WebhookAttempt,
    },
    /// Queues events for a node whose client reports that IP forwarding is turned off.
    ReportForwarding {
        node: NodeId,
        broken: BrokenForwarding,
    },
}

impl Webhook {
    /// Returns true if one of the subscriptions covers this kind of event.
    pub fn is_subscribed(&self, kind: WebhookEventKind) -> bool {
        self.subscriptions.iter().any(|subscription| subscription.covers(kind))
    }
}

impl WebhookProvider {
    pub const ALL: [Self; 5] = [Self::Generic, Self::Slack, Self::Mattermost, Self::GoogleChat, Self::Discord];

    /// Returns the `providerType` in Tailscale's API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Generic => "",
            Self::Slack => "slack",
            Self::Mattermost => "mattermost",
            Self::GoogleChat => "googlechat",
            Self::Discord => "discord",
        }
    }
}

impl WebhookQueue {
    /// Returns the number of undelivered events.
    pub fn pending(&self) -> u64 {
        self.next - self.first
    }
}

impl State {
    /// Returns the endpoints, sorted by ID.
    pub fn webhooks(&self) -> impl Iterator<Item = &Arc<Webhook>> + '_ {
        self.webhooks_including_deleted().filter(|webhook| !webhook.deleted)
    }

    /// Returns the endpoints, including deleted ones that have not received their last event yet.
    pub fn webhooks_including_deleted(&self) -> impl Iterator<Item = &Arc<Webhook>> + '_ {
        self.tables.webhooks.values()
    }

    pub fn webhook(&self, id: u64) -> Option<&Arc<Webhook>> {
        self.tables.webhooks.get(&id).filter(|webhook| !webhook.deleted)
    }

    /// Returns an endpoint's queue, which is empty if the endpoint doesn't exist.
    pub fn webhook_queue(&self, id: u64) -> WebhookQueue {
        self.tables.webhook_queues.get(&id).map_or(WebhookQueue::default(), |queue| **queue)
    }

    /// Returns an endpoint's undelivered events, oldest first.
    pub fn webhook_events(&self, id: u64) -> impl Iterator<Item = &WebhookEvent> + '_ {
        self.tables.webhook_events.range((id, 0)..=(id, u64::MAX)).map(|(_, event)| &**event)
    }

    /// Returns an endpoint's recent attempts, oldest first.
    pub fn webhook_attempts(&self, id: u64) -> &[WebhookAttempt] {
        self.tables.webhook_attempts.get(&id).map_or(&[], |attempts| attempts.as_slice())
    }

    /// Returns the events that [`WebhookEdit::ReportForwarding`] would queue at `now`. Each is sent at most once a day
    /// for a node, so that a client cannot flood the endpoints.
    pub fn forwarding_events(&self, node: NodeId, broken: BrokenForwarding, now: Time) -> Vec<WebhookEventKind> {
        let last = self.tables.forwarding_reports.get(&node).map_or(ForwardingReports::default(), |last| **last);
        let candidates = [
            (WebhookEventKind::SubnetIpForwardingNotEnabled, broken.subnets, last.subnets),
            (WebhookEventKind::ExitNodeIpForwardingNotEnabled, broken.exit_node, last.exit_node),
        ];
        let due = candidates.into_iter().filter(|(kind, is_broken, last)| {
            *is_broken
                && last.is_none_or(|last| last + FORWARDING_REMINDER <= now)
                && self.webhooks().any(|webhook| webhook.is_subscribed(*kind))
        });
        due.map(|(kind, ..)| kind).collect()
    }
}
