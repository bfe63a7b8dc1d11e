//! Builds a state on a separate thread while the caller reads, decompresses and hashes further records.

use quorumscale_state::{BulkHasher, LoadError, Loaded, State, Unhashed};
use std::sync::mpsc::{self, SyncSender};
use std::thread::{self, JoinHandle};

/// The size of the records that are passed to the thread together, so that it rarely has to wake up. A count would not
/// bound the memory, because one record can hold a whole policy.
const BATCH_BYTES: usize = 64 << 10;
/// The number of batches that may wait. With more, a fast reader would hold a second copy of the state.
const BATCHES_AHEAD: usize = 4;

type Record = (Vec<u8>, Vec<u8>);

/// Receives the records of [`State::load_stored`] through [`Extend`].
pub struct Loader {
    batch: Vec<Record>,
    batch_bytes: usize,
    sender: SyncSender<Vec<Record>>,
    hasher: BulkHasher,
    thread: JoinHandle<Result<Unhashed, LoadError>>,
}

impl Default for Loader {
    fn default() -> Self {
        let (sender, batches) = mpsc::sync_channel::<Vec<Record>>(BATCHES_AHEAD);
        let thread = thread::spawn(move || State::load_stored(&mut batches.into_iter().flatten()));
        Self { batch: Vec::new(), batch_bytes: 0, sender, hasher: BulkHasher::default(), thread }
    }
}

impl Extend<Record> for Loader {
    fn extend<I: IntoIterator<Item = Record>>(&mut self, records: I) {
        for record in records {
            self.hasher.add(&record.0, &record.1);
            self.batch_bytes += size_of::<Record>() + record.0.len() + record.1.len();
            self.batch.push(record);
            if self.batch_bytes >= BATCH_BYTES {
                self.send();
            }
        }
    }
}

impl Loader {
    /// Waits for the state.
    pub fn finish(mut self) -> Result<Loaded, LoadError> {
        self.send();
        drop(self.sender);
        let unhashed = self.thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        Ok(unhashed.with_hash(self.hasher))
    }

    fn send(&mut self) {
        self.batch_bytes = 0;
        // The thread stops at the first unreadable record, and `finish` returns its error.
        let _ = self.sender.send(std::mem::take(&mut self.batch));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of [`key_uses`] that fill a batch.
    const BATCH: usize = BATCH_BYTES.div_ceil(size_of::<Record>() + 10);

    fn key_uses(count: usize) -> impl Iterator<Item = Record> {
        (0..count as u64).map(|id| ([[68].as_slice(), id.to_be_bytes().as_slice()].concat(), b"1".to_vec()))
    }

    #[test]
    fn loads_full_and_partial_batches() {
        for count in [0, 1, BATCH, 2 * BATCHES_AHEAD * BATCH + 1] {
            let mut loader = Loader::default();
            loader.extend(key_uses(count));
            assert_eq!(loader.finish().unwrap().state.rows().count(), count);
        }
    }

    #[test]
    fn large_record_fills_a_batch() {
        let mut loader = Loader::default();
        loader.extend([(vec![1], vec![b' '; BATCH_BYTES])]);
        assert!(loader.batch.is_empty());
    }

    #[test]
    fn unreadable_record_does_not_block_the_reader() {
        let mut loader = Loader::default();
        loader.extend([(vec![1], b"{".to_vec())]);
        loader.extend(key_uses(2 * BATCHES_AHEAD * BATCH));
        assert_eq!(loader.finish().err().unwrap().table, "clock");
    }
}
