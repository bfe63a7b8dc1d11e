//! The format of a segment: a JSON list of steps, compressed with zstd and encrypted like a backup.

use crate::backup::envelope::{DecryptingReader, EncryptingWriter};
use crate::backup::{BackupError, EncryptionKey};
use quorumscale_state::{Row, State, StateHash, Time};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::io;
use std::path::Path;

/// These tables change even in an idle cluster. They are archived along with the next real change.
const BOOKKEEPING: [&str; 5] = ["clock", "clock_history", "incarnations", "requests", "remembered_requests"];

/// The difference between two states.
#[derive(Deserialize, Serialize)]
pub struct Step {
    /// The time and the log index of the last command in the step.
    pub time: Time,
    pub index: u64,
    /// The [`digest`] of the resulting state.
    pub hash: String,
    /// Keys in hexadecimal, and their new records. `None` deletes a record.
    pub rows: Vec<(String, Option<String>)>,
}

impl Step {
    /// Returns `None` if nothing worth archiving has changed.
    pub fn between(before: &State, after: &State) -> Option<Self> {
        if after.state_hash().differences(before.state_hash()).iter().all(|table| BOOKKEEPING.contains(table)) {
            return None;
        }
        let encode = |row: Row| (hex::encode(row.key), row.value.map(|json| String::from_utf8_lossy(&json).into()));
        let rows = after.rows_since(before).into_iter().map(encode).collect();
        Some(Self { time: after.clock(), index: after.index(), hash: digest(after.state_hash()), rows })
    }

    pub fn size(&self) -> usize {
        self.rows.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, String::len)).sum()
    }
}

pub fn digest(hash: &StateHash) -> String {
    let mut digest = blake2s_simd::State::new();
    hash.kinds().for_each(|(_, table)| _ = digest.update(&table.hash()));
    hex::encode(digest.finalize())
}

pub fn seal(steps: &[Step], key: &EncryptionKey) -> io::Result<Vec<u8>> {
    let encrypted = EncryptingWriter::new(Vec::new(), key)?;
    let mut out = io::BufWriter::new(zstd::Encoder::new(encrypted, zstd::DEFAULT_COMPRESSION_LEVEL)?);
    serde_json::to_writer(&mut out, steps)?;
    out.into_inner().map_err(io::IntoInnerError::into_error)?.finish()?.finish()
}

/// A decrypted segment.
pub struct Segment(Vec<u8>);

impl Segment {
    /// `path` is only used in errors.
    pub fn open(content: &[u8], path: &Path, key: &EncryptionKey) -> Result<Self, BackupError> {
        let json = zstd::decode_all(DecryptingReader::new(content, path, key)?);
        json.map(Self).map_err(|error| BackupError::Damaged { path: path.to_owned(), reason: error.to_string() })
    }

    /// Decodes one step at a time. All of a busy segment's rows at once would fragment the heap.
    pub fn steps(&self) -> serde_json::Result<impl Iterator<Item = serde_json::Result<Step>>> {
        let steps: Vec<&RawValue> = serde_json::from_slice(&self.0)?;
        Ok(steps.into_iter().map(|step| serde_json::from_str(step.get())))
    }
}
