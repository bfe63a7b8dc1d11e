//! Orders the copies of a cluster, including siblings that were restored from the same backup.
//!
//! A restored or recovered cluster has no generation until it is confirmed as production. Its leader then reads the
//! owner records of the other copies, and assigns a number that is higher than all of them, whatever its clock shows.
//! The number is also at least the time in seconds, which orders copies that have not seen each other's records.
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
}

/// Returns the cluster's generation, or `None` if it has none yet. `state` must be the default tailnet's.
pub fn current(state: &State) -> Option<Generation> {
    let (GenerationRecord { number, is_pending }, keys) = (record(state), state.server_keys()?);
    (!is_pending).then(|| Generation { number, cluster: keys.cluster_id.clone() })
}

/// Returns true if this cluster must step aside for a copy of generation `other`.
pub fn is_older(state: &State, other: &Generation) -> bool {
    let Some(own) = current(state) else { return false };
    // After a downgrade, the previous release may have restored this cluster, without assigning a generation.
    let is_restored_later = |it: Restoration| own.number == 0 && seconds(it.time) > other.number;
    own < *other && !restoration::latest(state).is_some_and(is_restored_later)
}

/// Returns the row for a new copy of `source`.
pub fn pending_row(source: &State) -> Row {
    table::row::<GenerationTable>((), &GenerationRecord { is_pending: true, ..record(source) })
}

/// Assigns a number to a confirmed copy that has none. A number never changes, so an older copy cannot catch up.
pub(crate) fn assign(txn: &mut Transaction, highest_seen: u64) {
    let GenerationRecord { number, is_pending } = record(txn);
    if is_pending && restoration::status(txn) == CopyStatus::Confirmed {
        let number = number.max(highest_seen).saturating_add(1).max(seconds(txn.now()));
        txn.put::<GenerationTable>((), GenerationRecord { number, is_pending: false });
    }
}

fn record(state: &State) -> GenerationRecord {
    state.tables.generation.get(&()).map(|record| **record).unwrap_or_default()
}

fn seconds(time: Time) -> u64 {
    time.since(Time(0)).as_secs()
}
