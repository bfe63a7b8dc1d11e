//! Counts and hashes records in key order, in total and by kind, for backups and `cluster verify`.

use blake2s_simd::{Hash, State, blake2sp};
use quorumscale_state::Row;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread::{self, JoinHandle};

/// The size of a batch, which fits into the CPU's cache.
const BATCH_BYTES: usize = 128 << 10;
/// The number of batches that may wait for the thread.
const BATCHES_AHEAD: usize = 4;
/// The first format whose records are hashed with BLAKE2sp, which is several times faster with SIMD.
const PARALLEL_FORMAT: u32 = 13;

/// Hashes on a separate thread while the caller encodes or decodes further records.
pub struct RecordHasher {
    batch: Batch,
    sender: SyncSender<Batch>,
    thread: JoinHandle<RecordHashes>,
}

/// The hashes of keys and values, each preceded by its length (8 bytes, big-endian).
///
/// Each kind has a BLAKE2sp hash, and `all` is the BLAKE2s-256 hash of those. Before [`PARALLEL_FORMAT`], both are BLAKE2s-256
/// hashes of the records.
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

impl RecordHasher {
    /// Creates a hasher for records of this format.
    pub fn new(command_format: u32) -> Self {
        let (sender, batches) = mpsc::sync_channel::<Batch>(BATCHES_AHEAD);
        let hash = if command_format < PARALLEL_FORMAT { hash_serially } else { hash_in_parallel };
        Self { batch: Batch::default(), sender, thread: thread::spawn(move || hash(batches)) }
    }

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

fn hash_in_parallel(batches: Receiver<Batch>) -> RecordHashes {
    let kinds =
        hash_runs(batches, |kind: &mut blake2sp::State, input| _ = kind.update(input), blake2sp::State::finalize);
    let all = kinds.iter().fold(&mut State::new(), |all, (.., hash)| all.update(hash.as_bytes())).finalize();
    RecordHashes { all, kinds }
}

fn hash_serially(batches: Receiver<Batch>) -> RecordHashes {
    let mut all = State::new();
    let update = |kind: &mut State, input: &[u8]| {
        all.update(input);
        kind.update(input);
    };
    let kinds = hash_runs(batches, update, State::finalize);
    RecordHashes { all: all.finalize(), kinds }
}

fn hash_runs<S: Default>(
    batches: Receiver<Batch>,
    mut update: impl FnMut(&mut S, &[u8]),
    finalize: fn(&S) -> Hash,
) -> Vec<(&'static str, u64, Hash)> {
    let (mut batches, mut runs) = (batches.into_iter().peekable(), Vec::new());
    while let Some(kind) = batches.peek().map(|batch| batch.kind) {
        let (mut records, mut state) = (0, S::default());
        while let Some(batch) = batches.next_if(|batch| batch.kind == kind) {
            records += batch.records;
            update(&mut state, &batch.input);
        }
        runs.push((kind, records, finalize(&state)));
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use blake2s_simd::blake2s;

    fn input(records: &[(Vec<u8>, Vec<u8>)]) -> Vec<u8> {
        let parts = records.iter().flat_map(|(key, value)| [key, value]);
        parts.flat_map(|part| [&(part.len() as u64).to_be_bytes(), part.as_slice()].concat()).collect()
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
            let records = runs[..count].concat();
            let hashes = |format| {
                let mut hasher = RecordHasher::new(format);
                records.iter().for_each(|(key, value)| hasher.add(key, value));
                hasher.finish()
            };
            let kinds = |hash: fn(&[u8]) -> Hash| -> Vec<_> {
                runs[..count].iter().map(|run| (Row::kind(&run[0].0), run.len() as u64, hash(&input(run)))).collect()
            };
            assert_eq!(hashes(12), RecordHashes { all: blake2s(&input(&records)), kinds: kinds(blake2s) });
            let kinds = kinds(blake2sp::blake2sp);
            let joined: Vec<_> = kinds.iter().flat_map(|(.., hash)| *hash.as_array()).collect();
            assert_eq!(hashes(13), RecordHashes { all: blake2s(&joined), kinds });
        }
    }
}
