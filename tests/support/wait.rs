//! Polling helpers that replace fixed sleeps.

use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(100);

/// Polls until `holds` returns true. Panics after `within`.
pub async fn eventually(what: &str, within: Duration, mut holds: impl FnMut() -> bool) {
    eventually_some(what, within, || holds().then_some(())).await;
}

/// Polls until `find` returns a value. Panics after `within`.
pub async fn eventually_some<T>(what: &str, within: Duration, mut find: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + within;
    loop {
        if let Some(found) = find() {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out after {} s waiting for: {what}", within.as_secs());
        tokio::time::sleep(POLL).await;
    }
}
