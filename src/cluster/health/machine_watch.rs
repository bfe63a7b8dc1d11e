//! Watches this machine: the free space and the latency of its disk, and its clock. A leader whose
//! machine has a problem, or that the other replicas cannot reach, hands leadership to a replica
//! without one.

use crate::health::LocalHealth;
use crate::peer_monitor::Prober;
use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::status::{Problem, ProblemKind};
use crate::wire;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the machine is checked.
const ROUND: Duration = Duration::from_secs(1);
/// The pause after a leadership transfer, or after none was possible, before the next attempt. It
/// prevents two slow machines from handing leadership back and forth.
const PAUSE: Duration = Duration::from_secs(30);
const PAUSE_WHEN_LOW: Duration = Duration::from_secs(3);

/// The task that checks this machine, and transfers leadership away from it if it is unhealthy.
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

    /// Checks the machine until this replica stops.
    pub async fn run(self) {
        let mut not_before = Instant::now();
        loop {
            self.health.check();
            let (low, why) = (self.health.is_disk_low(), self.health.reason_not_to_lead());
            if let Some(why) = why.filter(|_| *self.node.leadership().borrow() && Instant::now() >= not_before) {
                self.transfer_from_unhealthy(why).await;
                not_before = Instant::now() + if low { PAUSE_WHEN_LOW } else { PAUSE };
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    /// Hands leadership to the most up-to-date voter that has no problem.
    async fn transfer_from_unhealthy(&self, why: &str) {
        let answers = self.prober.ask_all().await;
        let voters = self.node.members();
        let well = |answer: &wire::StatusResponse| {
            !answer.problems.iter().any(|problem| ProblemKind::named(&problem.kind).forbids_leading())
        };
        let able = answers.iter().filter_map(|(id, answer)| {
            let answer = answer.as_ref().ok()?;
            let votes = voters.get(id).is_some_and(|(_, votes)| *votes);
            (*id != self.node.id() && votes && well(answer)).then_some((answer.applied, *id))
        });
        let Some((_, to)) = able.max() else { return };
        tracing::warn!("{why}; replica {to} is to lead");
        if let Err(reason) = self.handover.transfer(Some(to)).await {
            tracing::warn!("the lead was not handed over: {reason}");
        }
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
