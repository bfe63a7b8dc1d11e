//! An incremental hash of all records, for comparing replicas. Each command hashes only the records that it writes.

use crate::apply::Write;
use crate::table;
use blake2s_simd::many::{HashManyJob, hash_many, update_many};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// The record count and hash of each table. Cloning is cheap.
///
/// A table's hash is the sum of its records' BLAKE2s-256 hashes, taken as four little-endian 64-bit words modulo 2^64.
/// The sum is independent of insertion order, and a record is removed by subtraction. It detects corruption and bugs,
/// but is not secure against an attacker who can choose records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateHash {
    /// Keyed by table number, the first byte of a stored key. Empty tables are omitted.
    kinds: Arc<BTreeMap<u8, KindHash>>,
}

/// The record count and hash of one table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindHash {
    pub records: u64,
    sum: [u64; 4],
}

impl StateHash {
    /// Adds a stored record to the hash.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        self.add_hashed(key, KindHash::of_record(key, value));
    }

    /// Removes a stored record from the hash.
    pub fn remove(&mut self, key: &[u8], value: &[u8]) {
        self.remove_hashed(key, KindHash::of_record(key, value));
    }

    /// Removes the old records of some writes, and adds the new ones. It hashes several at once, with SIMD.
    pub(crate) fn follow(&mut self, writes: &[Write]) {
        let mut jobs = Vec::with_capacity(2 * writes.len());
        for Write { key, before, after } in writes {
            for (value, is_added) in [(before, false), (after, true)] {
                let Some(value) = value.as_deref() else { continue };
                let mut state = blake2s_simd::State::new();
                write_prefix(key, value, |bytes| _ = state.update(bytes));
                jobs.push((state, value, key.as_slice(), is_added));
            }
        }
        update_many(jobs.iter_mut().map(|(state, value, ..)| (state, *value)));
        for (state, _, key, is_added) in jobs {
            let record = KindHash::new(1, *state.finalize().as_array());
            if is_added { self.add_hashed(key, record) } else { self.remove_hashed(key, record) }
        }
    }

    /// Adds a record, given its [`KindHash::of_record`].
    pub fn add_hashed(&mut self, key: &[u8], record: KindHash) {
        self.kind(key).combine(record, u64::wrapping_add);
    }

    /// Removes a record, given its [`KindHash::of_record`].
    pub fn remove_hashed(&mut self, key: &[u8], record: KindHash) {
        let kind = self.kind(key);
        kind.combine(record, u64::wrapping_sub);
        if *kind == KindHash::default() {
            Arc::make_mut(&mut self.kinds).remove(&number(key));
        }
    }

    /// Returns each table's number and hash, sorted by number.
    pub fn kinds(&self) -> impl Iterator<Item = (u8, KindHash)> + '_ {
        self.kinds.iter().map(|(number, kind)| (*number, *kind))
    }

    /// Rebuilds a hash from the output of [`StateHash::kinds`].
    pub fn from_kinds(kinds: impl IntoIterator<Item = (u8, KindHash)>) -> Self {
        Self { kinds: Arc::new(kinds.into_iter().filter(|(_, kind)| *kind != KindHash::default()).collect()) }
    }

    /// Returns the names of the tables that differ.
    pub fn differences(&self, other: &Self) -> BTreeSet<&'static str> {
        self.kinds_unlike(other).map(|(number, _)| table::kind(&[number])).collect()
    }

    /// Returns the number and this hash's value of each table that differs.
    pub fn kinds_unlike<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (u8, KindHash)> + 'a {
        let empty = other.kinds.keys().filter(|number| !self.kinds.contains_key(number));
        let different = self.kinds().filter(|(number, kind)| other.kinds.get(number) != Some(kind));
        different.chain(empty.map(|number| (*number, KindHash::default())))
    }

    fn kind(&mut self, key: &[u8]) -> &mut KindHash {
        Arc::make_mut(&mut self.kinds).entry(number(key)).or_default()
    }
}

impl KindHash {
    pub fn new(records: u64, hash: [u8; 32]) -> Self {
        Self { records, sum: words(&hash) }
    }

    /// Returns the hash of a table with only this record.
    pub fn of_record(key: &[u8], value: &[u8]) -> Self {
        Self { records: 1, sum: hash(key, value) }
    }

    fn combine(&mut self, other: Self, operation: impl Fn(u64, u64) -> u64) {
        self.records = operation(self.records, other.records);
        for (sum, part) in self.sum.iter_mut().zip(other.sum) {
            *sum = operation(*sum, part);
        }
    }

    pub fn hash(&self) -> [u8; 32] {
        let mut bytes = [0; 32];
        for (to, from) in bytes.as_chunks_mut().0.iter_mut().zip(self.sum) {
            *to = from.to_le_bytes();
        }
        bytes
    }
}

/// Computes the [`StateHash`] of many records. BLAKE2s is several times faster on a batch of inputs, with SIMD.
#[derive(Default)]
pub struct BulkHasher {
    hash: StateHash,
    inputs: Vec<u8>,
    /// The table number of each waiting record, and its position in `inputs`.
    records: Vec<(u8, Range<usize>)>,
}

impl BulkHasher {
    /// The size of a batch, which fits into the CPU's cache.
    const BYTES: usize = 64 << 10;

    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        let start = self.inputs.len();
        write_input(key, value, |bytes| self.inputs.extend_from_slice(bytes));
        self.records.push((number(key), start..self.inputs.len()));
        if self.inputs.len() >= Self::BYTES {
            self.hash_batch();
        }
    }

    pub fn finish(mut self) -> StateHash {
        self.hash_batch();
        self.hash
    }

    fn hash_batch(&mut self) {
        let (params, inputs) = (blake2s_simd::Params::new(), self.inputs.as_slice());
        let mut jobs: Vec<_> =
            self.records.iter().map(|(_, at)| HashManyJob::new(&params, &inputs[at.clone()])).collect();
        hash_many(jobs.iter_mut());
        for ((number, _), job) in self.records.iter().zip(jobs) {
            self.hash.add_hashed(&[*number], KindHash::new(1, *job.to_hash().as_array()));
        }
        self.inputs.clear();
        self.records.clear();
    }
}

fn number(key: &[u8]) -> u8 {
    key.first().copied().unwrap_or(0)
}

fn hash(key: &[u8], value: &[u8]) -> [u64; 4] {
    let mut hash = blake2s_simd::State::new();
    write_input(key, value, |bytes| _ = hash.update(bytes));
    words(hash.finalize().as_array())
}

/// Writes the bytes that a record's hash covers.
fn write_input(key: &[u8], value: &[u8], mut write: impl FnMut(&[u8])) {
    write_prefix(key, value, &mut write);
    write(value);
}

/// Writes those of the bytes that come before the value.
fn write_prefix(key: &[u8], value: &[u8], mut write: impl FnMut(&[u8])) {
    write(&(key.len() as u64).to_be_bytes());
    write(key);
    write(&(value.len() as u64).to_be_bytes());
}

fn words(bytes: &[u8; 32]) -> [u64; 4] {
    std::array::from_fn(|index| u64::from_le_bytes(bytes.as_chunks().0[index]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_ignores_write_order() {
        let (mut one, mut other) = (StateHash::default(), StateHash::default());
        one.add(&[7, 1], b"alice");
        one.add(&[10, 1], b"node");
        one.add(&[7, 2], b"bob");
        one.remove(&[7, 1], b"alice");
        other.add(&[7, 2], b"bob");
        other.add(&[10, 1], b"node");
        assert_eq!(one, other);
        other.remove(&[10, 1], b"node");
        assert_eq!(one.differences(&other).into_iter().collect::<Vec<_>>(), ["nodes"]);
        other.remove(&[7, 2], b"bob");
        assert_eq!(other, StateHash::default());
    }

    #[test]
    fn bulk_hash_equals_incremental_hash() {
        let (mut bulk, mut incremental) = (BulkHasher::default(), StateHash::default());
        for length in (0..1000).chain([2 * BulkHasher::BYTES, 1]) {
            let (key, value) = ([(length % 3) as u8, 1], vec![length as u8; length]);
            bulk.add(&key, &value);
            incremental.add(&key, &value);
        }
        assert_eq!(bulk.finish(), incremental);
    }

    #[test]
    fn hash_of_a_batch_equals_incremental_hash() {
        let (mut batch, mut incremental, mut writes) = (StateHash::default(), StateHash::default(), Vec::new());
        for length in (0..300).chain([100_000, 1]) {
            let (key, old, new) = (vec![(length % 3) as u8, 1], vec![1; length / 2], vec![length as u8; length]);
            batch.add(&key, &old);
            incremental.add(&key, &new);
            writes.push(Write { key, before: Some(old), after: Some(new) });
        }
        batch.follow(&writes);
        assert_eq!(batch, incremental);
    }

    #[test]
    fn changed_byte_changes_table_hash() {
        let of = |key: &[u8], value: &[u8]| {
            let mut state_hash = StateHash::default();
            state_hash.add(key, value);
            state_hash
        };
        let right = of(&[7, 1], b"alice");
        for wrong in [of(&[7, 1], b"alicf"), of(&[7, 3], b"alice"), of(&[7, 1, b'a'], b"lice")] {
            assert_eq!(right.differences(&wrong).into_iter().collect::<Vec<_>>(), ["users"]);
        }
        assert_eq!(StateHash::from_kinds(right.kinds().map(|(n, k)| (n, KindHash::new(k.records, k.hash())))), right);
    }
}
