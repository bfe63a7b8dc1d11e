//! Counts this replica's writes and relay traffic, and collects the other replicas' totals with their status.

use crate::{Cluster, ClusterStatus, wire};
use futures::future::BoxFuture;
use quorumscale_state::ReplicaId;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Each replica's incarnation and its totals in that run, or `None` if the replica did not respond.
pub type ReplicaTotals = BTreeMap<ReplicaId, Option<(u64, wire::ActivityTotals)>>;

/// The totals since this replica started.
#[derive(Default)]
pub struct ActivityCounters {
    writes: AtomicU64,
    write_us: AtomicU64,
    relay_bytes: OnceLock<Arc<AtomicU64>>,
}

impl ActivityCounters {
    pub fn count_write(&self, duration: Duration) {
        self.write_us.fetch_add(u64::try_from(duration.as_micros()).unwrap_or(0), Relaxed);
        self.writes.fetch_add(1, Relaxed);
    }

    pub fn report(&self) -> wire::ActivityTotals {
        wire::ActivityTotals {
            writes: self.writes.load(Relaxed),
            write_us: self.write_us.load(Relaxed),
            relay_bytes: self.relay_bytes.get().map_or(0, |counter| counter.load(Relaxed)),
        }
    }
}

impl Cluster {
    /// Returns the status like [`Cluster::status`], with the replicas' totals, and updates the metrics that depend on it.
    pub fn sample_status(&self) -> BoxFuture<'_, (ClusterStatus, ReplicaTotals)> {
        Box::pin(async move {
            let responses = self.replica.reporter.poll().await;
            let status = self.replica.reporter.summarize(&responses);
            self.replica.reporter.export(&status, &responses);
            let totals = |response: wire::StatusResponse| Some((response.incarnation, response.activity?));
            (status, responses.into_iter().map(|(id, response)| (id, response.ok().and_then(totals))).collect())
        })
    }

    /// Sets the counter of the bytes that this replica's relay has delivered. Only the first call has an effect.
    pub fn count_relay_bytes(&self, counter: Arc<AtomicU64>) {
        let _ = self.replica.local_status.counters.relay_bytes.set(counter);
    }
}
