//! Remembers the clients whose last map shows a login that has since ended, until they have received another
//! (docs/contributing/protocol.md, "Stale maps").

use super::JoiningIndex;
use crate::apply::Transaction;
use crate::index::Indexes;
use crate::table::{Nodes, StaleMaps};
use crate::{Command, Node, NodeId, State};
use quorumscale_tailcfg::{CapVer, MachineKey, NodeKey};
use serde::{Deserialize, Serialize};

/// Most deleted nodes never return. Beyond this number, the records of the oldest nodes are dropped.
const MAX: usize = 10_000;
/// The share of ephemeral nodes and of purged tailnets, which would otherwise displace all others.
const MAX_TRANSIENT: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaleMap {
    pub node: NodeId,
    /// The key in the client's map.
    pub node_key: NodeKey,
    pub machine_key: MachineKey,
    pub cap_ver: CapVer,
    is_transient: bool,
}

pub fn of_node(state: &State, node: NodeId) -> Option<&StaleMap> {
    state.tables.stale_maps.get(&node).map(AsRef::as_ref)
}

pub fn of_client<'a>(state: &'a State, machine: &MachineKey, key: &NodeKey) -> Option<&'a StaleMap> {
    let node = state.indexes.features.joining.stale_keys.get(key)?;
    of_node(state, *node).filter(|stale| stale.machine_key == *machine)
}

pub(crate) fn reindex(ix: &mut Indexes, id: &NodeId, old: Option<&StaleMap>, new: Option<&StaleMap>) {
    let JoiningIndex { stale_keys, transient, .. } = &mut ix.features.joining;
    old.into_iter().for_each(|old| _ = (stale_keys.remove(&old.node_key), transient.remove(id)));
    stale_keys.extend(new.map(|new| (new.node_key, *id)));
    transient.extend(new.filter(|new| new.is_transient).map(|_| *id));
}

/// Follows the nodes and users that a command has written.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>) {
    if matches!(command, Some(Command::Report(_))) {
        return;
    }
    let is_by_client = matches!(command, Some(Command::Logout { .. } | Command::RegisterWithKey { .. }));
    let of_users = txn.touched().users.iter().flat_map(|user| txn.nodes_of_user(*user)).map(|node| node.id);
    for id in txn.touched().nodes.iter().copied().chain(of_users).collect::<Vec<_>>() {
        let valid_key = txn.node(id).filter(|node| !txn.needs_login(node, txn.now())).map(|node| node.node_key);
        if let Some(key) = valid_key {
            forget_key(txn, &key);
        }
        match (of_node(txn, id).is_some(), is_by_client) {
            (true, true) => txn.delete::<StaleMaps>(&id),
            (false, false) => {
                let old = txn.record_before::<Nodes>(&id).filter(|old| Some(old.node_key) != valid_key);
                old.filter(|old| had_valid_map(txn, old)).inspect(|old| remember(txn, old, old.ephemeral));
            }
            _ => {}
        }
    }
}

/// Takes over the clients of a hosted tailnet that is being purged.
pub(crate) fn inherit(root: &mut Transaction, hosted: &State) {
    hosted
        .nodes()
        .filter(|node| node.disco_key.is_some())
        .take(MAX_TRANSIENT)
        .for_each(|node| remember(root, node, true));
}

/// A client notices the expiry date in its map, unless an admin has moved it.
fn had_valid_map(txn: &Transaction, old: &Node) -> bool {
    let is_surprised = || old.expiry_set_by_admin || !txn.before().needs_login(old, txn.now());
    old.disco_key.is_some() && !old.ingress && !old.expired && is_surprised()
}

fn remember(txn: &mut Transaction, &Node { id, node_key, machine_key, cap_ver, .. }: &Node, is_transient: bool) {
    forget_key(txn, &node_key);
    let (all, transient) = (&txn.tables.stale_maps, &txn.indexes.features.joining.transient);
    let is_full = all.len() >= MAX || is_transient && transient.len() >= MAX_TRANSIENT;
    if let Some(oldest) = transient.get_min().or(all.get_min().map(|(id, _)| id)).copied().filter(|_| is_full) {
        txn.delete::<StaleMaps>(&oldest);
    }
    txn.put::<StaleMaps>(id, StaleMap { node: id, node_key, machine_key, cap_ver, is_transient });
}

fn forget_key(txn: &mut Transaction, key: &NodeKey) {
    if let Some(id) = txn.indexes.features.joining.stale_keys.get(key).copied() {
        txn.delete::<StaleMaps>(&id);
    }
}
