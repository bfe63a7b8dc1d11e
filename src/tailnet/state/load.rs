//! Builds a state from stored records, without commands.

use crate::apply::Write;
use crate::audit::bulk_index::BulkIndex;
use crate::audit::detail::AuditDetail;
use crate::state_hash::BulkHasher;
use crate::table::compressed::BLOCK_BYTES;
use crate::table::{self, AuditDetails, AuditTable, Table};
use crate::tailnets::Directory;
use crate::{PREVIOUS_FORMAT, Row, State, StateHash, TailnetId};
use std::collections::BTreeMap;
use std::iter::Peekable;

/// A record's stored key and value.
type Record = (Vec<u8>, Vec<u8>);

/// An error returned when this release cannot read a stored record.
#[derive(Debug, thiserror::Error)]
#[error("record {table} {key}: {reason}")]
pub struct LoadError {
    pub table: String,
    pub key: String,
    pub reason: String,
}

impl LoadError {
    pub(crate) fn malformed(key: &[u8], error: &serde_json::Error) -> Self {
        Self { table: table::kind(key).into(), key: hex::encode(key), reason: error.to_string() }
    }
}

/// The result of [`State::load_stored`]. The caller hashes the records, which it can do on another thread.
pub struct Unhashed {
    state: State,
    /// The change to the hash from the records that this release encodes differently.
    corrections: StateHash,
}

impl Unhashed {
    /// Completes the state. `hasher` must have received the same records.
    pub fn with_hash(self, hasher: BulkHasher) -> Loaded {
        let (mut state, stored_hash) = (self.state, hasher.finish());
        state.state_hash = stored_hash.clone();
        for (number, correction) in self.corrections.kinds() {
            state.state_hash.add_hashed(&[number], correction);
        }
        Loaded { state, stored_hash }
    }
}

pub struct Loaded {
    pub state: State,
    /// The hash of the records as they were read. It differs from the state's if a record was in another encoding.
    pub stored_hash: StateHash,
}

impl State {
    /// Rebuilds a state from the output of [`State::rows`], and validates every record.
    pub fn load(rows: impl IntoIterator<Item = Record>) -> Result<Self, LoadError> {
        let mut hasher = BulkHasher::default();
        let unhashed = load(&mut rows.into_iter().inspect(|(key, value)| hasher.add(key, value)), false)?;
        Ok(unhashed.with_hash(hasher).state)
    }

    /// Rebuilds a state from a replica's store, a snapshot or a backup. The caller must verify their hash, because the
    /// audit log is accepted in the encoding that it has.
    pub fn load_stored(rows: &mut dyn Iterator<Item = Record>) -> Result<Unhashed, LoadError> {
        load(rows, true)
    }

    /// Returns the records of the tables with these names, in all tailnets.
    pub fn rows_of(&self, kinds: &[&str]) -> Vec<Row> {
        [self.tables.rows_of(kinds), self.hosted.rows_of(kinds)].concat()
    }

    /// Replaces [`State::rows_of`] these tables with `rows`, which must belong to them and be in this release's encoding.
    /// No other replica may have this state, because it would then differ.
    pub fn replace_tables(&mut self, kinds: &[&str], rows: Vec<Row>) -> Result<(), LoadError> {
        let deletions =
            self.rows_of(kinds).into_iter().map(|row| Write { key: row.key, before: row.value, after: None });
        let writes: Vec<Write> = deletions.chain(rows.into_iter().map(Write::inserting)).collect();
        self.state_hash.follow(&writes);
        for write in writes {
            match Directory::split_key(&write.key).map(|(id, key)| (id, key.to_vec())) {
                Some((id, key)) => self.hosted.load_write(id, Write { key, ..write })?,
                None => _ = table::load_row(self, &write.key, write.after.as_deref(), false)?,
            }
        }
        Ok(())
    }
}

/// A tailnet whose audit log is not indexed yet.
#[derive(Default)]
struct Loading {
    state: State,
    audit: BulkIndex,
}

impl Loading {
    fn finish(mut self) -> State {
        self.audit.finish(&mut self.state.indexes);
        self.state
    }
}

fn load(rows: &mut dyn Iterator<Item = Record>, is_from_replica: bool) -> Result<Unhashed, LoadError> {
    let (mut root, mut hosted) = (Loading::default(), BTreeMap::<TailnetId, Loading>::new());
    let mut corrections = StateHash::default();
    let mut rows = rows.peekable();
    while let Some((stored_key, value)) = rows.next() {
        // The previous release stores the same bytes as this one. The format is in the first record.
        let is_audit_current = is_from_replica && root.state.command_format() >= PREVIOUS_FORMAT;
        let (tailnet, key) = match Directory::split_key(&stored_key) {
            Some((id, key)) => (hosted.entry(id).or_default(), key),
            None => (&mut root, stored_key.as_slice()),
        };
        if is_audit_current && matches!(key.first(), Some(&(AuditTable::NUMBER | AuditDetails::NUMBER))) {
            let key_start = stored_key.len() - key.len();
            load_block(tailnet, key_start, &next_block((stored_key, value), &mut rows))?;
            continue;
        }
        // The state's hash covers this release's encoding, because an older release may have used another.
        if let Some(encoded) = load_record(&mut tailnet.state, key, &value)?.filter(|it| *it != value) {
            corrections.remove(&stored_key, &value);
            corrections.add(&stored_key, &encoded);
        }
    }
    let mut state = root.finish();
    for (id, tailnet) in hosted {
        state.hosted.load(id, tailnet.finish());
    }
    Ok(Unhashed { state, corrections })
}

/// Adds a record to a tailnet, and returns this release's encoding of it.
fn load_record(tailnet: &mut State, key: &[u8], value: &[u8]) -> Result<Option<Vec<u8>>, LoadError> {
    if key.first() != Some(&AuditDetails::NUMBER) {
        return table::load_row(tailnet, key, Some(value), true);
    }
    // The table itself accepts any JSON.
    let detail: AuditDetail = serde_json::from_slice(value).map_err(|error| LoadError::malformed(key, &error))?;
    table::load_row(tailnet, key, Some(table::stored_value(&detail).as_slice()), true)
}

/// Takes the audit records that fit in a block with `first`, and whose keys differ only in the final number.
fn next_block(first: Record, rows: &mut Peekable<impl Iterator<Item = Record>>) -> Vec<Record> {
    let series = first.0[..first.0.len().saturating_sub(size_of::<u64>())].to_vec();
    let (length, mut size, mut block) = (first.0.len(), first.1.len(), vec![first]);
    while size < BLOCK_BYTES
        && let Some(record) = rows.next_if(|(key, _)| key.len() == length && key.starts_with(&series))
    {
        size += record.1.len();
        block.push(record);
    }
    block
}

/// Adds audit log entries or their details, in the encoding that they have. The tailnet's own keys begin at `key_start`.
fn load_block(tailnet: &mut Loading, key_start: usize, block: &[Record]) -> Result<(), LoadError> {
    let (mut entries, mut details) = (Vec::new(), Vec::new());
    for (key, value) in block {
        let key = &key[key_start..];
        let malformed = |error: serde_json::Error| LoadError::malformed(key, &error);
        let json = str::from_utf8(value).map_err(serde::de::Error::custom).map_err(malformed)?;
        if key[0] == AuditTable::NUMBER {
            let number = table::read_key::<AuditTable>(key).map_err(malformed)?;
            tailnet.audit.add_entry(number, json).map_err(malformed)?;
            entries.push((number, json));
        } else {
            let id = table::read_key::<AuditDetails>(key).map_err(malformed)?;
            tailnet.audit.add_detail(id, json).map_err(malformed)?;
            details.push((id, json));
        }
    }
    tailnet.state.tables.audit.insert_block(entries);
    tailnet.state.tables.audit_details.insert_block(details);
    Ok(())
}
