//! Estimates the round-trip time to each of the other replicas from the most recent status requests.

use crate::wire;
use quorumscale_state::ReplicaId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The number of samples per replica. There is at least one per second.
const SAMPLES: usize = 9;
/// An older estimate is not reported, because the replica is no longer reachable. Timeouts still use it.
const MAX_AGE: Duration = Duration::from_secs(5);

/// A round-trip time. Both values are zero until there is a sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Estimate {
    /// The median, which ignores a lost packet or a new connection, but includes the delays of a busy machine.
    pub typical: Duration,
    /// The minimum, which depends only on the distance.
    pub shortest: Duration,
}

/// The round-trip times from this replica to the others.
#[derive(Default)]
pub struct RoundTrips(Mutex<BTreeMap<ReplicaId, Samples>>);

struct Samples {
    recent: VecDeque<Duration>,
    estimate: Estimate,
    updated: Instant,
}

impl RoundTrips {
    pub fn record(&self, peer: ReplicaId, sample: Duration) {
        let mut peers = self.lock();
        let mut recent = peers.remove(&peer).map(|samples| samples.recent).unwrap_or_default();
        if recent.len() == SAMPLES {
            recent.pop_front();
        }
        recent.push_back(sample);
        let mut sorted = Vec::from(recent.clone());
        sorted.sort_unstable();
        let estimate = Estimate { typical: sorted[(sorted.len() - 1) / 2], shortest: sorted[0] };
        peers.insert(peer, Samples { recent, estimate, updated: Instant::now() });
    }

    /// Returns the typical round-trip time to a replica.
    pub fn to(&self, peer: ReplicaId) -> Duration {
        self.farthest([peer]).typical
    }

    /// Returns the largest estimates among these replicas.
    pub fn farthest(&self, among: impl IntoIterator<Item = ReplicaId>) -> Estimate {
        let peers = self.lock();
        let estimates = among.into_iter().filter_map(|id| peers.get(&id)).map(|samples| samples.estimate);
        estimates.fold(Estimate::default(), |a, b| Estimate {
            typical: a.typical.max(b.typical),
            shortest: a.shortest.max(b.shortest),
        })
    }

    /// Returns the estimates for the replicas that responded recently.
    pub fn report(&self) -> Vec<wire::RoundTrip> {
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let peers = self.lock();
        let current = peers.iter().filter(|(_, samples)| samples.updated.elapsed() < MAX_AGE);
        let report = current.map(|(id, Samples { estimate, .. })| wire::RoundTrip {
            to: id.0,
            typical_us: micros(estimate.typical),
            shortest_us: micros(estimate.shortest),
        });
        report.collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Samples>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn estimate_tracks_changes_not_outliers() {
        let (trips, peer) = (RoundTrips::default(), ReplicaId(2));
        let record = |millis: &[u64]| millis.iter().for_each(|ms| trips.record(peer, Duration::from_millis(*ms)));
        assert_eq!(trips.to(peer), Duration::ZERO);
        record(&[480, 160, 150, 900, 170]);
        let expected = Estimate { typical: Duration::from_millis(170), shortest: Duration::from_millis(150) };
        assert_eq!(trips.farthest([peer, ReplicaId(3)]), expected);
        record(&[300; SAMPLES]);
        assert_eq!(trips.farthest([peer]).shortest, Duration::from_millis(300));
    }
}
