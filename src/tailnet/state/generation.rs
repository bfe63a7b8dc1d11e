//! Orders the copies of a cluster, including siblings that were restored from the same backup.
//!
//! A restored or recovered cluster has no generation until it is confirmed as production. Its leader then reads the
//! owner records of the other copies, and assigns a number that is higher than all of them, whatever its clock shows.
//! The number is also at least the time of the confirmation in seconds, which orders copies that have not seen each
//! other's records. A copy that was confirmed offline may start much later, and then yields to those confirmed since.
//!
//! An original cluster has generation 0, as does one that was restored by a release before 0.6.0.

use crate::apply::Transaction;
use crate::restoration::{self, CopyStatus, Restoration};
use crate::table::{self, GenerationTable};
use crate::{Row, State, Time};
use serde::{Deserialize, Serialize};

/// A copy's place in the order. The highest generation owns everything that the copies share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation {
    pub number: u64,
    /// The cluster ID, which breaks a tie.
    pub cluster: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GenerationRecord {
    /// While pending, this is the number of the cluster that the data came from.
    number: u64,
    is_pending: bool,
    takeover: Takeover,
}

/// The times of the restore or recovery that created this cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// The time of the last command before the copy was created.
    pub data_time: Time,
    /// When the copy was confirmed. Until then, this is when it was created.
    pub time: Time,
}

/// Returns `None` for a cluster of generation 0. `state` must be the default tailnet's.
pub fn takeover(state: &State) -> Option<Takeover> {
    state.tables.generation.get(&()).map(|record| record.takeover)
}

/// Returns the cluster's generation, or `None` if it has none yet. `state` must be the default tailnet's.
pub fn current(state: &State) -> Option<Generation> {
    let (GenerationRecord { number, is_pending, .. }, keys) = (record(state), state.server_keys()?);
    (!is_pending).then(|| Generation { number, cluster: keys.cluster_id.clone() })
}

/// Returns true if this cluster must step aside for a copy of generation `other`.
pub fn is_older(state: &State, other: &Generation) -> bool {
    let Some(own) = current(state) else { return false };
    // After a downgrade, the previous release may have restored this cluster, without assigning a generation.
    let is_restored_later = |it: Restoration| own.number == 0 && seconds(it.time) > other.number;
    own < *other && !restoration::latest(state).is_some_and(is_restored_later)
}

/// Returns true if `other` was confirmed while this copy, which is confirmed too, was waiting for its first start. A
/// number that is ahead of `now` shows a wrong clock instead.
pub fn is_overtaken(state: &State, other: &Generation, now: Time) -> bool {
    let GenerationRecord { number, is_pending, takeover } = record(state);
    let waited = number.max(seconds(takeover.time)).saturating_add(1)..=seconds(now);
    is_pending && restoration::status(state) == CopyStatus::Confirmed && waited.contains(&other.number)
}

/// Returns the row for a copy of `source` that is created at `now`.
pub fn pending_row(source: &State, now: Time) -> Row {
    let takeover = Takeover { data_time: source.clock(), time: now.max(source.clock()) };
    table::row::<GenerationTable>((), &GenerationRecord { is_pending: true, takeover, ..record(source) })
}

/// Records that the copy is confirmed now.
pub(crate) fn confirm(txn: &mut Transaction) {
    edit_takeover(txn, |takeover, now| takeover.time = now);
}

/// Adjusts the stored times after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction) {
    edit_takeover(txn, |it, now| *it = Takeover { data_time: it.data_time.min(now), time: it.time.min(now) });
}

/// Assigns a number to a confirmed copy that has none. A number never changes, so an older copy cannot catch up.
pub(crate) fn assign(txn: &mut Transaction, highest_seen: u64) {
    let GenerationRecord { number, is_pending, takeover } = record(txn);
    if is_pending && restoration::status(txn) == CopyStatus::Confirmed {
        let number = number.max(highest_seen).saturating_add(1).max(seconds(takeover.time));
        txn.put::<GenerationTable>((), GenerationRecord { number, is_pending: false, takeover });
    }
}

fn edit_takeover(txn: &mut Transaction, edit: impl FnOnce(&mut Takeover, Time)) {
    let Some(mut record) = txn.tables.generation.get(&()).map(|record| **record) else { return };
    edit(&mut record.takeover, txn.now());
    txn.put::<GenerationTable>((), record);
}

fn record(state: &State) -> GenerationRecord {
    state.tables.generation.get(&()).map(|record| **record).unwrap_or_default()
}

fn seconds(time: Time) -> u64 {
    time.since(Time(0)).as_secs()
}
