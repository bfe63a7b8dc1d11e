//! The Raft log.

use super::checksum;
use super::disk::{ColumnFamily, Disk};
use super::flusher::SyncQueue;
use super::log_cache::LogCache;
use crate::meters::METERS;
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};
use crate::wire;
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use prost::Message;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

/// The size limit of the entries in one message to a follower, in bytes. A single entry may be
/// larger.
const READ_LIMIT: usize = 1 << 20;

/// The size of the entries whose checksums a start verifies together.
const CHECK_BATCH_BYTES: usize = 32 << 10;

const VOTE: &[u8] = b"vote";
const PURGED: &[u8] = b"purged";
const COMMITTED: &[u8] = b"committed";

/// The log, the vote, and the purged and committed log IDs.
pub struct RaftLog {
    reader: LogReader,
    flushes: SyncQueue,
}

/// Reads the log while it is being written.
#[derive(Clone)]
pub struct LogReader {
    disk: Arc<Disk>,
    recent: Arc<LogCache>,
}

impl RaftLog {
    pub fn new(disk: Arc<Disk>, recent: Arc<LogCache>, flushes: SyncQueue) -> Self {
        Self { reader: LogReader { disk, recent }, flushes }
    }

    fn disk(&self) -> &Disk {
        &self.reader.disk
    }

    fn put(&self, key: &[u8], message: &impl Message) {
        let mut batch = self.disk().batch();
        batch.put(ColumnFamily::LogMeta, key, &checksum::seal(message.encode_to_vec()));
        batch.write();
    }

    /// Returns the index of the first entry that may exist.
    fn first(&self) -> io::Result<u64> {
        Ok(read_log_id(self.disk(), PURGED)?.map_or(0, |id| id.index + 1))
    }
}

impl RaftLogStorage<TypeConfig> for RaftLog {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = read_log_id(self.disk(), PURGED)?;
        let last = self.disk().last(ColumnFamily::Log)?.map(|(key, value)| decode(&key, &value)).transpose()?;
        let last_log_id = last.map(|entry| entry.log_id).or(last_purged_log_id);
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        self.reader.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.put(VOTE, &wire::Vote::from(vote));
        self.flushes.synced().await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        match committed {
            Some(id) => self.put(COMMITTED, &wire::LogId::from(&id)),
            None => {
                let mut batch = self.disk().batch();
                batch.delete(ColumnFamily::LogMeta, COMMITTED);
                batch.write();
            }
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        // openraft would apply the entry that panics before the replica can serve anything.
        if self.disk().get(ColumnFamily::LogMeta, super::state_machine::STALLED)?.is_some() {
            return Ok(None);
        }
        read_log_id(self.disk(), COMMITTED)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut batch = self.disk().batch();
        let entries: Vec<Entry> = entries.into_iter().collect();
        for entry in &entries {
            let record = checksum::seal(wire::Entry::from(entry).encode_to_vec());
            batch.put(ColumnFamily::Log, &entry.log_id.index.to_be_bytes(), &record);
        }
        batch.write();
        METERS.append_entries.record(entries.len() as f64);
        self.reader.recent.append(entries);
        self.flushes.append(callback);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let from = last.map_or(0, |id| id.index + 1).max(self.first()?);
        self.reader.recent.truncate(from);
        let mut batch = self.disk().batch();
        batch.delete_range(ColumnFamily::Log, &from.to_be_bytes(), &u64::MAX.to_be_bytes());
        batch.write();
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.reader.recent.purge(upto.index);
        purge(&self.reader.disk, upto)
    }
}

/// Deletes the entries up to and including `upto`.
pub fn purge(disk: &Disk, upto: LogId) -> io::Result<()> {
    // Delete from where the last purge ended. Ranges starting at 0 would accumulate in RocksDB.
    let from = read_log_id(disk, PURGED)?.map_or(0, |id| id.index + 1);
    if upto.index >= from {
        let mut batch = disk.batch();
        batch.put(ColumnFamily::LogMeta, PURGED, &checksum::seal(wire::LogId::from(&upto).encode_to_vec()));
        batch.delete_range(ColumnFamily::Log, &from.to_be_bytes(), &(upto.index + 1).to_be_bytes());
        batch.write();
    }
    Ok(())
}

/// Returns the stored entries from an index on.
pub fn entries(disk: &Disk, from: u64) -> impl Iterator<Item = io::Result<Entry>> {
    disk.scan(ColumnFamily::Log, &from.to_be_bytes(), None).map(|row| row.and_then(|(key, value)| decode(&key, &value)))
}

/// Returns true if the disk has never stored a vote or a log entry.
pub fn is_unused(disk: &Disk) -> io::Result<bool> {
    let lacks = |key| disk.get(ColumnFamily::LogMeta, key).map(|value| value.is_none());
    Ok(lacks(VOTE)? && lacks(PURGED)? && disk.last(ColumnFamily::Log)?.is_none())
}

/// Returns the ID of the last entry that is known to be committed.
pub fn committed(disk: &Disk) -> io::Result<Option<LogId>> {
    read_log_id(disk, COMMITTED)
}

fn read_log_id(disk: &Disk, key: &[u8]) -> io::Result<Option<LogId>> {
    let Some(bytes) = disk.get(ColumnFamily::LogMeta, key)? else { return Ok(None) };
    let description = format!("the log ID \"{}\"", String::from_utf8_lossy(key));
    let id = wire::LogId::decode(checksum::open(&description, &bytes)?).map_err(wire::WireError::from)?;
    Ok(Some((&id).into()))
}

impl LogReader {
    /// Returns the entries with `from <= index < to`, up to a total size of `limit` bytes, but at
    /// least one.
    fn read(&self, from: u64, to: u64, limit: usize) -> io::Result<Vec<Entry>> {
        if from >= to {
            return Ok(Vec::new());
        }
        if let Some(entries) = self.recent.read(from, to, limit) {
            return Ok(entries);
        }
        let (mut entries, mut bytes) = (Vec::new(), 0);
        for row in self.disk.scan(ColumnFamily::Log, &from.to_be_bytes(), Some(&to.to_be_bytes())) {
            let (key, value) = row?;
            bytes += value.len();
            if bytes > limit && !entries.is_empty() {
                break;
            }
            entries.push(decode(&key, &value)?);
        }
        Ok(entries)
    }
}

impl RaftLogReader<TypeConfig> for LogReader {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        self.read(from, to, usize::MAX)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, READ_LIMIT)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let Some(bytes) = self.disk.get(ColumnFamily::LogMeta, VOTE)? else { return Ok(None) };
        let vote = wire::Vote::decode(checksum::open("the vote", &bytes)?).map_err(wire::WireError::from)?;
        Ok(Some((&vote).into()))
    }
}

/// Reads the whole log, the vote and the log IDs, so that corruption is found at startup instead of when a peer
/// requests the data.
pub fn check(disk: &Disk) -> io::Result<()> {
    if let Some(bytes) = disk.get(ColumnFamily::LogMeta, VOTE)? {
        checksum::open("the vote", &bytes)?;
    }
    read_log_id(disk, COMMITTED)?;
    let mut next = read_log_id(disk, PURGED)?.map(|id| id.index + 1);
    let mut rows = disk.scan(ColumnFamily::Log, &next.unwrap_or(0).to_be_bytes(), None).peekable();
    while rows.peek().is_some() {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while let Some((key, value)) = rows.next_if(|_| bytes < CHECK_BATCH_BYTES).transpose()? {
            bytes += value.len();
            batch.push((index_of(&key)?, value));
        }
        let sealed: Vec<&[u8]> = batch.iter().map(|(_, value)| &**value).collect();
        let records = checksum::open_all(&sealed, |position| entry_name(batch[position].0))?;
        for (&(index, _), record) in batch.iter().zip(records) {
            decode_opened(index, record)?;
            if next.is_some_and(|next| next != index) {
                return Err(damaged(format!("{} is missing", entry_name(next.unwrap_or(0)))));
            }
            next = Some(index + 1);
        }
    }
    Ok(())
}

fn decode(key: &[u8], sealed: &[u8]) -> io::Result<Entry> {
    let index = index_of(key)?;
    decode_opened(index, checksum::open(&entry_name(index), sealed)?)
}

fn index_of(key: &[u8]) -> io::Result<u64> {
    key.try_into().map(u64::from_be_bytes).map_err(|_| damaged("a log entry's key is not a number".into()))
}

fn entry_name(index: u64) -> String {
    format!("log entry {index}")
}

fn decode_opened(index: u64, record: &[u8]) -> io::Result<Entry> {
    let entry = wire::Entry::decode(record).map_err(wire::WireError::from)?.decode_entry()?;
    if entry.log_id.index != index {
        return Err(damaged(format!("log entry {} is stored at index {index}", entry.log_id.index)));
    }
    Ok(entry)
}

fn damaged(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}
