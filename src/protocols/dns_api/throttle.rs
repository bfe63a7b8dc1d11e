//! Holds back every request of an account that its provider has throttled.
//!
//! Certificates, managed records and admins share the account's quota, and each builds its own [`Api`](crate::Api)
//! from the settings. The pauses therefore belong to the process.

use crate::ApiError;
use quorumscale_util::backoff::Backoff;
use quorumscale_util::time::Time;
use ring::digest;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// A request waits for a pause of up to this length, and fails during a longer one.
const MAX_WAIT: Duration = Duration::from_secs(15);
/// The bounds of the pause if the provider names none.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_secs(10 * 60);

/// Identifies an account without keeping its secret. A new token is not held back.
pub struct Throttle(Vec<u8>);

struct Pause {
    until: Instant,
    /// The end in cluster time, so that the message doesn't change with each attempt.
    end: Time,
    response: String,
    backoff: Backoff,
}

fn pauses() -> MutexGuard<'static, BTreeMap<Vec<u8>, Pause>> {
    static PAUSES: Mutex<BTreeMap<Vec<u8>, Pause>> = Mutex::new(BTreeMap::new());
    PAUSES.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Throttle {
    pub fn of(url: &http::Uri, secret: &str) -> Self {
        let server = url.authority().map(http::uri::Authority::as_str).unwrap_or_default();
        Self(digest::digest(&digest::SHA256, format!("{server} {secret}").as_bytes()).as_ref().into())
    }

    /// Waits until a request may be sent, unless that takes long.
    pub async fn admit(&self) -> Result<(), ApiError> {
        let Some((until, error)) = pauses().get(&self.0).map(|pause| (pause.until, pause.error())) else {
            return Ok(());
        };
        if error.retry_after() > MAX_WAIT {
            return Err(error);
        }
        tokio::time::sleep_until(until).await;
        Ok(())
    }

    /// Starts a pause of at least the `requested` length.
    pub fn pause(&self, requested: Duration, response: String) -> ApiError {
        let (now, mut pauses) = (Instant::now(), pauses());
        pauses.retain(|_, pause| now < pause.until + MAX_PAUSE);
        let pause = pauses.entry(self.0.clone()).or_insert_with(|| Pause {
            until: now,
            end: Time::cluster_now(),
            response: String::new(),
            backoff: Backoff::new(FIRST_PAUSE, MAX_PAUSE),
        });
        // Requests that were sent together count as one failure.
        let delay = if pause.until <= now { pause.backoff.next_delay(requested) } else { requested };
        if pause.until < now + delay {
            (pause.until, pause.end, pause.response) = (now + delay, Time::cluster_now() + delay, response);
        }
        pause.error()
    }

    /// Resets the backoff after a success. An earlier request can succeed during a pause, which then continues.
    pub fn relax(&self) {
        pauses().retain(|account, pause| *account != self.0 || Instant::now() < pause.until);
    }
}

impl Pause {
    fn error(&self) -> ApiError {
        let remaining = self.until.saturating_duration_since(Instant::now());
        ApiError::Throttled { end: self.end, remaining, response: self.response.clone() }
    }
}
