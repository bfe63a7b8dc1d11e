//! The leader adds the machines that accepted an invitation to the cluster.

use crate::RequestContext;
use crate::membership::{MembershipChange, members};
use crate::replica::Replica;
use quorumscale_state::{Admission, Command, Invitation, InvitationStep, ReplicaId};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

/// How often the leader checks for such machines.
const ROUND: Duration = Duration::from_millis(500);

/// The topic of the note in `cluster status` about this.
const NOTE: &str = "invitation";

/// The result of one check.
#[derive(Debug, PartialEq, Eq)]
enum Progress {
    /// Nothing remains to be done.
    Settled,
    /// The leader has to check again. The text says why, unless it is only a question of time.
    Waits(Option<String>),
}

impl Replica {
    /// Adds the machines that accepted an invitation, and makes them voters, while this replica
    /// leads.
    pub async fn admit_invited(self: Arc<Self>) {
        loop {
            tokio::time::sleep(ROUND).await;
            let view = self.feed.view();
            let is_pending = |invitation: &&Arc<Invitation>| {
                invitation.admission.as_ref().is_some_and(|admission| !admission.settled)
            };
            let mut trouble = None;
            if self.is_leader() {
                for invitation in view.invitations().filter(is_pending) {
                    let Some(admission) = &invitation.admission else { continue };
                    match self.admit_one(admission, invitation.replaces).await {
                        Progress::Settled => self.settle_invitation(&invitation.id).await,
                        Progress::Waits(why) => trouble = trouble.or(why),
                    }
                }
            }
            self.note_admission(trouble);
        }
    }

    async fn admit_one(self: &Arc<Self>, admission: &Admission, replaces: Option<ReplicaId>) -> Progress {
        let Admission { replica, address, .. } = admission;
        let members = members(self.metrics().membership_config.membership());
        if self.feed.removed().contains(replica) {
            return Progress::Settled;
        }
        let dead = replaces.and_then(|id| Some((id, members.get(&id)?)));
        match members.get(replica) {
            None => {
                // Two members cannot have the same address.
                if let Some((dead, _)) = dead.filter(|(_, (known, _))| known == address)
                    && let Err(why) = self.remove_dead(dead).await
                {
                    return Progress::Waits(Some(why));
                }
                let added = self.change_here(MembershipChange::Add(*replica, address.clone())).await;
                Progress::Waits(
                    added.err().map(|why| format!("replica {replica} at {address} is not added yet: {}", why.text)),
                )
            }
            // This fails until the learner has caught up.
            Some((_, false)) => {
                let promoted = self.change_here(MembershipChange::Promote(*replica)).await;
                if let Err(why) = &promoted {
                    tracing::debug!("replica {replica} does not vote yet: {}", why.text);
                }
                Progress::Waits(None)
            }
            Some((_, true)) => match dead {
                Some((dead, _)) => match self.remove_dead(dead).await {
                    Ok(()) => Progress::Settled,
                    Err(why) => Progress::Waits(Some(why)),
                },
                None => Progress::Settled,
            },
        }
    }

    /// Removes the replica that the new one replaces, unless it answers again.
    async fn remove_dead(self: &Arc<Self>, id: ReplicaId) -> Result<(), String> {
        let address = self.address(id);
        let is_back = match &address {
            Some(address) => self.ask_member(id, address).await.is_ok(),
            None => false,
        };
        if is_back {
            tracing::info!("replica {id} answers again, and stays beside the one that was to replace it");
            return Ok(());
        }
        match self.change_here(MembershipChange::Remove(id)).await {
            Ok(Ok(_)) => {
                tracing::info!("replica {id}, which does not answer, was replaced and is removed");
                Ok(())
            }
            Ok(Err(_)) => Err(format!("replica {id} is not removed yet: another replica leads now")),
            Err(why) => Err(format!("replica {id}, which was replaced, is not removed yet: {}", why.text)),
        }
    }

    async fn settle_invitation(self: &Arc<Self>, id: &str) {
        let settle = Command::AdvanceInvitation { id: id.to_owned(), step: InvitationStep::Settle };
        if let Err(error) = self.write(RequestContext::default(), settle).await {
            tracing::warn!("invitation {id} is not closed yet: {error}");
        }
    }

    fn note_admission(&self, trouble: Option<String>) {
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        let before = match &trouble {
            Some(trouble) => notes.insert(NOTE, trouble.clone()),
            None => notes.remove(NOTE),
        };
        drop(notes);
        if let Some(trouble) = trouble.filter(|trouble| before.as_ref() != Some(trouble)) {
            tracing::info!("{trouble}");
        }
    }
}
