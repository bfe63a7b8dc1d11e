//! Lets a machine repeat a login that consumed a single-use auth key.
//!
//! A client can restart its login before it has stored the response, and then presents the same auth key with a new
//! node key. The same machine may do so until its node sends a map request, which proves that the response arrived.

use crate::apply::Transaction;
use crate::table::LoginRetryDeadlines;
use crate::{Node, NodeId, PreAuthKey, State, Time};
use quorumscale_tailcfg::MachineKey;
use std::sync::Arc;
use std::time::Duration;

impl State {
    /// Returns the deadline for repeating a node's login with its single-use auth key. The deadline may have passed.
    /// The node's first map request removes it.
    pub fn login_retry_deadline(&self, node: NodeId) -> Option<Time> {
        self.tables.login_retry_deadlines.get(&node).map(|deadline| **deadline)
    }
}

/// How long after the key's first use a retry is accepted. Retries don't extend it.
const RETRY_WINDOW: Duration = Duration::from_secs(5 * 60);

/// Allows retries of the login that has just given a node its node key, if that login consumed `key`.
pub(crate) fn allow(txn: &mut Transaction, id: NodeId, key: &PreAuthKey) {
    if !key.reusable {
        let deadline = txn.now() + RETRY_WINDOW;
        txn.put::<LoginRetryDeadlines>(id, deadline);
    }
}

/// Stops accepting retries of a node's last login.
pub(crate) fn end(txn: &mut Transaction, id: NodeId) {
    txn.delete::<LoginRetryDeadlines>(&id);
}

/// Returns the machine's node whose login with `key` can still be retried. A retry never undoes a logout or an expiry.
pub(crate) fn find_node(txn: &Transaction, machine: &MachineKey, key: &PreAuthKey) -> Option<Arc<Node>> {
    let now = txn.now();
    let is_open = |node: &Node| txn.login_retry_deadline(node.id).is_some_and(|deadline| now < deadline);
    txn.nodes_of_machine(machine)
        .find(|node| node.auth_key == Some(key.id) && is_open(node) && !node.is_expired(now))
        .cloned()
}
