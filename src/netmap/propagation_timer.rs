//! Measures how long a change takes to reach the last stream that it concerns.

use super::meters::METERS;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Runs from when a change was applied. Each stream that has to send the change holds the timer until it has; the time
/// is recorded when the last one drops it. Streams that end before do not count.
#[derive(Debug)]
pub(super) struct PropagationTimer {
    started: Instant,
    /// When the latest stream sent the change, in microseconds since the start; 0: none did.
    latest: AtomicU64,
}

impl PropagationTimer {
    /// For a change that was applied now.
    pub fn start() -> Arc<Self> {
        Arc::new(Self { started: Instant::now(), latest: AtomicU64::new(0) })
    }

    /// A stream has sent the change.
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
