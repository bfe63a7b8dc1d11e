//! Stores the response to a request with an `Idempotency-Key`, and finds it for the request's retries.
//!
//! A successful request's response is encrypted and replicated before it is sent, even if the request changed nothing.
//! That is a second write, so a replica can fail between the request's command and its response. The command carries the
//! same key for that reason: a retry then runs the operation again, and gets the first command's outcome.
//!
//! The state has only keyed hashes of the key and the request. A backup therefore doesn't help to guess a password in a
//! request's body, unless the key can be guessed too.

use crate::Options;
use crate::auth::Principal;
use crate::error::OperationError;
use quorumscale_state::{Command, Refused, SecretHash, request_key};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use tokio::time::timeout;

const PURPOSE: &str = "response";
const ACTION: &str = "repeating the request";
/// The largest body that is stored.
pub const MAX_RESPONSE: usize = 128 << 10;
/// How long after an attempt's command its retry waits for the response.
const FINISH_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a response waits until it is stored. The write continues afterward.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Deserialize, Serialize)]
pub struct StoredResponse {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: String,
}

#[derive(Deserialize, Serialize)]
struct Record {
    /// Operations check more than their route's permission, so a response is only valid for the same rights.
    rights: SecretHash,
    /// `None` if it was too large.
    response: Option<StoredResponse>,
}

/// A request that its caller may send more than once.
pub struct Retryable {
    /// The idempotency key for the request's command.
    pub key: String,
    /// The key as the caller sent it.
    sent_key: String,
    principal: Principal,
}

impl Retryable {
    /// `scoped_key` is the header's value followed by a space and the caller. `digest` is the hash of the request.
    pub fn new(options: &Options, principal: Principal, scoped_key: &str, digest: &[u8]) -> Self {
        let hash = |label: &str, input: &[u8]| hex::encode(options.cluster.derive(label, input));
        let request = hash("request", &[digest, scoped_key.as_bytes()].concat());
        let key = request_key(&hash("idempotency key", scoped_key.as_bytes()), &request);
        Self { key, sent_key: scoped_key.split(' ').next().unwrap_or_default().into(), principal }
    }

    /// Returns an earlier attempt's response from this replica's state, or `None` if the operation has to run.
    pub async fn earlier_response(&self, options: &Options) -> Result<Option<StoredResponse>, OperationError> {
        self.wait_for_running_attempt(options).await;
        let view = options.cluster.view();
        let Some(earlier) = view.earlier_attempt(&self.key) else { return Ok(None) };
        if !earlier.is_same_request {
            return Err(OperationError::refused(ACTION, &Refused::IdempotencyKeyReused(self.sent_key.clone())));
        }
        let Some(sealed) = earlier.response else { return Ok(None) };
        let plain = options.cluster.unseal(PURPOSE, sealed);
        match plain.and_then(|plain| serde_json::from_slice::<Record>(&plain).ok()) {
            Some(record) if record.rights != self.principal.rights(options) => Err(OperationError::forbidden(
                "the first attempt succeeded, but your permissions have changed since, so its response is withheld",
            )),
            Some(Record { response: Some(response), .. }) => Ok(Some(response)),
            _ if earlier.has_command => Ok(None),
            _ => Err(OperationError::conflict(
                "the first attempt succeeded, but its response was not stored: read the resource to see the result",
            )),
        }
    }

    async fn wait_for_running_attempt(&self, options: &Options) {
        let (cluster, mut applied) = (&options.cluster, options.cluster.applied());
        let unfinished_since = || {
            let view = cluster.view();
            let earlier = view.earlier_attempt(&self.key)?;
            (earlier.is_same_request && earlier.response.is_none()).then_some(earlier.at)
        };
        let Some(since) = unfinished_since() else { return };
        let finished = async { while unfinished_since().is_some() && applied.changed().await.is_ok() {} };
        _ = timeout(FINISH_TIMEOUT.saturating_sub(cluster.now().since(since)), finished).await;
    }

    /// Records that the request succeeded. The change has been made, so a failure is only logged.
    pub async fn finish(&self, options: &Options, response: Option<StoredResponse>) {
        let has_quorum = *options.cluster.quorum().borrow();
        let record = serde_json::to_vec(&Record { rights: self.principal.rights(options), response }).ok();
        let sealed = record.and_then(|record| options.cluster.seal(PURPOSE, &record));
        let Some(sealed) = sealed.filter(|_| has_quorum) else { return };
        let write = options.cluster.write(Command::RememberResponse { key: self.key.clone(), sealed });
        if let Ok(Err(error)) = timeout(STORE_TIMEOUT, write).await {
            tracing::info!(%error, "cannot store a response for its retries");
        }
    }
}
