//! Applies a chain's segments to its base, to restore or to verify it.

use super::chain::{Limit, Position};
use super::segment::{self, Segment};
use crate::backup::file::{self, Decoded};
use crate::backup::{Backup, BackupError, EncryptionKey, archive};
use crate::store::Loader;
use quorumscale_state::{KindHash, StateHash};
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

/// The records of a chain up to some point.
pub struct Replay<R> {
    base: Decoded,
    records: R,
    pub hash: StateHash,
    pub position: Position,
}

/// Storage for the records of a replay.
pub trait Records: Default + Send + 'static {
    /// Stores or deletes a record, and updates their hash.
    fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>, hash: &mut StateHash);
}

/// The records themselves, for a restore.
#[derive(Default)]
pub struct Contents(BTreeMap<Vec<u8>, Vec<u8>>);

/// Only the hash of each record. A running replica verifies with these, so that it never holds its data twice.
#[derive(Default)]
pub struct Hashes(HashMap<Box<[u8]>, KindHash>);

impl Records for Contents {
    fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>, hash: &mut StateHash) {
        if let Some(old) = self.0.remove(&key) {
            hash.remove(&key, &old);
        }
        if let Some(value) = value {
            hash.add(&key, &value);
            self.0.insert(key, value);
        }
    }
}

impl Records for Hashes {
    fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>, hash: &mut StateHash) {
        if let Some(old) = self.0.remove(key.as_slice()) {
            hash.remove_hashed(&key, old);
        }
        if let Some(record) = value.map(|value| KindHash::of_record(&key, &value)) {
            hash.add_hashed(&key, record);
            self.0.insert(key.into(), record);
        }
    }
}

impl<R: Records> Replay<R> {
    pub fn start(content: &[u8], path: &Path, key: &EncryptionKey, position: Position) -> Result<Self, BackupError> {
        let (mut records, mut hash) = (R::default(), StateHash::default());
        let base =
            file::decode(content, path, key, |key, value| records.set(key.to_vec(), Some(value.to_vec()), &mut hash))?;
        Ok(Self { base, records, hash, position })
    }

    /// Applies a segment's steps up to `limit`. `path` is only used in errors.
    pub fn extend(mut self, segment: &Segment, limit: Limit, path: &Path) -> Result<Self, BackupError> {
        let damaged =
            |reason: &dyn ToString| BackupError::Damaged { path: path.to_owned(), reason: reason.to_string() };
        for step in segment.steps().map_err(|error| damaged(&error))? {
            let step = step.map_err(|error| damaged(&error))?;
            if limit.until.is_some_and(|until| step.time > until) || limit.fork.is_some_and(|fork| step.index >= fork) {
                break;
            }
            for (key, value) in step.rows {
                self.records.set(hex::decode(key).unwrap_or_default(), value.map(Into::into), &mut self.hash);
            }
            if segment::digest(&self.hash) != step.hash {
                return Err(damaged(&"a state hash differs"));
            }
            self.position = Position { index: step.index, time: step.time.max(self.position.time) };
        }
        Ok(self)
    }
}

impl Replay<Contents> {
    pub fn into_backup(self, location: PathBuf) -> Result<Backup, BackupError> {
        let (Position { index, time }, rows) = (self.position, Vec::from_iter(self.records.0));
        let manifest = archive::Manifest { index, time: time.to_string(), ..self.base.manifest };
        let contents = file::contents(&manifest, archive::totals(&manifest, &rows), self.base.contents.size);
        let mut loader = Loader::default();
        loader.extend(rows);
        Backup::load(location, Decoded { manifest, contents }, loader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn verification_computes_the_hash_of_a_restore() {
        let (mut contents, mut hashes, mut rng) = (Contents::default(), Hashes::default(), StdRng::seed_from_u64(1));
        let (mut restored, mut verified) = (StateHash::default(), StateHash::default());
        for _ in 0..1000 {
            let key = vec![rng.random_range(1..4), rng.random_range(0..3)];
            let value = rng.random_bool(0.6).then(|| vec![rng.random()]);
            contents.set(key.clone(), value.clone(), &mut restored);
            hashes.set(key, value, &mut verified);
            let mut expected = StateHash::default();
            contents.0.iter().for_each(|(key, value)| expected.add(key, value));
            assert_eq!((&restored, &verified), (&expected, &expected));
        }
    }
}
