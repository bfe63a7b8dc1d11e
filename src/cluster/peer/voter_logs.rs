//! Remembers where each voter's log ended when it voted for this replica.
//!
//! A new leader in openraft probes for the end of a follower's log, and writes wait for that. It takes at least one round trip,
//! and a dozen with a release that sends no conflict hints. The vote already contained the result, so it is answered here.

use crate::raft::types::{LogId, TypeConfig, Vote};
use openraft::raft::{AppendEntriesRequest, VoteRequest, VoteResponse};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// For each voter, the vote that it granted and the last entry that it shared with this replica's log at that time.
#[derive(Clone, Default)]
pub struct VoterLogs(Arc<Mutex<HashMap<u64, (Vote, LogId)>>>);

impl VoterLogs {
    /// Records a response to a vote request. A voter syncs its log together with a vote that it grants, and no earlier
    /// leader can change that log afterwards.
    pub fn record(&self, voter: u64, request: &VoteRequest<TypeConfig>, response: &VoteResponse<TypeConfig>) {
        let (Some(ours), Some(theirs)) = (request.last_log_id, response.last_log_id) else { return };
        let is_granted = response.vote_granted && response.vote == request.vote;
        // If both logs end with entries of the same leader, the shorter one is a prefix of the other.
        if is_granted && theirs.leader_id == ours.leader_id && theirs.index <= ours.index {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(voter, (request.vote, theirs));
        }
    }

    pub fn forget(&self, voter: u64) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&voter);
    }

    /// Returns the ID of the request's last entry if the voter is known to have all of its entries. For the first request that
    /// starts at the end of the voter's log, returns that end, which completes the search.
    pub fn already_has(&self, voter: u64, request: &AppendEntriesRequest<TypeConfig>) -> Option<LogId> {
        let mut logs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (_, shared) = *logs.get(&voter).filter(|(vote, _)| vote.leader_id() == request.vote.leader_id())?;
        let last = request.entries.last()?.log_id;
        if request.prev_log_id == Some(shared) {
            logs.remove(&voter);
            return Some(shared);
        }
        (last.index <= shared.index).then_some(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::Entry;
    use openraft::EntryPayload;
    use openraft::entry::RaftEntry;

    fn id(term: u64, index: u64) -> LogId {
        LogId::new(Vote::new(term, 1).leader_id, index)
    }

    /// Returns whether a voter that responded like this in term 5 is known to have entry `index` in `term`.
    fn has(last_log: LogId, granted: bool, term: u64, index: u64) -> bool {
        let (logs, vote) = (VoterLogs::default(), Vote::new(5, 1));
        logs.record(2, &VoteRequest::new(vote, Some(id(4, 100))), &VoteResponse::new(vote, Some(last_log), granted));
        let entries = vec![Entry::new(id(4, index), EntryPayload::Blank)];
        let vote = Vote::new_committed(term, 1);
        logs.already_has(2, &AppendEntriesRequest { vote, prev_log_id: None, leader_commit: None, entries }).is_some()
    }

    #[test]
    fn only_a_proven_prefix_is_skipped() {
        assert!(has(id(4, 90), true, 5, 90));
        assert!(!has(id(4, 90), true, 5, 91));
        assert!(!has(id(3, 90), true, 5, 80), "the logs may have diverged");
        assert!(!has(id(4, 90), false, 5, 80), "another leader may have changed the log");
        assert!(!has(id(4, 90), true, 6, 80), "the vote was for an earlier term");
    }
}
