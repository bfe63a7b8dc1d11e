//! Sends one request to an endpoint, and records the result in the state.

use crate::payload::{Context, Payload};
use crate::{meters, secrets};
use bytes::Bytes;
use http::{Request, StatusCode, header};
use http_body_util::Full;
use quorumscale_cluster::Cluster;
use quorumscale_state::{Command, Webhook, WebhookAttempt, WebhookEdit, WebhookProvider};
use quorumscale_util::http_client::{Refusal, RequestError, RequestLimits};
use quorumscale_util::live::Live;
use quorumscale_util::outbound::Outbound;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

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
/// The same for status 500, which more often means that the receiver is failing. These retries take eight minutes.
const CRASHES_BEFORE_SKIPPING: u32 = 8;
/// The maximum number of consecutive rejected events that can be skipped.
const MAX_SKIPPED: usize = 20;

/// An event's number, its request, and the receiver's status.
type Accepted = (u64, Payload, StatusCode);

pub(crate) struct Sender {
    pub cluster: Cluster,
    pub outbound: Outbound,
    pub server_url: Live<String>,
}

/// Why events were not delivered. Messages quote only the description in an error response, so that an endpoint can't
/// be used to read data from internal services.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    #[error("the endpoint's URL cannot be decrypted: set it again")]
    UnreadableUrl,
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("the receiver returned {0}, but redirects are not followed: change the webhook's URL to the final one")]
    Redirect(StatusCode),
    #[error("the receiver returned {0}")]
    Rejected(Refusal),
}

impl DeliveryError {
    /// Returns the delay that the receiver has asked for, or zero.
    pub fn retry_after(&self) -> Duration {
        if let Self::Rejected(refusal) = self { refusal.retry_after } else { Duration::ZERO }
    }

    /// Returns true if the event itself may be the cause, given the number of earlier failures in a row.
    fn may_be_caused_by_event(&self, failures: u32) -> bool {
        let Self::Rejected(Refusal { status, retry_after: Duration::ZERO, .. }) = self else { return false };
        match status.as_u16() {
            400 | 403 | 409 | 413 | 422 => failures >= FAILURES_BEFORE_SKIPPING,
            500 => failures >= CRASHES_BEFORE_SKIPPING,
            _ => false,
        }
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
        let failures = self.cluster.view().webhook_queue(id).failures;
        let mut requested_delay = result.as_ref().err().map(DeliveryError::retry_after).unwrap_or_default();
        if result.as_ref().is_err_and(|error| error.may_be_caused_by_event(failures)) {
            match self.skip_rejected(id, failures).await {
                Ok((number, later, status)) => {
                    if number > first {
                        tracing::warn!(webhook = id, count = number - first, oldest = ?payload.kinds, "dropping webhook events that the receiver rejects");
                    }
                    (first, payload, result) = (number, later, Ok(status));
                }
                Err(delay) => requested_delay = delay,
            }
        }
        let status = match &result {
            Ok(status) | Err(DeliveryError::Redirect(status) | DeliveryError::Rejected(Refusal { status, .. })) => {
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
        tokio::join!(sleep(pause(&webhook)), self.wait_as_requested(&webhook, requested_delay));
    }

    /// Waits for the delay from `Retry-After`. It is also stored, so that admins see it and a new leader honors it.
    async fn wait_as_requested(&self, webhook: &Webhook, delay: Duration) {
        let (id, end, mut is_stored) = (webhook.id, Instant::now() + delay, false);
        // The delay doesn't apply to a new URL.
        let is_replaced = || self.cluster.view().webhook(id).is_some_and(|current| current.url != webhook.url);
        while Instant::now() < end && !is_replaced() {
            let queue = self.cluster.view().webhook_queue(id);
            // A test event clears the stored time, but has to wait too.
            if (!is_stored || queue.retry_at.is_none()) && queue.pending() > 0 {
                let seconds = u32::try_from((end - Instant::now()).as_millis().div_ceil(1000)).unwrap_or(u32::MAX);
                let edit = Command::DelayWebhook { id, seconds };
                is_stored = self.cluster.submit(Default::default(), edit).await.is_ok();
            }
            sleep_until(end.min(Instant::now() + CLUSTER_RETRY)).await;
        }
    }

    /// Returns the oldest event that the receiver accepts. Recording it drops those before it. A receiver that rejects
    /// everything, for example because of a wrong secret, loses no events. The error is the delay that it asked for, or zero.
    async fn skip_rejected(&self, id: u64, failures: u32) -> Result<Accepted, Duration> {
        let (position, later) = self.send_each(id, 1..MAX_SKIPPED + 1, failures).await?.ok_or(Duration::ZERO)?;
        // The receiver may just have been fixed, so the earlier events get another attempt.
        Ok(self.send_each(id, 0..position, failures).await?.map_or(later, |(_, earlier)| earlier))
    }

    /// Sends the events at these positions in the queue, one at a time, until one is accepted. Returns `None` if all
    /// of them are rejected. Any other failure ends it with the delay that the receiver asked for, or zero.
    async fn send_each(
        &self,
        id: u64,
        positions: Range<usize>,
        failures: u32,
    ) -> Result<Option<(usize, Accepted)>, Duration> {
        for skipped in positions {
            let (webhook, number, payload) = self.prepare(id, skipped).await.ok_or(Duration::ZERO)?;
            sleep(pause(&webhook)).await;
            match self.send(&webhook, payload.body.clone()).await {
                Ok(status) => return Ok(Some((skipped, (number, payload, status)))),
                Err(error) if error.may_be_caused_by_event(failures) => {}
                Err(error) => return Err(error.retry_after()),
            }
        }
        Ok(None)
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
        let client = self.outbound.client(RequestLimits { time: TIMEOUT, body: 0 });
        let response = client.stream(request, TIMEOUT).await?;
        match response.status() {
            status if status.is_success() => Ok(status),
            status if status.is_redirection() => Err(DeliveryError::Redirect(status)),
            _ => Err(DeliveryError::Rejected(response.refusal().await.without_parts_of(url.as_str()))),
        }
    }
}
