//! Remembers the latest committed entry that each replica has acknowledged.
//!
//! Such an entry was synced and is never truncated, so a replica whose log ends earlier has lost data. The leader
//! records the entries, and status responses spread them, so that they outlive its process.

use crate::raft::types::{LogId, Metrics};
use crate::wire;
use quorumscale_state::ReplicaId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Default)]
pub struct Acknowledged(Mutex<BTreeMap<ReplicaId, LogId>>);

impl Acknowledged {
    pub fn by(&self, id: ReplicaId) -> Option<LogId> {
        self.entries().get(&id).copied()
    }

    pub fn record(&self, id: ReplicaId, entry: Option<LogId>) {
        if let Some(entry) = entry {
            self.entries().entry(id).and_modify(|known| *known = entry.max(*known)).or_insert(entry);
        }
    }

    /// Records the replication progress in a leader's metrics.
    pub fn record_progress(&self, metrics: &Metrics) {
        for (id, matched) in metrics.replication.iter().flatten() {
            self.record(ReplicaId(*id), (*matched).min(metrics.local_committed));
        }
    }

    /// Adds another replica's [`Self::report`].
    pub fn merge(&self, report: &[wire::Acknowledged]) {
        report.iter().for_each(|known| self.record(ReplicaId(known.replica), wire::from_wire(known.entry.as_ref())));
    }

    pub fn report(&self, members: impl Iterator<Item = u64>) -> Vec<wire::Acknowledged> {
        let entry = |replica| wire::to_wire(self.by(ReplicaId(replica)).as_ref());
        members.map(|replica| wire::Acknowledged { replica, entry: entry(replica) }).collect()
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, LogId>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
