//! Keeps a replica out of elections after its disk was reverted to an older copy, such as a VM snapshot.
//!
//! Such a replica has forgotten entries that counted toward a quorum, so its vote could elect a leader that lacks them.
//! The leader sends the entries again, and the replica votes once it has caught up. If no running replica remembers
//! what it had acknowledged, [`Divergence`] limits the damage.

use crate::peer_monitor::{ProbeResults, TIMEOUT};
use crate::raft::divergence::Divergence;
use crate::raft::node::RaftNode;
use crate::raft::types::LogId;
use crate::{Problem, ProblemKind, wire};
use quorumscale_state::ReplicaId;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Exists in the data directory until the replica has caught up, so that a restart doesn't restore its vote.
const MARKER: &str = "rolled-back";

pub struct RollbackGuard {
    node: Arc<RaftNode>,
    pub divergence: Arc<Divergence>,
    findings: Mutex<Findings>,
}

#[derive(Default)]
struct Findings {
    is_rolled_back: bool,
    /// A leader's commit index from after the detection, which this replica has to reach.
    target: Option<u64>,
    /// The end of the newest log of any voter. Set only if all voters respond and too few are intact to hold an
    /// election. A candidate with that log has every entry that still exists.
    last_resort: Option<LogId>,
}

impl RollbackGuard {
    pub fn new(node: &Arc<RaftNode>, divergence: Divergence) -> Self {
        let guard = Self { node: node.clone(), divergence: Arc::new(divergence), findings: Mutex::default() };
        if guard.marker().exists() {
            guard.abstain();
        }
        guard
    }

    pub fn is_rolled_back(&self) -> bool {
        self.findings().is_rolled_back
    }

    /// Returns true if this replica may vote for a candidate, which may be itself.
    pub fn may_vote_for(&self, candidate: ReplicaId, last_log: Option<LogId>) -> bool {
        if !self.divergence.may_vote_for(last_log) {
            return false;
        }
        let findings = self.findings();
        let are_intact = !findings.is_rolled_back && last_log >= self.node.links().acknowledged.by(candidate);
        are_intact || findings.last_resort.is_some_and(|newest| last_log >= Some(newest))
    }

    /// Compares this replica's log with the entries that it has acknowledged. Returns true if it has all of them.
    pub async fn check(&self) -> bool {
        // Read this first, because both values increase.
        let Some(acknowledged) = self.node.links().acknowledged.by(self.node.id()) else { return true };
        let Ok(last) = self.node.raft().with_raft_state(|state| state.log_ids.last().copied()).await else {
            return false;
        };
        let is_complete = last >= Some(acknowledged);
        if !is_complete && self.abstain() {
            tracing::warn!(
                "this replica's data was replaced by an older copy: its log ends at entry {}, but it had acknowledged \
                 entry {}. It does not vote until it has caught up",
                last.map_or(0, |last| last.index),
                acknowledged.index
            );
            metrics::counter!("quorumscale_rollbacks_total").increment(1);
            if let Err(error) = std::fs::write(self.marker(), "This replica does not vote until it has caught up.\n") {
                tracing::warn!("cannot write {}: {error}", self.marker().display());
            }
        }
        is_complete
    }

    /// Evaluates the members' latest responses.
    pub async fn update(&self, responses: &ProbeResults) {
        self.divergence.update(responses).await;
        let is_complete = self.check().await;
        let last_resort = self.last_resort(responses);
        let mut findings = self.findings();
        findings.last_resort = last_resort;
        if !findings.is_rolled_back {
            return;
        }
        findings.target = findings.target.or(newest_leader(responses).and_then(|leader| leader.committed));
        if is_complete && findings.target.is_some_and(|target| *self.node.feed().applied().borrow() >= target) {
            *findings = Findings::default();
            self.node.raft().runtime_config().elect(true);
            tracing::info!("this replica has caught up, and votes again");
            if let Err(error) = std::fs::remove_file(self.marker()) {
                tracing::warn!("cannot delete {}: {error}", self.marker().display());
            }
        }
    }

    pub fn problem(&self) -> Option<Problem> {
        let text = "its data was replaced by an older copy, so it does not vote until it has caught up with a leader: \
                    start any replica that is down, and wait";
        self.is_rolled_back().then(|| Problem { kind: ProblemKind::Other, text: text.into() })
    }

    fn last_resort(&self, responses: &ProbeResults) -> Option<LogId> {
        let voters = self.node.voters().into_iter();
        let statuses: Vec<_> = voters.map(|id| responses.get(&id)?.as_ref().ok()).collect::<Option<_>>()?;
        let intact = statuses.iter().filter(|status| !status.rolled_back).count();
        let newest = statuses.iter().filter_map(|status| wire::from_wire(status.last_log.as_ref())).max();
        newest.filter(|_| 2 * intact <= statuses.len())
    }

    /// Returns false if this replica was abstaining already.
    fn abstain(&self) -> bool {
        self.node.raft().runtime_config().elect(false);
        !std::mem::replace(&mut self.findings().is_rolled_back, true)
    }

    fn marker(&self) -> PathBuf {
        self.node.options().data_dir.join(MARKER)
    }

    fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the leader to catch up with. A superseded leader reports a quorum for a while, but lacks the newest entries.
pub fn newest_leader(responses: &ProbeResults) -> Option<&wire::StatusResponse> {
    let has_quorum =
        |status: &&wire::StatusResponse| status.quorum_age_ms.is_some_and(|age| Duration::from_millis(age) < TIMEOUT);
    // Of several leaders in one term, the one with the highest ID has superseded the others.
    responses.values().flatten().filter(has_quorum).max_by_key(|status| (status.term, status.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn superseded_leader_is_not_the_target() {
        let newest = |leaders: &[(u64, u64, Option<u64>)]| {
            let responses = leaders.iter().map(|&(id, term, quorum_age_ms)| {
                (ReplicaId(id), Ok(wire::StatusResponse { id, term, quorum_age_ms, ..Default::default() }))
            });
            newest_leader(&responses.collect()).map(|leader| leader.id)
        };
        assert_eq!(newest(&[(1, 5, Some(0)), (2, 4, Some(0))]), Some(1));
        assert_eq!(newest(&[(1, 4, Some(0)), (2, 4, Some(0)), (3, 4, None)]), Some(2));
        assert_eq!(newest(&[(1, 4, None), (2, 5, Some(60_000))]), None, "no leader has a quorum");
    }
}
