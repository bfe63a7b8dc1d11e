//! Makes the membership match the claims and the size of a StatefulSet, one change at a time. Runs on the leader.

use super::roster::Roster;
use crate::Concern;
use crate::membership::refusal::Refusal;
use crate::membership::{MembershipChange, MembershipChanges, matched};
use crate::peer_monitor::{Prober, Quorum};
use crate::raft::node::RaftNode;
use crate::replica::Replica;
use crate::status::notes::Notes;
use crate::write::Writer;
use quorumscale_state::{AdminAction, Command, Origin, ReplicaId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// How often the leader checks whether a change is due. The check is local.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long other changes wait for a new learner to catch up.
const ADD_TIMEOUT: Duration = Duration::from_secs(3);

/// The leader's view of the cluster.
#[derive(Debug)]
pub(super) struct Observation {
    pub leader: ReplicaId,
    /// The number of pods, in a StatefulSet.
    pub size: Option<u64>,
    /// Whether a change of the voters stopped halfway, with both the old and the new configuration in effect.
    pub is_joint: bool,
    pub members: BTreeMap<ReplicaId, MemberState>,
    /// The newest claimed ID of each ordinal.
    pub assigned: BTreeSet<ReplicaId>,
    /// The replicas that have announced themselves in the state.
    pub announced: BTreeSet<ReplicaId>,
    pub removed: Arc<BTreeSet<ReplicaId>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct MemberState {
    pub is_voter: bool,
    pub is_alive: bool,
    /// Whether the member's log includes the current membership.
    pub has_caught_up: bool,
}

/// A membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    FinishChange,
    Remove(ReplicaId, Reason),
    Add(ReplicaId),
    Promote(ReplicaId),
    TransferTo(ReplicaId),
}

/// The reason for a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    ReplacedBy(ReplicaId),
    /// The pod is beyond this number of replicas.
    BeyondSize(u64),
    /// The replica has left the membership, but the state does not record that yet.
    Unrecorded,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::ReplacedBy(new) => write!(f, "replaced by replica {new}"),
            Self::BeyondSize(size) => write!(f, "the number of replicas is now {size}"),
            Self::Unrecorded => f.write_str("completes an interrupted removal"),
        }
    }
}

impl Observation {
    /// Returns the changes that are due, most urgent first. Only the first one that succeeds is made, because it
    /// invalidates the observation.
    pub fn steps(&self) -> Vec<Step> {
        if self.is_joint {
            return vec![Step::FinishChange];
        }
        let unrecorded = self.announced.difference(&self.removed).filter(|id| !self.members.contains_key(id));
        let unrecorded = unrecorded.map(|id| Step::Remove(*id, Reason::Unrecorded));
        let Some(size) = self.size else {
            // A learner that has not claimed its ID is left to the administrator who added it.
            let claimed = self.members.iter().filter(|(id, _)| self.assigned.contains(*id));
            let learners = claimed.filter(|(_, member)| !member.is_voter && member.has_caught_up);
            return unrecorded.chain(learners.map(|(id, _)| Step::Promote(*id))).collect();
        };
        let mut steps = Vec::new();
        // The old replica has lost its data, so removing it first never lowers the number of tolerated failures.
        for id in self.members.keys() {
            let newer = self.assigned.iter().find(|new| new.pod_ordinal() == id.pod_ordinal() && *new > id);
            steps.extend(newer.map(|new| Step::Remove(*id, Reason::ReplacedBy(*new))));
        }
        steps.extend(unrecorded);

        let (staying, mut surplus): (Vec<_>, Vec<_>) = self.members.iter().partition(|(id, _)| id.pod_ordinal() < size);
        let learners = staying.iter().filter(|(_, member)| !member.is_voter && member.has_caught_up);
        steps.extend(learners.map(|(id, _)| Step::Promote(**id)));
        let is_vacant = |ordinal| ordinal < size && self.members.keys().all(|id| id.pod_ordinal() != ordinal);
        let joining = self.assigned.difference(&self.removed).filter(|id| is_vacant(id.pod_ordinal()));
        steps.extend(joining.map(|id| Step::Add(*id)));

        // A working voter leaves only when every remaining pod has a voter.
        let is_complete = staying.iter().filter(|(_, member)| member.is_voter).count() as u64 >= size;
        surplus.retain(|(_, member)| is_complete || !(member.is_voter && member.is_alive));
        surplus.sort_by_key(|(_, member)| member.is_alive);
        if surplus.iter().any(|(id, _)| **id == self.leader) {
            let successors = staying.iter().filter(|(_, member)| member.is_voter && member.is_alive);
            steps.extend(successors.map(|(id, _)| Step::TransferTo(**id)));
        }
        let others = surplus.iter().filter(|(id, _)| **id != self.leader);
        steps.extend(others.map(|(id, _)| Step::Remove(**id, Reason::BeyondSize(size))));
        steps
    }
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error("pod {} has not started as replica {} yet", .0.pod_ordinal(), .0)]
    NotRunning(ReplicaId),
    #[error("the leader changed")]
    NotLeader,
    #[error(transparent)]
    Refused(#[from] Refusal),
}

/// The task that makes the changes.
pub(super) struct Reconciler {
    /// Held for each change, because Raft rejects a second one while the first is in progress.
    pub turn: tokio::sync::Mutex<()>,
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    writer: Arc<Writer>,
    prober: Arc<Prober>,
    membership: Arc<MembershipChanges>,
    notes: Arc<Notes>,
    roster: Arc<Roster>,
}

impl Reconciler {
    pub fn new(replica: &Replica, roster: &Arc<Roster>) -> Self {
        Self {
            turn: tokio::sync::Mutex::new(()),
            node: replica.node.clone(),
            quorum: replica.quorum.clone(),
            writer: replica.writer.clone(),
            prober: replica.prober.clone(),
            membership: replica.membership.clone(),
            notes: replica.notes.clone(),
            roster: roster.clone(),
        }
    }

    /// Returns why the last attempt to make a change failed.
    pub fn obstacle(&self) -> Option<String> {
        self.notes.get(Concern::StatefulSetMembership)
    }

    pub async fn run(&self) {
        loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            let _turn = self.turn.lock().await;
            let steps = if self.is_in_charge() { self.observe().steps() } else { Vec::new() };
            let note = self.take_first(steps).await.err().map(|error| error.to_string());
            if self.notes.set(Concern::StatefulSetMembership, note.clone())
                && let Some(note) = note
            {
                tracing::info!("the membership cannot be changed yet: {note}");
            }
        }
    }

    /// Returns true if this replica leads, unless only administrators have ever changed the membership.
    fn is_in_charge(&self) -> bool {
        let view = self.node.feed().view();
        let has_claims = || view.pod_replicas().next().is_some();
        self.node.is_leader() && self.quorum.is_available() && (self.roster.pods().is_some() || has_claims())
    }

    fn observe(&self) -> Observation {
        // Read the state first. A replica that has announced itself is then among the members, unless it has left.
        let (view, removed) = (self.node.feed().view(), self.node.feed().removed());
        let metrics = self.node.metrics();
        let changed_at = metrics.membership_config.log_id().map(|id| id.index);
        let members = RaftNode::members_of(&metrics).into_iter().map(|(id, (_, is_voter))| {
            let (is_alive, has_caught_up) = (self.node.is_alive(&metrics, id), matched(&metrics, id) >= changed_at);
            (id, MemberState { is_voter, is_alive, has_caught_up })
        });
        Observation {
            leader: self.node.id(),
            size: self.roster.pods().map(|(_, size)| size.get()),
            is_joint: metrics.membership_config.membership().get_joint_config().len() > 1,
            members: members.collect(),
            assigned: view.pod_replicas().map(|pod| pod.replica).collect(),
            announced: view.replicas().map(|replica| replica.id).collect(),
            removed,
        }
    }

    /// Tries the steps in order until one succeeds. Returns the first error if none does.
    async fn take_first(&self, steps: Vec<Step>) -> Result<(), StepError> {
        let mut first_error = None;
        for step in steps {
            match self.take(step).await {
                Ok(()) => return Ok(()),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        first_error.map_or(Ok(()), Err)
    }

    pub async fn take(&self, step: Step) -> Result<(), StepError> {
        match step {
            Step::FinishChange => self.membership.finish_change_here().await?.map_err(|_| StepError::NotLeader)?,
            Step::Remove(id, reason) => {
                self.change(MembershipChange::Remove(id)).await?;
                tracing::info!("removed replica {id}: {reason}");
                self.audit("replica.remove", id, reason.to_string()).await;
            }
            Step::Add(id) => {
                let address = self.roster.pods().map(|(set, _)| set.peer_address.of(id.pod_ordinal()));
                let address = address.ok_or(StepError::NotRunning(id))?;
                self.prober.probe_member(id, &address).await.map_err(|_| StepError::NotRunning(id))?;
                // Replication continues after the timeout.
                let added = tokio::time::timeout(ADD_TIMEOUT, self.change(MembershipChange::Add(id, address))).await;
                added.unwrap_or(Ok(()))?;
            }
            Step::Promote(id) => {
                self.change(MembershipChange::Promote(id)).await?;
                tracing::info!("replica {id} has caught up and is now a voter");
                self.audit("replica.promote", id, String::new()).await;
            }
            Step::TransferTo(id) => self.change(MembershipChange::Transfer(Some(id))).await?,
        }
        Ok(())
    }

    /// Adds a learner that starts only after it has received its ID.
    pub async fn add_unstarted(&self, id: ReplicaId, address: &str) -> Result<(), StepError> {
        self.membership.add_unstarted_here(id, address).await?.map(drop).map_err(|_| StepError::NotLeader)
    }

    /// Returns the name under which the audit log records automatic changes.
    pub fn actor(&self) -> &'static str {
        if self.roster.pods().is_some() { "stateful set" } else { "automatic membership" }
    }

    async fn change(&self, change: MembershipChange) -> Result<(), StepError> {
        self.membership.change_here(change).await?.map(drop).map_err(|_| StepError::NotLeader)
    }

    async fn audit(&self, action: &str, id: ReplicaId, detail: String) {
        let origin = Origin::new(self.actor(), format!("replica {}", self.node.id()));
        let note = AdminAction { action: action.into(), subject: format!("replica {id}"), detail };
        if let Err(error) = self.writer.write(origin.into(), Command::Note(note)).await {
            tracing::warn!("cannot record {action} of replica {id} in the audit log: {error}");
        }
    }
}
