//! Raft's heartbeat interval and election timeouts.

use crate::duration;
use crate::reader::Reader;
use quorumscale_cluster_types::ConfiguredTiming;
use std::time::Duration;

/// Returns the values that are set explicitly.
pub(super) fn configured(reader: &mut Reader) -> ConfiguredTiming {
    ConfiguredTiming {
        heartbeat_interval: reader.duration("cluster.heartbeat_interval"),
        election_timeout_min: reader.duration("cluster.election_timeout_min"),
        election_timeout_max: reader.duration("cluster.election_timeout_max"),
    }
}

/// Validates the values, and returns the heartbeat interval and the election timeout on a LAN.
pub(super) fn timing(reader: &mut Reader, configured: ConfiguredTiming) -> (Duration, std::ops::Range<Duration>) {
    let heartbeat = configured.heartbeat_interval.unwrap_or(Duration::from_millis(200));
    let shortest = configured.election_timeout_min.unwrap_or(heartbeat * 3 / 2);
    let longest = configured.election_timeout_max.unwrap_or(shortest * 3 / 2);
    if heartbeat < Duration::from_millis(10) {
        reader.problem("cluster.heartbeat_interval", &duration::display(heartbeat), "must be at least 10ms");
    }
    // The leader lease is added to this timeout.
    if shortest <= heartbeat {
        let reason =
            "must be more than cluster.heartbeat_interval, so that one late heartbeat does not trigger an election";
        reader.problem("cluster.election_timeout_min", &duration::display(shortest), reason);
    }
    if longest <= shortest {
        let reason =
            "must be more than cluster.election_timeout_min, so that replicas do not start elections simultaneously";
        reader.problem("cluster.election_timeout_max", &duration::display(longest), reason);
    }
    (heartbeat, shortest..longest)
}
