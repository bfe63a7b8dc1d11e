//! Writes commands through the log, on whichever replica leads, and applies each at most once.

pub mod compat;
pub mod forward;
pub mod optimistic;
pub mod request_context;

use crate::meters::METERS;
use crate::peer_monitor;
use crate::raft::types::{LoggedProposal, Raft, TypeConfig};
use crate::replica::{Replica, ReplicaStopped};
use crate::wire;
use crate::{RequestContext, Unavailable, WriteError};
use futures::StreamExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::ClientWriteError;
use openraft::raft::WriteResult;
use quorumscale_state::{Command, Done, Outcome, Proposal, ReplicaId, RequestId, Time};
use quorumscale_util::batcher::{BatchLimits, Batcher};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::Instant;

/// How many writes one replica has in progress at a time; further ones wait. This limits how many
/// outcomes the state has to remember for this replica.
pub const IN_FLIGHT: usize = 4096;
/// How long a write is tried before the caller gets an error that its outcome is unknown.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout of one attempt. After that, the leader may be down, and the write is tried again.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a write is retried while the leader refuses writes: in this time, leadership may move
/// to another replica.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The largest proposal in bytes. A log entry that is too large for a message between peers would
/// stop replication permanently.
pub const PROPOSAL_LIMIT: usize = 32 << 20;

/// Limits for the batches of writes that a leader appends to its log. One batch is in flight at a
/// time, and the next has everything that arrives in the meantime. So the busier the leader is, the
/// more writes share one disk sync. When many batches follow each other, the next one waits for
/// more writes, because a batch costs all replicas together as much as two registrations. Between
/// regions, batches are pipelined.
pub const BATCHES: BatchLimits = BatchLimits {
    in_flight: 1,
    items: 256,
    delay_per_item: Duration::from_millis(1),
    max_delay: Duration::from_millis(20),
};

/// Batches the commands that a leader appends to its log.
pub type ProposalBatcher = Batcher<LoggedProposal, Result<WriteResult<TypeConfig>, ReplicaStopped>>;

/// The outcome of one attempt.
pub enum WriteAttempt {
    Answer {
        index: u64,
        outcome: Outcome,
    },
    /// Nothing was written, because another replica leads, or none.
    NotLeader(Option<ReplicaId>),
    /// Nothing was written, because the leader refuses writes for this reason.
    Refused(String),
    /// The command may have been written, or may still be. Only a retry with the same request id is
    /// safe.
    InDoubt,
    /// Nothing was written, because some member's release does not know the command.
    Unknown(wire::Mixed),
}

impl Replica {
    /// Applies a command. The write continues if the caller is cancelled.
    pub async fn write(self: &Arc<Self>, asked: RequestContext, command: Command) -> Result<Done, WriteError> {
        let replica = self.clone();
        let task = async move {
            tokio::select! {
                () = replica.stopping.cancelled() => Err(Unavailable::Stopping.into()),
                done = replica.write_now(asked, command) => done,
            }
        };
        if self.stopping.is_cancelled() {
            return Err(Unavailable::Stopping.into());
        }
        // On the caller's runtime, so that Raft's threads are woken once for a batch, and not for each write.
        let runtime = Handle::try_current().unwrap_or_else(|_| self.handle.clone());
        runtime.spawn(task).await.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn write_now(&self, asked: RequestContext, command: Command) -> Result<Done, WriteError> {
        let _measured = METERS.write();
        let begun = Instant::now();
        let deadline = begun + WRITE_TIMEOUT;
        let permit = tokio::time::timeout_at(deadline, self.in_flight.acquire()).await;
        let Ok(Ok(_permit)) = permit else {
            let lost = self.peers.quorum.is_lost();
            return Err(if lost { Unavailable::NoQuorum } else { timed_out() }.into());
        };
        if self.peers.quorum.is_removed() {
            return Err(Unavailable::Removed(self.id).into());
        }
        self.check_known(&command)?;
        let request = self.requests.begin();
        // The leader sets the time, the deadline and the final format.
        let RequestContext { idempotency_key, origin } = asked;
        let (time, format) = (Time::default(), Proposal::format_of(&command, origin.as_ref()));
        let proposal = Proposal { format, request: request.id, deadline: time, time, idempotency_key, origin, command };
        let bytes = encode(&proposal);
        if bytes.len() > PROPOSAL_LIMIT {
            return Err(Unavailable::TooLarge(bytes.len()).into());
        }
        self.settle(&proposal, &bytes, begun).await
    }

    /// Retries a proposal until it has an outcome, or until further attempts are pointless.
    async fn settle(&self, proposal: &Proposal, bytes: &[u8], begun: Instant) -> Result<Done, WriteError> {
        let deadline = begun + WRITE_TIMEOUT;
        let mut in_doubt = false;
        let mut hint = None;
        let mut backoff = Backoff::new();
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(if in_doubt { timed_out() } else { Unavailable::NoQuorum }.into());
            }
            // Without a quorum, the proposal is not sent to the last leader: it might never answer,
            // and the outcome would be unknown for a write that can be refused now.
            let known = self.leader();
            let leader = hint.take().or(known).filter(|_| !self.peers.quorum.is_lost());
            let attempt = match leader {
                None => WriteAttempt::NotLeader(None),
                Some(leader) if leader == self.id => {
                    self.propose_here(proposal.clone(), left).await.map_err(|ReplicaStopped| Unavailable::Stopping)?
                }
                Some(leader) => self.forward(leader, bytes, left).await,
            };
            match attempt {
                WriteAttempt::Answer { index, outcome } => {
                    self.applied_here(index, deadline).await.map_err(|()| timed_out())?;
                    return Ok(outcome?);
                }
                WriteAttempt::NotLeader(other) => hint = other.filter(|other| *other != self.id),
                // Leadership may be about to move to another replica, which would accept the write.
                WriteAttempt::Refused(reason) if !in_doubt && begun.elapsed() >= REFUSAL_TIMEOUT => {
                    return Err(Unavailable::Refused(reason).into());
                }
                WriteAttempt::Refused(_) => {}
                WriteAttempt::InDoubt => in_doubt = true,
                // An earlier attempt may have been written, and only the outcome of a retry would
                // show that.
                WriteAttempt::Unknown(_) if in_doubt => {}
                WriteAttempt::Unknown(mixed) => return Err(Unavailable::from(mixed).into()),
            }
            if !in_doubt && self.peers.quorum.should_give_up(begun) {
                return Err(Unavailable::NoQuorum.into());
            }
            self.pause_before_retry(&mut backoff, known).await;
        }
    }

    /// Waits before the next attempt, but only until there is a leader other than `tried`.
    pub async fn pause_before_retry(&self, backoff: &mut Backoff, tried: Option<ReplicaId>) {
        let mut changes = self.raft.server_metrics();
        let new_leader = async {
            while self.leader().is_none_or(|leader| Some(leader) == tried) {
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        tokio::select! {
            () = backoff.pause() => {}
            () = new_leader => {}
        }
    }

    /// Makes one attempt, if this replica leads. `time_limit` is the rest of the request's time.
    pub async fn propose_here(
        &self,
        mut proposal: Proposal,
        time_limit: Duration,
    ) -> Result<WriteAttempt, ReplicaStopped> {
        if let Some(reason) = self.refusal(&proposal.command) {
            return Ok(self.refused_here(reason));
        }
        if let Err(Unavailable::Mixed { replica, release, command }) = self.check_known(&proposal.command) {
            return Ok(WriteAttempt::Unknown(wire::Mixed { replica: replica.0, release, command }));
        }
        // A write that no quorum receives would have an unknown outcome.
        if self.has_lease_expired() {
            return Ok(WriteAttempt::NotLeader(None));
        }
        self.settle_format(&mut proposal);
        proposal.time = self.stamp();
        proposal.deadline = proposal.time + time_limit;
        let logged = LoggedProposal(encode(&proposal).into());
        let bytes = logged.0.len();
        // Proposals that arrive while a batch is written to the disks form the next batch.
        let raft = self.raft.clone();
        self.writes.set_pipelined(self.timing().is_distant);
        let write = self.writes.add(&self.handle, logged, bytes, move |batch| write_raft(raft.clone(), batch));
        let error = match tokio::time::timeout(time_limit.min(ATTEMPT_TIMEOUT), write).await {
            Err(_) | Ok(None) => return Ok(WriteAttempt::InDoubt),
            Ok(Some(Err(ReplicaStopped))) => return Err(ReplicaStopped),
            Ok(Some(Ok(Ok(response)))) => {
                let index = response.log_id.index;
                let outcome = response.response.0.expect("a command's entry has a command's answer");
                return Ok(WriteAttempt::Answer { index, outcome });
            }
            Ok(Some(Ok(Err(error)))) => error,
        };
        match error {
            ClientWriteError::ForwardToLeader(to) => {
                Ok(WriteAttempt::NotLeader(to.leader_id.map(ReplicaId).filter(|leader| *leader != self.id)))
            }
            // The entry was in this replica's log and was truncated. It may be in another replica's
            // log.
            _ => Ok(WriteAttempt::InDoubt),
        }
    }

    /// Returns a refusal, if this replica leads. Only the leader may refuse a write.
    fn refused_here(&self, reason: String) -> WriteAttempt {
        match self.leader() {
            Some(leader) if leader == self.id => WriteAttempt::Refused(reason),
            other => WriteAttempt::NotLeader(other),
        }
    }

    /// Returns when this replica learns of a new leader other than `leader`.
    pub async fn replaced(&self, leader: ReplicaId) {
        let before = self.leader();
        let mut changes = self.raft.server_metrics();
        loop {
            let now = self.leader();
            if now.is_some_and(|now| now != leader) && now != before {
                return;
            }
            if changes.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Waits until this replica has applied the log up to `index`.
    pub async fn applied_here(&self, index: u64, deadline: Instant) -> Result<(), ()> {
        let mut applied = self.feed.applied();
        let wait = applied.wait_for(|applied| *applied >= index);
        match tokio::time::timeout_at(deadline, wait).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(()),
        }
    }
}

/// Appends a batch to the log, in this order.
async fn write_raft(raft: Raft, batch: Vec<LoggedProposal>) -> Vec<Result<WriteResult<TypeConfig>, ReplicaStopped>> {
    let count = batch.len();
    let answers = async {
        match raft.client_write_many(batch).await {
            Ok(answers) => answers.map(|answer| answer.map_err(|_| ReplicaStopped)).collect().await,
            Err(_) => (0..count).map(|_| Err(ReplicaStopped)).collect(),
        }
    };
    // After this timeout, no caller waits for these answers, and the next batch must not wait for
    // them.
    tokio::time::timeout(ATTEMPT_TIMEOUT, answers).await.unwrap_or_default()
}

fn timed_out() -> Unavailable {
    Unavailable::Timeout(WRITE_TIMEOUT.as_secs())
}

fn encode(proposal: &Proposal) -> Vec<u8> {
    serde_json::to_vec(proposal).expect("a proposal has only what JSON can express")
}

impl From<WriteAttempt> for wire::ForwardResponse {
    fn from(attempt: WriteAttempt) -> Self {
        use wire::forward_response::{Answer, InDoubt, Result};
        let result = match attempt {
            WriteAttempt::Answer { index, outcome } => {
                let outcome = serde_json::to_vec(&outcome).expect("an outcome has only what JSON can express");
                Result::Answer(Answer { index, outcome })
            }
            WriteAttempt::NotLeader(leader) => Result::NotLeader(wire::NotLeader::new(leader)),
            WriteAttempt::Refused(reason) => Result::Refused(reason),
            WriteAttempt::InDoubt => Result::InDoubt(InDoubt {}),
            WriteAttempt::Unknown(mixed) => Result::Unknown(mixed),
        };
        Self { result: Some(result) }
    }
}

impl TryFrom<wire::ForwardResponse> for WriteAttempt {
    type Error = serde_json::Error;
    fn try_from(response: wire::ForwardResponse) -> Result<Self, serde_json::Error> {
        use wire::forward_response::Result;
        Ok(match response.result {
            Some(Result::Answer(answer)) => {
                WriteAttempt::Answer { index: answer.index, outcome: serde_json::from_slice(&answer.outcome)? }
            }
            Some(Result::NotLeader(other)) => WriteAttempt::NotLeader(other.hint()),
            Some(Result::Refused(reason)) => WriteAttempt::Refused(reason),
            Some(Result::Unknown(mixed)) => WriteAttempt::Unknown(mixed),
            Some(Result::InDoubt(_)) | None => WriteAttempt::InDoubt,
        })
    }
}

impl From<wire::Mixed> for Unavailable {
    fn from(mixed: wire::Mixed) -> Self {
        Self::Mixed { replica: ReplicaId(mixed.replica), release: mixed.release, command: mixed.command }
    }
}

/// Assigns ids to the requests of this process, and tracks which of them are in progress.
pub struct RequestIds {
    incarnation: u64,
    open: Mutex<OpenRequests>,
}

struct OpenRequests {
    last: u64,
    sequences: BTreeSet<u64>,
}

/// A request in progress. It is dropped when its caller has the answer.
pub struct RequestGuard<'a> {
    pub id: RequestId,
    requests: &'a RequestIds,
}

impl RequestIds {
    pub fn new(incarnation: u64) -> Self {
        Self { incarnation, open: Mutex::new(OpenRequests { last: 0, sequences: BTreeSet::new() }) }
    }

    /// Assigns an id to a new request. All requests before the oldest one in progress count as
    /// acknowledged.
    pub fn begin(&self) -> RequestGuard<'_> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.last += 1;
        let sequence = open.last;
        open.sequences.insert(sequence);
        let acknowledged = open.sequences.first().map_or(0, |first| first - 1);
        RequestGuard { id: RequestId { incarnation: self.incarnation, sequence, acknowledged }, requests: self }
    }
}

impl Drop for RequestGuard<'_> {
    fn drop(&mut self) {
        let mut open = self.requests.open.lock().unwrap_or_else(PoisonError::into_inner);
        open.sequences.remove(&self.id.sequence);
    }
}

/// Increasing pauses of random length between attempts, so that many writes that wait for a new
/// leader are not retried all at once.
pub struct Backoff(Duration);

impl Backoff {
    const FIRST: Duration = Duration::from_millis(5);
    const LONGEST: Duration = Duration::from_millis(200);

    pub fn new() -> Self {
        const { assert!(Self::LONGEST.as_millis() * 10 < peer_monitor::TIMEOUT.as_millis()) };
        Self(Self::FIRST)
    }

    pub async fn pause(&mut self) {
        tokio::time::sleep(self.0.mul_f64(rand::random_range(0.5..1.0))).await;
        self.0 = (self.0 * 2).min(Self::LONGEST);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_acknowledged_when_all_before_it_have_their_answers() {
        let requests = RequestIds::new(7);
        let first = requests.begin();
        let second = requests.begin();
        assert_eq!((first.id.sequence, first.id.acknowledged), (1, 0));
        drop(second);
        assert_eq!(requests.begin().id.acknowledged, 0, "the first has no answer yet");
        drop(first);
        let fourth = requests.begin();
        assert_eq!((fourth.id.sequence, fourth.id.acknowledged), (4, 3));
    }
}
