//! The nodes' lock keys and signatures. They have their own tables, so that endpoint updates don't rewrite them.

use crate::apply::Transaction;
use crate::table::{LockKeys, NodeSignatures};
use crate::{Command, Done, Node, NodeId, State};
use quorumscale_tka::{LockKey, NodeKeySignature};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The tailnet lock data in a client's registration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockCredentials {
    /// The node's own lock key. Clients send it even while the lock is off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<LockKey>,
    /// A signature for the node key, from a key rotation or a signed auth key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signature: Option<NodeKeySignature>,
}

impl LockCredentials {
    /// Creates the credentials. A client without a lock key sends one of zeros.
    pub fn new(key: Option<LockKey>, signature: Option<NodeKeySignature>) -> Self {
        Self { key: key.filter(|key| !key.is_zero()), signature }
    }

    pub fn is_empty(&self) -> bool {
        self.key.is_none() && self.signature.is_none()
    }
}

impl State {
    /// Returns true if [`LockEdit::Present`](crate::LockEdit::Present) would change anything.
    pub fn has_new_lock_credentials(&self, node: &Node, credentials: &LockCredentials) -> bool {
        credentials.key.is_some_and(|key| self.lock_key(node.id) != Some(key))
            || credentials.signature.as_ref().is_some_and(|signature| self.accepts_own_signature(node, signature))
    }

    /// Returns true if a node needs the signature that it presented, and the signature is safe to distribute.
    pub(crate) fn accepts_own_signature(&self, node: &Node, signature: &NodeKeySignature) -> bool {
        // Clients ignore a peer whose key another signature claims to have replaced.
        let mut replaced = signature.previous_keys().iter().filter_map(|key| self.node_by_key(key));
        self.is_locked_out(node.id)
            && signature.node_key() == node.node_key
            && self.trusts_signer_of(signature)
            && replaced.all(|other| other.machine_key == node.machine_key && other.id != node.id)
    }

    pub(crate) fn trusts_signer_of(&self, signature: &NodeKeySignature) -> bool {
        self.lock_log().is_some_and(|log| log.trusts(&signature.signer()))
    }

    /// Returns a node's lock key. A node that was imported or registered before 0.3.0 has none until its client
    /// restarts or logs in.
    pub fn lock_key(&self, node: NodeId) -> Option<LockKey> {
        self.tables.lock_keys.get(&node).map(|key| **key)
    }

    /// Returns the signature for a node's current key, whether or not its signer is trusted.
    pub fn node_signature(&self, node: NodeId) -> Option<&NodeKeySignature> {
        self.tables.node_signatures.get(&node).map(|signature| &**signature)
    }

    /// Returns a node's signature if it is valid and a client with this lock key can extend it to a new node key.
    pub fn signature_to_rotate(&self, node: NodeId, key: &LockKey) -> Option<&NodeKeySignature> {
        self.node_signature(node).filter(|signature| signature.wrapping_key() == Some(*key) && self.is_signed(node))
    }

    /// Returns true if the lock is on and a key that is trusted at the head has signed the node.
    pub fn is_signed(&self, node: NodeId) -> bool {
        self.node_signature(node).is_some_and(|signature| self.trusts_signer_of(signature))
    }

    /// Returns true if the lock is on and the node is not signed, so that its peers ignore it.
    pub fn is_locked_out(&self, node: NodeId) -> bool {
        self.lock_log().is_some() && !self.is_signed(node)
    }

    /// Returns the nodes that are locked out in only one of two states.
    pub fn nodes_with_differing_lock_out(&self, other: &Self) -> Vec<NodeId> {
        let mut nodes: Vec<_> = match [self, other].map(|state| state.lock_log().map(|log| log.head())) {
            [None, None] => Vec::new(),
            [own, others] if own == others => {
                self.tables.node_signatures.diff(&other.tables.node_signatures).into_iter().map(|(id, ..)| id).collect()
            }
            _ => other.nodes().map(|node| node.id).collect(),
        };
        nodes.retain(|id| self.is_locked_out(*id) != other.is_locked_out(*id));
        nodes
    }

    /// Returns the number of locked-out nodes without scanning the nodes.
    pub fn locked_out_count(&self) -> usize {
        let Some(log) = self.lock_log() else { return 0 };
        self.node_count() - log.keys().map(|key| self.signature_count(&key.public)).sum::<usize>()
    }

    /// Returns the locked-out nodes, sorted by ID. This scans the nodes up to the last one that it returns.
    pub fn locked_out_nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.nodes().filter(|node| self.is_locked_out(node.id)).take(self.locked_out_count())
    }

    /// Returns the signatures that depend on a key, sorted by node ID.
    pub fn signatures_by(&self, signer: LockKey) -> impl Iterator<Item = &NodeKeySignature> + '_ {
        let nodes = self.indexes.lock.signed_by.get(&signer).into_iter().flatten();
        nodes.filter_map(|node| self.node_signature(*node))
    }

    /// Returns the number of signatures that depend on a key.
    pub fn signature_count(&self, signer: &LockKey) -> usize {
        self.indexes.lock.signed_by.get(signer).map_or(0, |nodes| nodes.len())
    }
}

/// Deletes the signatures of the node keys that a command replaced, and stores the credentials of a login.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>, done: &Done) {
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
pub(crate) fn put_credentials(txn: &mut Transaction, id: NodeId, credentials: &LockCredentials) {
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
pub(crate) fn put_signature(txn: &mut Transaction, signature: &NodeKeySignature) {
    let Some(id) = txn.node_by_key(&signature.node_key()).map(|node| node.id) else { return };
    txn.put::<NodeSignatures>(id, signature.clone());
    txn.touch_node(id);
}

/// Deletes all signatures without notifying peers, which ignore signatures while the lock is off.
pub(crate) fn delete_signatures(txn: &mut Transaction) {
    for (id, _) in txn.tables.node_signatures.clone().iter() {
        txn.delete::<NodeSignatures>(&id);
    }
}

/// Returns true if this command gave the node a different signature.
pub(crate) fn has_new_signature(txn: &Transaction, id: NodeId) -> bool {
    txn.touched().signatures.contains(&id) && txn.node_signature(id).is_some()
}

/// Returns true if an existing node was locked out before this command.
pub(crate) fn was_locked_out(txn: &Transaction, id: NodeId) -> bool {
    if txn.touched().lock {
        return txn.before().is_locked_out(id);
    }
    txn.lock_log().is_some() && !txn.record_before::<NodeSignatures>(&id).is_some_and(|old| txn.trusts_signer_of(&old))
}
