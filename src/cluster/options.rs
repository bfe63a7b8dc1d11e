//! Options for a replica's cluster layer.

pub use quorumscale_cluster_types::ConfiguredTiming;
use quorumscale_state::{ReplicaId, Settings};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

/// Options for starting a replica's cluster layer.
#[derive(Clone, Debug)]
pub struct Options {
    pub id: ReplicaId,
    pub data_dir: PathBuf,
    /// With `None`, this replica is a cluster of one, and other replicas cannot join.
    pub listen_addr: Option<SocketAddr>,
    /// The address at which peers connect to this replica, as `host:port`.
    pub advertise_addr: String,
    /// The IDs and addresses of the initial voters, including this replica. If all their stores are empty, they
    /// bootstrap a new cluster.
    pub peers: Vec<(ReplicaId, String)>,
    /// How to interpret an empty data directory.
    pub initial_state: crate::InitialState,
    /// Automatic membership for pods. If this is set, `id` and `initial_state` are determined at startup.
    pub stateful_set: Option<crate::formation::StatefulSet>,
    /// The same for other servers, which may also determine `advertise_addr` at startup.
    pub servers: Option<crate::formation::Servers>,
    pub secret_path: PathBuf,
    /// The previous secret, during a rotation.
    pub previous_secret_path: Option<PathBuf>,
    /// The settings with which a new cluster starts. Ignored if the cluster exists.
    pub settings: Settings,
    /// The file at `noise.private_key_path`. If it exists, its key becomes the cluster's Noise key
    /// at bootstrap.
    pub noise_key_path: Option<PathBuf>,
    pub heartbeat_interval: Duration,
    /// Whether and when the leader removes dead replicas.
    pub autopilot: crate::Autopilot,
    /// The lower bound has to be greater than `heartbeat_interval`.
    pub election_timeout: Range<Duration>,
    /// Whether `election_timeout` is used as is, instead of being extended by the round-trip times.
    pub fixed_election_timeout: bool,
    /// The number of log entries between two snapshots.
    pub snapshot_every: u64,
    /// The number of log entries before a snapshot that are kept for slow followers.
    pub keep_log: u64,
    /// How often the leader compares the replicas.
    pub compare_every: Duration,
    /// How often all records are read, on disk and in memory. Zero disables scrubbing.
    pub scrub_interval: Duration,
    /// The free disk space in bytes below which this replica rejects writes. Zero disables the check.
    pub disk_reserve: u64,
    /// The threshold for a slow sync. Zero disables the check.
    pub slow_sync: Duration,
    /// Whether this replica serves no clients, and leads only while no other replica can.
    pub is_witness: bool,
    /// The maximum number of concurrent TLS handshakes on the peer port, which bounds the resources available to
    /// unauthenticated clients. At the limit, the address with the most handshakes loses its oldest one, so no single
    /// address can lock out the peers.
    pub peer_handshakes: usize,
    /// Scheduled backups. With `None`, this replica saves none.
    pub backup: Option<crate::backup::BackupSchedule>,
}

impl Options {
    /// The default interval between two comparisons of the replicas.
    pub const COMPARE_INTERVAL: Duration = Duration::from_secs(5);

    /// Returns true if this server gets its replica ID from the cluster.
    pub fn is_automatic(&self) -> bool {
        self.stateful_set.is_some() || self.servers.is_some()
    }
}
