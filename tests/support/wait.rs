//! Polling helpers that replace fixed sleeps.

use std::time::{Duration, Instant};

const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_millis(400);

/// Paces a loop that waits for something. Most checks run a program, so they become less frequent in a long wait.
pub struct Polling {
    started: Instant,
    timeout: Duration,
}

impl Polling {
    pub fn within(timeout: Duration) -> Polling {
        Polling { started: Instant::now(), timeout }
    }

    /// Sleeps until the next check is due. Returns false at once if the time is up.
    pub async fn pause(&self) -> bool {
        let elapsed = self.started.elapsed();
        let Some(remaining) = self.timeout.checked_sub(elapsed) else { return false };
        tokio::time::sleep((elapsed / 4).clamp(MIN_PAUSE, MAX_PAUSE).min(remaining)).await;
        true
    }
}

/// Polls until `condition` returns true. Panics after `timeout`.
pub async fn eventually(description: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    eventually_some(description, timeout, || condition().then_some(())).await;
}

/// Polls until `find` returns a value. Panics after `timeout`.
pub async fn eventually_some<T>(description: &str, timeout: Duration, mut find: impl FnMut() -> Option<T>) -> T {
    let polling = Polling::within(timeout);
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(polling.pause().await, "timed out after {} s waiting for: {description}", timeout.as_secs());
    }
}
