//! Adds events to the cluster history.

use super::super::table::ClusterEvents;
use super::super::*;
use super::transaction::Transaction;

pub(super) fn record(txn: &mut Transaction, events: &[ClusterEvent]) -> Outcome {
    let mut events = events.to_vec();
    // An event may have waited in a journal while cluster time was corrected.
    let future = events.iter_mut().filter(|event| event.time > txn.now() + CLOCK_TOLERANCE);
    future.for_each(|event| event.time = txn.now());
    let after = txn.cluster_history().with(&events);
    if let Some(since) = events.iter().map(|event| event.time).min() {
        super::alerts::publish_history(txn, &after, since);
    }
    replace(txn, &after);
    Ok(Done::Nothing)
}

pub(super) fn replace(txn: &mut Transaction, after: &ClusterHistory) {
    let before = txn.cluster_history();
    for key in before.0.keys().filter(|key| !after.0.contains_key(*key)) {
        txn.delete::<ClusterEvents>(key);
    }
    for (key, event) in after.0.iter().filter(|(key, event)| before.0.get(*key) != Some(*event)) {
        txn.put::<ClusterEvents>(*key, ClusterEvent::clone(event));
    }
}
