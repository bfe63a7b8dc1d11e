//! Detects members that respond but no longer store or apply the log. On a quiet cluster, their lag stays small for days.

use super::ProbeResults;
use crate::wire::StatusResponse;
use crate::{Concern, Problem, ProblemKind};
use quorumscale_state::ReplicaId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long a member may be behind without any progress. Replication retries at least every two seconds.
pub const STALL: Duration = Duration::from_secs(5);

/// The progress of each member that responds.
#[derive(Default)]
pub struct Progress(Mutex<BTreeMap<ReplicaId, Member>>);

#[derive(Default)]
struct Member {
    standstill: Standstill,
    /// When the member began to report that it has handed its clients over.
    stepped_back: Option<Instant>,
    is_disk_hung: bool,
}

impl Progress {
    pub fn update(&self, responses: &ProbeResults, now: Instant) {
        let leader = leader(responses);
        let mut members = self.members();
        let mut before = std::mem::take(&mut *members);
        for status in responses.values().flatten() {
            let mut member = before.remove(&ReplicaId(status.id)).unwrap_or_default();
            let own = leader.and_then(|leader| position(status.id, status.applied, leader));
            member.standstill.update(own, leader.and_then(|leader| leader.committed), now.into_std());
            member.stepped_back = status.has_problem(Concern::Behind).then_some(member.stepped_back.unwrap_or(now));
            member.is_disk_hung = status.has_problem(Concern::DiskHung);
            members.insert(ReplicaId(status.id), member);
        }
    }

    /// Returns a problem if the member has been stuck at its position in `responses`.
    pub fn problem(&self, id: ReplicaId, responses: &ProbeResults, now: Instant) -> Option<Problem> {
        let own = position(id.0, responses.get(&id)?.as_ref().ok()?.applied, leader(responses)?);
        let (stuck_at, since) = self.members().get(&id)?.standstill.0?;
        let duration = now.into_std().saturating_duration_since(since);
        (stuck_at == own && duration >= STALL).then(|| Problem {
            kind: ProblemKind::Other,
            text: format!(
                "it is behind the leader and has made no progress for {} s: check its log, its disk, and that the \
                 leader can reach its peer port",
                duration.as_secs()
            ),
        })
    }

    /// Returns since when a member has been too far behind to serve clients.
    pub fn stepped_back(&self, id: ReplicaId) -> Option<std::time::Instant> {
        self.members().get(&id)?.stepped_back.map(Instant::into_std)
    }

    /// Returns true if hung disks leave too few voters to store a write. Without a write, the log doesn't show that.
    pub fn lacks_disks(&self, voters: &BTreeSet<ReplicaId>) -> bool {
        let members = self.members();
        let responding = voters.iter().filter_map(|id| members.get(id));
        let (hung, working): (Vec<&Member>, Vec<&Member>) = responding.partition(|member| member.is_disk_hung);
        !hung.is_empty() && 2 * working.len() <= voters.len()
    }

    fn members(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Member>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A log position that is short of its target, and since when it has been unchanged.
#[derive(Default)]
pub struct Standstill(Option<(Option<u64>, std::time::Instant)>);

impl Standstill {
    /// Returns for how long `position` has been both short of a target and unchanged.
    pub fn update(&mut self, position: Option<u64>, target: Option<u64>, now: std::time::Instant) -> Duration {
        let since = self.0.filter(|(before, _)| *before == position).map_or(now, |(_, since)| since);
        self.0 = (position < target).then_some((position, since));
        self.0.map_or(Duration::ZERO, |_| now - since)
    }
}

/// Returns the last entry that a member has both applied and synced. A follower applies committed entries without
/// waiting for its own disk, so only its acknowledgments show that it can still store a write.
pub fn position(id: u64, applied: Option<u64>, leader: &StatusResponse) -> Option<u64> {
    let acknowledged = leader.acknowledged.iter().find(|known| known.replica == id);
    acknowledged.and_then(|known| known.entry.as_ref()).map_or(applied, |entry| applied.min(Some(entry.index)))
}

fn leader(responses: &ProbeResults) -> Option<&StatusResponse> {
    responses.values().flatten().filter(|status| status.quorum_age_ms.is_some()).max_by_key(|status| status.committed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Acknowledged, LogId};

    /// Returns the statuses of three members under leader 1.
    fn responses(applied: [u64; 3], synced: [u64; 3]) -> ProbeResults {
        let entry = |(replica, index)| Acknowledged { replica, entry: Some(LogId { term: 1, replica: 1, index }) };
        let status = |id, applied| StatusResponse {
            id,
            applied,
            committed: applied,
            quorum_age_ms: (id == 1).then_some(0),
            acknowledged: (1..).zip(synced).map(entry).collect(),
            ..Default::default()
        };
        (1..).zip(applied).map(|(id, applied)| (ReplicaId(id), Ok(status(id, Some(applied))))).collect()
    }

    fn stalled(progress: &Progress, responses: &ProbeResults, now: Instant) -> [bool; 3] {
        [1, 2, 3].map(|id| progress.problem(ReplicaId(id), responses, now).is_some())
    }

    #[test]
    fn only_a_member_that_is_behind_and_unchanged_is_stalled() {
        let (progress, start) = (Progress::default(), Instant::now());
        let later = responses([20, 11, 10], [20; 3]);
        progress.update(&responses([20, 10, 10], [20; 3]), start);
        progress.update(&later, start + STALL);
        assert_eq!(stalled(&progress, &later, start + STALL), [false, false, true]);
        assert_eq!(stalled(&progress, &responses([20, 11, 12], [20; 3]), start + STALL), [false; 3]);
    }

    #[test]
    fn member_that_applies_without_syncing_is_stalled() {
        let (progress, start) = (Progress::default(), Instant::now());
        let later = responses([30; 3], [30, 30, 10]);
        progress.update(&responses([20; 3], [20, 20, 10]), start);
        progress.update(&later, start + STALL);
        assert_eq!(stalled(&progress, &later, start + STALL), [false, false, true]);
    }
}
