//! Protects the cluster from clock skew. The leader timestamps each command, so a leader whose clock runs ahead would
//! expire keys and nodes. Replicas therefore exchange their clock readings, and keep their time near the median.

use quorumscale_state::{ReplicaId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// The maximum distance between a timestamp and the median clock, and the threshold for reporting skew. NTP keeps
/// clocks closer than this, and nothing in a tailnet expires this quickly.
pub const MAX_SKEW: Duration = Duration::from_secs(5);
/// Older samples are ignored, because clocks drift apart.
const RECENT: Duration = Duration::from_secs(60);

/// The latest clock readings from the other replicas.
#[derive(Default)]
pub struct PeerClocks {
    peers: Mutex<BTreeMap<ReplicaId, ClockSample>>,
    /// The offset in milliseconds that a test adds to the local clock.
    #[cfg(any(test, feature = "testing"))]
    pub offset: std::sync::atomic::AtomicI64,
}

/// A replica's clock reading, and when it arrived by the local monotonic clock.
#[derive(Clone, Copy)]
struct ClockSample {
    time: Time,
    at: Instant,
}

impl PeerClocks {
    /// Records a replica's clock reading. Releases that don't report their time send 0.
    pub fn note(&self, peer: ReplicaId, time_ms: u64) {
        if let Some(time) = i64::try_from(time_ms).ok().filter(|time| *time != 0) {
            self.peers().insert(peer, ClockSample { time: Time(time), at: Instant::now() });
        }
    }

    #[cfg(test)]
    pub fn knows(&self, peer: ReplicaId) -> bool {
        self.peers().contains_key(&peer)
    }

    /// Returns the local time.
    #[allow(clippy::disallowed_methods, reason = "cluster time is derived from this")]
    pub fn own(&self) -> Time {
        #[cfg(any(test, feature = "testing"))]
        return Time(Time::now().0 + self.offset.load(std::sync::atomic::Ordering::Relaxed));
        #[cfg(not(any(test, feature = "testing")))]
        Time::now()
    }

    /// Returns the local time in the form sent to other replicas.
    pub fn own_ms(&self) -> u64 {
        u64::try_from(self.own().0).unwrap_or(0)
    }

    /// Returns the local time, clamped to within `MAX_SKEW` of the median clock.
    pub fn now(&self) -> Time {
        let own = self.own();
        match self.median(own) {
            Some(median) => own.max(median - MAX_SKEW).min(median + MAX_SKEW),
            None => own,
        }
    }

    /// Returns [`Self::now`] if the clocks of more than half of the `voters` agree with it. Call it on a voter.
    pub fn agreed(&self, voters: &BTreeSet<ReplicaId>) -> Option<Time> {
        let now = self.now();
        let is_close = |time: &Time| time.since(now).max(now.since(*time)) <= 2 * MAX_SKEW;
        let agreeing = self.readings(|id| voters.contains(id)).into_iter().chain([self.own()]).filter(is_close).count();
        (2 * agreeing > voters.len()).then_some(now)
    }

    /// Describes the local clock's skew if it exceeds `MAX_SKEW`.
    pub fn problem(&self) -> Option<String> {
        let own = self.own();
        let offset = own.0 - self.median(own)?.0;
        metrics::gauge!("quorumscale_clock_off_seconds").set(offset as f64 / 1000.0);
        let seconds = Duration::from_millis(offset.unsigned_abs()).as_secs();
        let direction = if offset > 0 { "ahead of" } else { "behind" };
        (offset.unsigned_abs() > MAX_SKEW.as_millis() as u64).then(|| {
            format!(
                "its clock is {seconds} s {direction} the other replicas': correct the clock and check time \
                 synchronization"
            )
        })
    }

    /// Returns the median of all known clocks (the lower of the middle two), or `None` if no other
    /// clock is known.
    fn median(&self, own: Time) -> Option<Time> {
        let mut all = self.readings(|_| true);
        if all.is_empty() {
            return None;
        }
        all.push(own);
        all.sort_unstable();
        all.get((all.len() - 1) / 2).copied()
    }

    /// Estimates the current time on each of the selected replicas that has responded recently.
    fn readings(&self, is_selected: impl Fn(&ReplicaId) -> bool) -> Vec<Time> {
        let now = Instant::now();
        let recent = |sample: &&ClockSample| now.saturating_duration_since(sample.at) < RECENT;
        let estimate = |sample: &ClockSample| sample.time + now.saturating_duration_since(sample.at);
        self.peers()
            .iter()
            .filter(|(id, _)| is_selected(id))
            .map(|(_, sample)| sample)
            .filter(recent)
            .map(estimate)
            .collect()
    }

    fn peers(&self) -> std::sync::MutexGuard<'_, BTreeMap<ReplicaId, ClockSample>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::Ordering;

    const HOUR: i64 = 3_600_000;

    /// Returns the clocks of a replica whose own clock is off by `own`, and whose peers' clocks are
    /// off by `peers`, in milliseconds.
    fn clocks(own: i64, peers: &[i64]) -> PeerClocks {
        let clocks = PeerClocks::default();
        clocks.offset.store(own, Ordering::Relaxed);
        for (n, offset) in peers.iter().enumerate() {
            clocks.note(ReplicaId(n as u64 + 2), u64::try_from(Time::now().0 + offset).unwrap());
        }
        clocks
    }

    /// Returns a timestamp's error, rounded to seconds because a few milliseconds pass between the readings.
    fn error(clocks: &PeerClocks) -> i64 {
        (clocks.now().0 - Time::now().0 + 500).div_euclid(1000)
    }

    #[tokio::test]
    async fn clock_jump_is_clamped_near_median() {
        assert_eq!(error(&clocks(HOUR, &[0, 0])), 5, "a jump forward");
        assert_eq!(error(&clocks(-HOUR, &[0, 0])), -5, "a jump backward");
        assert_eq!(error(&clocks(0, &[HOUR, 0])), 0, "a jump on another replica");
        assert_eq!(error(&clocks(HOUR, &[0])), 5, "with two clocks, the earlier one is used");
        assert_eq!(error(&clocks(1000, &[0, 0])), 1, "a small offset is not corrected");
    }

    #[tokio::test]
    async fn one_clock_of_three_is_not_an_agreement() {
        let voters = |count| (1..=count).map(ReplicaId).collect();
        assert_eq!(clocks(0, &[-HOUR]).agreed(&voters(3)), None);
        assert_eq!(clocks(0, &[]).agreed(&voters(3)), None);
        assert!(clocks(HOUR, &[0, 0]).agreed(&voters(3)).is_some() && clocks(0, &[]).agreed(&voters(1)).is_some());
        assert_eq!(clocks(0, &[HOUR, -HOUR, 0]).agreed(&voters(3)), None, "replica 4 is a learner");
    }

    #[tokio::test]
    async fn reports_clock_offset() {
        let problem = clocks(HOUR, &[0, 0]).problem().unwrap();
        assert!(problem.contains("3600 s ahead of") || problem.contains("3599 s ahead of"), "{problem}");
        assert!(clocks(-HOUR, &[0, 0]).problem().unwrap().contains("s behind"));
        assert_eq!(clocks(0, &[HOUR, 0]).problem(), None, "only a peer's clock is skewed");
        assert_eq!(clocks(HOUR, &[]).problem(), None, "there are no peers to compare with");
    }

    #[tokio::test]
    async fn ignores_stale_samples() {
        let clocks = clocks(HOUR, &[0, 0]);
        clocks.peers().values_mut().for_each(|sample| sample.at = sample.at.checked_sub(RECENT).unwrap());
        assert_eq!(error(&clocks), HOUR / 1000);
    }
}
