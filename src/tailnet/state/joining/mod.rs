//! Keeps the server and a client in agreement about a login that one of them has left behind.

pub mod stale_maps;
pub mod superseded;

use crate::apply::{Edited, Transaction};
use crate::ordered::{OrdMap, OrdSet};
use crate::{AuthId, NodeId, table};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum JoiningEdit {
    /// Cancels the pending logins of a machine that has gone back to its node.
    SupersedeLogins(MachineKey),
    /// Records that a node's client has a current map.
    ConfirmMap(NodeId),
}

impl JoiningEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Edited {
        match self {
            Self::SupersedeLogins(machine) => superseded::cancel(txn, machine, None),
            Self::ConfirmMap(node) => txn.delete::<table::StaleMaps>(node),
        }
        Edited::UNAUDITED
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct JoiningIndex {
    pub pending: OrdSet<(MachineKey, AuthId)>,
    superseded: OrdSet<(std::net::IpAddr, AuthId)>,
    stale_keys: OrdMap<NodeKey, NodeId>,
    transient: OrdSet<NodeId>,
}
