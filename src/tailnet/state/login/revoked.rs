//! Keeps a machine whose approval was revoked from joining as a new one.
//!
//! Such a machine can discard its machine key, but it may still have the reusable auth key that it joined with. That key
//! therefore admits no one without an admin. The nodes that have already joined with it keep their access.

use crate::apply::Transaction;
use crate::table::PreAuthKeys;
use crate::view::members;
use crate::{AuthKeyId, Node, PreAuthKey, State};

impl Node {
    /// Returns true if an admin has revoked the node's approval or has rejected it.
    pub(crate) fn is_revoked(&self) -> bool {
        self.awaits_approval && !self.never_approved
    }
}

/// Returns true if a revoked node has joined with this key, so that its new nodes need approval.
pub(super) fn knows_key(state: &State, key: AuthKeyId) -> bool {
    state.has_current_rules() && members(&state.indexes.revoked_node_of_auth_key, key).next().is_some()
}

/// Expires the key of a revoked node that is being deleted, if the key would otherwise admit machines again.
pub(crate) fn before_deletion(txn: &mut Transaction, node: &Node) {
    let now = txn.now();
    let key = node.auth_key.filter(|_| txn.has_current_rules() && node.is_revoked());
    let Some(key) = key.and_then(|id| txn.pre_auth_key(id)).cloned() else { return };
    let skips_approval = key.preapproved || !txn.requires_approval();
    if key.reusable && skips_approval && key.expiration.is_none_or(|end| now < end) {
        txn.put::<PreAuthKeys>(key.id, PreAuthKey { expiration: Some(now), ..PreAuthKey::clone(&key) });
    }
}
