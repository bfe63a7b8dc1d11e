//! The measurements from a run. Scripts parse the report, so field names must not change. Each name includes its unit.

use super::quantiles::Quantiles;
use serde::{Deserialize, Serialize};

/// The results of all phases that ran.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Report {
    pub nodes: usize,
    /// The number of nodes that opened a stream. Omitted if all of them did.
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
    /// Whether a shell command of the plan failed, so that its phase did not measure what was asked for.
    #[serde(skip)]
    pub has_failed_command: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reconnect: Option<Phase<Reconnect>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workday: Option<Phase<Workday>>,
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
    /// The number of connections that the nodes opened, each with a handshake.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connections: Option<u64>,
    #[serde(flatten)]
    pub result: T,
}

/// Results of registering the nodes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Join {
    pub per_s: f64,
    pub failed: usize,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// Results of restarting all servers with all nodes registered.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Restart {
    pub command_said: String,
    /// The time from the start of the command until all servers were healthy, or `None` if the plan's `time_limit` was
    /// exceeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serving_s: Option<f64>,
}

/// Results of opening the map streams. Latency is the time to the first map.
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

/// Fan-out results by kind of change. The flattened fields describe endpoint changes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Fanout {
    #[serde(flatten)]
    pub endpoint: Kind,
    /// The average size of the map messages that one reader receives for one change.
    pub bytes_per_message: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bare: Option<Bare>,
    /// The fan-out duration relative to the plain TCP baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio_p50: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio_p99: Option<f64>,
    pub relay: Kind,
    pub online: Kind,
}

/// Results for one kind of change. Latency is measured from the request until a reader receives the message.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Kind {
    pub deliveries: usize,
    pub missing: usize,
    pub errors: usize,
    /// The time for each change to reach its last reader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p50_ms: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_p99_ms: Option<f64>,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// Results of the plain TCP baseline. If the file descriptor limit is too low, it uses fewer readers than there are
/// nodes, and the ratios are scaled to compensate.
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

/// Results of disconnecting and reconnecting nodes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Flap {
    pub returned: usize,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// Results of the storm phase. Times are in seconds since the command started, or `None` if the plan's `time_limit` was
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
    /// The delivery time of the first write to the surviving streams. `None` if no stream survived.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survivor_delivery_s: Option<f64>,
    /// How long a deletion took to reach those streams. It is requested a second after `all_streams_s`, so it competes
    /// with full maps only if `all_know_s` is later. Only measured with a reusable auth key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revocation_s: Option<f64>,
    pub streams_dropped: usize,
    /// How many times a peer was reported to a node as offline.
    pub offline_marks: u64,
}

/// Results of logging the nodes out.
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

/// Results for one kind of operation. The count and the latency exclude failed operations.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Operations {
    pub count: usize,
    pub failed: usize,
    #[serde(flatten)]
    pub latency: Quantiles,
}

/// Results of replacing the nodes' connections. Latency is the time to the first map.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Reconnect {
    #[serde(flatten)]
    pub operations: Operations,
    /// The servers' CPU time per reconnect, which includes closing the old connection and sending a full map.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server_cpu_ms_each: Option<f64>,
}

/// Results of the workday phase.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Workday {
    /// Registrations of CI nodes.
    pub registration: Operations,
    /// The time from waking up or changing networks until the first map.
    pub reconnect: Operations,
    /// The time from losing a stream until the next map. Failures are nodes that had no stream at the end.
    pub recovery: Operations,
    /// The time until a server accepts a new endpoint.
    pub update: Operations,
    /// The time until a new endpoint reaches a peer, with one sample per peer.
    pub change: Operations,
    pub logout: Operations,
    pub always_connected: Traffic,
    pub sleeping: Traffic,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command_output: Option<String>,
}

/// The TCP payload that each node in a group received, including handshakes and keepalives.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Traffic {
    pub nodes: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub p50_kib_per_hour: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub p99_kib_per_hour: Option<f64>,
}
