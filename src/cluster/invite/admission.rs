//! Adds replicas that have accepted an invitation to the cluster. Runs on the leader.

use crate::membership::refusal::Refusal;
use crate::membership::{MembershipChange, MembershipChanges};
use crate::peer_monitor::Prober;
use crate::raft::node::RaftNode;
use crate::status::notes::Notes;
use crate::write::Writer;
use crate::{Concern, WriteContext};
use quorumscale_state::{Admission, Command, Invitation, InvitationStep, ReplicaId};
use std::sync::Arc;
use std::time::Duration;

/// How often the leader checks for accepted invitations.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The result of one check.
#[derive(Debug)]
enum Progress {
    /// Nothing remains to be done.
    Settled,
    /// The leader has to check again. The obstacle is `None` if it only needs to wait.
    Waits(Option<Obstacle>),
}

/// Why an invited replica is not a full member yet.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error(
        "replica {id} at {address} has not been added yet: {cause}. If that join was abandoned, run \"cluster \
         revoke-invitation {invitation}\""
    )]
    NotAdded { id: ReplicaId, address: String, invitation: String, cause: Box<Refusal> },
    #[error("replica {id} was replaced but has not been removed yet: {cause}")]
    NotRemoved { id: ReplicaId, cause: Box<Refusal> },
    #[error("replica {0} has not been removed yet: the leader changed")]
    NoLongerLeader(ReplicaId),
}

/// The task that turns invited replicas into voters.
pub struct Admitter {
    node: Arc<RaftNode>,
    writer: Arc<Writer>,
    prober: Arc<Prober>,
    membership: Arc<MembershipChanges>,
    notes: Arc<Notes>,
}

impl Admitter {
    pub fn new(
        node: &Arc<RaftNode>,
        writer: &Arc<Writer>,
        prober: &Arc<Prober>,
        membership: &Arc<MembershipChanges>,
        notes: &Arc<Notes>,
    ) -> Self {
        Self {
            node: node.clone(),
            writer: writer.clone(),
            prober: prober.clone(),
            membership: membership.clone(),
            notes: notes.clone(),
        }
    }

    /// Adds and promotes invited replicas while this replica is the leader.
    pub async fn run(self) {
        loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            let view = self.node.feed().view();
            let is_pending = |invitation: &&Arc<Invitation>| {
                invitation.admission.as_ref().is_some_and(|admission| !admission.settled)
            };
            let mut first_obstacle: Option<Obstacle> = None;
            if self.node.is_leader() {
                for invitation in view.invitations().filter(is_pending) {
                    let Some(admission) = &invitation.admission else { continue };
                    match self.admit_one(invitation, admission).await {
                        Progress::Settled => self.settle_invitation(&invitation.id).await,
                        Progress::Waits(reason) => first_obstacle = first_obstacle.or(reason),
                    }
                }
            }
            let note = first_obstacle.map(|obstacle| obstacle.to_string());
            if self.notes.set(Concern::Invitation, note.clone())
                && let Some(note) = note
            {
                tracing::info!("{note}");
            }
        }
    }

    async fn admit_one(&self, invitation: &Invitation, admission: &Admission) -> Progress {
        let Admission { replica, address, .. } = admission;
        let members = self.node.members();
        if self.node.feed().removed().contains(replica) {
            return Progress::Settled;
        }
        let dead = invitation.replaces.and_then(|id| Some((id, members.get(&id)?)));
        match members.get(replica) {
            None if self.is_superseded(admission) => Progress::Settled,
            None => {
                // Two members cannot have the same address.
                if let Some((dead, _)) = dead.filter(|(_, (known, _))| known == address)
                    && let Err(reason) = self.remove_dead(dead).await
                {
                    return Progress::Waits(Some(reason));
                }
                let added = self.membership.change_here(MembershipChange::Add(*replica, address.clone())).await;
                Progress::Waits(added.err().map(|cause| Obstacle::NotAdded {
                    id: *replica,
                    address: address.clone(),
                    invitation: invitation.id.clone(),
                    cause: cause.into(),
                }))
            }
            // This fails until the learner has caught up.
            Some((_, false)) => {
                let promoted = self.membership.change_here(MembershipChange::Promote(*replica)).await;
                if let Err(reason) = &promoted {
                    tracing::debug!("replica {replica} is not a voter yet: {reason}");
                }
                Progress::Waits(None)
            }
            Some((_, true)) => match dead {
                Some((dead, _)) => match self.remove_dead(dead).await {
                    Ok(()) => Progress::Settled,
                    Err(reason) => Progress::Waits(Some(reason)),
                },
                None => Progress::Settled,
            },
        }
    }

    /// Returns true if the server has joined again under a later ID, as it does after an interrupted `join`.
    fn is_superseded(&self, admission: &Admission) -> bool {
        let is_retry = |id: &ReplicaId, address: &String| *id > admission.replica && *address == admission.address;
        let view = self.node.feed().view();
        let mut admissions = view.invitations().filter_map(|invitation| invitation.admission.as_ref());
        admissions.any(|other| is_retry(&other.replica, &other.address))
            || self.node.members().iter().any(|(id, (address, _))| is_retry(id, address))
    }

    /// Removes the replica being replaced, unless it is responding again.
    async fn remove_dead(&self, id: ReplicaId) -> Result<(), Obstacle> {
        let address = self.node.address(id);
        let is_back = match &address {
            Some(address) => self.prober.probe_member(id, address).await.is_ok(),
            None => false,
        };
        if is_back {
            tracing::info!("replica {id} is responding again, so it stays in the cluster alongside its replacement");
            return Ok(());
        }
        match self.membership.change_here(MembershipChange::Remove(id)).await {
            Ok(Ok(_)) => {
                tracing::info!("removed unresponsive replica {id}, which has been replaced");
                Ok(())
            }
            Ok(Err(_)) => Err(Obstacle::NoLongerLeader(id)),
            Err(cause) => Err(Obstacle::NotRemoved { id, cause: cause.into() }),
        }
    }

    async fn settle_invitation(&self, id: &str) {
        let settle = Command::AdvanceInvitation { id: id.to_owned(), step: InvitationStep::Settle };
        if let Err(error) = self.writer.write(WriteContext::default(), settle).await {
            tracing::warn!("cannot close invitation {id} yet: {error}");
        }
    }
}
