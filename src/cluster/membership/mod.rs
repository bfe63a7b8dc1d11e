//! Adds, promotes and removes replicas, and transfers leadership. The leader makes the change, and
//! any replica accepts the request.

pub mod autopilot;

use crate::RequestContext;
use crate::peer::{ConnectProblem, ConnectionPurpose, never_sent};
use crate::peer_monitor::NoAnswer;
use crate::raft::types::{self, TypeConfig};
use crate::replica::{Metrics, Replica};
use crate::wire::{self, ErrorCode};
use crate::write::Backoff;
use crate::{MembershipError, Unavailable};
use openraft::errors::{ClientWriteError, RaftError};
use openraft::{BasicNode, ChangeMembers, ServerState};
use quorumscale_state::{Command, ReplicaId};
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
/// How often a replica announces its new address until the others know it.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);
/// How many log entries a learner may be behind when it becomes a voter.
const PROMOTE_LAG: u64 = 1000;

/// A requested change of the membership.
#[derive(Clone, Debug)]
pub enum MembershipChange {
    Add(ReplicaId, String),
    Promote(ReplicaId),
    Remove(ReplicaId),
    Transfer(Option<ReplicaId>),
    /// A member has a new address for its peers. The last field identifies the running process of
    /// that member.
    Readdress(ReplicaId, String, u64),
}

/// The replica that the change was about, or the current leader if it is another replica, or why
/// the change is refused.
pub type MembershipOutcome<E = String> = Result<Result<ReplicaId, Option<ReplicaId>>, E>;

/// Why a change is refused, and what to do.
#[derive(Debug)]
pub struct Refusal {
    pub code: ErrorCode,
    pub text: String,
}

impl From<String> for Refusal {
    fn from(text: String) -> Self {
        Self { code: ErrorCode::Unspecified, text }
    }
}

impl Replica {
    /// Makes a change through the leader, wherever that is.
    pub async fn change(self: &Arc<Self>, change: MembershipChange) -> Result<ReplicaId, MembershipError> {
        if self.stopping.is_cancelled() {
            return Err(Unavailable::Stopping.into());
        }
        let replica = self.clone();
        let task = async move {
            tokio::select! {
                () = replica.stopping.cancelled() => Err(Unavailable::Stopping.into()),
                changed = replica.change_somewhere(change) => changed,
            }
        };
        self.handle.spawn(task).await.unwrap_or_else(|_| Err(Unavailable::Stopping.into()))
    }

    async fn change_somewhere(self: &Arc<Self>, change: MembershipChange) -> Result<ReplicaId, MembershipError> {
        let begun = Instant::now();
        let mut backoff = Backoff::new();
        while begun.elapsed() < LEADER_TIMEOUT {
            if let Some(leader) = self.leader() {
                // A leader that removed itself would leave the cluster without a leader for a
                // while, so it first transfers leadership.
                let leaving = matches!(change, MembershipChange::Remove(id) if id == leader);
                if leaving && self.metrics().membership_config.membership().voter_ids().count() == 1 {
                    return Err(MembershipError::Refused(format!(
                        "replica {leader} is the only voter, and a cluster needs one: add and promote another first"
                    )));
                }
                let step = if leaving { MembershipChange::Transfer(None) } else { change.clone() };
                let changed = match leader == self.id {
                    true => self.change_here(step).await,
                    false => self.change_at(leader, step).await,
                };
                match changed.map_err(|refusal| MembershipError::Refused(refusal.text))? {
                    Ok(id) if !leaving => return Ok(id),
                    Ok(_) | Err(_) => {}
                }
            }
            if self.peers.quorum.should_give_up(begun) {
                break;
            }
            backoff.pause().await;
        }
        Err(Unavailable::NoQuorum.into())
    }

    async fn change_at(&self, leader: ReplicaId, change: MembershipChange) -> MembershipOutcome<Refusal> {
        use wire::membership_response::Result;
        let Some(address) = self.address(leader) else { return Ok(Err(None)) };
        let mut client = self.links.client(leader, &address, ConnectionPurpose::Calls);
        let call = client.membership(wire::MembershipRequest { change: Some(change.into()) });
        let unknown = |reason: &str| {
            Refusal::from(format!(
                "replica {leader} did not say what became of it ({reason}): look at \"cluster status\""
            ))
        };
        match tokio::time::timeout(CHANGE_TIMEOUT, call).await {
            Ok(Ok(response)) => {
                let response = response.into_inner();
                match response.result {
                    Some(Result::Done(id)) => Ok(Ok(ReplicaId(id))),
                    Some(Result::Refused(text)) => Err(Refusal { code: ErrorCode::read(response.code, &text), text }),
                    Some(Result::NotLeader(other)) => Ok(Err(other.hint())),
                    None => Err(unknown("an empty answer")),
                }
            }
            Ok(Err(status)) if never_sent(&status) => Ok(Err(None)),
            Ok(Err(status)) => Err(unknown(status.message())),
            Err(_) => Err(unknown("no answer in time")),
        }
    }

    /// Makes a change if this replica leads.
    pub async fn change_here(self: &Arc<Self>, change: MembershipChange) -> MembershipOutcome<Refusal> {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader {
            return Ok(Err(metrics.current_leader.map(ReplicaId)));
        }
        Ok(match change {
            MembershipChange::Add(id, address) => self.add_here(&metrics, id, address).await?,
            MembershipChange::Promote(id) => self.promote_here(&metrics, id).await?,
            MembershipChange::Remove(id) => self.remove_here(&metrics, id).await?,
            MembershipChange::Transfer(to) => self.transfer(to).await?,
            MembershipChange::Readdress(id, address, run) => self.readdress_here(&metrics, id, address, run).await?,
        })
    }

    /// Changes a member's address. An address that belonged to another replica is safe, because
    /// every call names the replica that it is for. A copy of a replica that still runs at its old
    /// address is refused: both would vote as one replica.
    async fn readdress_here(
        &self,
        metrics: &Metrics,
        id: ReplicaId,
        address: String,
        run: u64,
    ) -> MembershipOutcome<Refusal> {
        let Some(known) = metrics.membership_config.membership().get_node(&id.0).map(|node| &node.addr) else {
            return Err(format!("replica {id} is no member").into());
        };
        // The member itself may answer at its old address, under another host name. The release
        // before this one does not send which process announces itself.
        if run != 0 && self.ask_member(id, known).await.is_ok_and(|there| there.incarnation != run) {
            let text = format!("replica {id} runs at {known} already: two processes have its data");
            return Err(Refusal { code: ErrorCode::DuplicateReplica, text });
        }
        let nodes = BTreeMap::from([(id.0, BasicNode::new(&address))]);
        let change = self.raft.change_membership(ChangeMembers::SetNodes(nodes), true);
        Ok(committed(change).await?.map(|_| id))
    }

    /// Announces this replica's address to the others if its configuration has another address than
    /// the membership. Asks all members, because the leader cannot reach this replica, which
    /// therefore may not know who leads. Repeats this while the process runs: this replica may be
    /// added later with whatever address is right then, and a copy of it may have announced another
    /// one.
    pub async fn announce_address(self: Arc<Self>) {
        loop {
            let members = members(self.metrics().membership_config.membership());
            if members.get(&self.id).is_some_and(|(known, _)| *known != self.options.advertise_addr) {
                self.announce(&members).await;
            }
            tokio::time::sleep(ANNOUNCE_INTERVAL).await;
        }
    }

    async fn announce(self: &Arc<Self>, members: &BTreeMap<ReplicaId, (String, bool)>) {
        let change = MembershipChange::Readdress(self.id, self.options.advertise_addr.clone(), self.incarnation);
        if let Ok(Ok(_)) = self.change_here(change.clone()).await {
            return;
        }
        // Asks the member at this replica's own old address last: nothing answers there, or it is
        // the leader that this process is a copy of.
        for id in members.keys().filter(|id| **id != self.id).chain([&self.id]) {
            match self.change_at(*id, change.clone()).await {
                Ok(Ok(_)) => {
                    tracing::info!("the peers of replica {} know its new address", self.id);
                    return;
                }
                Err(Refusal { code: ErrorCode::DuplicateReplica, text }) => {
                    let remedy = "disable it here, or, to move it here, stop the other one and copy its data_dir again";
                    return self.exit_fatally("this replica cannot take its place in the cluster", &text, remedy);
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
    }

    async fn add_here(&self, metrics: &Metrics, id: ReplicaId, address: String) -> MembershipOutcome {
        if self.options.listen_addr.is_none() {
            return Err(format!(
                "replica {} listens to no peers, so replica {id} would never hear it: set cluster.listen_addr there, and \
                 restart it first",
                self.id
            ));
        }
        let membership = metrics.membership_config.membership();
        if self.feed.removed().contains(&id) {
            return Err(format!("number {id} belonged to a replica that was removed: choose one that was never used"));
        }
        if membership.voter_ids().any(|voter| voter == id.0) {
            return Err(format!("replica {id} is a voter already"));
        }
        if let Some(node) = membership.get_node(&id.0).filter(|node| node.addr != address) {
            return Err(format!("replica {id} is a learner already, at {}: remove it, or use that address", node.addr));
        }
        if let Some((other, _)) = membership.nodes().find(|(other, node)| **other != id.0 && node.addr == address) {
            return Err(format!("{address} is replica {other}'s address"));
        }
        self.probe(id, &address).await?;
        let added = self.raft.add_learner(id.0, BasicNode::new(&address), false);
        let index = match committed(added).await? {
            Ok(response) => response.log_id.index,
            Err(leader) => return Ok(Err(leader)),
        };
        let caught_up = |m: &Metrics| matched(m, id) >= Some(index);
        match self.raft.wait(Some(CATCH_UP_TIMEOUT)).metrics(caught_up, "a new replica catches up").await {
            Ok(_) => Ok(Ok(id)),
            Err(_) => Err(format!(
                "replica {id} was added, but has not caught up within {CATCH_UP_TIMEOUT:?}: {}; it goes on, and \
                 \"cluster status\" shows how far it is",
                self.links.explain(id, &address).unwrap_or_else(|| "it is still receiving".into())
            )),
        }
    }

    /// Checks that a replica that is to be added answers, and has no data of another cluster.
    async fn probe(&self, id: ReplicaId, address: &str) -> Result<(), String> {
        let status = match self.ask(id, address, PROBE_TIMEOUT).await {
            Ok(status) => status,
            Err(NoAnswer { refusal, text }) => {
                return Err(match self.links.problem(id, address) {
                    Some(ConnectProblem::OtherSecret) => {
                        format!("{text}; give it this cluster's secret, and an empty data_dir, then start it again")
                    }
                    // The replica answered, and its text says what is wrong.
                    Some(ConnectProblem::OtherReplica) => text,
                    None if refusal.is_some() => text,
                    _ => format!("{text}; start it first, with cluster.id {id} and this cluster's secret"),
                });
            }
        };
        self.check_release(id, &status.version, status.command_format)?;
        if status.initialized && Some(status.cluster_id) != self.feed.cluster_id() {
            return Err(format!(
                "replica {id} has a cluster of its own: set its cluster.peers, and move its data_dir away if nobody needs \
                 what is in it"
            ));
        }
        Ok(())
    }

    async fn promote_here(&self, metrics: &Metrics, id: ReplicaId) -> MembershipOutcome {
        let membership = metrics.membership_config.membership();
        if membership.get_node(&id.0).is_none() {
            return Err(format!("replica {id} is no member: run \"cluster add {id} HOST:PORT\" first"));
        }
        if membership.voter_ids().any(|voter| voter == id.0) {
            return Ok(Ok(id));
        }
        if !self.answering().await.contains(&id) {
            return Err(format!("replica {id} does not answer: as a voter it would be missing"));
        }
        let behind = metrics.last_log_index.unwrap_or(0).saturating_sub(matched(metrics, id).unwrap_or(0));
        if behind > PROMOTE_LAG {
            return Err(format!("replica {id} is {behind} log entries behind: wait until it has caught up"));
        }
        let change = self.raft.change_membership(ChangeMembers::AddVoterIds(BTreeSet::from([id.0])), true);
        Ok(committed(change).await?.map(|_| id))
    }

    async fn remove_here(self: &Arc<Self>, metrics: &Metrics, id: ReplicaId) -> MembershipOutcome {
        if id == self.id {
            return Err(format!("replica {id} leads: hand leadership over first"));
        }
        let membership = metrics.membership_config.membership();
        if membership.get_node(&id.0).is_none() {
            // The replica was removed before, but that may not be recorded.
            if !self.feed.removed().contains(&id) && self.feed.view().replica(id).is_some() {
                return self.record_removed(id).await;
            }
            return Err(format!("replica {id} is no member"));
        }
        let change = match membership.voter_ids().any(|voter| voter == id.0) {
            true => {
                self.check_quorum_without(metrics, id).await?;
                self.raft.change_membership(ChangeMembers::RemoveVoters(BTreeSet::from([id.0])), false)
            }
            false => self.raft.change_membership(ChangeMembers::RemoveNodes(BTreeSet::from([id.0])), false),
        };
        match committed(change).await? {
            Ok(_) => self.record_removed(id).await,
            Err(leader) => Ok(Err(leader)),
        }
    }

    async fn record_removed(self: &Arc<Self>, id: ReplicaId) -> MembershipOutcome {
        match self.write(RequestContext::default(), Command::ReplicaRemoved(id)).await {
            Ok(_) => Ok(Ok(id)),
            Err(error) => {
                Err(format!("replica {id} was removed, but that is not recorded yet ({error}): run it again"))
            }
        }
    }

    async fn check_quorum_without(&self, metrics: &Metrics, id: ReplicaId) -> Result<(), String> {
        let left: Vec<u64> =
            metrics.membership_config.membership().voter_ids().filter(|voter| *voter != id.0).collect();
        // The voters are asked now: a change that the new majority cannot commit would block the
        // cluster.
        let answering = self.answering().await;
        let alive = left.iter().filter(|voter| answering.contains(&ReplicaId(**voter))).count();
        let needed = left.len() / 2 + 1;
        if left.is_empty() {
            return Err(format!("replica {id} is the last voter"));
        }
        if alive < needed {
            return Err(format!(
                "without replica {id} the voters would be {left:?}, of which {alive} answer and {needed} must: start \
                 the others first, or add one"
            ));
        }
        Ok(())
    }

    /// Returns the members that answer now.
    async fn answering(&self) -> BTreeSet<ReplicaId> {
        self.ask_all().await.into_iter().filter(|(_, answer)| answer.is_ok()).map(|(id, _)| id).collect()
    }
}

/// Returns up to which index a member's log matches this leader's.
pub fn matched(metrics: &Metrics, id: ReplicaId) -> Option<u64> {
    metrics.replication.as_ref()?.get(&id.0)?.as_ref().map(|log_id| log_id.index)
}

type Written<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

/// Waits for a change to be committed. Returns its result, or the current leader if it is another
/// replica, or why the change failed.
async fn committed<T>(change: impl Future<Output = Written<T>>) -> Result<Result<T, Option<ReplicaId>>, String> {
    match tokio::time::timeout(COMMIT_TIMEOUT, change).await {
        Ok(Ok(response)) => Ok(Ok(response)),
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to)))) => Ok(Err(to.leader_id.map(ReplicaId))),
        Ok(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
            Err(format!("{error}: wait a moment, then try again"))
        }
        Ok(Err(error)) => Err(format!("it is not known what became of it ({error}): look at \"cluster status\"")),
        Err(_) => Err(format!("it is not committed after {COMMIT_TIMEOUT:?}: look at \"cluster status\"")),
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

/// Returns the members with their addresses, and whether each is a voter.
pub fn members(membership: &types::Membership) -> BTreeMap<ReplicaId, (String, bool)> {
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let member = |(id, node): (&u64, &BasicNode)| (ReplicaId(*id), (node.addr.clone(), voters.contains(id)));
    membership.nodes().map(member).collect()
}
