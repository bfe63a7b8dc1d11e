//! Spaces out the retries of requests to the leader.

use crate::peer_monitor;
use quorumscale_util::backoff;
use std::time::Duration;

/// Exponential backoff with jitter, so that writes waiting for a new leader don't all retry at once.
pub struct Backoff(backoff::Backoff);

impl Backoff {
    const FIRST: Duration = Duration::from_millis(5);
    const LONGEST: Duration = Duration::from_millis(200);

    pub fn new() -> Self {
        const { assert!(Self::LONGEST.as_millis() * 10 < peer_monitor::TIMEOUT.as_millis()) };
        Self(backoff::Backoff::new(Self::FIRST, Self::LONGEST))
    }

    pub async fn pause(&mut self) {
        tokio::time::sleep(self.0.delay().mul_f64(rand::random_range(0.5..1.0))).await;
        self.0.increase();
    }
}
