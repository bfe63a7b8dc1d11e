//! Watches this machine: the free space and the latency of its disk, and its clock. A leader whose
//! machine has a problem, or that the other replicas cannot reach, hands leadership to a replica
//! without one.

use crate::membership::members;
use crate::replica::Replica;
use crate::status::{Problem, ProblemKind};
use crate::wire;
use std::sync::Arc;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

/// How often the machine is checked.
const ROUND: Duration = Duration::from_secs(1);
/// The pause after a leadership transfer, or after none was possible, before the next attempt. It
/// prevents two slow machines from handing leadership back and forth.
const PAUSE: Duration = Duration::from_secs(30);
const PAUSE_WHEN_LOW: Duration = Duration::from_secs(3);

impl Replica {
    /// Checks the machine until this replica stops.
    pub async fn watch_machine(self: Arc<Self>) {
        let mut not_before = Instant::now();
        loop {
            self.check_free_space();
            let off = self.clocks.problem();
            self.log_change(ProblemKind::ClockOff, off);
            self.log_change(ProblemKind::DiskSlow, self.syncs.problem());
            let low = self.space.is_low();
            let why = match low || self.syncs.slow().is_some() {
                true => Some("this replica's disk is not well"),
                false => self
                    .peers
                    .is_missed()
                    .then_some("most of the others do not reach this replica: open its port for peers"),
            };
            if let Some(why) = why.filter(|_| *self.leads.borrow() && Instant::now() >= not_before) {
                self.transfer_from_unhealthy(why).await;
                not_before = Instant::now() + if low { PAUSE_WHEN_LOW } else { PAUSE };
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    /// Returns the problems of this replica's machine, and those of the cluster that this replica
    /// knows.
    pub fn problems(&self) -> Vec<Problem> {
        let differ = self.integrity.halted().map(|text| Problem { kind: ProblemKind::NoMajority, text });
        let low = self.space.problem().map(|text| Problem { kind: ProblemKind::DiskLow, text });
        let slow = self.syncs.problem().map(|text| Problem { kind: ProblemKind::DiskSlow, text });
        let clock = self.clocks.problem().map(|text| Problem { kind: ProblemKind::ClockOff, text });
        [differ, low, slow, clock, self.peers.cut_off()].into_iter().flatten().collect()
    }

    /// Hands leadership to the most up-to-date voter that has no problem.
    async fn transfer_from_unhealthy(&self, why: &str) {
        let answers = self.ask_all().await;
        let membership = self.metrics();
        let voters = members(membership.membership_config.membership());
        let well = |answer: &wire::StatusResponse| {
            !answer.problems.iter().any(|problem| ProblemKind::named(&problem.kind).forbids_leading())
        };
        let able = answers.iter().filter_map(|(id, answer)| {
            let answer = answer.as_ref().ok()?;
            let votes = voters.get(id).is_some_and(|(_, votes)| *votes);
            (*id != self.id && votes && well(answer)).then_some((answer.applied, *id))
        });
        let Some((_, to)) = able.max() else { return };
        tracing::warn!("{why}; replica {to} is to lead");
        if let Err(reason) = self.transfer(Some(to)).await {
            tracing::warn!("the lead was not handed over: {reason}");
        }
    }

    /// Logs when a problem appears and when it disappears.
    fn log_change(&self, kind: ProblemKind, problem: Option<String>) {
        let mut said = self.said.lock().unwrap_or_else(PoisonError::into_inner);
        match problem {
            Some(text) if said.insert(kind) => tracing::warn!("{}", text.replacen("its", "this machine's", 1)),
            None if said.remove(&kind) => tracing::info!("{}: well again", kind.name()),
            _ => {}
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
