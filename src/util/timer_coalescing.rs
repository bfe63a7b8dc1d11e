//! Coalesces the timers of many connections or periodic tasks to reduce wakeups.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// The number of ticks per period.
const TICKS_PER_PERIOD: u32 = 100;

/// Rounds `deadline` up to the next tick shared by all timers with this period, adding at most 1% of the period. For
/// work as small as a keep-alive, waking a thread costs more than the work itself.
pub fn coalesce(deadline: Instant, period: Duration) -> Instant {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    let interval = (period / TICKS_PER_PERIOD).as_nanos().max(1);
    let since_start = deadline.saturating_duration_since(*START).as_nanos();
    let rest = since_start.next_multiple_of(interval) - since_start;
    deadline + Duration::from_nanos(u64::try_from(rest).unwrap_or_default())
}

/// A common beat for periodic tasks. Tasks whose periods are multiples of each other then share their wakeups.
#[derive(Clone, Copy, Debug)]
pub struct Metronome {
    start: tokio::time::Instant,
}

impl Metronome {
    pub fn start() -> Self {
        Self { start: tokio::time::Instant::now() }
    }

    /// Returns the next multiple of `period` since the start, which is at most one period away.
    pub fn next(self, period: Duration) -> tokio::time::Instant {
        let now = tokio::time::Instant::now();
        let into_period = (now - self.start).as_nanos() % period.as_nanos().max(1);
        now + period - Duration::from_nanos(u64::try_from(into_period).unwrap_or_default())
    }

    /// Sleeps until [`Self::next`].
    pub fn tick(self, period: Duration) -> tokio::time::Sleep {
        tokio::time::sleep_until(self.next(period))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn periodic_tasks_share_their_ticks() {
        let minutes = |count: u64| Duration::from_secs(60 * count);
        let metronome = Metronome { start: tokio::time::Instant::now() - Duration::from_secs(1) };
        assert_eq!([1, 2].map(|period| metronome.next(minutes(period)) - metronome.start), [minutes(1), minutes(2)]);
        let short = metronome.next(Duration::from_millis(250)) - metronome.start;
        assert!(short > Duration::from_secs(1) && short.as_nanos().is_multiple_of(250_000_000), "{short:?}");
    }

    #[test]
    fn coalesces_timers_with_bounded_delay() {
        let (now, period) = (Instant::now(), Duration::from_secs(50));
        let deadlines = (0..10_000).map(|n| now + Duration::from_millis(n));
        let fired: Vec<(Instant, Instant)> = deadlines.map(|deadline| (deadline, coalesce(deadline, period))).collect();
        let is_soon =
            |deadline: &Instant, fires: &Instant| fires >= deadline && *fires - *deadline < period / TICKS_PER_PERIOD;
        assert!(fired.iter().all(|(deadline, fires)| is_soon(deadline, fires)));
        assert!(
            fired.iter().map(|(_, fires)| fires).collect::<BTreeSet<_>>().len() <= 21,
            "10 s of deadlines should fall on at most 21 ticks"
        );
        assert!(coalesce(now, Duration::ZERO) >= now);
    }
}
