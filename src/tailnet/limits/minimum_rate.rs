//! Limits how long a slow reader can keep the slot and the memory of its response.

use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

/// About the rate that the timeout for a request's body demands of a large policy.
const BYTES_PER_SECOND: f64 = 32.0 * 1024.0;
/// How far a reader may fall behind that rate.
const MAX_LAG: Duration = Duration::from_secs(60);

/// Passes the parts of one response to its reader.
#[derive(Default)]
pub struct MinimumRate {
    lag: Duration,
}

impl MinimumRate {
    /// Sends a part of `bytes` bytes. Returns false if the reader is gone or too slow.
    pub async fn send<T>(&mut self, reader: &mpsc::Sender<T>, part: T, bytes: usize) -> bool {
        self.lag = self.lag.saturating_sub(Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND));
        let started = Instant::now();
        let is_sent = matches!(timeout(MAX_LAG.saturating_sub(self.lag), reader.send(part)).await, Ok(Ok(())));
        self.lag += started.elapsed();
        is_sent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reader_that_stays_below_the_rate_is_given_up() {
        const PARTS: usize = 100;
        for (seconds_per_part, is_complete) in [(2, true), (3, false), (59, false), (1000, false)] {
            let (sender, mut receiver) = mpsc::channel::<()>(1);
            tokio::spawn(async move {
                while receiver.recv().await.is_some() {
                    tokio::time::sleep(Duration::from_secs(seconds_per_part)).await;
                }
            });
            let (mut rate, mut sent) = (MinimumRate::default(), 0);
            while sent < PARTS && rate.send(&sender, (), 64 << 10).await {
                sent += 1;
            }
            assert_eq!(sent == PARTS, is_complete, "{seconds_per_part} s per part");
        }
    }
}
