//! Client updates that an admin has started.

use crate::apply::Transaction;
use crate::table::ClientUpdateTable;
use crate::{Done, Node, NodeId, Outcome, Refused, State, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How long an update counts as running if the client's version doesn't change. Clients don't report failed updates.
const MAX_DURATION: Duration = Duration::from_secs(10 * 60);

/// A node's most recent update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClientUpdate {
    pub from_version: String,
    pub started: Time,
}

impl State {
    /// Returns true if the node recently started an update and still reports its previous version.
    pub fn is_updating_client(&self, node: &Node, now: Time) -> bool {
        let update = self.tables.client_updates.get(&node.id);
        update.is_some_and(|it| it.from_version == node.hostinfo.ipn_version && now < it.started + MAX_DURATION)
    }
}

pub(crate) fn record(txn: &mut Transaction, id: NodeId, from_version: &str) -> Outcome {
    txn.node(id).ok_or(Refused::NodeNotFound)?;
    let update = ClientUpdate { from_version: from_version.into(), started: txn.now() };
    txn.put::<ClientUpdateTable>(id, update);
    Ok(Done::Nothing)
}
