//! Measures how long a change takes to reach the last affected stream.

use super::meters::METERS;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// A timer that starts when a change is applied. Each affected stream holds it until it has sent the change, and the
/// duration is recorded when the last one drops it. Streams that end without sending are ignored.
#[derive(Debug)]
pub(super) struct PropagationTimer {
    started: Instant,
    /// When the change was last sent, in microseconds since the start, or 0 if no stream has sent it.
    latest: AtomicU64,
}

impl PropagationTimer {
    /// Starts a timer for a change that was just applied.
    pub fn start() -> Arc<Self> {
        Arc::new(Self { started: Instant::now(), latest: AtomicU64::new(0) })
    }

    /// Records that a stream sent the change.
    pub fn sent(&self) {
        let micros = u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.latest.fetch_max(micros.max(1), Ordering::Relaxed);
    }

    fn elapsed(&self) -> Option<Duration> {
        Some(Duration::from_micros(self.latest.load(Ordering::Relaxed))).filter(|elapsed| !elapsed.is_zero())
    }
}

impl Drop for PropagationTimer {
    fn drop(&mut self) {
        self.elapsed().into_iter().for_each(|elapsed| METERS.change_sent.record(elapsed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_until_last_live_stream_sends() {
        let timer = PropagationTimer::start();
        let (first, ended) = (timer.clone(), timer.clone());
        assert_eq!(timer.elapsed(), None);
        first.sent();
        let elapsed = timer.elapsed().unwrap();
        std::thread::sleep(Duration::from_millis(2));
        drop(ended);
        assert_eq!(timer.elapsed(), Some(elapsed));
        timer.sent();
        assert!(timer.elapsed().unwrap() >= elapsed + Duration::from_millis(2));
    }
}
