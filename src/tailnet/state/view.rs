//! The replicated state and its queries.

use crate::index::Indexes;
use crate::ordered::OrdSet;
use crate::table::Tables;
use crate::{Change, NodeId, Outcome, Proposal, StateHash, Time, apply, table, tailnets};
use quorumscale_util::id_map::Difference;
use quorumscale_util::opaque::Opaque;
use std::sync::Arc;

/// The replicated state at a given log index. Cloning is cheap.
#[derive(Debug)]
pub struct State {
    pub(crate) tables: Opaque<Tables>,
    pub(crate) indexes: Opaque<Indexes>,
    /// Empty except in the root.
    pub(crate) hosted: Opaque<tailnets::Directory>,
    /// Maintained only in the root, where it includes the hosted tailnets.
    pub(crate) state_hash: StateHash,
}

// Derived implementations are inlined, so every crate would compile them for all the tables.
impl Clone for State {
    fn clone(&self) -> Self {
        Self {
            tables: self.tables.clone(),
            indexes: self.indexes.clone(),
            hosted: self.hosted.clone(),
            state_hash: self.state_hash.clone(),
        }
    }
}

#[allow(clippy::derivable_impls)]
impl Default for State {
    fn default() -> Self {
        Self {
            tables: Opaque::default(),
            indexes: Opaque::default(),
            hosted: Opaque::default(),
            state_hash: StateHash::default(),
        }
    }
}

/// The result of applying a command.
#[derive(Debug)]
pub struct Applied {
    /// The result for the proposer.
    pub outcome: Outcome,
    /// The notifications for subscribers. Empty if nothing changed.
    pub changes: Vec<Change>,
    /// The records to store, in the same batch as the applied index.
    pub rows: Vec<Row>,
}

/// A stored record. The key starts with the table's number, and a value of `None` deletes the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

impl Row {
    /// Returns the name of the table that a stored key belongs to.
    pub fn kind(key: &[u8]) -> &'static str {
        table::kind(key)
    }
}

impl State {
    /// Applies the command at log position `index`, which must be higher than the last applied index.
    pub fn apply(&mut self, index: u64, proposal: &Proposal) -> Applied {
        self.apply_with_hosted(index, proposal).0
    }

    /// Like [`State::apply`], and also returns the changes in hosted tailnets.
    pub fn apply_with_hosted(&mut self, index: u64, proposal: &Proposal) -> (Applied, tailnets::HostedChanges) {
        apply::apply(self, index, proposal)
    }

    /// Returns all records, sorted by key. This is the content of a snapshot.
    pub fn rows(&self) -> impl Iterator<Item = Row> + '_ {
        self.tables.rows().chain(self.hosted.rows())
    }

    /// Returns the rows that turn an earlier state into this one.
    pub fn rows_since(&self, earlier: &Self) -> Vec<Row> {
        self.tables.rows_since(&earlier.tables).into_iter().chain(self.hosted.rows_since(&earlier.hosted)).collect()
    }

    /// Returns the per-table hashes. Unlike [`State::hash`], this reads no records, because each command updates them
    /// incrementally.
    pub fn state_hash(&self) -> &StateHash {
        &self.state_hash
    }

    /// Computes a BLAKE2s-256 hash of all records in order. Replicas at the same index have the same hash.
    pub fn hash(&self) -> [u8; 32] {
        let mut hash = blake2s_simd::State::new();
        for row in self.rows() {
            let value = row.value.unwrap_or_default();
            for part in [row.key, value] {
                hash.update(&(part.len() as u64).to_be_bytes());
                hash.update(&part);
            }
        }
        *hash.finalize().as_array()
    }

    /// Flips a bit in the first user's name to simulate memory corruption.
    #[cfg(any(test, feature = "testing"))]
    pub fn corrupt_a_user(&mut self) {
        let (id, user) = self.tables.users.iter().next().map(|(id, user)| (id, user.clone())).expect("a user");
        let mut name = user.name.clone().into_bytes();
        *name.last_mut().expect("a name") ^= 1;
        let user = crate::User { name: String::from_utf8(name).expect("ASCII"), ..crate::User::clone(&user) };
        self.tables.users.insert(id, Arc::new(user));
    }

    /// Returns the log index of the last applied command, or 0 if there is none.
    pub fn index(&self) -> u64 {
        self.tables.clock.get(&()).map_or(0, |clock| clock.index)
    }

    /// Returns the cluster's time, which is the latest timestamp of any applied command.
    pub fn clock(&self) -> Time {
        self.tables.clock.get(&()).map_or(Time::default(), |clock| clock.time)
    }

    /// Returns the next time at which a [`Command::Tick`](crate::Command::Tick) is needed.
    pub fn next_due(&self) -> Option<Time> {
        apply::tick::next_due(self)
    }

    /// Returns the format of the records. A replica must support it to apply the log.
    pub fn command_format(&self) -> u32 {
        self.tables.clock.get(&()).map_or(1, |clock| clock.format.max(1))
    }
}

/// Returns the old and new record from a diff entry.
pub(crate) fn sides<K, V>((_, old, new): Difference<'_, K, Arc<V>>) -> (Option<&V>, Option<&V>) {
    (old.map(Arc::as_ref), new.map(Arc::as_ref))
}

/// Returns the nodes that an index lists under `key`.
pub(crate) fn members<K: Ord + Copy>(set: &OrdSet<(K, NodeId)>, key: K) -> impl Iterator<Item = NodeId> + '_ {
    set.range((key, NodeId(0))..=(key, NodeId(u64::MAX))).map(|(_, id)| *id)
}
