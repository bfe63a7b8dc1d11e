//! Delays between retries.

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use std::time::Duration;

/// An exponential backoff that never runs out. It has no randomness, so callers add any jitter.
pub struct Backoff {
    builder: ExponentialBuilder,
    delay: Duration,
    later: ExponentialBackoff,
}

impl Backoff {
    /// Creates a backoff that doubles from `first` up to `max`.
    pub fn new(first: Duration, max: Duration) -> Self {
        Self::start(ExponentialBuilder::new().with_min_delay(first).with_max_delay(max).without_max_times())
    }

    /// Multiplies the delay by `factor` instead of doubling it.
    pub fn with_factor(self, factor: f32) -> Self {
        Self::start(self.builder.with_factor(factor))
    }

    fn start(builder: ExponentialBuilder) -> Self {
        let mut backoff = Self { builder, delay: Duration::ZERO, later: builder.build() };
        backoff.increase();
        backoff
    }

    /// Advances past earlier attempts, for callers that store only their number.
    pub fn after(mut self, attempts: u32) -> Self {
        // No `Duration` can double more often.
        (0..attempts.min(u128::BITS)).for_each(|_| self.increase());
        self
    }

    pub fn delay(&self) -> Duration {
        self.delay
    }

    pub fn increase(&mut self) {
        self.delay = self.later.next().unwrap_or(self.delay);
    }

    pub fn reset(&mut self) {
        *self = Self::start(self.builder);
    }

    /// Returns the delay after a failure, and then increases it. `requested` is the other side's `Retry-After`, or
    /// zero. It takes precedence if it is longer, even beyond the maximum.
    pub fn next_delay(&mut self, requested: Duration) -> Duration {
        let delay = self.delay.max(requested);
        self.increase();
        delay
    }

    /// Sleeps for the delay, and then increases it.
    pub async fn pause(&mut self) {
        tokio::time::sleep(self.delay).await;
        self.increase();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_grows_to_the_maximum_until_reset() {
        let new = |first, max| Backoff::new(Duration::from_secs(first), Duration::from_secs(max));
        let delays = [0, 1, 2, 3, 4, u32::MAX].map(|attempts| new(2, 20).after(attempts).delay());
        assert_eq!(delays, [2, 4, 8, 16, 20, 20].map(Duration::from_secs));
        assert_eq!(new(30, 10).delay(), Duration::from_secs(10));

        let mut backoff = new(1, 60).with_factor(3.0).after(2);
        assert_eq!(backoff.delay(), Duration::from_secs(9));
        backoff.reset();
        assert_eq!(backoff.after(1).delay(), Duration::from_secs(3));
    }

    #[test]
    fn a_requested_delay_only_lengthens_the_wait() {
        let mut backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(20));
        let delays = [0, 1800, 1].map(|requested| backoff.next_delay(Duration::from_secs(requested)).as_secs());
        assert_eq!(delays, [2, 1800, 8]);
    }
}
