//! Keeps the nodes' lock keys and signatures consistent with their records.

use super::super::table::{LockKeys, NodeSignatures};
use super::super::*;
use super::transaction::Transaction;
use quorumscale_tka::NodeKeySignature;

/// Deletes the signatures of the node keys that a command replaced, and stores the credentials of a login.
pub(super) fn reconcile(txn: &mut Transaction, command: Option<&Command>, done: &Done) {
    if !txn.tables.node_signatures.is_empty() {
        for id in txn.touched_nodes() {
            if txn.node_signature(id).map(NodeKeySignature::node_key) != txn.node(id).map(|node| node.node_key) {
                txn.delete::<NodeSignatures>(&id);
            }
        }
    }
    match (command, done) {
        (Some(Command::RegisterWithKey { registration, .. }), Done::Node(id)) => {
            put_credentials(txn, *id, &registration.lock)
        }
        (Some(Command::ApproveLogin { auth_id, .. }), Done::Node(id)) => {
            let credentials = txn.login(auth_id).map(|login| login.lock.clone()).unwrap_or_default();
            put_credentials(txn, *id, &credentials);
        }
        _ => {}
    }
}

/// Stores a node's own credentials. An unusable signature does not fail the login: the node joins locked out, and an
/// admin can then sign it.
pub(super) fn put_credentials(txn: &mut Transaction, id: NodeId, credentials: &LockCredentials) {
    if let Some(key) = credentials.key {
        txn.put::<LockKeys>(id, key);
    }
    if let Some(signature) = &credentials.signature
        && txn.node(id).is_some_and(|node| txn.accepts_own_signature(node, signature))
    {
        put_signature(txn, signature);
    }
}

/// Stores a signature if a node has the signed key.
pub(super) fn put_signature(txn: &mut Transaction, signature: &NodeKeySignature) {
    let Some(id) = txn.node_by_key(&signature.node_key()).map(|node| node.id) else { return };
    txn.put::<NodeSignatures>(id, signature.clone());
    txn.touch_node(id);
}

/// Deletes all signatures without notifying peers, which ignore signatures while the lock is off.
pub(super) fn delete_signatures(txn: &mut Transaction) {
    for (id, _) in txn.tables.node_signatures.clone().iter() {
        txn.delete::<NodeSignatures>(&id);
    }
}

/// Returns true if this command gave the node a different signature.
pub(super) fn has_new_signature(txn: &Transaction, id: NodeId) -> bool {
    txn.touched().signatures.contains(&id) && txn.node_signature(id).is_some()
}

/// Returns true if an existing node was locked out before this command.
pub(super) fn was_locked_out(txn: &Transaction, id: NodeId) -> bool {
    if txn.touched().lock {
        return txn.before().is_locked_out(id);
    }
    txn.lock_log().is_some() && !txn.record_before::<NodeSignatures>(&id).is_some_and(|old| txn.trusts_signer_of(&old))
}
