//! Tracks the nodes that still use an HTTP `server_url` after the move to HTTPS. A client keeps the URL that it logged
//! in with, and the protocol cannot change it.

use crate::apply::Transaction;
use crate::node::warnings::is_https;
use crate::table::{FormerUrlNodes, FormerUrls};
use crate::{NodeId, ReplicaId};

/// Handles a replica's new `server_url`, before its report is stored.
pub(crate) fn follow(txn: &mut Transaction, replica: ReplicaId, new: &str) {
    let old = txn.replica_access(replica).map(|access| access.server_url.clone());
    let Some(old) = old.filter(|old| old != new) else { return };
    txn.delete::<FormerUrls>(&new.into());
    if is_https(new) && !is_https(&old) {
        // Other replicas make the same change later, when some nodes may have moved already.
        if txn.tables.former_urls.is_empty() {
            let clients = txn.nodes().filter(|node| node.wireguard.is_none() && !node.ingress);
            let clients: Vec<_> = clients.map(|node| (node.id, node.node_key)).collect();
            clients.into_iter().for_each(|(id, key)| txn.put::<FormerUrlNodes>(id, key));
        }
        if !txn.tables.former_url_nodes.is_empty() {
            txn.put::<FormerUrls>(old, ());
        }
    }
    forget_if_unused(txn);
}

pub(crate) fn record_use(txn: &mut Transaction, id: NodeId, uses_former: bool) {
    match txn.node(id).map(|node| node.node_key).filter(|_| uses_former && !txn.tables.former_urls.is_empty()) {
        Some(key) => txn.put::<FormerUrlNodes>(id, key),
        None => txn.delete::<FormerUrlNodes>(&id),
    }
    forget_if_unused(txn);
}

fn forget_if_unused(txn: &mut Transaction) {
    if txn.tables.former_urls.is_empty() != txn.tables.former_url_nodes.is_empty() {
        txn.tables.former_urls.clone().keys().for_each(|url| txn.delete::<FormerUrls>(url));
        txn.tables.former_url_nodes.clone().keys().for_each(|node| txn.delete::<FormerUrlNodes>(node));
    }
}
