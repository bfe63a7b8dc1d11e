//! Draws conclusions from the pods' descriptions of themselves.

use super::client::CallError;
use crate::wire::Pod;
use quorumscale_state::{ReplicaId, ServerKeys};
use std::collections::BTreeMap;

/// The response of each pod, by ordinal.
#[derive(Debug, Default)]
pub struct Survey {
    pub pods: BTreeMap<u64, Result<Pod, CallError>>,
}

/// A majority of the voters no longer have their data, so the quorum cannot return.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{lost} of {voters} voters lost their volumes, so the cluster has no quorum: reattach those volumes, or run \
     \"quorumscale cluster recover\" in pod {survivor}, which still has its data"
)]
pub struct MajorityLost {
    pub lost: usize,
    pub voters: usize,
    pub survivor: u64,
}

impl Survey {
    /// Returns the responding pods that have a replica ID.
    pub fn replicas(&self) -> impl Iterator<Item = &Pod> {
        self.pods.values().flatten().filter(|pod| pod.replica != 0)
    }

    pub fn leader(&self) -> Option<&Pod> {
        self.replicas().filter(|pod| pod.leads).max_by_key(|pod| pod.applied)
    }

    /// Returns the number of pods that exist or are members, according to the responses.
    pub fn extent(&self) -> u64 {
        let members = self.replicas().flat_map(|pod| &pod.members).map(|id| ReplicaId(*id).pod_ordinal() + 1);
        members.chain(self.pods.values().flatten().map(|pod| pod.replicas)).max().unwrap_or(0)
    }

    /// Lists why pods did not respond, or returns `None` if all did.
    pub fn failures(&self) -> Option<String> {
        let failures: Vec<_> = self.pods.values().filter_map(|pod| Some(pod.as_ref().err()?.to_string())).collect();
        (!failures.is_empty()).then(|| failures.join("; "))
    }

    /// Returns true if a replica can never be a member again. `keys` identify its cluster, if it knows them yet.
    pub fn is_obsolete(&self, id: ReplicaId, keys: Option<&ServerKeys>) -> bool {
        self.replicas().any(|pod| match keys {
            Some(keys) if keys.cluster_id != pod.cluster_id => pod.previous_cluster_ids.contains(&keys.cluster_id),
            _ => {
                let is_replaced = pod.newest_id(id.pod_ordinal()) > Some(id) && !pod.members.contains(&id.0);
                pod.removed.contains(&id.0) || (pod.leads && is_replaced)
            }
        })
    }

    /// Returns the leader of another cluster, unless the cluster with these keys is working or has replaced that one.
    pub fn rival(&self, keys: &ServerKeys) -> Option<&Pod> {
        let mut leaders = self.replicas().filter(|pod| pod.leads && !pod.cluster_id.is_empty());
        let has_leader = self.replicas().any(|pod| pod.leads && pod.cluster_id == keys.cluster_id);
        leaders.find(|pod| !has_leader && !keys.previous_cluster_ids.contains(&pod.cluster_id))
    }

    /// Detects a permanent loss of the quorum. A voter counts as lost only if its pod responds without its data.
    pub fn majority_lost(&self) -> Option<MajorityLost> {
        let newest = self.replicas().max_by_key(|pod| pod.applied).filter(|_| self.leader().is_none())?;
        let is_lost =
            |id: &&u64| matches!(self.pods.get(&ReplicaId(**id).pod_ordinal()), Some(Ok(pod)) if pod.replica != **id);
        let (lost, voters) = (newest.voters.iter().filter(is_lost).count(), newest.voters.len());
        (lost > 0 && voters - lost <= voters / 2).then_some(MajorityLost { lost, voters, survivor: newest.ordinal })
    }
}

impl Pod {
    /// Returns the newest ID that this replica knows for the pod with this ordinal.
    pub fn newest_id(&self, ordinal: u64) -> Option<ReplicaId> {
        self.newest.iter().map(|id| ReplicaId(*id)).find(|id| id.pod_ordinal() == ordinal)
    }

    /// Returns the ID that the pod with this ordinal has to claim.
    pub fn next_id(&self, ordinal: u64) -> ReplicaId {
        ReplicaId::next_of_pod(ordinal, self.newest_id(ordinal))
    }
}
