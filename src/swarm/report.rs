//! The measurements of a run. Scripts read the report, so the names of its fields must not change.
//! Names include the unit.

use super::quantiles::Quantiles;
use serde::{Deserialize, Serialize};

/// The results of all phases that ran.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Report {
    pub nodes: usize,
    /// How many of them opened a stream, if not all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connected: Option<usize>,
    /// The servers' usage before the first phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle: Option<Usage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub join: Option<Phase<Join>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart: Option<Phase<Restart>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect: Option<Phase<Connect>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connected_idle: Option<Phase<Idle>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fanout: Option<Phase<Fanout>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flap: Option<Phase<Flap>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<Phase<PolicyChange>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storm: Option<Phase<Storm>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leave: Option<Phase<Leave>>,
    /// The driver's own CPU time, which was not available to the servers on the same machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub driver_cpu_s: Option<f64>,
    /// The first error messages of the run.
    #[serde(default)]
    pub complaints: Vec<String>,
}

/// The combined usage of all server processes.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Usage {
    pub cpu_s: f64,
    pub rss_mib: f64,
}

/// The result of a phase, and its cost.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Phase<T> {
    pub wall_s: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_s: Option<f64>,
    /// The servers' memory at the end of the phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_rss_mib: Option<f64>,
    #[serde(flatten)]
    pub result: T,
}

/// Registrations.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Join {
    pub per_s: f64,
    pub failed: usize,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// A restart of all servers, with all nodes registered.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Restart {
    pub command_said: String,
    /// The time from the start of the command until all servers reported that they can serve;
    /// absent if they did not within the plan's `time_limit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serving_s: Option<f64>,
}

/// The opening of the map streams. The latencies are those of the first maps.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Connect {
    pub all_streams_s: f64,
    /// The time until every node had received all of its peers.
    pub all_peers_s: f64,
    pub nodes_with_all_peers: usize,
    pub received_mib: f64,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// The cost of idle streams.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Idle {
    pub seconds: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_percent_of_a_core_per_server: Option<f64>,
    /// The servers' memory per connected node, relative to a baseline with all nodes registered but disconnected. The
    /// baseline is measured after the restart if there was one, and otherwise before the first stream.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kib_per_node: Option<f64>,
}

/// Single changes, by kind. The flattened fields are those of changed endpoints.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Fanout {
    #[serde(flatten)]
    pub endpoint: Kind,
    /// The size of the map messages per reader and change.
    pub bytes_per_message: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bare: Option<Bare>,
    /// The duration divided by that of the plain TCP fan-out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio_p50: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio_p99: Option<f64>,
    pub relay: Kind,
    pub online: Kind,
}

/// Changes of one kind. A latency is the time from the request until a reader has the message.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Kind {
    pub deliveries: usize,
    pub missing: usize,
    pub errors: usize,
    /// The latency of the last reader of each change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p50_ms: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p99_ms: Option<f64>,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// A fan-out over plain TCP. It has fewer readers than there are nodes if the process may not open
/// enough files; the ratios are scaled to the number of nodes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Bare {
    pub bytes: usize,
    pub readers: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p50_ms: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p99_ms: Option<f64>,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// Nodes that disconnected and came back.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Flap {
    pub returned: usize,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// The times are seconds since the start of the command; absent if the plan's `time_limit` was
/// exceeded.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Storm {
    pub command_said: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_write_s: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub all_streams_s: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub all_know_s: Option<f64>,
    pub streams_dropped: usize,
    /// How many times a peer was reported to a node as offline.
    pub offline_marks: u64,
}

/// Nodes that logged out.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Leave {
    pub failed: usize,
}

/// The time until a policy change reached all affected nodes in a fleet, or `None` on timeout.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PolicyChange {
    pub one_site_s: Option<f64>,
    pub all_sites_s: Option<f64>,
}
