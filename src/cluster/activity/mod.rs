//! The recent history of nodes online, write latency and relay traffic.
//!
//! Each replica reports running totals in its status, and records the whole cluster's activity from the statuses that
//! it polls anyway. The history is kept in memory, and a replica that was away copies the missing part from its peers.
//!
//! # Values
//!
//! | Chart | Value for each interval |
//! |---|---|
//! | Machines online | The average number of nodes online |
//! | Write latency | The average duration of successful writes on all replicas, including forwarding to the leader. An idle cluster has no writes. |
//! | Relay traffic | The bytes per second that the built-in relays delivered. Direct connections and external relays are not included. |

mod counters;
mod history;
mod series;
#[cfg(test)]
mod tests;

pub(crate) use counters::ActivityCounters;
pub(crate) use history::ActivityHistory;

use crate::peer::ConnectionPurpose;
use crate::{Cluster, ClusterStatus, wire};
use futures::future::join_all;
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed::SpawnBoxed;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The timeout for copying a peer's history, which is tried again after the next sample.
const COPY_TIMEOUT: Duration = Duration::from_secs(2);

/// The activity of the whole cluster over a period that ends now.
#[derive(Clone, Debug, Default, JsonSchema, Serialize, Deserialize)]
pub struct Activity {
    /// The replica that served the request.
    pub answered_by: u64,
    /// The length of the interval that each point covers.
    pub step_seconds: u64,
    /// The replicas that did not respond to the latest poll.
    pub unreachable: Vec<u64>,
    /// The replicas whose release is too old to report their writes and relay traffic.
    pub unsupported: Vec<u64>,
    /// One point for each interval, oldest first. The last interval is still in progress.
    pub points: Vec<ActivityPoint>,
}

/// The activity during one interval. A value is `null` if it was not measured.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ActivityPoint {
    /// The start of the interval (RFC 3339).
    pub time: String,
    /// The mean number of nodes online. It is not measured without a quorum.
    pub nodes_online: Option<u64>,
    /// The number of successful writes.
    pub writes: Option<u64>,
    /// The mean duration of those writes, including forwarding to the leader.
    pub write_latency_ms: Option<f64>,
    /// The rate at which the built-in relays delivered packets.
    pub relay_bytes_per_second: Option<f64>,
    /// The replicas whose writes and relay traffic are missing for all or part of the interval.
    pub missing: Vec<u64>,
}

/// The period that an [`Activity`] covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ActivityRange {
    #[default]
    Hour,
    Day,
    Week,
}

impl ActivityRange {
    const ALL: [Self; 3] = [Self::Hour, Self::Day, Self::Week];
    /// The names of the ranges in the API, shortest first.
    pub const NAMES: [&str; 3] = ["1h", "24h", "7d"];

    /// Returns the range with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().zip(Self::NAMES).find_map(|(range, known)| (known == name).then_some(range))
    }
}

impl Cluster {
    /// Returns the cluster's recent activity from this replica's memory.
    pub fn activity(&self, range: ActivityRange) -> Activity {
        self.replica.activity.report(self.id(), range, self.now())
    }

    /// Returns the status like [`Cluster::status`], and adds a sample to the activity history. One task should call
    /// this every few seconds.
    pub async fn sample_status(&self) -> ClusterStatus {
        let responses = self.replica.reporter.poll().await;
        let status = self.replica.reporter.summarize(&responses);
        self.replica.reporter.export(&status, &responses);
        let is_current = status.has_quorum && status.members.iter().any(|own| own.id == self.id().0 && own.healthy);
        let online = is_current.then(|| self.view().online_count() as u64);
        let sources = self.replica.activity.record(&responses, online, self.now(), Instant::now());
        join_all(sources.into_iter().filter(|id| *id != self.id()).map(|id| self.copy_activity(id))).await;
        status
    }

    /// Sets the counter of the bytes that this replica's relay has delivered. Only the first call has an effect.
    pub fn count_relay_bytes(&self, counter: Arc<AtomicU64>) {
        self.replica.local_status.counters.set_relay_counter(counter);
    }

    async fn copy_activity(&self, from: ReplicaId) {
        let node = self.replica.node.clone();
        let request = self.replica.node.runtime().spawn_boxed(async move {
            let mut client = node.links().client(from, &node.address(from)?, ConnectionPurpose::Calls);
            timeout(COPY_TIMEOUT, client.activity(wire::ActivityRequest {})).await.ok()?.ok()
        });
        match request.await {
            Ok(Some(response)) => self.replica.activity.merge(from, &response.into_inner(), self.now()),
            Ok(None) | Err(_) => tracing::debug!("cannot copy the activity history of replica {from}"),
        }
    }
}
