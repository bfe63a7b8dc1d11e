//! Admits an empty server that is identified by its address. Runs on the leader.

use super::member::{ClaimError, Member};
use super::reconcile::{Reason, Step};
use super::size::MAX_REPLICAS;
use super::survey::Survey;
use crate::WriteContext;
use crate::wire::{ClaimRequest, Pod};
use quorumscale_state::{Command, Origin, ReplicaId, State};

impl Member {
    /// Assigns an ID to the caller, removes its predecessor, and adds it as a learner. If any step fails, the ID is
    /// never used, and the caller claims another one.
    pub(super) async fn admit(&self, request: &ClaimRequest) -> Result<ReplicaId, ClaimError> {
        let address = &request.address;
        let _turn = self.reconciler.turn.lock().await;
        let view = self.reader.linearizable().await?;
        if !self.node.is_leader() {
            return Err(ClaimError::NotLeader);
        }
        if request.command_format < view.command_format() {
            return Err(ClaimError::OldRelease);
        }
        // This proves that the caller is reachable, and that any member with its address is gone from there.
        let caller = self.client.describe(address).await.map_err(ClaimError::Unreachable)?;
        if caller.replica != 0 {
            return Err(ClaimError::StillRunning { id: ReplicaId(caller.replica), address: address.clone() });
        }
        let survey = self.roster.survey(&self.client, self.describe()).await;
        let (own, metrics) = (self.describe(), self.node.metrics());
        let predecessor = predecessor(&own, &survey, address, |id| self.node.is_alive(&metrics, id))?;
        let id = self.invited_id(&view, address).or_else(|| choose_id(&own, address, predecessor));
        let id = id.ok_or(ClaimError::Full)?;
        if let Some(old) = predecessor {
            // A replica that created the cluster, or has its ID from a file, never claimed it.
            if view.pod_replica(old.pod_ordinal()).is_none_or(|newest| newest.replica < old) {
                self.writer.write(WriteContext::default(), Command::AssignReplicaId(old)).await?;
            }
            self.reconciler.take(Step::Remove(old, Reason::ReplacedBy(id))).await?;
        }
        let origin = Origin::new(self.reconciler.actor(), address.clone());
        self.writer.write(origin.into(), Command::AssignReplicaId(id)).await?;
        self.reconciler.add_unstarted(id, address).await?;
        Ok(id)
    }

    /// Returns the ID that `join` has reserved for the server at this address, unless it has been used.
    fn invited_id(&self, view: &State, address: &str) -> Option<ReplicaId> {
        let (members, removed) = (self.node.members(), self.node.feed().removed());
        let is_unused = |id: &ReplicaId| {
            !members.contains_key(id)
                && !removed.contains(id)
                && view.pod_replica(id.pod_ordinal()).is_none_or(|newest| newest.replica < *id)
        };
        let admissions = view.invitations().filter_map(|invitation| invitation.admission.as_ref());
        admissions.filter(|it| !it.settled && it.address == address).map(|it| it.replica).filter(is_unused).max()
    }
}

/// Returns the member that the empty server at `address` replaces: the one with the same address, or else a silent one
/// that `cluster.servers` has dropped in favor of the new server.
pub(super) fn predecessor(
    leader: &Pod,
    survey: &Survey,
    address: &str,
    is_alive: impl Fn(ReplicaId) -> bool,
) -> Result<Option<ReplicaId>, ClaimError> {
    let running = |id: ReplicaId| survey.replica(&leader.cluster_id, id);
    if let Some(id) = leader.member_at(address) {
        // The member may have moved, and not have announced that yet.
        return match running(id) {
            Some(moved) => Err(ClaimError::StillRunning { id, address: moved.address.clone() }),
            None => Ok(Some(id)),
        };
    }
    let is_listed = |address: &str| leader.listed.iter().any(|listed| listed == address);
    let is_gone = |id: ReplicaId, known: &str| !is_listed(known) && !is_alive(id) && running(id).is_none();
    Ok(leader.addresses().find(|(id, known)| is_listed(address) && is_gone(*id, known)).map(|(id, _)| id))
}

/// Returns an unused ID with the predecessor's ordinal. A new server gets its position in the list if no member has
/// that ordinal.
pub(super) fn choose_id(leader: &Pod, address: &str, predecessor: Option<ReplicaId>) -> Option<ReplicaId> {
    if let Some(old) = predecessor {
        return Some(leader.next_id(old.pod_ordinal()));
    }
    if leader.members.len() as u64 >= MAX_REPLICAS {
        return None;
    }
    let position = (0..MAX_REPLICAS).zip(&leader.listed).find(|(_, listed)| listed.as_str() == address);
    let is_free = |ordinal: &u64| leader.members.iter().all(|id| ReplicaId(*id).pod_ordinal() != *ordinal);
    let ordinal = position.map(|(position, _)| position).into_iter().chain(0..MAX_REPLICAS).find(is_free)?;
    Some(leader.next_id(ordinal))
}
