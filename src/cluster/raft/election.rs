//! Sends heartbeats, starts elections, and protects a live leader from votes, all with the current [`Timing`].
//!
//! openraft fixes its timeouts at startup, and also uses them as deadlines: a heartbeat must be
//! acknowledged within the heartbeat interval, and a vote within the election timeout. Values for a LAN therefore
//! fail between regions. So openraft gets values that are long enough for any distance, and this module acts before
//! they expire. openraft still counts the votes.

use crate::peer_monitor::Quorum;
use crate::raft::election_history::ElectionHistory;
use crate::raft::node::{RaftNode, ReplicaStopped};
use crate::raft::rollback::RollbackGuard;
use crate::raft::timing::Timing;
use crate::raft::types::{LogId, TypeConfig, Vote};
use crate::wire::TransferResult;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::{Instant as _, ServerState};
use quorumscale_state::ReplicaId;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, sleep_until};
use tokio_util::sync::CancellationToken;

/// No replica has this ID.
const NO_REPLICA: u64 = 0;

/// This replica's part in elections at one moment.
struct VoterState {
    vote: Vote,
    last_log: Option<LogId>,
    leads: bool,
    is_only_voter: bool,
    /// The time since this replica last voted or received a message from its leader. For a leader, the time since a
    /// quorum acknowledged it.
    silence: Duration,
}

impl VoterState {
    fn has_live_leader(&self, timing: &Timing) -> bool {
        let lease = if self.leads { timing.leader_lease } else { timing.follower_lease };
        self.vote.is_committed() && self.silence < lease
    }

    fn response(&self, granted: bool) -> VoteResponse<TypeConfig> {
        VoteResponse::new(self.vote, self.last_log, granted)
    }
}

/// This replica's part in elections.
pub struct Elections {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    history: Arc<ElectionHistory>,
    /// Canceled when this replica should no longer become the leader.
    rollback: Arc<RollbackGuard>,
    leaving: CancellationToken,
}

impl Elections {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        history: &Arc<ElectionHistory>,
        rollback: &Arc<RollbackGuard>,
        leaving: &CancellationToken,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            history: history.clone(),
            rollback: rollback.clone(),
            leaving: leaving.clone(),
        }
    }

    /// Sends heartbeats while this replica is the leader.
    pub async fn send_heartbeats(self: Arc<Self>) {
        let mut leadership = self.node.leadership();
        while leadership.wait_for(|leads| *leads).await.is_ok() {
            let timing = self.node.timing();
            let next = self.node.metronome().next(timing.heartbeat_interval);
            if self.node.is_leader() {
                self.node.links().acknowledged.record_progress(&self.node.raft().metrics().borrow_watched());
                let Ok(state) = self.voter_state().await else { return };
                if timing.sends_heartbeats(state.silence) && self.node.raft().trigger().heartbeat().await.is_err() {
                    return;
                }
            }
            sleep_until(next).await;
        }
    }

    /// Requests votes whenever the leader has been silent for too long.
    pub async fn run_election_timer(self: Arc<Self>) {
        let random_delay = || rand::random_range(self.node.timing().election_delay);
        let mut delay = random_delay();
        while let Ok(state) = self.voter_state().await {
            let timing = self.node.timing();
            let wait = if state.vote.is_committed() { timing.follower_lease } else { timing.election_duration() };
            // A witness lets the others go first, but still campaigns, because it may have the newest log.
            let deferral = if self.node.options().is_witness { timing.election_delay.end } else { Duration::ZERO };
            let left = (wait + delay + deferral).saturating_sub(state.silence);
            // A replica that is stopping would be a leader for only a moment. openraft elects a single voter.
            let is_excluded = self.quorum.is_removed() || !self.rollback.may_vote_for(self.node.id(), state.last_log);
            if state.leads || state.is_only_voter || self.leaving.is_cancelled() || is_excluded {
                sleep(delay).await;
            } else if left.is_zero() {
                self.campaign(state.vote).await;
                delay = random_delay();
                sleep(delay).await;
            } else {
                sleep(left.min(delay)).await;
            }
        }
    }

    /// Starts a pre-vote, which leads to an election if a quorum has lost the leader. Does nothing on a learner.
    async fn campaign(&self, vote: Vote) {
        // Both calls only fail if Raft has stopped. The first one ends openraft's own lease, which would block the second.
        let _ = self.node.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, NO_REPLICA, None)).await;
        let _ = self.node.raft().trigger().elect(true).await;
    }

    /// Reports whether this replica would grant a vote, without changing anything.
    pub async fn pre_vote(&self, request: VoteRequest<TypeConfig>) -> Result<VoteResponse<TypeConfig>, ReplicaStopped> {
        let state = self.voter_state().await?;
        let is_electable =
            request.last_log_id >= state.last_log && request.vote >= state.vote && self.may_grant(&request);
        Ok(state.response(is_electable && !state.has_live_leader(&self.node.timing())))
    }

    /// Handles a candidate's request for a vote.
    pub async fn vote(&self, request: VoteRequest<TypeConfig>) -> Result<VoteResponse<TypeConfig>, ReplicaStopped> {
        if !self.may_grant(&request) {
            return Ok(self.voter_state().await?.response(false));
        }
        let state = self.voter_state().await?;
        // A delayed transfer must not unseat a later leader.
        let is_ordered = |from: Vote| from == request.vote || from.leader_id() >= state.vote.leader_id();
        if request.leadership_transfer_from.is_some_and(is_ordered) {
            self.history.record_transfer(request.vote.leader_id().term);
        } else if state.has_live_leader(&self.node.timing()) {
            return Ok(state.response(false));
        }
        // This field's only effect is that openraft skips the check of its own lease.
        self.node
            .raft()
            .vote(VoteRequest { leadership_transfer_from: Some(state.vote), ..request })
            .await
            .map_err(|_| ReplicaStopped)
    }

    fn may_grant(&self, request: &VoteRequest<TypeConfig>) -> bool {
        self.rollback.may_vote_for(ReplicaId(request.vote.leader_id().node_id), request.last_log_id)
    }

    /// Reads the state from Raft itself, because its metrics can lag behind.
    async fn voter_state(&self) -> Result<VoterState, ReplicaStopped> {
        let id = self.node.id().0;
        let state = self.node.raft().with_raft_state(move |state| VoterState {
            vote: *state.vote_ref(),
            last_log: state.log_ids.last().copied(),
            leads: state.server_state == ServerState::Leader,
            is_only_voter: state.membership_state.effective().membership().voter_ids().eq([id]),
            silence: state.vote_last_modified().map_or(Duration::MAX, |at| at.elapsed()),
        });
        let state = state.await.map_err(|_| ReplicaStopped)?;
        let silence = self.node.quorum_silence().filter(|_| state.leads).unwrap_or(state.silence);
        Ok(VoterState { silence, ..state })
    }

    /// Handles a leader's announcement that it transfers leadership.
    pub async fn accept_transfer(
        &self,
        request: TransferLeaderRequest<TypeConfig>,
    ) -> Result<TransferResult, ReplicaStopped> {
        self.history.record_transfer(request.from_leader().leader_id().term.saturating_add(1));
        self.node.raft().handle_transfer_leader(request).await.map_err(|_| ReplicaStopped)
    }
}
