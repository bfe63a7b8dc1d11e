//! Linearizable reads. The leader confirms its leadership with a quorum and returns a log ID. A state applied up to
//! that ID contains every previously acknowledged write.
//!
//! A follower's request counts as its own confirmation. With three voters, that completes the quorum, and the read takes
//! a single round trip.

pub mod confirm_leadership;
pub mod freshness;

use crate::peer::ConnectionPurpose;
use crate::peer_monitor::Quorum;
use crate::raft::backoff::Backoff;
use crate::raft::node::{RaftNode, ReplicaStopped};
use crate::raft::types::{LogId, Vote};
use crate::read::confirm_leadership::Confirmations;
use crate::read::freshness::{Freshness, Moment};
use crate::{Unavailable, wire};
use openraft::LinearizerOption;
use openraft::errors::{LinearizableReadError, RaftError};
use quorumscale_state::{ReplicaId, State};
use quorumscale_util::boxed::{self, SpawnBoxed};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The read timeout.
const READ_TIMEOUT: Duration = Duration::from_secs(6);
/// The timeout for the leader to confirm its leadership and respond.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval between background reads. Even if a read takes two round trips of 300 ms, the newest proof stays less
/// than a second old.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// The read path.
pub struct Reader {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    confirmations: Confirmations,
    freshness: Freshness,
}

impl Reader {
    pub fn new(node: &Arc<RaftNode>, quorum: &Arc<Quorum>) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            confirmations: Confirmations::new(node),
            freshness: Freshness::default(),
        }
    }

    /// Returns a view that contains every write that was acknowledged before the call.
    pub async fn linearizable(self: &Arc<Self>) -> Result<Arc<State>, Unavailable> {
        if self.node.stopping().is_cancelled() {
            return Err(Unavailable::Stopping);
        }
        if self.quorum.is_removed() {
            return Err(Unavailable::Removed(self.node.id()));
        }
        self.node.feed().stall.check()?;
        let this = self.clone();
        let task = async move {
            tokio::select! {
                () = this.node.stopping().cancelled() => Err(Unavailable::Stopping),
                view = this.read() => view,
            }
        };
        self.node.runtime().spawn_boxed(task).await.unwrap_or(Err(Unavailable::Stopping))
    }

    /// Returns true if the view is known to contain every write that was acknowledged more than `max_age` ago.
    pub fn is_fresh(&self, max_age: Duration) -> bool {
        self.freshness.is_within(max_age)
    }

    /// Reads in the background while replicas are far apart, so that checking a credential costs no round trip.
    pub async fn stay_fresh(self: Arc<Self>) {
        loop {
            let period = if self.node.timing().is_distant { REFRESH_INTERVAL } else { 4 * REFRESH_INTERVAL };
            self.node.metronome().tick(period).await;
            if self.node.timing().is_distant && self.quorum.is_available() {
                let this = self.clone();
                // Each read has a timeout, which limits how many overlap.
                boxed::spawn(async move { this.linearizable().await.map(drop) });
            }
        }
    }

    async fn read(&self) -> Result<Arc<State>, Unavailable> {
        let (started_at, started) = (Instant::now(), Moment::now());
        let deadline = started_at + READ_TIMEOUT;
        let mut backoff = Backoff::new();
        loop {
            let known = self.node.leader();
            let position = match known.filter(|_| !self.quorum.is_lost()) {
                None => None,
                Some(leader) if leader == self.node.id() => {
                    let position =
                        self.read_position_here(None).await.map_err(|ReplicaStopped| Unavailable::Stopping)?;
                    position.ok()
                }
                Some(leader) => self.read_position_at(leader).await,
            };
            if let Some(position) = position {
                self.applied_up_to(position, deadline).await.map_err(|()| Unavailable::Behind(self.node.id()))?;
                self.freshness.record(started);
                return Ok(self.node.feed().view());
            }
            if self.quorum.should_give_up(started_at) || Instant::now() >= deadline {
                return Err(Unavailable::NoQuorum);
            }
            self.node.pause_before_retry(&mut backoff, known).await;
        }
    }

    /// Returns the log ID to wait for if this replica is the leader, and the current leader otherwise. `witness` is the
    /// reading follower, with its vote after the read began.
    pub async fn read_position_here(
        &self,
        witness: Option<(ReplicaId, Vote)>,
    ) -> Result<Result<LogId, Option<ReplicaId>>, ReplicaStopped> {
        // Confirmations would work as heartbeats, and keep the followers from electing another leader.
        if self.node.has_lease_expired() {
            return Ok(Err(None));
        }
        let read = async {
            // This only provides the log ID. openraft's lease is not trusted as a confirmation.
            let id = match self.node.raft().get_read_linearizer(LinearizerOption::new(None, true)).await {
                Ok(linearizer) => *linearizer.read_log_id().log_id(),
                Err(RaftError::Fatal(_)) => return Err(ReplicaStopped),
                Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(to))) => {
                    return Ok(Err(to.leader_id.map(ReplicaId)));
                }
                Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => return Ok(Err(None)),
            };
            // The ID always belongs to an entry from the leader's current term.
            let vote = Vote::new_committed(id.leader_id.term, id.leader_id.node_id);
            let witness = witness.filter(|(_, theirs)| theirs.leader_id() == vote.leader_id()).map(|(id, _)| id);
            Ok(if self.confirmations.confirm_leadership(vote, witness).await { Ok(id) } else { Err(None) })
        };
        tokio::time::timeout(ATTEMPT_TIMEOUT, read).await.unwrap_or(Ok(Err(None)))
    }

    async fn read_position_at(&self, leader: ReplicaId) -> Option<LogId> {
        let address = self.node.address(leader)?;
        let vote = self.node.current_vote().await.ok()?;
        let request = wire::ReadIndexRequest { vote: Some((&vote).into()) };
        let mut client = self.node.links().client(leader, &address, ConnectionPurpose::Calls);
        let call = tokio::time::timeout(self.node.timing().allow(ATTEMPT_TIMEOUT, 2), client.read_index(request));
        let response = tokio::select! {
            response = call => response.ok()?.ok()?.into_inner(),
            () = self.node.replaced(leader) => return None,
        };
        wire::from_wire(response.log_id.as_ref())
    }

    async fn applied_up_to(&self, id: LogId, deadline: Instant) -> Result<(), ()> {
        // An earlier leader may have had another entry at the same index. Raft reports an entry as applied once the
        // view contains it.
        let (mut applied, id) = (self.node.raft().watch_apply_progress(), Some(id));
        tokio::time::timeout_at(deadline, applied.wait_until_ge(&id)).await.map_err(drop)?.map(drop).map_err(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{TestReplicas, create};

    #[tokio::test(flavor = "multi_thread")]
    async fn read_waits_for_matching_log_id() {
        let mut replicas = TestReplicas::new(1, 1);
        replicas.start_all(&[1]).await;
        create(replicas.at(1), "alice").await;
        let replica = replicas.replica(1).clone();
        let applied = wire::LogId::from(&replica.node.metrics().last_applied.unwrap());
        let is_applied = async |position| {
            let deadline = Instant::now() + Duration::from_millis(200);
            replica.reader.applied_up_to(position, deadline).await.is_ok()
        };

        assert!(is_applied((&applied).into()).await);
        let later = wire::LogId { term: applied.term + 1, ..applied };
        assert!(!is_applied((&later).into()).await);
        drop(replica);
        replicas.stop_all().await;
    }
}
