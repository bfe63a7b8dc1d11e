//! Schedules certificate renewals and retries of failed orders.

use quorumscale_state::Time;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The delay after each consecutive failure, as recommended by the Let's Encrypt integration guide. The last delay is
/// used for all further failures.
const PAUSES: [Duration; 4] = [MINUTE, MINUTE.saturating_mul(10), MINUTE.saturating_mul(100), DAY];

/// The minimum retry delay for a certificate that is about to expire. This yields four attempts per hour, and Let's
/// Encrypt allows five failures per hostname.
const MIN_URGENT_PAUSE: Duration = MINUTE.saturating_mul(15);

/// The maximum delay that the CA can request. Anything longer is assumed to be a mistake.
pub const MAX_PAUSE: Duration = DAY.saturating_mul(7);

/// Returns the renewal time for a certificate issued at `now`. Renewal is due when a third of the lifetime remains, or
/// slightly earlier, depending on `jitter` (0 to 1).
pub fn renewal(now: Time, not_after: Time, jitter: f64) -> Time {
    let lifetime = not_after.since(now);
    not_after - lifetime.div_f64(3.0) - lifetime.div_f64(30.0).mul_f64(jitter)
}

/// Returns the time of the next attempt after `failures` consecutive failures.
pub fn retry(now: Time, failures: u32, not_after: Option<Time>, requested: Option<Duration>, jitter: f64) -> Time {
    let last = PAUSES.len() - 1;
    let backoff = PAUSES[usize::try_from(failures).unwrap_or(usize::MAX).saturating_sub(1).min(last)];
    // Retry sooner if the certificate is about to expire.
    let urgent = not_after.map(|end| (end.since(now) / 6).max(MIN_URGENT_PAUSE));
    let pause = backoff.min(urgent.unwrap_or(DAY)).max(requested.unwrap_or_default().min(MAX_PAUSE));
    now + pause + pause.div_f64(10.0).mul_f64(jitter)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Time = Time(1_700_000_000_000);

    #[test]
    fn renews_with_a_third_of_lifetime_left() {
        for lifetime in [DAY * 90, DAY * 6, MINUTE] {
            let end = NOW + lifetime;
            assert_eq!(end.since(renewal(NOW, end, 0.0)).as_secs(), lifetime.as_secs() / 3);
            let earliest = end.since(renewal(NOW, end, 1.0));
            assert!(earliest > lifetime / 3 && earliest < lifetime / 2, "{earliest:?}");
        }
    }

    #[test]
    fn retries_back_off_and_honor_retry_after() {
        let pause = |failures, left: Option<Duration>, requested| {
            retry(NOW, failures, left.map(|left| NOW + left), requested, 0.0).since(NOW)
        };
        let pauses: Vec<u64> = (1..7).map(|failures| pause(failures, None, None).as_secs() / 60).collect();
        assert_eq!(pauses, [1, 10, 100, 1440, 1440, 1440]);
        assert_eq!(pause(9, Some(DAY * 2), None), DAY / 3);
        assert_eq!(pause(9, Some(Duration::ZERO), None), MIN_URGENT_PAUSE);
        assert_eq!(pause(1, Some(DAY), None), MINUTE);
        assert_eq!(pause(1, Some(DAY), Some(DAY)), DAY);
        assert_eq!(pause(1, None, Some(DAY * 1000)), MAX_PAUSE);
        assert_eq!(retry(NOW, 2, None, None, 1.0).since(NOW), MINUTE * 11);
    }
}
