//! Detects that the log has stopped moving although heartbeats still work.
//!
//! Heartbeats are small and need no disk, so they survive an MTU black hole and a sync that never returns. This module
//! compares log positions instead. It only uses fields that the previous release reports too.
//!
//! | Finding | Response |
//! |---|---|
//! | The leader has applied entries that this replica fails to sync or apply | This replica hands its clients over |
//! | The leader has entries that no majority stores | Health checks fail, but streams stay open, because they are current |
//!
//! A fault that affects all replicas, such as a slow command, also holds the leader back, so no clients move.

use super::progress::{STALL, Standstill, position};
use crate::Concern;
use crate::peer_monitor::Quorum;
use crate::raft::node::RaftNode;
use crate::raft::types::Metrics;
use crate::status::notes::Notes;
use crate::wire::StatusResponse;
use std::time::{Duration, Instant};

/// How outdated a replica's state may be while it still makes progress, as on a slow link.
const MAX_AGE: Duration = Duration::from_secs(30);

const BEHIND: &str = "it fails to store or apply the leader's log: check its disk, and that full-size packets from the \
                      leader reach its peer port (MTU). Its clients use the other replicas until it has caught up";
const WRITES_STALLED: &str = "writes time out, because fewer than a majority of the replicas can store them: start any \
                              replica that is down, and check the disks and the links between the replicas (MTU)";

/// The conclusions from the leader's recent statuses.
#[derive(Default)]
pub struct Backlog {
    term: u64,
    own: Standstill,
    commits: Standstill,
    /// An entry that this replica still lacks, and when the leader reported it.
    awaited: Option<(Option<u64>, Instant)>,
    is_behind: bool,
    are_writes_stalled: bool,
}

impl Backlog {
    /// Compares this follower with its leader.
    pub fn follow(&mut self, node: &RaftNode, leader: &StatusResponse) {
        let (now, patience) = (Instant::now(), patience(node));
        self.enter_term(leader.term);
        let applied = node.metrics().last_applied.map(|id| id.index);
        self.compare(position(node.id().0, applied, leader), leader.applied, now, patience);
        let last = leader.last_log.as_ref().map(|id| id.index);
        self.are_writes_stalled = self.commits.update(leader.committed, last, now) >= patience;
    }

    /// Checks that this leader commits its entries.
    pub fn lead(&mut self, node: &RaftNode, metrics: &Metrics) {
        self.enter_term(metrics.current_term);
        self.is_behind = false;
        let committed = metrics.local_committed.map(|id| id.index);
        self.are_writes_stalled =
            self.commits.update(committed, metrics.last_log_index, Instant::now()) >= patience(node);
    }

    /// Reports the findings, unless a lost quorum or a snapshot transfer already explains them.
    pub fn publish(&self, quorum: &Quorum, notes: &Notes, lacks_disks: bool) {
        quorum.set_behind(self.is_behind);
        let is_unexplained = quorum.is_behind() && notes.get(Concern::SnapshotTransfer).is_none();
        if notes.set(Concern::Behind, is_unexplained.then(|| BEHIND.into())) && is_unexplained {
            tracing::warn!("this replica is not serving clients, because {BEHIND}");
        }
        let is_stalled = (self.are_writes_stalled || lacks_disks) && !quorum.is_lost();
        if notes.set(Concern::WritesStalled, is_stalled.then(|| WRITES_STALLED.into())) && is_stalled {
            tracing::warn!("{WRITES_STALLED}");
        }
    }

    /// Restarts the timers, because nothing is replicated during an election.
    fn enter_term(&mut self, term: u64) {
        if self.term != term {
            *self = Self { term, is_behind: self.is_behind, ..Self::default() };
        }
    }

    fn compare(&mut self, own: Option<u64>, leader: Option<u64>, now: Instant, patience: Duration) {
        match self.awaited {
            Some((entry, since)) if own < entry => self.is_behind |= now - since >= MAX_AGE,
            reached => {
                // Clients return only once the replica keeps up, and not at its first step forward.
                let keeps_up = own >= leader || reached.is_some_and(|(_, since)| now - since < patience);
                self.is_behind &= !keeps_up;
                self.awaited = (own < leader).then_some((leader, now));
            }
        }
        self.is_behind |= self.own.update(own, leader, now) >= patience;
    }
}

/// Returns how long a position may stay unchanged. The leader records acknowledgments with its heartbeats.
fn patience(node: &RaftNode) -> Duration {
    let timing = node.timing();
    timing.allow(STALL, 4) + timing.heartbeat_interval
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the seconds at which a follower is behind, given its position and the leader's at each second.
    fn behind_at(positions: impl Fn(u64) -> (u64, u64)) -> Vec<u64> {
        let (mut backlog, start) = (Backlog::default(), Instant::now());
        let is_behind = |second: &u64| {
            let (own, leader) = positions(*second);
            backlog.compare(Some(own), Some(leader), start + Duration::from_secs(*second), STALL);
            backlog.is_behind
        };
        (0..100).filter(is_behind).collect()
    }

    #[test]
    fn idle_busy_and_slow_followers_keep_their_clients() {
        assert!(behind_at(|_| (7, 7)).is_empty());
        assert!(behind_at(|second| (1000 * second, 1000 * (second + 10))).is_empty());
        assert!(behind_at(|second| (second - second % 5, second + 1)).is_empty(), "each pause is below the limit");
    }

    #[test]
    fn stuck_follower_steps_back_until_it_has_caught_up() {
        let own = |second| match second {
            ..10 => 1,
            10..20 => 2,
            _ => 3,
        };
        assert_eq!(behind_at(|second| (own(second), 3)), (5..20).collect::<Vec<_>>());
    }

    #[test]
    fn slow_progress_does_not_keep_old_state_in_service() {
        assert_eq!(behind_at(|second| (second, 1000)), (30..100).collect::<Vec<_>>());
    }
}
