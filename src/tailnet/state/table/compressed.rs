//! A table that keeps its records encoded and compressed. The audit log is most of a large state, is rarely read, and
//! compresses more than tenfold.
//!
//! Each key points into a block. A new record has a block of its own until enough of them have been appended to compress
//! together. The blocks differ between replicas, and no result depends on them.

use super::{Encode, stored_value};
use crate::ordered::OrdMap;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::collections::VecDeque;
use std::marker::PhantomData;
use std::ops::{Deref, Range, RangeInclusive};
use std::rc::Rc;
use std::sync::Arc;

/// Reading one record decompresses about this many bytes. A record that is larger is never compressed.
pub(crate) const BLOCK_BYTES: usize = 32 << 10;
/// A reader of the audit log alternates between three lists and their details.
const CACHED_BLOCKS: usize = 4;

/// A key that is higher than all earlier keys of its series.
pub(crate) trait SerialKey: Ord + Copy {
    fn series(self) -> u64;
}

impl SerialKey for u64 {
    fn series(self) -> u64 {
        0
    }
}

impl SerialKey for (u64, u64) {
    fn series(self) -> u64 {
        self.0
    }
}

pub(crate) struct Compressed<K, R> {
    rows: OrdMap<K, Stored<K, R>>,
    /// The number of bytes that were appended since the last block was compressed.
    appended: usize,
}

/// An encoded record.
pub(crate) struct Stored<K, R> {
    block: Arc<Block<K>>,
    bytes: Range<u32>,
    record: PhantomData<fn() -> R>,
}

enum Block<K> {
    Plain(Box<str>),
    Packed { keys: RangeInclusive<K>, size: usize, packed: Arc<[u8]> },
}

impl<K: SerialKey, R: Serialize + DeserializeOwned> Compressed<K, R> {
    pub fn get(&self, key: &K) -> Option<Arc<R>> {
        self.stored(key).map(|stored| Arc::new(stored.decode()))
    }

    pub fn stored(&self, key: &K) -> Option<&Stored<K, R>> {
        self.rows.get(key)
    }

    #[expect(clippy::needless_pass_by_value, reason = "all tables have this signature")]
    pub fn insert(&mut self, key: K, record: Arc<R>) {
        self.insert_encoded(key, str::from_utf8(&stored_value(&*record)).expect("JSON should be UTF-8"));
    }

    /// Inserts a record's encoding, which must be valid.
    fn insert_encoded(&mut self, key: K, json: &str) {
        let stored = Stored::new(Arc::new(Block::Plain(json.into())), 0..json.len());
        if let Some(old) = self.rows.insert(key, stored) {
            return self.release(&old);
        }
        self.appended += json.len();
        if self.appended >= BLOCK_BYTES {
            self.appended = 0;
            let is_open = |(other, stored): &(&K, &Stored<K, R>)| {
                other.series() == key.series() && matches!(*stored.block, Block::Plain(_))
            };
            let first = self.rows.range(..=key).rev().take_while(is_open).last().map_or(key, |(first, _)| *first);
            self.pack(first..=key);
        }
    }

    /// Inserts valid encodings as one block. Their keys must be new, ascending and of one series.
    pub fn insert_block(&mut self, records: Vec<(K, &str)>) {
        let (mut text, mut members) = (String::with_capacity(2 * BLOCK_BYTES), Vec::with_capacity(records.len()));
        for (key, json) in records {
            if json.len() > BLOCK_BYTES {
                self.insert_encoded(key, json);
                continue;
            }
            members.push((key, text.len()..text.len() + json.len()));
            text.push_str(json);
        }
        self.compress(&text, members);
    }

    pub fn remove(&mut self, key: &K) {
        if let Some(old) = self.rows.remove(key) {
            self.release(&old);
        }
    }

    /// Rewrites the block of a former record once half of it is unused, so that a few records can't retain much memory.
    fn release(&mut self, old: &Stored<K, R>) {
        let Block::Packed { keys, size, .. } = &*old.block else { return };
        let mut remaining = self.rows.range(keys.clone()).filter(|(_, stored)| Arc::ptr_eq(&stored.block, &old.block));
        let mut used = 0;
        let is_half_used = remaining.any(|(_, stored)| {
            used += stored.bytes.len();
            2 * used >= *size
        });
        if !is_half_used {
            self.pack(keys.clone());
        }
    }

    fn pack(&mut self, keys: RangeInclusive<K>) {
        let rows = self.rows.range(keys).filter(|(_, stored)| stored.bytes.len() <= BLOCK_BYTES);
        let mut rows = rows.map(|(key, stored)| (*key, stored.clone())).collect::<Vec<_>>().into_iter().peekable();
        while rows.peek().is_some() {
            let (mut text, mut members) = (String::with_capacity(2 * BLOCK_BYTES), Vec::new());
            // The higher limit lets the records that trigger compression fit into one block.
            while let Some((key, stored)) = rows.next_if(|_| text.len() < BLOCK_BYTES * 3 / 2) {
                let start = text.len();
                stored.read(|json| text.push_str(json));
                members.push((key, start..text.len()));
            }
            self.compress(&text, members);
        }
    }

    /// Stores a block, and points each key to its part of the text.
    fn compress(&mut self, text: &str, members: Vec<(K, Range<usize>)>) {
        let (Some((first, _)), Some((last, _))) = (members.first(), members.last()) else { return };
        let packed = zstd::bulk::compress(text.as_bytes(), 1).expect("compressing to memory should not fail");
        let block = Arc::new(Block::Packed { keys: *first..=*last, size: text.len(), packed: packed.into() });
        self.rows.extend_sorted(members.into_iter().map(|(key, bytes)| (key, Stored::new(block.clone(), bytes))));
    }
}

impl<K, R> Stored<K, R> {
    fn new(block: Arc<Block<K>>, bytes: Range<usize>) -> Self {
        let offset = |offset: usize| u32::try_from(offset).expect("a record should be smaller than 4 GiB");
        Self { block, bytes: offset(bytes.start)..offset(bytes.end), record: PhantomData }
    }

    /// Calls `read` with the record's JSON.
    pub fn read<T>(&self, read: impl FnOnce(&str) -> T) -> T {
        match &*self.block {
            Block::Plain(json) => read(json),
            Block::Packed { size, packed, .. } => {
                read(&unpack(packed, *size)[self.bytes.start as usize..self.bytes.end as usize])
            }
        }
    }

    pub fn decode(&self) -> R
    where
        R: DeserializeOwned,
    {
        self.read(|json| serde_json::from_str(json).expect("an inserted record should be valid"))
    }
}

/// Decompresses a block, unless this thread has just done so.
fn unpack(packed: &Arc<[u8]>, size: usize) -> Rc<String> {
    type Unpacked = (Arc<[u8]>, Rc<String>);
    thread_local! {
        static RECENT: RefCell<VecDeque<Unpacked>> = const { RefCell::new(VecDeque::new()) };
    }
    RECENT.with_borrow_mut(|recent| {
        let position = recent.iter().position(|(block, _)| Arc::ptr_eq(block, packed));
        let entry = position.and_then(|position| recent.remove(position)).unwrap_or_else(|| {
            let text = zstd::bulk::decompress(packed, size).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            (packed.clone(), Rc::new(text.expect("a block should decompress to the text that it was made from")))
        });
        let text = entry.1.clone();
        recent.truncate(CACHED_BLOCKS - 1);
        recent.push_front(entry);
        text
    })
}

impl<K, R> Encode for Stored<K, R> {
    fn encode(&self) -> Vec<u8> {
        self.read(|json| json.as_bytes().to_vec())
    }
}

impl<K, R> PartialEq for Stored<K, R> {
    fn eq(&self, other: &Self) -> bool {
        (Arc::ptr_eq(&self.block, &other.block) && self.bytes == other.bytes)
            || self.read(|own| other.read(|theirs| own == theirs))
    }
}

impl<K, R> Clone for Stored<K, R> {
    fn clone(&self) -> Self {
        Self { block: self.block.clone(), bytes: self.bytes.clone(), record: PhantomData }
    }
}

impl<K, R> Deref for Compressed<K, R> {
    type Target = OrdMap<K, Stored<K, R>>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl<K: Clone, R> Clone for Compressed<K, R> {
    fn clone(&self) -> Self {
        Self { rows: self.rows.clone(), appended: self.appended }
    }
}

impl<K, R> Default for Compressed<K, R> {
    fn default() -> Self {
        Self { rows: OrdMap::default(), appended: 0 }
    }
}

impl<K: Ord + std::fmt::Debug, R> std::fmt::Debug for Compressed<K, R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.rows.iter().map(|(key, stored)| (key, stored.read(str::to_owned)))).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changed_keys::ChangedKeys;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use std::collections::{BTreeMap, BTreeSet};

    type Table = Compressed<(u64, u64), String>;

    /// Returns the size of the table's blocks, as they are held and uncompressed.
    fn sizes(table: &Table) -> (usize, usize) {
        let blocks: BTreeMap<_, _> = table.values().map(|stored| (Arc::as_ptr(&stored.block), &stored.block)).collect();
        blocks.values().fold((0, 0), |(held, whole), block| match &***block {
            Block::Plain(json) => (held + json.len(), whole + json.len()),
            Block::Packed { size, packed, .. } => (held + packed.len(), whole + size),
        })
    }

    #[test]
    fn behaves_like_a_map_and_leaves_earlier_versions_unchanged() {
        let mut rng = StdRng::seed_from_u64(1);
        let (mut table, mut model) = (Table::default(), BTreeMap::new());
        let (mut earlier, mut earlier_model) = (table.clone(), model.clone());
        for step in 1..20_000_u64 {
            let length = if rng.random_ratio(1, 500) { BLOCK_BYTES + 1 } else { rng.random_range(0..400) };
            let record = format!("{step} \"é{}", "x".repeat(length));
            let series = rng.random_range(0..3);
            let existing = model.range((series, rng.random_range(0..step))..).next().map(|(key, _)| *key);
            match (rng.random_range(0..10), existing) {
                (0..4, Some(key)) => {
                    table.remove(&key);
                    model.remove(&key);
                }
                (kind, existing) => {
                    let key = existing.filter(|_| kind == 4).unwrap_or((series, step));
                    table.insert(key, Arc::new(record.clone()));
                    model.insert(key, record);
                }
            }
            if step % 1000 == 0 {
                for (table, model) in [(&table, &model), (&earlier, &earlier_model)] {
                    assert!(table.iter().map(|(key, stored)| (*key, stored.decode())).eq(model.clone()));
                }
                let keys = model.keys().chain(earlier_model.keys()).copied();
                let changed: BTreeSet<_> = keys.filter(|key| model.get(key) != earlier_model.get(key)).collect();
                assert_eq!(BTreeSet::from_iter(table.changed_keys(&earlier)), changed);
                (earlier, earlier_model) = (table.clone(), model.clone());
            }
        }
    }

    #[test]
    fn inserted_block_is_compressed_except_for_large_records() {
        let records = [10, BLOCK_BYTES, 20_000, 0].map(|length| format!("\"{}\"", "x".repeat(length)));
        let mut table = Table::default();
        table.insert_block((0..).map(|number| (1, number)).zip(records.iter().map(String::as_str)).collect());
        assert!(table.values().map(|stored| stored.read(str::to_owned)).eq(records.iter().cloned()));
        let (held, whole) = sizes(&table);
        assert!((BLOCK_BYTES..BLOCK_BYTES + 200).contains(&held), "{held} of {whole}");
        table.remove(&(1, 2));
        assert_eq!(sizes(&table).1, whole - records[2].len());
    }

    #[test]
    fn memory_follows_the_remaining_records() {
        let mut table = Table::default();
        let key = |number: u64| (number % 3, number);
        for number in 0..10_000 {
            table.insert(key(number), Arc::new(format!("{:.<200}{number}", "an entry")));
        }
        let (held, whole) = sizes(&table);
        assert!(held * 10 < whole, "{held} of {whole}");
        (0..10_000).filter(|number| number % 100 != 0).for_each(|number| table.remove(&key(number)));
        let used: usize = table.values().map(|stored| stored.bytes.len()).sum();
        assert!(table.len() == 100 && sizes(&table).1 <= 2 * used, "{:?} for {used}", sizes(&table));
    }
}
