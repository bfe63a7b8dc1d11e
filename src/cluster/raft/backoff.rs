//! Spaces out the retries of requests to the leader.

use crate::peer_monitor;
use std::time::Duration;

/// Exponential backoff with jitter, so that writes waiting for a new leader don't all retry at once.
pub struct Backoff(Duration);

impl Backoff {
    const FIRST: Duration = Duration::from_millis(5);
    const LONGEST: Duration = Duration::from_millis(200);

    pub fn new() -> Self {
        const { assert!(Self::LONGEST.as_millis() * 10 < peer_monitor::TIMEOUT.as_millis()) };
        Self(Self::FIRST)
    }

    pub async fn pause(&mut self) {
        tokio::time::sleep(self.0.mul_f64(rand::random_range(0.5..1.0))).await;
        self.0 = (self.0 * 2).min(Self::LONGEST);
    }
}
