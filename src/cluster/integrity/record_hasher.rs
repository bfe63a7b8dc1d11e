//! Counts and hashes records in key order, in total and by kind, for backups and `cluster verify`.

use blake2s_simd::many;
use blake2s_simd::{Hash, State};
use quorumscale_state::Row;
use std::sync::mpsc::{self, SyncSender};
use std::thread::{self, JoinHandle};

/// The size of a batch, which fits into the CPU's cache.
const BATCH_BYTES: usize = 128 << 10;
/// The number of batches that may wait for the thread.
const BATCHES_AHEAD: usize = 4;
/// The smallest number of hashes that `blake2s_simd` computes at once.
const LANES: usize = 4;

/// Hashes on a separate thread while the caller encodes or decodes further records.
pub struct RecordHasher {
    batch: Batch,
    sender: SyncSender<Batch>,
    thread: JoinHandle<RecordHashes>,
}

/// The BLAKE2s-256 hashes of keys and values, each preceded by its length (8 bytes, big-endian).
#[derive(Debug, PartialEq, Eq)]
pub struct RecordHashes {
    pub all: Hash,
    /// The name, number of records and hash of each run of one kind. Each hosted tailnet has its own runs.
    pub kinds: Vec<(&'static str, u64, Hash)>,
}

/// Consecutive records of one kind.
#[derive(Default)]
struct Batch {
    kind: &'static str,
    records: u64,
    input: Vec<u8>,
}

impl Default for RecordHasher {
    fn default() -> Self {
        let (sender, batches) = mpsc::sync_channel::<Batch>(BATCHES_AHEAD);
        Self { batch: Batch::default(), sender, thread: thread::spawn(move || hash(batches.into_iter())) }
    }
}

impl RecordHasher {
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        let (kind, length) = (Row::kind(key), 2 * size_of::<u64>() + key.len() + value.len());
        if kind != self.batch.kind || self.batch.input.len() + length > BATCH_BYTES {
            self.replace_batch(Batch { kind, records: 0, input: Vec::with_capacity(BATCH_BYTES) });
        }
        self.batch.records += 1;
        for part in [key, value] {
            self.batch.input.extend_from_slice(&(part.len() as u64).to_be_bytes());
            self.batch.input.extend_from_slice(part);
        }
    }

    /// Waits for the hashes.
    pub fn finish(mut self) -> RecordHashes {
        self.replace_batch(Batch::default());
        drop(self.sender);
        self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn replace_batch(&mut self, next: Batch) {
        let batch = std::mem::replace(&mut self.batch, next);
        if batch.records > 0 {
            // The thread only stops early if it panics, which `finish` passes on.
            let _ = self.sender.send(batch);
        }
    }
}

fn hash(batches: impl Iterator<Item = Batch>) -> RecordHashes {
    let (mut all, mut kinds) = (State::new(), Vec::<(&'static str, u64, State)>::new());
    // With SIMD, four hashes at once take less time than two in turn, so unused ones fill the other lanes.
    let mut unused = vec![State::new(); if many::degree() >= LANES { LANES - 2 } else { 0 }];
    for batch in batches {
        if kinds.last().is_none_or(|(last, ..)| *last != batch.kind) {
            kinds.push((batch.kind, 0, State::new()));
        }
        let Some((_, records, of_kind)) = kinds.last_mut() else { continue };
        *records += batch.records;
        let states = [&mut all, of_kind].into_iter().chain(unused.iter_mut());
        many::update_many(states.map(|state| (state, batch.input.as_slice())));
    }
    let kinds = kinds.into_iter().map(|(name, records, state)| (name, records, state.finalize())).collect();
    RecordHashes { all: all.finalize(), kinds }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn direct_hash(records: &[(Vec<u8>, Vec<u8>)]) -> Hash {
        let mut state = State::new();
        for part in records.iter().flat_map(|(key, value)| [key, value]) {
            state.update(&(part.len() as u64).to_be_bytes()).update(part);
        }
        state.finalize()
    }

    #[test]
    fn batches_do_not_change_the_hashes() {
        let record = |table: u8, length: usize| (vec![table, 1], vec![length as u8; length]);
        let runs: [Vec<_>; 4] = [
            vec![record(1, 0)],
            (0..1500).map(|length| record(7, length)).collect(),
            [3 * BATCH_BYTES, 1, BATCH_BYTES - 18, 46].map(|length| record(10, length)).into(),
            vec![record(7, 110)],
        ];
        for count in 0..=runs.len() {
            let (records, mut hasher) = (runs[..count].concat(), RecordHasher::default());
            records.iter().for_each(|(key, value)| hasher.add(key, value));
            let kinds = runs[..count].iter().map(|run| (Row::kind(&run[0].0), run.len() as u64, direct_hash(run)));
            assert_eq!(hasher.finish(), RecordHashes { all: direct_hash(&records), kinds: kinds.collect() });
        }
    }
}
