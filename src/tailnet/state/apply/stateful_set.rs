//! Assigns replica IDs to the pods of a StatefulSet.

use super::super::table::PodReplicas;
use super::super::*;
use super::audit::{AuditEvent, event};
use super::transaction::Transaction;
use crate::refusal::NodeConflict;

/// Assigns an ID to its pod. The IDs of a pod only increase, so at most one command succeeds for each ID.
pub(super) fn assign(txn: &mut Transaction, replica: ReplicaId) -> Outcome {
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
pub(super) fn describe(txn: &Transaction, replica: ReplicaId) -> Option<AuditEvent> {
    let replaces = txn.pod_replica(replica.pod_ordinal())?.replaces;
    let detail = replaces.map(|old| format!("replaces replica {old}")).unwrap_or_default();
    event("replica.add", format!("replica {replica}"), detail)
}
