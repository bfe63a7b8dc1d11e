//! Spaces out the refreshes that keep failing. Each user has their own delay, so one cannot hold back the others.

use quorumscale_state::UserId;
use quorumscale_util::backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How often the leader checks for due refreshes, and the delay after a first failure.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
const MAX_DELAY: Duration = Duration::from_secs(15 * 60);

pub(super) struct Retries {
    /// The refresh interval, which no delay exceeds unless the provider asks for it.
    interval: Duration,
    /// The number of failures in a row, and the time of the next attempt.
    users: BTreeMap<UserId, (u32, Instant)>,
    /// The number of rounds in a row that a rate limit ended before anyone was confirmed.
    throttled_rounds: u32,
}

impl Retries {
    pub fn new(interval: Duration) -> Self {
        Self { interval: interval.max(Duration::from_secs(1)), users: BTreeMap::new(), throttled_rounds: 0 }
    }

    fn delay(&self, earlier_failures: u32) -> Duration {
        Backoff::new(POLL_INTERVAL, MAX_DELAY).after(earlier_failures).delay().min(self.interval)
    }

    pub fn note_failure(&mut self, user: UserId) {
        let earlier = self.users.get(&user).map_or(0, |(failures, _)| *failures);
        self.users.insert(user, (earlier.saturating_add(1), Instant::now() + self.delay(earlier)));
    }

    pub fn note_round(&mut self, was_fully_throttled: bool) {
        self.throttled_rounds = if was_fully_throttled { self.throttled_rounds.saturating_add(1) } else { 0 };
    }

    /// Forgets the failures of users who have been confirmed or removed since.
    pub fn keep_only(&mut self, due: &BTreeSet<UserId>) {
        self.users.retain(|user, _| due.contains(user));
    }

    /// Returns the users whose next attempt is not due yet.
    pub fn waiting(&self) -> BTreeSet<UserId> {
        self.users.iter().filter(|(_, (_, next))| Instant::now() < *next).map(|(user, _)| *user).collect()
    }

    /// Returns the time until the next round, given the provider's `Retry-After`.
    pub fn pause(&self, requested: Duration) -> Duration {
        self.delay(self.throttled_rounds.saturating_sub(1)).max(requested)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[tokio::test(start_paused = true)]
    async fn failing_user_is_tried_less_and_less_often() {
        let (mut retries, mut attempts) = (Retries::new(HOUR), Vec::new());
        for minute in 0..50 {
            if retries.waiting().is_empty() {
                attempts.push(minute);
                retries.note_failure(UserId(1));
            }
            tokio::time::advance(retries.pause(Duration::ZERO)).await;
        }
        assert_eq!(attempts, [0, 1, 3, 7, 15, 30, 45]);
        retries.keep_only(&BTreeSet::new());
        assert!(retries.waiting().is_empty());
    }

    #[test]
    fn rate_limit_slows_the_rounds_until_one_makes_progress() {
        let mut retries = Retries::new(HOUR);
        let pauses = [(true, 0), (true, 0), (true, 1800), (true, 0), (false, 0)].map(|(is_throttled, requested)| {
            retries.note_round(is_throttled);
            retries.pause(Duration::from_secs(requested)).as_secs()
        });
        assert_eq!(pauses, [60, 120, 1800, 480, 60]);
    }
}
