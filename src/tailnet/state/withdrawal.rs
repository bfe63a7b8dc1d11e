//! The services of replicas that clients are not sent to, because the other replicas cannot reach them.

use super::{ReplicaId, State};
use serde::{Deserialize, Serialize};

/// Why each service of a replica is withdrawn, or `None` if it is in use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withdrawal {
    /// Excludes the replica from the virtual IP and from dial plans.
    pub client_port: Option<String>,
    /// Excludes the replica from the relay map.
    pub relay: Option<String>,
}

impl State {
    pub fn withdrawal(&self, replica: ReplicaId) -> &Withdrawal {
        static NONE: Withdrawal = Withdrawal { client_port: None, relay: None };
        self.tables.withdrawals.get(&replica).map_or(&NONE, |withdrawal| withdrawal)
    }
}
