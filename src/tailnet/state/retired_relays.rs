//! Keeps the region of a relay that is gone in the map for a while, served by the other replicas.
//!
//! A client that has just received packets through its home region keeps that home even if it disappears from the map.
//! It is then unreachable until its next network check, about 25 s later.

use crate::apply::Transaction;
use crate::table::{Replicas, RetiredRelays};
use crate::{Relay, State, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Long enough for two network checks.
const GRACE: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredRelay {
    relay: Relay,
    until: Time,
}

pub fn all(state: &State) -> impl Iterator<Item = &Relay> {
    state.tables.retired_relays.values().map(|retired| &retired.relay)
}

/// Follows the replicas that were removed, or that have disabled or renumbered their relay.
pub(crate) fn reconcile(txn: &mut Transaction) {
    for id in txn.touched().replicas.clone() {
        let region = txn.replica(id).and_then(|replica| Some(replica.relay.as_ref()?.region_id));
        let old = txn.record_before::<Replicas>(&id).and_then(|replica| replica.relay.clone());
        if let Some(relay) = old.filter(|old| Some(old.region_id) != region && txn.node_count() > 0) {
            txn.put::<RetiredRelays>(id, RetiredRelay { relay, until: txn.now() + GRACE });
        }
    }
}

pub(crate) fn next_due(state: &State) -> Option<Time> {
    state.tables.retired_relays.values().map(|retired| retired.until).min()
}

pub(crate) fn expire(txn: &mut Transaction, time: Time) {
    for (id, _) in txn.tables.retired_relays.clone().iter().filter(|(_, retired)| retired.until <= time) {
        txn.delete::<RetiredRelays>(id);
    }
}
