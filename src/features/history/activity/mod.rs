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

mod history;
mod series;
#[cfg(test)]
mod tests;

pub use history::ActivityHistory;

use futures::future::join_all;
use quorumscale_cluster::{Cluster, ClusterStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// The activity of the whole cluster over a period that ends now.
#[derive(Clone, Debug, Default, JsonSchema, Serialize, Deserialize)]
pub struct Activity {
    /// The replica that served the request.
    pub answered_by: u64,
    /// The length of the interval that each point covers.
    pub step_seconds: u64,
    /// The replicas that did not respond to the latest poll.
    pub unreachable: Vec<u64>,
    /// Always empty.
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

impl ActivityHistory {
    /// Polls the replicas, adds a sample, and returns the cluster's status. One task should call this every few
    /// seconds.
    pub async fn sample(&self, cluster: &Cluster) -> ClusterStatus {
        let (status, totals) = cluster.sample_status().await;
        let is_current = status.has_quorum && status.members.iter().any(|own| own.id == cluster.id().0 && own.healthy);
        let online = is_current.then(|| cluster.view().online_count() as u64);
        let sources = self.record(&totals, online, cluster.now(), Instant::now());
        let copy = |peer| async move {
            match cluster.fetch_activity(peer).await {
                Some(response) => self.merge(peer, &response, cluster.now()),
                None => tracing::debug!("cannot copy the activity history of replica {peer}"),
            }
        };
        join_all(sources.into_iter().filter(|id| *id != cluster.id()).map(copy)).await;
        status
    }
}
