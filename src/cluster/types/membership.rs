//! Options for bootstrapping, elections and the removal of dead replicas.

use std::time::Duration;

/// The configuration key `cluster.initial_state`, which determines how to interpret an empty `data_dir`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InitialState {
    /// No cluster exists yet, so a new one is bootstrapped.
    #[default]
    New,
    /// There is a cluster, and this replica has lost its data.
    Existing,
}

/// The timeouts that the configuration sets explicitly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConfiguredTiming {
    pub heartbeat_interval: Option<Duration>,
    pub election_timeout_min: Option<Duration>,
    pub election_timeout_max: Option<Duration>,
}

impl ConfiguredTiming {
    /// Returns true if either bound of the election timeout is set.
    pub fn fixes_election_timeout(&self) -> bool {
        self.election_timeout_min.is_some() || self.election_timeout_max.is_some()
    }
}

/// With fewer voters than this, the loss of one more would cost the quorum.
pub const LEAST_MIN_QUORUM: usize = 3;

/// The configuration section `cluster.autopilot`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Autopilot {
    /// Whether dead replicas are removed at all.
    pub cleanup_dead_servers: bool,
    /// How long a replica must be out of contact with the leader to count as dead.
    pub dead_server_last_contact_threshold: Duration,
    /// The number of voters that autopilot always keeps. A value below `LEAST_MIN_QUORUM` has no
    /// effect.
    pub min_quorum: usize,
}

impl Default for Autopilot {
    fn default() -> Self {
        Self {
            cleanup_dead_servers: false,
            dead_server_last_contact_threshold: Duration::from_secs(24 * 3600),
            min_quorum: LEAST_MIN_QUORUM,
        }
    }
}
