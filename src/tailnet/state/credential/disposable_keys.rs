//! Deletes the single-use auth keys that automation creates, so that CI jobs don't grow the state forever.
//!
//! A used key is kept for as long as its node, because a container that restarts presents the same key again.

use crate::apply::Transaction;
use crate::table::{Nodes, PreAuthKeys};
use crate::view::members;
use crate::{AuthKeyId, Limit, REVOKED_KEPT, Refused, State, Time};

/// The maximum number of disposable keys that no node has used.
const MAX_UNUSED: usize = 100_000;

pub(crate) fn check_room(state: &State) -> Result<(), Refused> {
    if state.indexes.unused_disposable_key.len() < MAX_UNUSED {
        return Ok(());
    }
    Err(Limit::UnusedKeys(MAX_UNUSED).into())
}

/// Deletes the keys of nodes that this command removed, or registered with another key.
pub(crate) fn delete_released(txn: &mut Transaction) {
    for node in txn.touched_nodes() {
        let Some(id) = txn.record_before::<Nodes>(&node).and_then(|node| node.auth_key) else { continue };
        let is_spent = txn.pre_auth_key(id).is_some_and(|key| key.note.disposable && key.used);
        if is_spent && members(&txn.indexes.node_of_auth_key, id).next().is_none() {
            txn.delete::<PreAuthKeys>(&id);
        }
    }
}

/// Returns the unused key that is due for deletion first. Like a revoked key, it stays visible after it expires.
pub(crate) fn next_unused(state: &State) -> Option<(Time, AuthKeyId)> {
    state.indexes.unused_disposable_key.get_min().map(|(expiration, id)| (*expiration + REVOKED_KEPT, *id))
}
