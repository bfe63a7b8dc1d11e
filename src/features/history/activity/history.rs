//! Turns the replicas' running totals into a history.

use super::series::Series;
use super::{Activity, ActivityRange};
use quorumscale_cluster::ReplicaTotals;
use quorumscale_cluster::history_sync::{ActivityInterval, ActivityResponse, ActivityTotals};
use quorumscale_state::{ReplicaId, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// After a longer pause between two samples, the increase in the totals can't be attributed to one interval.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// The cluster's activity in every [`ActivityRange`].
pub struct ActivityHistory(Mutex<Inner>);

struct Inner {
    series: [Series; 3],
    latest: Option<Poll>,
    /// The peers whose history was merged since they were last unreachable.
    merged: BTreeSet<ReplicaId>,
}

/// The result of polling all replicas once.
struct Poll {
    at: Instant,
    /// The incarnation and the totals of each replica that reported them.
    totals: BTreeMap<ReplicaId, (u64, ActivityTotals)>,
    unreachable: Vec<u64>,
}

impl Default for ActivityHistory {
    fn default() -> Self {
        Self(Mutex::new(Inner { series: ActivityRange::ALL.map(Series::new), latest: None, merged: BTreeSet::new() }))
    }
}

impl ActivityHistory {
    /// Adds a sample, and returns the replicas that may have history that this one lacks.
    pub(super) fn record(
        &self,
        responses: &ReplicaTotals,
        online: Option<u64>,
        time: Time,
        at: Instant,
    ) -> Vec<ReplicaId> {
        let mut inner = self.lock();
        let poll = Poll::new(responses, at);
        let previous = inner.latest.take().filter(|previous| at.duration_since(previous.at) <= MAX_PAUSE);
        let mut sample = previous.as_ref().map(|previous| poll.since(previous)).unwrap_or_default();
        sample.missing.extend(&poll.unreachable);
        (sample.online_sum, sample.online_samples) = online.map_or((0, 0), |count| (count, 1));
        inner.series.iter_mut().for_each(|series| series.add(time, &sample));

        inner.merged.retain(|id| previous.is_some() && poll.totals.contains_key(id));
        let sources = poll.totals.keys().filter(|id| !inner.merged.contains(id)).copied().collect();
        inner.latest = Some(poll);
        sources
    }

    /// Returns the whole history for a peer.
    pub(crate) fn export(&self) -> ActivityResponse {
        ActivityResponse { intervals: self.lock().series.iter().flat_map(Series::intervals).cloned().collect() }
    }

    /// Fills the gaps in this history from a peer's.
    pub(super) fn merge(&self, from: ReplicaId, response: &ActivityResponse, now: Time) {
        let mut inner = self.lock();
        inner.series.iter_mut().for_each(|series| series.merge(&response.intervals, now));
        inner.merged.insert(from);
    }

    /// Returns the period that ends at `now`, as the replica `own` has recorded it.
    pub fn report(&self, own: ReplicaId, range: ActivityRange, now: Time) -> Activity {
        let inner = self.lock();
        let (series, latest) = (&inner.series[range as usize], inner.latest.as_ref());
        Activity {
            answered_by: own.0,
            step_seconds: series.step_seconds(),
            unreachable: latest.map(|poll| poll.unreachable.clone()).unwrap_or_default(),
            unsupported: Vec::new(),
            points: series.points(now),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Poll {
    fn new(responses: &ReplicaTotals, at: Instant) -> Self {
        let totals = responses.iter().filter_map(|(id, totals)| Some((*id, (*totals)?))).collect();
        let unreachable = responses.iter().filter(|(_, totals)| totals.is_none()).map(|(id, _)| id.0).collect();
        Self { at, totals, unreachable }
    }

    /// Returns the increase in the totals of the replicas that responded to both polls without restarting.
    fn since(&self, previous: &Self) -> ActivityInterval {
        let measured_ms = u64::try_from(self.at.duration_since(previous.at).as_millis()).unwrap_or(0);
        let mut sample = ActivityInterval { measured_ms, ..ActivityInterval::default() };
        for (id, (incarnation, now)) in &self.totals {
            let Some((_, before)) = previous.totals.get(id).filter(|(known, _)| known == incarnation) else {
                sample.missing.push(id.0);
                continue;
            };
            sample.writes += now.writes.saturating_sub(before.writes);
            sample.write_us += now.write_us.saturating_sub(before.write_us);
            sample.relay_bytes += now.relay_bytes.saturating_sub(before.relay_bytes);
        }
        sample
    }
}
