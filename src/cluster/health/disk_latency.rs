//! Detects a slow or hung disk. Every acknowledged write waits for disk syncs, always including the
//! leader's.

use metrics::{gauge, histogram};
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How many of the latest syncs are kept.
const KEPT: usize = 16;
/// The minimum number of recent syncs needed to consider a disk slow.
const MIN_SAMPLES: usize = 4;
/// Older syncs are ignored, because they don't reflect the disk's current speed.
const RECENT: Duration = Duration::from_secs(30);
/// A single sync that exceeds the limit by this factor marks the disk as slow, even while it is still running.
const STUCK: u32 = 4;
/// A disk that hasn't finished a sync or a probe after this long cannot acknowledge a write in time.
const HUNG: Duration = Duration::from_secs(5);

/// Measures how long syncs take.
pub struct SyncLatency {
    /// The threshold for a slow sync. Zero disables the check.
    slow: Duration,
    seen: Mutex<RecentSyncs>,
}

#[derive(Default)]
struct RecentSyncs {
    /// When the current sync started, if one is running.
    in_progress: Option<Instant>,
    /// The same for a probe.
    probing: Option<Instant>,
    /// When each of the latest syncs ended, and how long it took.
    last: VecDeque<(Instant, Duration)>,
    #[cfg(test)]
    injected: Option<Duration>,
}

impl SyncLatency {
    pub fn new(slow: Duration) -> Self {
        Self { slow, seen: Mutex::default() }
    }

    /// Runs a sync and measures it.
    pub fn time(&self, sync: impl FnOnce()) {
        let started_at = Instant::now();
        self.seen().in_progress = Some(started_at);
        sync();
        let took = started_at.elapsed();
        histogram!("quorumscale_store_sync_seconds").record(took);
        self.ended(Instant::now(), took);
    }

    /// Runs an idle replica's probe. It delays no write, so it only counts if it hangs.
    pub fn probe(&self, probe: impl FnOnce()) {
        self.seen().probing = Some(Instant::now());
        probe();
        self.seen().probing = None;
    }

    /// Returns true if a sync or a probe has been running for several seconds, whatever the threshold for a slow one.
    pub fn is_hung(&self) -> bool {
        self.is_hung_at(Instant::now())
    }

    fn is_hung_at(&self, now: Instant) -> bool {
        let seen = self.seen();
        seen.in_progress.or(seen.probing).is_some_and(|since| now.saturating_duration_since(since) >= HUNG)
    }

    /// Returns the current sync latency if the disk is slow: the median of recent syncs, or the elapsed time of a stuck
    /// one.
    pub fn slow(&self) -> Option<Duration> {
        self.slow_at(Instant::now())
    }

    /// Describes a slow disk for administrators.
    pub fn problem(&self) -> Option<String> {
        let slow = self.slow();
        gauge!("quorumscale_disk_slow").set(if slow.is_some() { 1.0 } else { 0.0 });
        let millis = |d: Duration| d.as_millis();
        slow.map(|took| {
            format!(
                "its disk takes {} ms to sync, more than cluster.slow_sync ({} ms): check the disk's health and I/O \
                 load",
                millis(took),
                millis(self.slow)
            )
        })
    }

    /// Makes every sync appear to take this long from now on, whatever the speed of the disk.
    #[cfg(test)]
    pub fn inject(&self, took: Duration) {
        self.seen().injected = Some(took);
    }

    fn ended(&self, at: Instant, took: Duration) {
        let mut seen = self.seen();
        seen.in_progress = None;
        if seen.last.len() >= KEPT {
            seen.last.pop_front();
        }
        seen.last.push_back((at, took));
    }

    fn slow_at(&self, now: Instant) -> Option<Duration> {
        #[cfg(test)]
        if let Some(injected) = self.seen().injected {
            return Some(injected);
        }
        if self.slow.is_zero() {
            return None;
        }
        let seen = self.seen();
        let stuck = seen.in_progress.map(|since| now.saturating_duration_since(since));
        if let Some(stuck) = stuck.filter(|stuck| *stuck > self.slow * STUCK) {
            return Some(stuck);
        }
        let recent = seen.last.iter().filter(|(at, _)| now.saturating_duration_since(*at) < RECENT);
        let mut took: Vec<Duration> = recent.map(|(_, took)| *took).collect();
        took.sort_unstable();
        took.get(took.len() / 2).copied().filter(|median| took.len() >= MIN_SAMPLES && *median > self.slow)
    }

    fn seen(&self) -> std::sync::MutexGuard<'_, RecentSyncs> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn syncs(took: &[u64]) -> (SyncLatency, Instant) {
        let syncs = SyncLatency::new(Duration::from_millis(500));
        let now = Instant::now();
        took.iter().for_each(|ms| syncs.ended(now, Duration::from_millis(*ms)));
        (syncs, now)
    }

    #[test]
    fn disk_is_slow_only_if_most_syncs_are() {
        let (fast, now) = syncs(&[2, 3, 1900, 2, 4]);
        assert_eq!(fast.slow_at(now), None);
        let (slow, now) = syncs(&[2, 700, 900, 800, 3, 1000]);
        assert_eq!(slow.slow_at(now), Some(Duration::from_millis(800)));
        assert_eq!(slow.slow_at(now + RECENT), None, "old samples are ignored");
        let (few, now) = syncs(&[700, 900]);
        assert_eq!(few.slow_at(now), None, "there are too few samples");
    }

    #[test]
    fn probe_only_counts_while_it_hangs() {
        let (syncs, _) = syncs(&[]);
        syncs.probe(|| {
            let now = Instant::now();
            assert!(!syncs.is_hung_at(now) && syncs.is_hung_at(now + HUNG));
            assert_eq!(syncs.slow_at(now + HUNG), None);
        });
        assert!(!syncs.is_hung_at(Instant::now() + HUNG));
    }

    #[test]
    fn detects_stuck_sync_in_progress() {
        let (syncs, now) = syncs(&[2, 3]);
        syncs.seen().in_progress = Some(now);
        assert_eq!(syncs.slow_at(now + Duration::from_secs(1)), None);
        assert_eq!(syncs.slow_at(now + Duration::from_secs(3)), Some(Duration::from_secs(3)));
        syncs.time(|| {});
        assert_eq!(syncs.slow_at(Instant::now()), None);
    }
}
