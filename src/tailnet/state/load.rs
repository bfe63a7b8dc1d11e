//! Builds a state from stored records, without commands.

use crate::apply::Write;
use crate::audit::detail::{self, AuditDetail};
use crate::state_hash::BulkHasher;
use crate::table::{self, AuditDetails, AuditTable, Table};
use crate::tailnets::Directory;
use crate::{PREVIOUS_FORMAT, Row, State, StateHash, TailnetId, audit};
use std::collections::BTreeMap;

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
    pub fn load(rows: impl IntoIterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<Self, LoadError> {
        let mut hasher = BulkHasher::default();
        let unhashed = load(&mut rows.into_iter().inspect(|(key, value)| hasher.add(key, value)), false)?;
        Ok(unhashed.with_hash(hasher).state)
    }

    /// Rebuilds a state from a replica's store, a snapshot or a backup. The caller must verify their hash, because the
    /// audit log is accepted in the encoding that it has.
    pub fn load_stored(rows: &mut dyn Iterator<Item = (Vec<u8>, Vec<u8>)>) -> Result<Unhashed, LoadError> {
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

fn load(rows: &mut dyn Iterator<Item = (Vec<u8>, Vec<u8>)>, is_from_replica: bool) -> Result<Unhashed, LoadError> {
    let (mut state, mut hosted) = (State::default(), BTreeMap::<TailnetId, State>::new());
    let mut corrections = StateHash::default();
    for (stored_key, value) in rows {
        // The previous release stores the same bytes as this one. The format is in the first record.
        let is_audit_current = is_from_replica && state.command_format() >= PREVIOUS_FORMAT;
        let (tailnet, key) = match Directory::split_key(&stored_key) {
            Some((id, key)) => (hosted.entry(id).or_default(), key),
            None => (&mut state, stored_key.as_slice()),
        };
        // The state's hash covers this release's encoding, because an older release may have used another.
        if let Some(encoded) = load_record(tailnet, key, &value, is_audit_current)?.filter(|it| *it != value) {
            corrections.remove(&stored_key, &value);
            corrections.add(&stored_key, &encoded);
        }
    }
    for (id, tailnet) in hosted {
        state.hosted.load(id, tailnet);
    }
    Ok(Unhashed { state, corrections })
}

/// Adds a record to a tailnet. Returns this release's encoding of it, unless that is known to be `value`.
fn load_record(
    tailnet: &mut State,
    key: &[u8],
    value: &[u8],
    is_audit_current: bool,
) -> Result<Option<Vec<u8>>, LoadError> {
    let is_in = |number: u8| key.first() == Some(&number);
    let malformed = |error| LoadError::malformed(key, &error);
    if is_audit_current && (is_in(AuditTable::NUMBER) || is_in(AuditDetails::NUMBER)) {
        load_encoded(tailnet, key, value).map(|()| None).map_err(malformed)
    } else if is_in(AuditDetails::NUMBER) {
        // The table itself accepts any JSON.
        let detail: AuditDetail = serde_json::from_slice(value).map_err(malformed)?;
        table::load_row(tailnet, key, Some(table::stored_value(&detail).as_slice()), true)
    } else {
        table::load_row(tailnet, key, Some(value), true)
    }
}

/// Adds an audit log entry or its details, in the encoding that they have.
fn load_encoded(tailnet: &mut State, key: &[u8], value: &[u8]) -> serde_json::Result<()> {
    let json = str::from_utf8(value).map_err(serde::de::Error::custom)?;
    if key[0] == AuditTable::NUMBER {
        let key = table::read_key::<AuditTable>(key)?;
        audit::index_encoded(&mut tailnet.indexes, key, json)?;
        tailnet.tables.audit.insert_encoded(key, json);
    } else {
        let id = table::read_key::<AuditDetails>(key)?;
        detail::reindex_encoded(&mut tailnet.indexes, &id, None, Some(json));
        tailnet.tables.audit_details.insert_encoded(id, json);
    }
    Ok(())
}
