//! Keeps the newest log entries in memory. Each entry is read soon after it is written: to apply
//! it, and by the leader for each follower.

use crate::raft::types::Entry;
use openraft::EntryPayload;
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The size limit in bytes of the commands in the cache. Followers that are further behind get
/// their entries from the disk.
const LIMIT: usize = 1 << 20;

/// The assumed overhead of an entry, in addition to its command.
const ENVELOPE: usize = 64;

/// A contiguous tail of the log.
#[derive(Default)]
pub struct LogCache(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// The entries, and when each was appended.
    entries: VecDeque<(Entry, Instant)>,
    bytes: usize,
}

impl LogCache {
    /// Adds entries that were appended to the log.
    pub fn append(&self, new: Vec<Entry>) {
        let (mut kept, now) = (self.lock(), Instant::now());
        for entry in new {
            if kept.entries.back().is_some_and(|(last, _)| last.log_id.index + 1 != entry.log_id.index) {
                *kept = Entries::default();
            }
            kept.bytes += size(&entry);
            kept.entries.push_back((entry, now));
        }
        while kept.bytes > LIMIT {
            kept.forget_first();
        }
    }

    /// Removes all entries, which are then read from the disk.
    pub fn clear(&self) {
        *self.lock() = Entries::default();
    }

    /// Removes the entries at and after `index`, which were truncated from the log.
    pub fn truncate(&self, index: u64) {
        let mut kept = self.lock();
        while kept.entries.back().is_some_and(|(last, _)| last.log_id.index >= index) {
            let last = kept.entries.pop_back();
            kept.bytes -= last.map_or(0, |(last, _)| size(&last));
        }
    }

    /// Removes the entries up to `index`, which were purged from the log.
    pub fn purge(&self, index: u64) {
        let mut kept = self.lock();
        while kept.entries.front().is_some_and(|(first, _)| first.log_id.index <= index) {
            kept.forget_first();
        }
    }

    /// Returns the entries with `from <= index < to`, up to a total size of `limit` bytes, but at
    /// least one. Returns `None` if only the disk has all of them.
    pub fn read(&self, from: u64, to: u64, limit: usize) -> Option<Vec<Entry>> {
        let kept = self.lock();
        let skipped = kept.place(from)?;
        let mut bytes = 0;
        let wanted = kept.entries.iter().skip(skipped).map(|(entry, _)| entry).take_while(|entry| {
            let is_first = bytes == 0;
            bytes += size(entry);
            entry.log_id.index < to && (is_first || bytes <= limit)
        });
        Some(wanted.cloned().collect())
    }

    /// Returns how long ago the entry was appended, or `None` if it is not in the cache.
    pub fn age(&self, index: u64) -> Option<Duration> {
        let kept = self.lock();
        Some(kept.entries.get(kept.place(index)?)?.1.elapsed())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    /// Returns the position of the entry with this index, or where it will be. Returns `None` if it
    /// is before the first entry in the cache.
    fn place(&self, index: u64) -> Option<usize> {
        let (first, _) = self.entries.front()?;
        usize::try_from(index.checked_sub(first.log_id.index)?).ok()
    }

    fn forget_first(&mut self) {
        let first = self.entries.pop_front();
        self.bytes -= first.map_or(0, |(first, _)| size(&first));
    }
}

fn size(entry: &Entry) -> usize {
    let command = if let EntryPayload::Normal(command) = &entry.payload { command.0.len() } else { 0 };
    ENVELOPE + command
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::LoggedProposal;
    use crate::wire;

    fn entry(index: u64, bytes: usize) -> Entry {
        let log_id = (&wire::LogId { term: 1, replica: 1, index }).into();
        Entry { log_id, payload: EntryPayload::Normal(LoggedProposal(vec![0; bytes].into())) }
    }

    fn indexes(read: Option<Vec<Entry>>) -> Option<Vec<u64>> {
        read.map(|entries| entries.iter().map(|entry| entry.log_id.index).collect())
    }

    #[test]
    fn reads_log_tail_or_nothing() {
        let recent = LogCache::default();
        assert_eq!(indexes(recent.read(0, u64::MAX, 1000)), None);
        recent.append((5..10).map(|index| entry(index, 100)).collect());
        assert_eq!(indexes(recent.read(4, 6, 1000)), None, "earlier entries are only on disk");
        assert_eq!(indexes(recent.read(5, 7, 1000)), Some(vec![5, 6]));
        assert_eq!(indexes(recent.read(8, u64::MAX, 1000)), Some(vec![8, 9]));
        assert_eq!(indexes(recent.read(10, u64::MAX, 1000)), Some(vec![]));
        assert_eq!(indexes(recent.read(5, 10, 10)), Some(vec![5]), "at least one entry is returned");
        assert_eq!(indexes(recent.read(5, 10, 350)), Some(vec![5, 6]));
    }

    #[test]
    fn drops_truncated_and_purged_entries() {
        let recent = LogCache::default();
        recent.append((5..10).map(|index| entry(index, 100)).collect());
        recent.truncate(8);
        recent.purge(5);
        assert_eq!(indexes(recent.read(6, u64::MAX, 1000)), Some(vec![6, 7]));
        assert_eq!(indexes(recent.read(5, u64::MAX, 1000)), None);
        recent.append(vec![entry(8, 1)]);
        assert_eq!(indexes(recent.read(6, u64::MAX, 1000)), Some(vec![6, 7, 8]));
        // The next entry after a snapshot was installed.
        recent.append(vec![entry(100, 1)]);
        assert_eq!(indexes(recent.read(6, u64::MAX, 1000)), None);
        assert_eq!(indexes(recent.read(100, u64::MAX, 1000)), Some(vec![100]));
        recent.truncate(0);
        assert_eq!((indexes(recent.read(0, 1, 1000)), recent.lock().bytes), (None, 0));
    }

    #[test]
    fn cache_size_is_bounded() {
        let recent = LogCache::default();
        for index in 0..100 {
            recent.append(vec![entry(index, LIMIT / 10)]);
        }
        assert!(recent.lock().bytes <= LIMIT);
        assert_eq!(indexes(recent.read(95, u64::MAX, LIMIT)), Some((95..100).collect()));
        recent.append(vec![entry(100, 2 * LIMIT)]);
        assert_eq!(indexes(recent.read(100, 101, 1)), None, "an entry larger than the cache is read from disk");
    }
}
