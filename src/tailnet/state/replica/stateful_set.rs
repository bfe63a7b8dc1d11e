//! The replica IDs that the pods of a StatefulSet have been assigned.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, event};
use crate::table::PodReplicas;
use crate::{Done, NodeConflict, Outcome, ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The difference between two consecutive IDs of one pod, so that the last digit of an ID identifies the pod.
const ID_STEP: u64 = 10;

/// The newest replica ID of a pod. The record is never deleted, so that no ID is assigned twice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodReplica {
    pub replica: ReplicaId,
    pub assigned: Time,
    /// The pod's previous ID.
    pub replaces: Option<ReplicaId>,
}

impl ReplicaId {
    /// Returns the ID that follows `last` on a pod, or the pod's first ID.
    pub fn next_of_pod(ordinal: u64, last: Option<Self>) -> Self {
        Self(last.map_or(ordinal + 1, |last| last.0.saturating_add(ID_STEP)))
    }

    /// Returns the ordinal of the pod that has this ID in a StatefulSet.
    pub fn pod_ordinal(self) -> u64 {
        self.0.saturating_sub(1) % ID_STEP
    }
}

impl State {
    /// Returns the newest ID of the pod with this ordinal.
    pub fn pod_replica(&self, ordinal: u64) -> Option<&Arc<PodReplica>> {
        self.tables.pod_replicas.get(&ordinal)
    }

    /// Returns the newest ID of each pod, ordered by ordinal.
    pub fn pod_replicas(&self) -> impl Iterator<Item = &Arc<PodReplica>> {
        self.tables.pod_replicas.values()
    }
}

/// Assigns an ID to its pod. The IDs of a pod only increase, so at most one command succeeds for each ID.
pub(crate) fn assign(txn: &mut Transaction, replica: ReplicaId) -> Outcome {
    let ordinal = replica.pod_ordinal();
    let replaces = txn.pod_replica(ordinal).map(|pod| pod.replica);
    if let Some(newest) = replaces.filter(|newest| *newest >= replica) {
        return Err(NodeConflict::PodAssigned { ordinal, newest }.into());
    }
    let pod = PodReplica { replica, assigned: txn.now(), replaces };
    txn.put::<PodReplicas>(ordinal, pod);
    Ok(Done::Nothing)
}

/// Describes an assignment for the audit log.
pub(crate) fn describe(txn: &Transaction, replica: ReplicaId) -> Option<AuditEvent> {
    let replaces = txn.pod_replica(replica.pod_ordinal())?.replaces;
    let detail = replaces.map(|old| format!("replaces replica {old}")).unwrap_or_default();
    event("replica.add", format!("replica {replica}"), detail)
}
