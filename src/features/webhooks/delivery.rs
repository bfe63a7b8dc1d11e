//! Sends one request to an endpoint, and records the result in the state.

use crate::payload::{Context, Payload};
use crate::{meters, secrets};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use http_body_util::Full;
use quorumscale_cluster::Cluster;
use quorumscale_state::{Command, FEATURE_FORMAT, Webhook, WebhookAttempt, WebhookEdit, WebhookProvider};
use quorumscale_util::http_client::{RequestError, RequestLimits};
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long an endpoint has to return the response headers, including the time to connect.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The delay before retrying a read or write that failed because the cluster is unavailable.
const CLUSTER_RETRY: Duration = Duration::from_secs(1);
/// The pause between chat messages. Slack and Google Chat accept one message per second.
const CHAT_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum length of a stored error, in characters. TLS errors can quote the endpoint's certificate.
const MAX_ERROR: usize = 300;
/// The number of failures after which later events are tried, to find out whether only the oldest are rejected.
const FAILURES_BEFORE_SKIPPING: u32 = 2;
/// The maximum number of consecutive rejected events that can be skipped.
const MAX_SKIPPED: usize = 20;

pub(crate) struct Sender {
    pub cluster: Cluster,
    pub outbound: Outbound,
    pub server_url: Live<String>,
}

/// Why events were not delivered. Messages include no part of the response except its status, so that an endpoint
/// can't be used to read internal services.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    #[error("the endpoint's URL cannot be decrypted: delete the webhook and create it again")]
    UnreadableUrl,
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("the receiver returned {0}, but redirects are not followed: create a webhook with the final URL")]
    Redirect(StatusCode),
    /// Includes the delay from `Retry-After`.
    #[error("the receiver returned {0}")]
    Rejected(StatusCode, Duration),
}

impl DeliveryError {
    fn may_be_caused_by_event(&self) -> bool {
        matches!(self, Self::Rejected(status, Duration::ZERO) if matches!(status.as_u16(), 400 | 403 | 409 | 413 | 422))
    }
}

/// Returns the minimum time between two requests to an endpoint.
fn pause(webhook: &Webhook) -> Duration {
    if webhook.provider == WebhookProvider::Generic { Duration::ZERO } else { CHAT_INTERVAL }
}

impl Sender {
    /// Makes one attempt to deliver an endpoint's oldest events.
    pub async fn deliver(&self, id: u64) {
        let Some((webhook, mut first, mut payload)) = self.prepare(id, 0).await else {
            return sleep(CLUSTER_RETRY).await;
        };
        let (started, timer) = (self.cluster.now(), Instant::now());
        let mut result = self.send(&webhook, payload.body.clone()).await;
        if result.as_ref().is_err_and(DeliveryError::may_be_caused_by_event)
            && let Some((number, later, status)) = self.send_later_event(id).await
        {
            tracing::warn!(webhook = id, count = number.saturating_sub(first), oldest = ?payload.kinds, "dropping webhook events that the receiver rejects");
            (first, payload, result) = (number, later, Ok(status));
        }
        let requested_delay = match result {
            Err(DeliveryError::Rejected(_, delay)) => delay,
            _ => Duration::ZERO,
        };
        let status = match &result {
            Ok(status) | Err(DeliveryError::Redirect(status) | DeliveryError::Rejected(status, _)) => {
                Some(status.as_u16())
            }
            Err(DeliveryError::UnreadableUrl | DeliveryError::Request(_)) => None,
        };
        let error: Option<String> = result.err().map(|error| error.to_string().chars().take(MAX_ERROR).collect());
        meters::count_attempt(error.is_none());
        if let Some(error) = &error {
            tracing::warn!(webhook = id, endpoint = %webhook.url.origin, %error, "webhook delivery failed");
        }
        let attempt = WebhookAttempt {
            started,
            milliseconds: u64::try_from(timer.elapsed().as_millis()).unwrap_or(u64::MAX),
            replica: self.cluster.id(),
            first,
            count: payload.count as u64,
            kinds: payload.kinds,
            status,
            error,
        };
        let command = Command::EditWebhooks { edit: WebhookEdit::RecordAttempt { id, attempt } };
        // Retry the write rather than the request, so that a full disk doesn't flood the endpoint with duplicates.
        while let Err(error) = self.cluster.write(command.clone()).await {
            tracing::debug!(webhook = id, %error, "cannot record a webhook delivery");
            sleep(CLUSTER_RETRY).await;
        }
        sleep(pause(&webhook).max(requested_delay)).await;
    }

    /// Sends the events after the oldest, one at a time, and returns the first one that is accepted. Recording it drops
    /// those before it. A receiver that rejects everything, for example because of a wrong secret, loses no events.
    async fn send_later_event(&self, id: u64) -> Option<(u64, Payload, StatusCode)> {
        // Older replicas would not count the skipped events as dropped.
        if !self.cluster.supports(FEATURE_FORMAT)
            || self.cluster.view().webhook_queue(id).failures < FAILURES_BEFORE_SKIPPING
        {
            return None;
        }
        for skipped in 1..=MAX_SKIPPED {
            let (webhook, number, payload) = self.prepare(id, skipped).await?;
            sleep(pause(&webhook)).await;
            match self.send(&webhook, payload.body.clone()).await {
                Ok(status) => return Some((number, payload, status)),
                Err(error) if error.may_be_caused_by_event() => {}
                Err(_) => break,
            }
        }
        None
    }

    /// Returns the endpoint, and the number of the first event and the payload of its next request.
    async fn prepare(&self, id: u64, skipped: usize) -> Option<(Webhook, u64, Payload)> {
        // A deposed leader must not send to an endpoint that has since been deleted, or sign with an old secret.
        let view = self.cluster.linearizable().await.ok()?;
        let webhook = view.webhooks_including_deleted().find(|webhook| webhook.id == id)?;
        let queue = view.webhook_queue(id);
        // After a failure, send a single event in case the request was too large for the endpoint.
        let events = view.webhook_backlog(id).skip(skipped).take(if queue.failures > 0 { 1 } else { usize::MAX });
        // A policy that exceeds the endpoint's size limit would otherwise block all later events.
        let last_status = view.webhook_attempts(id).last().and_then(|attempt| attempt.status);
        let omit_policies = last_status == Some(StatusCode::PAYLOAD_TOO_LARGE.as_u16());
        let context = Context { state: &view, server_url: &self.server_url.get(), omit_policies };
        let payload = Payload::new(webhook.provider, events, &context)?;
        Some((Webhook::clone(webhook), queue.first + skipped as u64, payload))
    }

    pub async fn send(&self, webhook: &Webhook, body: Bytes) -> Result<StatusCode, DeliveryError> {
        let url = secrets::url(&self.cluster, webhook).ok_or(DeliveryError::UnreadableUrl)?;
        let secret = secrets::signing_secret(&self.cluster, webhook);
        let request = Request::post(url.as_str())
            .header(header::CONTENT_TYPE, "application/json")
            .header("Tailscale-Webhook-Signature", secrets::signature(&secret, self.cluster.now(), &body))
            .body(Full::new(body))
            .map_err(RequestError::InvalidRequest)?;
        // The response body is never read.
        let client = self.outbound.client(RequestLimits { time: TIMEOUT, body: 0 });
        let response = client.stream(request, TIMEOUT).await?;
        match response.status() {
            status if status.is_success() => Ok(status),
            status if status.is_redirection() => Err(DeliveryError::Redirect(status)),
            status => Err(DeliveryError::Rejected(status, response.retry_after())),
        }
    }
}
