//! Writes commands to the log through the current leader, and applies each at most once.
//!
//! # The write path
//!
//! 1. An edge (a request handler) parses a request into a command and calls `Cluster::submit`. This is the only way to
//!    change replicated state.
//! 2. The replica gives the command a deadline and an ID, which consists of a random number that identifies the process
//!    and a sequence number. A follower forwards the command to the leader.
//! 3. The leader adds a timestamp and appends the command to the log. The command is committed when a majority of the
//!    replicas have written it to disk. Many commands share one disk sync.
//! 4. Every replica applies the command to its `State`, gets the same `Outcome`, writes the records and the applied
//!    index in one batch, and publishes the new view.
//! 5. The replica that received the request responds after it has applied the command itself, so callers read their own
//!    writes.
//!
//! If a response is lost, the replica retries with the same ID. The state keeps each outcome until that replica
//! acknowledges it, so no command is applied twice.
//!
//! A caller that may retry through another replica sends an `Idempotency-Key`. The state keeps the outcomes of the last
//! 10,000 such requests for a day, together with the responses that the API stores for them
//! (`src/features/admin/retries.rs`). Refusals are not stored, so an earlier, unanswered attempt may still take effect
//! after a retry was refused.

pub mod attempt;
mod caller;
pub mod context;
mod forward;
pub mod optimistic;
pub mod release_gate;
mod request_ids;

use crate::health::LocalHealth;
use crate::health::clock_skew::PeerClocks;
use crate::meters::METERS;
use crate::peer_monitor::Quorum;
use crate::raft::backoff::Backoff;
use crate::raft::node::{RaftNode, ReplicaStopped};
use crate::raft::types::{LoggedProposal, Raft, TypeConfig};
use crate::write::attempt::WriteAttempt;
use crate::write::forward::Forwarder;
use crate::write::release_gate::ReleaseGate;
use crate::write::request_ids::RequestIds;
use crate::{Unavailable, WriteContext, WriteError, wire};
use futures::StreamExt;
use futures::future::{BoxFuture, join_all};
use openraft::errors::ClientWriteError;
use openraft::raft::WriteResult;
pub use quorumscale_cluster_types::PROPOSAL_LIMIT;
use quorumscale_state::{Done, Envelope, PREVIOUS_FORMAT, Proposal, ReplicaId, Time};
use quorumscale_util::batcher::{BatchLimits, Batcher};
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::request_id::TraceId;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tracing::Instrument;

/// The maximum number of writes in flight per replica; further ones wait. This bounds the outcomes that the state must
/// remember for each replica.
pub const IN_FLIGHT: usize = 4096;
/// How long a write is retried before it fails with an unknown outcome.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout of one attempt. After it, the leader is presumed down and the write is retried.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a write is retried while the leader rejects writes, which gives leadership time to move.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest time that a forwarded command may wait at the leader.
const FORWARDED_TIMEOUT: Duration = Duration::from_secs(30);

/// Limits for the batches that a leader appends to its log. One batch is in flight at a time, and the next collects
/// everything that arrives in the meantime, so a busier leader shares each disk sync among more writes. Under sustained
/// load, the next batch waits for more writes, because a batch costs the cluster as much as two registrations. Between
/// regions, batches are pipelined.
const BATCHES: BatchLimits = BatchLimits {
    in_flight: 1,
    items: 256,
    delay_per_item: Duration::from_millis(1),
    max_delay: Duration::from_millis(20),
};

/// Batches the commands that a leader appends to its log.
type ProposalBatcher = Batcher<LoggedProposal, Result<WriteResult<TypeConfig>, ReplicaStopped>>;

/// The write path, which proposes commands locally on the leader and forwards them otherwise.
pub struct Writer {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    clocks: Arc<PeerClocks>,
    health: Arc<LocalHealth>,
    release_gate: Arc<ReleaseGate>,
    forwarder: Forwarder,
    requests: RequestIds,
    in_flight: Semaphore,
    batcher: ProposalBatcher,
    /// The latest time that was set on a recent proposal, and when.
    latest_stamp: Mutex<(Time, Instant)>,
}

impl Writer {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        clocks: &Arc<PeerClocks>,
        health: &Arc<LocalHealth>,
        release_gate: &Arc<ReleaseGate>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            clocks: clocks.clone(),
            health: health.clone(),
            release_gate: release_gate.clone(),
            forwarder: Forwarder::new(node),
            requests: RequestIds::new(node.incarnation()),
            in_flight: Semaphore::new(IN_FLIGHT),
            batcher: ProposalBatcher::new(BATCHES),
            latest_stamp: Mutex::new((Time::default(), Instant::now())),
        }
    }

    /// Applies a command. The write continues if the caller is canceled.
    pub fn write(
        self: &Arc<Self>,
        ctx: WriteContext,
        command: impl Into<Envelope>,
    ) -> BoxFuture<'_, Result<Done, WriteError>> {
        Box::pin(self.spawn(ctx, command.into()))
    }

    async fn spawn(self: &Arc<Self>, ctx: WriteContext, command: Envelope) -> Result<Done, WriteError> {
        // A spawned task does not inherit the trace ID.
        let (this, trace) = (self.clone(), TraceId::current());
        let task = async move {
            tokio::select! {
                () = this.node.stopping().cancelled() => Err(Unavailable::Stopping.into()),
                done = this.write_now(ctx, command, trace) => done,
            }
        };
        if self.node.stopping().is_cancelled() {
            return Err(Unavailable::Stopping.into());
        }
        // On the caller's runtime, so that Raft's threads are woken once for a batch, and not for each write.
        let runtime = Handle::try_current().unwrap_or_else(|_| self.node.runtime().clone());
        runtime.spawn_boxed(task).await.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn write_now(
        &self,
        ctx: WriteContext,
        command: Envelope,
        trace: Option<TraceId>,
    ) -> Result<Done, WriteError> {
        let _measured = METERS.write();
        let started_at = Instant::now();
        let deadline = started_at + WRITE_TIMEOUT;
        let permit = tokio::time::timeout_at(deadline, self.in_flight.acquire()).await;
        let Ok(Ok(_permit)) = permit else {
            let lost = self.quorum.is_lost();
            return Err(if lost { Unavailable::NoQuorum } else { timed_out() }.into());
        };
        if self.quorum.is_removed() {
            return Err(Unavailable::Removed(self.node.id()).into());
        }
        self.node.feed().stall.check()?;
        self.release_gate.check_known(&command.command)?;
        let request = self.requests.begin();
        // The leader sets the time, the deadline and the final format.
        let WriteContext { idempotency_key, origin } = ctx;
        let (time, format) = (Time::default(), PREVIOUS_FORMAT);
        let proposal =
            Proposal { format, request: request.id, deadline: time, time, idempotency_key, origin, envelope: command };
        let bytes = proposal.encode();
        if bytes.len() > PROPOSAL_LIMIT {
            return Err(Unavailable::TooLarge(bytes.len()).into());
        }
        self.settle(&proposal, &bytes, started_at, trace).await
    }

    /// Retries a proposal until it has an outcome, or until further attempts are pointless.
    async fn settle(
        &self,
        proposal: &Proposal,
        bytes: &[u8],
        started_at: Instant,
        trace: Option<TraceId>,
    ) -> Result<Done, WriteError> {
        let deadline = started_at + WRITE_TIMEOUT;
        let mut in_doubt = false;
        let mut hint = None;
        let mut backoff = Backoff::new();
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(if in_doubt { timed_out() } else { Unavailable::NoQuorum }.into());
            }
            // Without a quorum, don't send the proposal to the last leader. It might never respond, leaving the outcome
            // unknown for a write that can be rejected cleanly now.
            let known = self.node.leader();
            let leader = hint.take().or(known).filter(|_| !self.quorum.is_lost());
            let attempt = match leader {
                None => WriteAttempt::NotLeader(None),
                Some(leader) if leader == self.node.id() => {
                    self.propose_here(proposal.clone(), left).await.map_err(|ReplicaStopped| Unavailable::Stopping)?
                }
                Some(leader) => self.forwarder.forward(leader, bytes, left, trace).await,
            };
            match attempt {
                WriteAttempt::Applied { index, outcome } => {
                    self.node.applied_here(index, deadline).await.map_err(|()| timed_out())?;
                    return Ok(quorumscale_state::previous_release::typed_result(&proposal.envelope.command, outcome?));
                }
                WriteAttempt::NotLeader(other) => hint = other.filter(|other| *other != self.node.id()),
                // Leadership may be about to move to another replica, which would accept the write.
                WriteAttempt::Refused(reason) if !in_doubt && started_at.elapsed() >= REFUSAL_TIMEOUT => {
                    return Err(Unavailable::Refused(reason).into());
                }
                WriteAttempt::Refused(_) => {}
                WriteAttempt::InDoubt => in_doubt = true,
                // An earlier attempt may have been written, and only the outcome of a retry would
                // show that.
                WriteAttempt::Unknown(_) if in_doubt => {}
                WriteAttempt::Unknown(mixed) => return Err(Unavailable::from(mixed).into()),
            }
            if !in_doubt && self.quorum.should_give_up(started_at) {
                return Err(Unavailable::NoQuorum.into());
            }
            self.node.pause_before_retry(&mut backoff, known).await;
        }
    }

    /// Makes one attempt, if this replica is the leader. `time_limit` is the request's remaining time.
    pub async fn propose_here(
        &self,
        mut proposal: Proposal,
        time_limit: Duration,
    ) -> Result<WriteAttempt, ReplicaStopped> {
        if let Some(reason) = self.health.refusal(&proposal.envelope) {
            return Ok(self.refused_here(reason));
        }
        match self.release_gate.check_known(&proposal.envelope.command) {
            Ok(()) => {}
            Err(Unavailable::Mixed { replica, release, command }) => {
                return Ok(WriteAttempt::Unknown(wire::Mixed { replica: replica.0, release, command }));
            }
            Err(held) => return Ok(self.refused_here(held.to_string())),
        }
        // A write that no quorum receives would have an unknown outcome.
        if self.node.has_lease_expired() {
            return Ok(WriteAttempt::NotLeader(None));
        }
        proposal.format = self.release_gate.format_of(&proposal.envelope);
        // The state ignores a time that is behind its own. Using the state's time here would undo a clock correction
        // that is in flight.
        proposal.time = self.clocks.now();
        proposal.deadline = self.time_when_applied(proposal.time) + time_limit;
        let logged = LoggedProposal(proposal.encode().into());
        let bytes = logged.0.len();
        // Proposals that arrive while a batch is written to the disks form the next batch.
        let raft = self.node.raft().clone();
        self.batcher.set_pipelined(self.node.timing().is_distant);
        let write = self.batcher.add(self.node.runtime(), logged, bytes, move |batch| write_raft(raft.clone(), batch));
        let error = match tokio::time::timeout(time_limit.min(ATTEMPT_TIMEOUT), write).await {
            Err(_) | Ok(None) => return Ok(WriteAttempt::InDoubt),
            Ok(Some(Err(ReplicaStopped))) => return Err(ReplicaStopped),
            Ok(Some(Ok(Ok(response)))) => {
                let index = response.log_id.index;
                let outcome = response.response.0.expect("applying a command produces an outcome");
                return Ok(WriteAttempt::Applied { index, outcome });
            }
            Ok(Some(Ok(Err(error)))) => error,
        };
        match error {
            ClientWriteError::ForwardToLeader(to) => {
                Ok(WriteAttempt::NotLeader(to.leader_id.map(ReplicaId).filter(|leader| *leader != self.node.id())))
            }
            // The entry was in this replica's log and was truncated. It may be in another replica's
            // log.
            _ => Ok(WriteAttempt::InDoubt),
        }
    }

    /// Rejects a write if this replica is the leader. Only the leader may do so.
    fn refused_here(&self, reason: String) -> WriteAttempt {
        match self.node.leader() {
            Some(leader) if leader == self.node.id() => WriteAttempt::Refused(reason),
            other => WriteAttempt::NotLeader(other),
        }
    }

    /// Proposes the commands that a follower forwarded, all at once and in the follower's order.
    pub async fn forwarded(&self, requests: Vec<wire::ForwardRequest>) -> Vec<wire::ForwardResponse> {
        let attempts = requests.into_iter().map(|request| {
            let span = crate::peer::forwarded_span(request.trace_id);
            self.propose_forwarded(request).instrument(span)
        });
        join_all(attempts).await.into_iter().map(Into::into).collect()
    }

    async fn propose_forwarded(&self, request: wire::ForwardRequest) -> WriteAttempt {
        if request.trace_id != 0 {
            tracing::debug!(replica = self.node.id().0, "handling a forwarded write");
        }
        let time_limit = Duration::from_millis(request.timeout_ms).min(FORWARDED_TIMEOUT);
        let proposal = match Proposal::decode(&request.proposal) {
            Ok(proposal) => proposal,
            Err(error) => {
                tracing::warn!(%error, "rejected a command that this release does not support");
                return WriteAttempt::Refused(format!(
                    "the leader, replica {}, runs a release that does not support this change: upgrade it first",
                    self.node.id()
                ));
            }
        };
        // The command may have been written before Raft stopped.
        self.propose_here(proposal, time_limit).await.unwrap_or(WriteAttempt::InDoubt)
    }

    /// Returns cluster time. See [`Cluster::now`](crate::Cluster::now).
    pub fn now(&self) -> Time {
        self.clocks.now().max(self.node.feed().view().clock())
    }

    /// Returns the latest time that the state can have after a proposal with this stamp and those that are in flight.
    fn time_when_applied(&self, stamp: Time) -> Time {
        let mut latest = self.latest_stamp.lock().unwrap_or_else(PoisonError::into_inner);
        if stamp >= latest.0 || latest.1.elapsed() > FORWARDED_TIMEOUT {
            *latest = (stamp, Instant::now());
        }
        latest.0.max(self.node.feed().view().clock())
    }
}

/// Appends a batch to the log, in this order.
async fn write_raft(raft: Raft, batch: Vec<LoggedProposal>) -> Vec<Result<WriteResult<TypeConfig>, ReplicaStopped>> {
    let count = batch.len();
    let responses = async {
        match raft.client_write_many(batch, Default::default()).await {
            Ok(responses) => responses.map(|response| response.map_err(|_| ReplicaStopped)).collect().await,
            Err(_) => (0..count).map(|_| Err(ReplicaStopped)).collect(),
        }
    };
    // After this timeout, no caller is waiting for the results, and they must not hold up the next batch.
    tokio::time::timeout(ATTEMPT_TIMEOUT, responses).await.unwrap_or_default()
}

fn timed_out() -> Unavailable {
    Unavailable::Timeout(WRITE_TIMEOUT.as_secs())
}
