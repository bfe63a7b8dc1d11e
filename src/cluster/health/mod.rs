//! Detects problems with the disk and clock of this replica's host.

pub mod clock_correction;
pub mod clock_skew;
pub mod disk_latency;
pub mod disk_space;
pub mod machine_watch;

use crate::fatal::FatalExit;
use crate::health::clock_skew::PeerClocks;
use crate::health::disk_latency::SyncLatency;
use crate::health::disk_space::DiskSpace;
use crate::integrity::Integrity;
use crate::peer_monitor::Reachability;
use crate::raft::divergence::WRITES_STOPPED;
use crate::raft::node::RaftNode;
use crate::raft::rollback::RollbackGuard;
use crate::{Problem, ProblemKind};
use quorumscale_state::{Command, Envelope, Urgency};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// The problems that this replica has detected locally.
pub struct LocalHealth {
    node: Arc<RaftNode>,
    clocks: Arc<PeerClocks>,
    reach: Arc<Reachability>,
    rollback: Arc<RollbackGuard>,
    integrity: Arc<Integrity>,
    fatal: Arc<FatalExit>,
    syncs: Arc<SyncLatency>,
    space: DiskSpace,
    /// The problems that were logged and still exist.
    logged: Mutex<BTreeSet<ProblemKind>>,
}

impl LocalHealth {
    pub fn new(
        node: &Arc<RaftNode>,
        clocks: &Arc<PeerClocks>,
        reach: &Arc<Reachability>,
        rollback: &Arc<RollbackGuard>,
        integrity: &Arc<Integrity>,
        fatal: &Arc<FatalExit>,
        syncs: &Arc<SyncLatency>,
    ) -> Self {
        Self {
            node: node.clone(),
            clocks: clocks.clone(),
            reach: reach.clone(),
            rollback: rollback.clone(),
            integrity: integrity.clone(),
            fatal: fatal.clone(),
            syncs: syncs.clone(),
            space: DiskSpace::new(node.options().disk_reserve),
            logged: Mutex::default(),
        }
    }

    /// Measures the free space, and logs the problems that have appeared or disappeared.
    pub fn check(&self) {
        self.space.check(&self.node, &self.fatal);
        self.log_change(ProblemKind::ClockOff, self.clock_problem());
        self.log_change(ProblemKind::DiskSlow, self.syncs.problem());
    }

    pub fn is_rolled_back(&self) -> bool {
        self.rollback.is_rolled_back()
    }

    /// Returns the history of this replica's log, for its status response.
    pub fn history(&self) -> Vec<u8> {
        self.rollback.divergence.report()
    }

    pub fn is_disk_low(&self) -> bool {
        self.space.is_low()
    }

    pub fn is_disk_hung(&self) -> bool {
        self.syncs.is_hung()
    }

    /// Returns true if the disk has no room for any write.
    pub fn is_disk_full(&self) -> bool {
        !self.space.admits(Urgency::Revocation)
    }

    /// Returns why another replica should lead instead of this one, if it should.
    pub fn reason_not_to_lead(&self) -> Option<&'static str> {
        if self.space.is_low() || self.syncs.slow().is_some() || self.syncs.is_hung() {
            return Some("this replica's disk is slow or nearly full");
        }
        self.reach.is_missed().then_some("most other replicas cannot reach this one: open its peer port")
    }

    /// Returns why a command must be rejected now, if it must. The commands needed to remove diverged replicas are
    /// always allowed.
    pub fn refusal(&self, command: &Envelope) -> Option<String> {
        let is_removal = match command.at_root() {
            Some(Command::Note(note)) => note.action == "replica.remove",
            other => matches!(other, Some(Command::ReplicaRemoved(_))),
        };
        let diverged = self.rollback.divergence.stops_writes().then(|| WRITES_STOPPED.to_owned());
        let halted = diverged.or_else(|| self.integrity.halted()).filter(|_| !is_removal);
        halted.or_else(|| self.space.refusal(self.node.id(), || command.rules(&self.node.feed().view()).urgency))
    }

    /// Returns the problems that this replica has detected with its host and with the cluster.
    pub fn problems(&self) -> Vec<Problem> {
        let differ = self.integrity.halted().map(|text| Problem { kind: ProblemKind::NoMajority, text });
        let low = self.space.problem().map(|text| Problem { kind: ProblemKind::DiskLow, text });
        let slow = self.syncs.problem().map(|text| Problem { kind: ProblemKind::DiskSlow, text });
        let clock = self.clock_problem().map(|text| Problem { kind: ProblemKind::ClockOff, text });
        [differ, low, slow, clock, self.reach.cut_off(), self.rollback.problem()].into_iter().flatten().collect()
    }

    fn clock_problem(&self) -> Option<String> {
        self.clocks.problem().or_else(|| clock_correction::problem(&self.node.feed().view(), self.clocks.own()))
    }

    /// Logs when a problem appears and when it disappears.
    fn log_change(&self, kind: ProblemKind, problem: Option<String>) {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        match problem {
            Some(text) if logged.insert(kind) => tracing::warn!("{}", text.replacen("its", "this server's", 1)),
            None if logged.remove(&kind) => tracing::info!("{}: resolved", kind.name()),
            _ => {}
        }
    }

    #[cfg(test)]
    pub fn space(&self) -> &DiskSpace {
        &self.space
    }

    #[cfg(test)]
    pub fn syncs(&self) -> &Arc<SyncLatency> {
        &self.syncs
    }

    #[cfg(test)]
    pub fn fatal_error(&self) -> Option<&str> {
        self.fatal.reason()
    }
}
