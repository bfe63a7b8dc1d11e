//! Determines which members are alive, from their answers to this leader's heartbeats.

use crate::PeerContact;
use crate::peer::ConnectProblem;
use crate::raft::types;
use crate::replica::{Metrics, Replica};
use openraft::ServerState;
use quorumscale_state::ReplicaId;
use std::time::Duration;

/// A member that answered the leader within this time and four round trips is alive.
const ALIVE: Duration = Duration::from_secs(2);

impl Replica {
    /// Returns when each other member last answered, if this replica leads.
    pub fn peer_contact(&self) -> Vec<PeerContact> {
        let metrics = self.metrics();
        let Some(heartbeats) = metrics.heartbeat.filter(|_| metrics.state == ServerState::Leader) else {
            return Vec::new();
        };
        let membership = metrics.membership_config.membership().clone();
        let others = membership.nodes().filter(|(id, _)| **id != self.id.0);
        let contact = others.map(|(id, node)| PeerContact {
            id: ReplicaId(*id),
            last: heartbeats.get(id).copied().flatten().map(types::instant),
            refused: self.links.problem(ReplicaId(*id), &node.addr) == Some(ConnectProblem::Refused),
        });
        contact.collect()
    }

    /// Returns whether enough voters answer this leader to elect another one.
    pub fn majority_answers(&self, metrics: &Metrics) -> bool {
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        voters.iter().filter(|voter| self.is_alive(metrics, ReplicaId(**voter))).count() * 2 > voters.len()
    }

    /// Returns whether a member answered this leader recently, and its port has not refused
    /// connections since.
    pub fn is_alive(&self, metrics: &Metrics, id: ReplicaId) -> bool {
        let heartbeat = metrics.heartbeat.as_ref().and_then(|h| h.get(&id.0).copied().flatten());
        let node = metrics.membership_config.membership().get_node(&id.0);
        let refuses = node.is_some_and(|node| self.links.problem(id, &node.addr) == Some(ConnectProblem::Refused));
        let max_age = ALIVE + 4 * self.links.round_trips.to(id);
        id == self.id || (!refuses && heartbeat.is_some_and(|at| types::age(at) < max_age))
    }
}
