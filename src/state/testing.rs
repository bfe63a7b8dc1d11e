//! Fixtures shared by the tests of this and other crates.

use super::{COMMAND_FORMAT, Replica, ReplicaId, Standing, Time};

/// Returns a replica without addresses or a relay. Override fields as needed:
/// `Replica { client_addresses, ..replica(2, 1) }`.
pub fn replica(id: u64, incarnation: u64) -> Replica {
    Replica {
        id: ReplicaId(id),
        incarnation,
        // Replaced with the command's time when it is applied.
        since: Time(0),
        version: "test".into(),
        command_format: COMMAND_FORMAT,
        client_addresses: Vec::new(),
        relay: None,
        config_differs: Vec::new(),
        standing: Standing::Serving,
        device_approval: false,
    }
}
