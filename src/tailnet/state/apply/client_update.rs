//! Records client updates.

use super::super::client_update::ClientUpdate;
use super::super::table::ClientUpdateTable;
use super::super::{Done, NodeId, Outcome, Refused};
use super::transaction::Transaction;

pub(super) fn record(txn: &mut Transaction, id: NodeId, from_version: &str) -> Outcome {
    txn.node(id).ok_or(Refused::NodeNotFound)?;
    let update = ClientUpdate { from_version: from_version.into(), started: txn.now() };
    txn.put::<ClientUpdateTable>(id, update);
    Ok(Done::Nothing)
}
