//! Appends to the history of the cluster.

use super::super::*;
use super::transaction::Transaction;

pub(super) fn record(_txn: &mut Transaction, _events: &[ClusterEvent]) -> Outcome {
    Ok(Done::Nothing)
}
