//! Monitors this host's free disk space, disk latency and clock. If the leader's host has a problem, or is cut off
//! from replicas, clients or other services, the leader transfers leadership to a healthy replica.

use crate::health::LocalHealth;
use crate::peer_monitor::Prober;
use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::status::{Problem, ProblemKind};
use crate::{Concern, wire};
use quorumscale_state::ReplicaId;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the host is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after each transfer attempt, which keeps two slow replicas from passing leadership back and forth.
const PAUSE: Duration = Duration::from_secs(30);
const SHORT_PAUSE: Duration = Duration::from_secs(3);

const DISK_HUNG: &str =
    "its disk has stopped responding, so it cannot store writes: check the disk, or replace the replica";
/// A replica with one of these problems cannot store or apply a leader's entries.
const UNFIT: [Concern; 5] =
    [Concern::Behind, Concern::DiskHung, Concern::Diverged, Concern::SnapshotTransfer, Concern::Stalled];

/// The task that checks this host and gives up leadership if it is unhealthy.
pub struct MachineWatch {
    node: Arc<RaftNode>,
    health: Arc<LocalHealth>,
    prober: Arc<Prober>,
    handover: Arc<Handover>,
}

impl MachineWatch {
    pub fn new(
        node: &Arc<RaftNode>,
        health: &Arc<LocalHealth>,
        prober: &Arc<Prober>,
        handover: &Arc<Handover>,
    ) -> Self {
        Self { node: node.clone(), health: health.clone(), prober: prober.clone(), handover: handover.clone() }
    }

    /// Checks the host until this replica stops.
    pub async fn run(self) {
        let mut not_before = Instant::now();
        loop {
            self.health.check();
            let is_hung = self.health.is_disk_hung();
            if self.prober.notes().set(Concern::DiskHung, is_hung.then(|| DISK_HUNG.into())) && is_hung {
                tracing::warn!("replica {}: {DISK_HUNG}", self.node.id());
            }
            let (low, cause) =
                (self.health.is_disk_low(), self.health.reason_not_to_lead().or_else(|| self.isolation()));
            if let Some(cause) = cause.filter(|_| *self.node.leadership().borrow() && Instant::now() >= not_before) {
                self.transfer_from_unhealthy(cause).await;
                not_before = Instant::now() + if low || self.node.options().is_witness { SHORT_PAUSE } else { PAUSE };
            }
            self.node.metronome().tick(CHECK_INTERVAL).await;
        }
    }

    /// Returns why this replica may be unable to do the leader's outgoing work, if it is.
    fn isolation(&self) -> Option<&'static str> {
        if self.node.options().is_witness {
            return Some("this replica is a witness");
        }
        if self.is_withdrawn(self.node.id()) {
            return Some("this replica's client port was withdrawn");
        }
        self.prober.notes().get(Concern::Outbound).map(|_| "this replica cannot connect to a service that others reach")
    }

    fn is_withdrawn(&self, id: ReplicaId) -> bool {
        self.node.feed().view().withdrawal(id).client_port.is_some()
    }

    /// Transfers leadership to the most up-to-date healthy voter.
    async fn transfer_from_unhealthy(&self, cause: &str) {
        let responses = self.prober.probe_all().await;
        let voters = self.node.members();
        // A leader that can't store writes or reach its followers is worse than one that can't do outgoing work.
        let is_urgent = self.health.reason_not_to_lead().is_some();
        let eligible = responses.iter().filter_map(|(id, response)| {
            let response = response.as_ref().ok()?;
            let votes = voters.get(id).is_some_and(|(_, votes)| *votes) && !self.node.is_leaving(*id);
            let is_connected = !self.is_withdrawn(*id) && !response.has_problem(Concern::Outbound);
            let is_eligible = *id != self.node.id() && votes && can_lead(response) && (is_connected || is_urgent);
            let serves = !self.node.is_witness(*id);
            // Two witnesses would pass leadership back and forth.
            let is_better = serves || is_urgent || !self.node.options().is_witness;
            (is_eligible && is_better).then_some((is_connected, serves, response.applied, *id))
        });
        let Some((.., to)) = eligible.max() else { return };
        tracing::warn!("{cause}; transferring leadership to replica {to}");
        if let Err(reason) = self.handover.transfer(Some(to)).await {
            tracing::warn!("cannot transfer leadership: {reason}");
        }
    }
}

/// Returns false if a voter would lose the election, or could not commit writes afterward.
fn can_lead(response: &wire::StatusResponse) -> bool {
    !response.rolled_back
        && !UNFIT.into_iter().any(|concern| response.has_problem(concern))
        && !response.problems.iter().any(|problem| ProblemKind::named(&problem.kind).forbids_leading())
}

impl wire::StatusResponse {
    /// Returns true if the replica reports this concern as one of its problems.
    pub(crate) fn has_problem(&self, concern: Concern) -> bool {
        self.problems.iter().any(|problem| problem.kind == concern.name())
    }
}

impl From<Problem> for wire::Problem {
    fn from(problem: Problem) -> Self {
        Self { kind: problem.kind.name().into(), text: problem.text }
    }
}

/// Converts a problem that another replica reports. A newer release may report an unknown kind,
/// which the text explains.
pub fn problem(problem: &wire::Problem) -> Problem {
    Problem { kind: ProblemKind::named(&problem.kind), text: problem.text.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_must_be_able_to_win_and_to_commit() {
        let with = |kind: &str| wire::StatusResponse {
            problems: vec![wire::Problem { kind: kind.into(), text: String::new() }],
            ..Default::default()
        };
        assert!(can_lead(&with("clock-off")));
        for kind in ["behind", "disk-hung", "disk-slow", "diverged", "snapshot-transfer", "stalled"] {
            assert!(!can_lead(&with(kind)), "{kind}");
        }
        assert!(!can_lead(&wire::StatusResponse { rolled_back: true, ..Default::default() }));
    }
}
