//! Applies changes to how clients reach the cluster.

use super::super::table::ReplicaAccessTable;
use super::super::*;
use super::transaction::Transaction;

pub(super) fn edit(_txn: &mut Transaction, edit: &ClientAccessEdit) -> Outcome {
    match *edit {}
}

pub(super) fn forget_replica(txn: &mut Transaction, id: ReplicaId) {
    txn.delete::<ReplicaAccessTable>(&id);
}
