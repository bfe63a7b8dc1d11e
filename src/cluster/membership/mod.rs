//! Adds, promotes and removes replicas, and transfers leadership. Any replica accepts a request, and the leader carries
//! it out.

pub mod autopilot;
pub mod refusal;

use crate::fatal::FatalExit;
use crate::membership::refusal::Refusal;
use crate::peer::{ConnectProblem, ConnectionPurpose, never_sent};
use crate::peer_monitor::{Prober, Quorum};
use crate::raft::backoff::Backoff;
use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::raft::types::{Metrics, TypeConfig};
use crate::wire::{self, ErrorCode};
use crate::write::Writer;
use crate::write::release_gate::ReleaseGate;
use crate::{MembershipError, Unavailable, WriteContext};
use futures::future::BoxFuture;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, ServerState};
use quorumscale_state::{Command, ReplicaId};
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::request_id::TraceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a replica looks for the leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new replica may take to catch up before the command reports that it has not.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for asking another replica for its status.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for the leader to make a change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(75);
/// The timeout for a change to be committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a replica announces its new address until the others have it.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);
/// How many log entries a learner may be behind when it becomes a voter.
const PROMOTE_LAG: u64 = 1000;

/// A requested membership change.
#[derive(Clone, Debug)]
pub enum MembershipChange {
    Add(ReplicaId, String),
    Promote(ReplicaId),
    Remove(ReplicaId),
    Transfer(Option<ReplicaId>),
    /// Changes a member's peer address. The last field is the member's incarnation.
    Readdress(ReplicaId, String, u64),
}

/// The affected replica, a redirect to the current leader, or the reason for rejecting the change.
pub type MembershipOutcome<E = Refusal> = Result<Result<ReplicaId, Option<ReplicaId>>, E>;

/// Changes the membership, through the leader if that is another replica.
pub struct MembershipChanges {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    fatal: Arc<FatalExit>,
    writer: Arc<Writer>,
    prober: Arc<Prober>,
    handover: Arc<Handover>,
    release_gate: Arc<ReleaseGate>,
}

impl MembershipChanges {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        fatal: &Arc<FatalExit>,
        writer: &Arc<Writer>,
        prober: &Arc<Prober>,
        handover: &Arc<Handover>,
        release_gate: &Arc<ReleaseGate>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            fatal: fatal.clone(),
            writer: writer.clone(),
            prober: prober.clone(),
            handover: handover.clone(),
            release_gate: release_gate.clone(),
        }
    }

    /// Applies a change through the current leader.
    pub fn change(self: &Arc<Self>, change: MembershipChange) -> BoxFuture<'_, Result<ReplicaId, MembershipError>> {
        Box::pin(async move {
            if self.node.stopping().is_cancelled() {
                return Err(Unavailable::Stopping.into());
            }
            if self.node.options().stateful_set.is_some() && matches!(change, MembershipChange::Add(..)) {
                return Err(MembershipError::refused(Refusal::Automatic));
            }
            // A spawned task does not inherit the trace ID.
            let (this, trace) = (self.clone(), TraceId::current());
            let task = async move {
                tokio::select! {
                    () = this.node.stopping().cancelled() => Err(Unavailable::Stopping.into()),
                    changed = this.change_somewhere(change, trace) => changed,
                }
            };
            self.node.runtime().spawn_boxed(task).await.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
        })
    }

    async fn change_somewhere(
        &self,
        change: MembershipChange,
        trace: Option<TraceId>,
    ) -> Result<ReplicaId, MembershipError> {
        let mut started_at = Instant::now();
        let mut backoff = Backoff::new();
        while started_at.elapsed() < LEADER_TIMEOUT {
            if let Some(leader) = self.node.leader() {
                // A leader that removed itself would leave the cluster without a leader for a
                // while, so it first transfers leadership.
                let leaving = matches!(change, MembershipChange::Remove(id) if id == leader);
                if leaving && self.node.metrics().membership_config.membership().voter_ids().count() == 1 {
                    return Err(MembershipError::refused(Refusal::OnlyVoter { leader }));
                }
                let next_change = if leaving { MembershipChange::Transfer(None) } else { change.clone() };
                let changed = match leader == self.node.id() {
                    true => self.change_here(next_change).await,
                    false => self.change_at(leader, next_change, trace).await,
                };
                match changed.map_err(MembershipError::refused)? {
                    Ok(id) if !leaving => return Ok(id),
                    // Waiting for a learner under the previous leader doesn't count as time without one.
                    Err(_) if matches!(change, MembershipChange::Add { .. }) && self.node.leader() != Some(leader) => {
                        started_at = Instant::now()
                    }
                    Ok(_) | Err(_) => {}
                }
            }
            if self.quorum.should_give_up(started_at) {
                break;
            }
            backoff.pause().await;
        }
        Err(Unavailable::NoQuorum.into())
    }

    async fn change_at(
        &self,
        leader: ReplicaId,
        change: MembershipChange,
        trace: Option<TraceId>,
    ) -> MembershipOutcome {
        use wire::membership_response::Result;
        let Some(address) = self.node.address(leader) else { return Ok(Err(None)) };
        let mut client = self.node.links().client(leader, &address, ConnectionPurpose::Calls);
        if let Some(request_id) = trace {
            tracing::debug!(%request_id, leader = leader.0, "forwarding a membership change");
        }
        let trace_id = trace.map_or(0, TraceId::to_wire);
        let call = client.membership(wire::MembershipRequest { change: Some(change.into()), trace_id });
        let unknown = |reason: &str| Refusal::NoResponse { leader, reason: reason.to_owned() };
        match tokio::time::timeout(CHANGE_TIMEOUT, call).await {
            Ok(Ok(response)) => {
                let response = response.into_inner();
                match response.result {
                    Some(Result::Done(id)) => Ok(Ok(ReplicaId(id))),
                    Some(Result::Refused(text)) => {
                        Err(Refusal::ByLeader { code: ErrorCode::try_from(response.code).unwrap_or_default(), text })
                    }
                    Some(Result::NotLeader(other)) => Ok(Err(other.hint())),
                    None => Err(unknown("empty response")),
                }
            }
            Ok(Err(status)) if never_sent(&status) => Ok(Err(None)),
            Ok(Err(status)) => Err(unknown(status.message())),
            Err(_) => Err(unknown("timed out")),
        }
    }

    /// Applies a change if this replica is the leader.
    pub async fn change_here(&self, change: MembershipChange) -> MembershipOutcome {
        let metrics = self.node.metrics();
        if metrics.state != ServerState::Leader {
            return Ok(Err(metrics.current_leader.map(ReplicaId)));
        }
        Ok(match change {
            MembershipChange::Add(id, address) => self.add_here(&metrics, id, address).await?,
            MembershipChange::Promote(id) => self.promote_here(&metrics, id).await?,
            MembershipChange::Remove(id) => self.remove_here(&metrics, id).await?,
            MembershipChange::Transfer(to) => self.handover.transfer(to).await?,
            MembershipChange::Readdress(id, address, run) => self.readdress_here(&metrics, id, address, run).await?,
        })
    }

    /// Completes a change of the voters that was interrupted after its first step. Until then, every write needs a
    /// majority of both the old and the new voters.
    pub async fn finish_change_here(&self) -> Result<Result<(), Option<ReplicaId>>, Refusal> {
        let change = self.node.raft().change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), false);
        Ok(committed(change).await?.map(drop))
    }

    /// Changes a member's address. Reusing another replica's address is safe, because every call names its target. A
    /// copy of a replica that is still running at its old address is rejected, since both would vote under one ID.
    async fn readdress_here(&self, metrics: &Metrics, id: ReplicaId, address: String, run: u64) -> MembershipOutcome {
        let Some(known) = metrics.membership_config.membership().get_node(&id.0).map(|node| &node.addr) else {
            return Err(Refusal::NotMember { id });
        };
        // The member itself may respond at its old address under another host name.
        if self.prober.probe_member(id, known).await.is_ok_and(|status| status.incarnation != run) {
            return Err(Refusal::DuplicateReplica { id, address: known.clone() });
        }
        let nodes = BTreeMap::from([(id.0, BasicNode::new(&address))]);
        let change = self.node.raft().change_membership(ChangeMembers::SetNodes(nodes), true);
        Ok(committed(change).await?.map(|_| id))
    }

    /// Announces this replica's configured address if it differs from the one in the membership.
    ///
    /// All members are contacted, because the leader can't reach this replica, which therefore may not know the leader.
    /// The check repeats for the life of the process: this replica may be added later under any address, and a copy of
    /// it may announce a different one.
    pub async fn announce_address(self: Arc<Self>) {
        loop {
            let members = self.node.members();
            if members.get(&self.node.id()).is_some_and(|(known, _)| *known != self.node.options().advertise_addr) {
                self.announce(&members).await;
            }
            self.node.metronome().tick(ANNOUNCE_INTERVAL).await;
        }
    }

    async fn announce(&self, members: &BTreeMap<ReplicaId, (String, bool)>) {
        let change = MembershipChange::Readdress(
            self.node.id(),
            self.node.options().advertise_addr.clone(),
            self.node.incarnation(),
        );
        if let Ok(Ok(_)) = self.change_here(change.clone()).await {
            return;
        }
        // Try the member at this replica's old address last. Either nothing is listening there, or it is the leader
        // that this process was copied from.
        for id in members.keys().filter(|id| **id != self.node.id()).chain([&self.node.id()]) {
            match self.change_at(*id, change.clone(), None).await {
                Ok(Ok(_)) => {
                    tracing::info!("replica {} announced its new address to the cluster", self.node.id());
                    return;
                }
                Err(Refusal::ByLeader { code: ErrorCode::DuplicateReplica, text }) => {
                    let remedy = "disable this copy or, to move the replica here, stop the other copy and copy its \
                         data_dir again";
                    return self.fatal.exit("this replica cannot join the cluster", &text, remedy);
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
    }

    /// Adds a learner that has not started yet, if this replica is the leader.
    pub async fn add_unstarted_here(&self, id: ReplicaId, address: &str) -> MembershipOutcome {
        self.check_addable(&self.node.metrics(), id, address)?;
        let added = self.node.raft().add_learner(id.0, BasicNode::new(address), false);
        Ok(committed(added).await?.map(|_| id))
    }

    fn check_addable(&self, metrics: &Metrics, id: ReplicaId, address: &str) -> Result<(), Refusal> {
        if self.node.options().listen_addr.is_none() {
            return Err(Refusal::NotListening { leader: self.node.id(), id });
        }
        let membership = metrics.membership_config.membership();
        if self.node.feed().removed().contains(&id) {
            return Err(Refusal::Reused { id });
        }
        if let Some(node) = membership.get_node(&id.0).filter(|node| node.addr != address) {
            let address = node.addr.clone();
            return Err(match membership.voter_ids().any(|voter| voter == id.0) {
                true => Refusal::VoterElsewhere { id, address },
                false => Refusal::LearnerElsewhere { id, address },
            });
        }
        match membership.nodes().find(|(other, node)| **other != id.0 && node.addr == address) {
            Some((other, _)) => Err(Refusal::AddressInUse { address: address.to_owned(), other: ReplicaId(*other) }),
            None => Ok(()),
        }
    }

    async fn add_here(&self, metrics: &Metrics, id: ReplicaId, address: String) -> MembershipOutcome {
        self.check_addable(metrics, id, &address)?;
        if self.node.voters().contains(&id) {
            return Ok(Ok(id));
        }
        self.probe(id, &address).await?;
        let added = self.node.raft().add_learner(id.0, BasicNode::new(&address), false);
        let index = match committed(added).await? {
            Ok(response) => response.log_id.index,
            Err(leader) => return Ok(Err(leader)),
        };
        let caught_up = |m: &Metrics| matched(m, id) >= Some(index);
        let is_over = |m: &Metrics| caught_up(m) || !m.state.is_leader();
        match self.node.raft().wait(Some(CATCH_UP_TIMEOUT)).metrics(is_over, "a new replica catches up").await {
            Ok(metrics) if caught_up(&metrics) => Ok(Ok(id)),
            // Only the leader sees the progress, so the request has to follow it.
            Ok(metrics) => Ok(Err(metrics.current_leader.map(ReplicaId))),
            Err(_) => {
                let reason =
                    self.node.links().explain(id, &address).unwrap_or_else(|| "it is still receiving data".into());
                Err(Refusal::NotCaughtUp { id, reason })
            }
        }
    }

    /// Checks that a prospective member responds and holds no data from another cluster.
    async fn probe(&self, id: ReplicaId, address: &str) -> Result<(), Refusal> {
        let status = match self.prober.probe(id, address, PROBE_TIMEOUT).await {
            Ok(status) => status,
            Err(cause) => {
                return Err(match self.node.links().problem(id, address) {
                    Some(ConnectProblem::OtherSecret) => Refusal::OtherSecret { cause },
                    // The replica responded, and its message explains the problem.
                    Some(ConnectProblem::OtherReplica) => Refusal::Rejected(cause),
                    None if cause.refusal.is_some() => Refusal::Rejected(cause),
                    _ => Refusal::NotRunning { id, cause },
                });
            }
        };
        self.release_gate.check_release(id, &status.version, status.command_format)?;
        if status.initialized && Some(status.cluster_id) != self.node.feed().cluster_id() {
            return Err(Refusal::OtherCluster { id });
        }
        Ok(())
    }

    async fn promote_here(&self, metrics: &Metrics, id: ReplicaId) -> MembershipOutcome {
        let membership = metrics.membership_config.membership();
        if membership.get_node(&id.0).is_none() {
            return Err(Refusal::NotAdded { id });
        }
        if membership.voter_ids().any(|voter| voter == id.0) {
            return Ok(Ok(id));
        }
        if !self.responding().await.contains(&id) {
            return Err(Refusal::SilentLearner { id });
        }
        let behind = metrics.last_log_index.unwrap_or(0).saturating_sub(matched(metrics, id).unwrap_or(0));
        if behind > PROMOTE_LAG {
            return Err(Refusal::Behind { id, behind });
        }
        let change = self.node.raft().change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([id.0])), true);
        Ok(committed(change).await?.map(|_| id))
    }

    async fn remove_here(&self, metrics: &Metrics, id: ReplicaId) -> MembershipOutcome {
        if id == self.node.id() {
            return Err(Refusal::IsLeader { id });
        }
        let membership = metrics.membership_config.membership();
        if membership.get_node(&id.0).is_none() {
            if self.node.feed().removed().contains(&id) {
                return Ok(Ok(id));
            }
            // The replica was removed before, but that may not be recorded.
            if self.node.feed().view().replica(id).is_some() {
                return self.record_removed(id).await;
            }
            return Err(Refusal::NotMember { id });
        }
        let change = match membership.voter_ids().any(|voter| voter == id.0) {
            true => {
                self.check_quorum_without(metrics, id).await?;
                self.node.raft().change_membership(ChangeMembers::RemoveVoters(BTreeSet::from([id.0])), false)
            }
            false => self.node.raft().change_membership(ChangeMembers::RemoveNodes(BTreeSet::from([id.0])), false),
        };
        match committed(change).await? {
            Ok(_) => self.record_removed(id).await,
            Err(leader) => Ok(Err(leader)),
        }
    }

    async fn record_removed(&self, id: ReplicaId) -> MembershipOutcome {
        match self.writer.write(WriteContext::default(), Command::ReplicaRemoved(id)).await {
            Ok(_) => Ok(Ok(id)),
            Err(error) => Err(Refusal::RemovalNotRecorded { id, error }),
        }
    }

    async fn check_quorum_without(&self, metrics: &Metrics, id: ReplicaId) -> Result<(), Refusal> {
        let left: Vec<u64> =
            metrics.membership_config.membership().voter_ids().filter(|voter| *voter != id.0).collect();
        // Poll the voters now, because a change that the new majority can't commit would block the cluster.
        let responding = self.responding().await;
        let alive = left.iter().filter(|voter| responding.contains(&ReplicaId(**voter))).count();
        let needed = left.len() / 2 + 1;
        if left.is_empty() {
            return Err(Refusal::LastVoter { id });
        }
        if alive < needed {
            return Err(Refusal::WouldLoseQuorum { id, left, alive, needed });
        }
        Ok(())
    }

    /// Returns the members that currently respond, apart from those that are about to stop.
    async fn responding(&self) -> BTreeSet<ReplicaId> {
        let responses = self.prober.probe_all().await.into_iter();
        responses.filter(|(id, response)| response.is_ok() && !self.node.is_leaving(*id)).map(|(id, _)| id).collect()
    }
}

/// Returns the index up to which a member's log matches the leader's.
pub fn matched(metrics: &Metrics, id: ReplicaId) -> Option<u64> {
    metrics.replication.as_ref()?.get(&id.0)?.as_ref().map(|log_id| log_id.index)
}

type Written<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

/// Waits for a change to be committed. Returns its result, a redirect to the current leader, or an error.
async fn committed<T>(change: impl Future<Output = Written<T>>) -> Result<Result<T, Option<ReplicaId>>, Refusal> {
    match tokio::time::timeout(COMMIT_TIMEOUT, change).await {
        Ok(Ok(response)) => Ok(Ok(response)),
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to)))) => Ok(Err(to.leader_id.map(ReplicaId))),
        // A new leader is not ready until its first entry is committed, so the caller retries as it does in an
        // election.
        Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
            ChangeMembershipError::UncommittedLeaderLog(_),
        )))) => Ok(Err(None)),
        Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
            Err(Refusal::Busy(Box::new(error)))
        }
        Ok(Err(error)) => Err(Refusal::InDoubt(Box::new(error))),
        Err(_) => Err(Refusal::NotCommitted),
    }
}

impl From<wire::membership_request::Change> for MembershipChange {
    fn from(change: wire::membership_request::Change) -> Self {
        use wire::membership_request::Change as Wire;
        match change {
            Wire::Add(add) => MembershipChange::Add(ReplicaId(add.id), add.address),
            Wire::Promote(id) => MembershipChange::Promote(ReplicaId(id)),
            Wire::Remove(id) => MembershipChange::Remove(ReplicaId(id)),
            Wire::Readdress(at) => MembershipChange::Readdress(ReplicaId(at.id), at.address, at.incarnation),
            Wire::TransferTo(id) => MembershipChange::Transfer((id != 0).then_some(ReplicaId(id))),
        }
    }
}

impl From<MembershipChange> for wire::membership_request::Change {
    fn from(change: MembershipChange) -> Self {
        use wire::membership_request::Add;
        match change {
            MembershipChange::Add(id, address) => Self::Add(Add { id: id.0, address, incarnation: 0 }),
            MembershipChange::Readdress(id, address, run) => {
                Self::Readdress(Add { id: id.0, address, incarnation: run })
            }
            MembershipChange::Promote(id) => Self::Promote(id.0),
            MembershipChange::Remove(id) => Self::Remove(id.0),
            MembershipChange::Transfer(to) => Self::TransferTo(to.map_or(0, |id| id.0)),
        }
    }
}
