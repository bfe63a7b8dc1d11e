//! Keeps a machine whose approval was revoked from joining as a new one.
//!
//! Such a machine can discard its machine key, but it may still have the reusable auth key that it joined with. That key
//! therefore admits no one without an admin. The nodes that have already joined with it keep their access.

use crate::apply::Transaction;
use crate::people::assets::AssetId;
use crate::people::issuance;
use crate::table::PreAuthKeys;
use crate::view::members;
use crate::{AuthKeyId, Node, NodeId, PreAuthKey, State};
use std::collections::BTreeSet;

impl Node {
    /// Returns true if an admin has revoked the node's approval or has rejected it.
    pub(crate) fn is_revoked(&self) -> bool {
        self.awaits_approval && !self.never_approved
    }
}

fn is_disregarded(state: &State, key: AuthKeyId, node: NodeId) -> bool {
    issuance::of(state, &AssetId::AuthKey(key)).is_some_and(|it| it.disregarded_nodes.contains(&node))
}

/// Returns true if a revoked node has joined with this key, so that its new nodes need approval.
pub(super) fn knows_key(state: &State, key: AuthKeyId) -> bool {
    state.has_current_rules()
        && members(&state.indexes.revoked_node_of_auth_key, key).any(|node| !is_disregarded(state, key, node))
}

/// Frees a key from the nodes that are revoked now.
pub(crate) fn disregard(txn: &mut Transaction, key: AuthKeyId) {
    let nodes: BTreeSet<NodeId> = members(&txn.indexes.revoked_node_of_auth_key, key).collect();
    if !nodes.is_empty() {
        issuance::edit(txn, &AssetId::AuthKey(key), |it| it.disregarded_nodes = nodes);
    }
}

/// Keeps an earlier release's revocations from stopping a fleet's new nodes at the upgrade.
pub(crate) fn convert(txn: &mut Transaction) {
    let keys: Vec<AuthKeyId> = txn.pre_auth_keys().filter(|key| key.reusable).map(|key| key.id).collect();
    for key in keys {
        disregard(txn, key);
    }
}

/// Undoes [`disregard`] for a node that an admin has approved or revoked again.
pub(crate) fn after_decision(txn: &mut Transaction, node: NodeId) {
    let key = txn.node(node).and_then(|it| it.auth_key).filter(|key| is_disregarded(txn, *key, node));
    if let Some(key) = key {
        issuance::edit(txn, &AssetId::AuthKey(key), |it| _ = it.disregarded_nodes.remove(&node));
    }
}

impl State {
    /// Returns the key that expires when a revoked node is deleted, because it would otherwise admit machines again.
    pub fn key_expiring_with(&self, node: &Node) -> Option<&PreAuthKey> {
        let id = node.auth_key.filter(|_| self.has_current_rules() && node.is_revoked())?;
        let key = &**self.pre_auth_key(id)?;
        let skips_approval = key.preapproved || !self.requires_approval();
        let is_valid = key.reusable && key.expiration.is_none_or(|end| self.clock() < end);
        (is_valid && skips_approval && !is_disregarded(self, id, node.id)).then_some(key)
    }
}

/// Expires the [key](State::key_expiring_with) of a node that is being deleted.
pub(crate) fn before_deletion(txn: &mut Transaction, node: &Node) {
    let Some(key) = txn.key_expiring_with(node).cloned() else { return };
    let expiration = Some(txn.now());
    txn.put::<PreAuthKeys>(key.id, PreAuthKey { expiration, ..key });
}
