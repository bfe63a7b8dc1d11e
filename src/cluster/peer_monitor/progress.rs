//! Detects members that respond but no longer apply the log. On a quiet cluster, their lag stays small for days.

use super::ProbeResults;
use crate::{Problem, ProblemKind};
use quorumscale_state::ReplicaId;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long a member may be behind without applying anything. Replication retries at least every two seconds.
const STALL: Duration = Duration::from_secs(5);

/// The applied index of each member that is behind, and since when it has had that index.
#[derive(Default)]
pub struct Progress(Mutex<BTreeMap<ReplicaId, (Option<u64>, Instant)>>);

impl Progress {
    pub fn update(&self, responses: &ProbeResults, now: Instant) {
        let leaders = responses.values().flatten().filter(|status| status.quorum_age_ms.is_some());
        let committed = leaders.filter_map(|status| status.committed).max();
        let mut behind = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = std::mem::take(&mut *behind);
        for status in responses.values().flatten().filter(|status| status.applied < committed) {
            let unchanged = before.get(&ReplicaId(status.id)).filter(|(applied, _)| *applied == status.applied);
            behind.insert(ReplicaId(status.id), unchanged.copied().unwrap_or((status.applied, now)));
        }
    }

    /// Returns a problem if the member has been stuck at `applied`.
    pub fn problem(&self, id: ReplicaId, applied: u64, now: Instant) -> Option<Problem> {
        let (stuck_at, since) = *self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&id)?;
        (stuck_at == Some(applied) && now - since >= STALL).then(|| Problem {
            kind: ProblemKind::Other,
            text: format!(
                "it is behind the leader and has applied nothing for {} s: check its log, its disk, and that the \
                 leader can reach its peer port",
                (now - since).as_secs()
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::StatusResponse;

    #[test]
    fn only_a_member_that_is_behind_and_unchanged_is_stalled() {
        let responses = |applied: [u64; 3]| {
            let status = |id, applied| StatusResponse {
                id,
                applied,
                committed: applied,
                quorum_age_ms: (id == 1).then_some(0),
                ..Default::default()
            };
            (1..).zip(applied).map(|(id, applied)| (ReplicaId(id), Ok(status(id, Some(applied))))).collect()
        };
        let (progress, start) = (Progress::default(), Instant::now());
        progress.update(&responses([20, 10, 10]), start);
        progress.update(&responses([20, 11, 10]), start + STALL);
        let is_stalled = |(id, applied)| progress.problem(ReplicaId(id), applied, start + STALL).is_some();
        assert_eq!([(1, 20), (2, 11), (3, 10), (3, 12)].map(is_stalled), [false, false, true, false]);
    }
}
