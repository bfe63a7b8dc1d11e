//! Spreads each consumer's work over time, at a rate that can differ between consumers and change at any time.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The number of consumers above which those without debt are forgotten.
const TRACKED: usize = 16_384;

/// Tracks how far ahead of its rate each consumer is (the generic cell rate algorithm).
pub struct Pacer<Consumer> {
    /// How far ahead a consumer may be without waiting.
    burst: Duration,
    paid_until: Mutex<HashMap<Consumer, Instant>>,
}

impl<Consumer: Eq + Hash> Pacer<Consumer> {
    pub fn new(burst: Duration) -> Self {
        Self { burst, paid_until: Mutex::default() }
    }

    /// Charges `amount` at `per_second`, and returns how long the consumer has to wait first. If that is longer than
    /// `max_wait`, charges nothing and returns the wait as an error.
    pub fn reserve(
        &self,
        consumer: Consumer,
        amount: f64,
        per_second: f64,
        max_wait: Duration,
    ) -> Result<Duration, Duration> {
        let now = Instant::now();
        let mut all = self.paid_until.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() > TRACKED {
            all.retain(|_, until| *until > now);
        }
        let until = all.entry(consumer).or_insert(now);
        let wait = until.saturating_duration_since(now).saturating_sub(self.burst);
        if wait > max_wait {
            return Err(wait);
        }
        *until = now.max(*until) + Duration::try_from_secs_f64(amount / per_second).unwrap_or(self.burst);
        Ok(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_busy_consumer_waits() {
        let (pacer, hour) = (Pacer::new(Duration::from_secs(150)), Duration::from_secs(3600));
        let reserve = |consumer, max_wait| pacer.reserve(consumer, 1.0, 0.01, max_wait).map(|wait| wait.as_secs() / 25);
        assert_eq!([reserve("busy", hour), reserve("busy", hour)], [Ok(0), Ok(0)]);
        assert!(reserve("busy", Duration::ZERO).is_err());
        assert!(matches!(reserve("busy", hour), Ok(1 | 2)), "the refused request should not have been charged");
        assert_eq!(reserve("other", Duration::ZERO), Ok(0));
    }
}
