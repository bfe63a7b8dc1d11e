//! Records the last holder of a name when a node is deleted or renamed.

use super::super::former_names::FormerName;
use super::super::table::FormerNames;
use super::super::*;
use super::transaction::Transaction;

/// The maximum number of names, which take about two megabytes.
const MAX_NAMES: usize = 10_000;

pub(super) fn remember(txn: &mut Transaction, node: &Node) {
    let is_target = || super::dns::is_only_target(txn, &node.given_name);
    if matches!(node.owner, Owner::User(_)) && !is_target() {
        return txn.delete::<FormerNames>(&node.given_name);
    }
    let former =
        FormerName { owner: node.owner.clone(), is_lasting: !node.ephemeral || is_target(), index: txn.serial() };
    txn.put::<FormerNames>(node.given_name.clone(), former);
    if txn.tables.former_names.len() > MAX_NAMES
        && let Some((.., oldest)) = txn.indexes.former_name_age.get_min().cloned()
    {
        txn.delete::<FormerNames>(&oldest);
    }
}
