//! Rate-limits failures per source.

use super::SourceNetwork;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The maximum number of tracked sources, which take a few megabytes. Beyond that, some sources are evicted and regain
/// their full budget.
const MAX_SOURCES: usize = 65_536;

/// A per-source failure budget that refills continuously over a minute.
pub struct FailureLimiter<Source = SourceNetwork> {
    max_failures: u32,
    /// The time it takes to refill the budget by one failure.
    refill_interval: Duration,
    /// The time at which each source's budget will be full again.
    free_at: Mutex<HashMap<Source, Instant>>,
}

/// A failure that was counted.
struct CountedFailure {
    /// The time that this failure added, which is less than `refill_interval` if the budget was already used up.
    charged: Duration,
    /// When the budget used by this failure will have refilled.
    until: Instant,
}

impl<Source: Copy + Eq + Hash> FailureLimiter<Source> {
    /// Creates a limiter that allows `per_minute` failures per minute. A value of 0 is treated as 1.
    pub fn new(per_minute: u32) -> Self {
        let max_failures = per_minute.max(1);
        Self { max_failures, refill_interval: Duration::from_secs(60) / max_failures, free_at: Mutex::default() }
    }

    /// Returns how long the source must wait before its next attempt, or `None` if it has budget left.
    pub fn wait(&self, source: Source) -> Option<Duration> {
        self.wait_at(source, Instant::now())
    }

    /// Counts a failure.
    pub fn spend(&self, source: Source) {
        self.spend_at(source, Instant::now());
    }

    /// Spends one unit of the budget, or returns how long the source must wait if none is left.
    pub fn try_spend(&self, source: Source) -> Result<(), Duration> {
        self.wait(source).map_or(Ok(()), Err).inspect(|()| self.spend(source))
    }

    /// Runs an attempt and returns its result. The attempt counts as a failure while it runs, so that concurrent
    /// attempts can't bypass the limit. A canceled attempt stays counted. The caller records an actual failure
    /// separately.
    pub async fn attempt<T>(&self, source: Source, attempt: impl Future<Output = T>) -> T {
        let spent = self.spend_at(source, Instant::now());
        let outcome = attempt.await;
        self.refund_at(source, &spent, Instant::now());
        outcome
    }

    fn wait_at(&self, source: Source, now: Instant) -> Option<Duration> {
        let free_at = *self.sources().get(&source)?;
        let debt = free_at.saturating_duration_since(now);
        let allowed = self.refill_interval * (self.max_failures - 1);
        (debt > allowed).then(|| debt - allowed)
    }

    fn spend_at(&self, source: Source, now: Instant) -> CountedFailure {
        let mut sources = self.sources();
        if sources.len() >= MAX_SOURCES && !sources.contains_key(&source) {
            make_room(&mut sources, now);
        }
        let limit = now + self.refill_interval * self.max_failures;
        let free_at = sources.entry(source).or_insert(now);
        let before = (*free_at).max(now);
        *free_at = (before + self.refill_interval).min(limit);
        CountedFailure { charged: *free_at - before, until: *free_at }
    }

    /// Refunds a counted failure, except for the part that has already refilled. Refunding that part would cancel out
    /// another failure.
    fn refund_at(&self, source: Source, spent: &CountedFailure, now: Instant) {
        if let Some(free_at) = self.sources().get_mut(&source) {
            *free_at -= spent.until.saturating_duration_since(now).min(spent.charged);
        }
    }

    fn sources(&self) -> MutexGuard<'_, HashMap<Source, Instant>> {
        self.free_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Evicts sources whose budgets have fully refilled. If the map is still full, evicts arbitrary sources.
fn make_room<Source: Copy + Eq + Hash>(sources: &mut HashMap<Source, Instant>, now: Instant) {
    sources.retain(|_, free_at| *free_at > now);
    if sources.len() >= MAX_SOURCES {
        let victims: Vec<Source> = sources.keys().take(MAX_SOURCES / 16).copied().collect();
        for source in victims {
            sources.remove(&source);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(last: u8) -> SourceNetwork {
        SourceNetwork::of([192, 0, 2, last].into())
    }

    #[test]
    fn throttles_only_the_failing_source() {
        let limiter = FailureLimiter::new(60);
        let now = Instant::now();
        for _ in 0..60 {
            assert_eq!(limiter.wait_at(source(1), now), None);
            limiter.spend_at(source(1), now);
        }
        let wait = limiter.wait_at(source(1), now).expect("the budget should be used up");
        assert_eq!(wait, Duration::from_secs(1));
        assert_eq!(limiter.wait_at(source(2), now), None);
        let later = now + wait;
        assert_eq!(limiter.wait_at(source(1), later), None, "the budget should refill by one per second");
        limiter.spend_at(source(1), later);
        assert!(limiter.wait_at(source(1), later).is_some());
        assert_eq!(limiter.wait_at(source(1), later + Duration::from_secs(60)), None);
    }

    #[test]
    fn failures_do_not_extend_the_wait() {
        let (limiter, now) = (FailureLimiter::new(10), Instant::now());
        for _ in 0..1000 {
            limiter.spend_at(source(1), now);
        }
        assert_eq!(limiter.wait_at(source(1), now), Some(Duration::from_secs(6)));
    }

    #[test]
    fn refund_never_exceeds_the_charge() {
        let second = Duration::from_secs(1);
        let free_after = |elapsed: Duration, failures: u32| {
            let (limiter, now) = (FailureLimiter::new(60), Instant::now());
            let attempt = limiter.spend_at(source(1), now);
            for _ in 0..failures {
                limiter.spend_at(source(1), now + elapsed);
            }
            limiter.refund_at(source(1), &attempt, now + elapsed);
            let free_at = limiter.sources()[&source(1)];
            free_at.saturating_duration_since(now + elapsed)
        };
        assert_eq!(free_after(Duration::ZERO, 0), Duration::ZERO);
        assert_eq!(free_after(Duration::ZERO, 3), 3 * second);
        assert_eq!(free_after(second / 2, 3), 3 * second);
        assert_eq!(free_after(10 * second, 3), 3 * second, "an expired charge should not be refunded");
        let (limiter, now) = (FailureLimiter::new(60), Instant::now());
        for _ in 0..60 {
            limiter.spend_at(source(1), now);
        }
        let attempt = limiter.spend_at(source(1), now);
        limiter.refund_at(source(1), &attempt, now);
        assert!(limiter.wait_at(source(1), now).is_some(), "a refund should not refill an exhausted budget");
    }

    #[test]
    fn tracked_sources_are_bounded() {
        let limiter = FailureLimiter::new(10);
        for number in 0..(MAX_SOURCES as u32 + 1000) {
            limiter.spend(SourceNetwork::of(std::net::IpAddr::V4(number.into())));
        }
        assert!(limiter.sources().len() <= MAX_SOURCES);
    }
}
