//! The backup archive format: a single zstd stream of frames, each prefixed with its length (4 bytes, little-endian).
//! The first frame is a JSON manifest. The records follow in key order (`SnapshotRow` in `proto/peer.proto`),
//! terminated by an empty frame. The last frame holds the [`Totals`] as JSON.

use super::Kind;
use crate::integrity::record_hasher::RecordHasher;
use crate::wire;
use bytes::Bytes;
use prost::Message;
use quorumscale_state::State;
use quorumscale_util::sensitive::Sensitive;
use serde::{Deserialize, Serialize};
use std::io::{self, BufReader, BufWriter, Read, Write};

/// The version of the format.
const FORMAT: u32 = 1;
/// The maximum frame length, which matches the largest log entry.
const FRAME_LIMIT: u32 = 64 << 20;
/// The zstd level. Records are so alike that the next levels take longer without making the file smaller.
const COMPRESSION: i32 = 1;
/// The size of the buffers for uncompressed data. Each call to zstd costs more than copying a record.
const BUFFER: usize = 64 << 10;

/// The first frame of a backup.
#[derive(Clone, Deserialize, Serialize)]
pub struct Manifest {
    pub format: u32,
    /// The format of the records. Releases before 0.5.0 omit it.
    #[serde(default)]
    pub command_format: u32,
    pub release: String,
    pub cluster_id: String,
    pub replica: u64,
    pub index: u64,
    pub term: u64,
    /// The time of the backup (RFC 3339).
    pub time: String,
    /// The key that decrypts the server's keys.
    pub data_key: DataKey,
}

/// The cluster's data key, serialized as 64 hex digits.
#[derive(Clone, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct DataKey(pub Sensitive<[u8; 32]>);

impl TryFrom<String> for DataKey {
    type Error = hex::FromHexError;
    fn try_from(text: String) -> Result<Self, hex::FromHexError> {
        let mut key = Sensitive::new([0; 32]);
        hex::decode_to_slice(Sensitive::new(text).as_bytes(), &mut *key)?;
        Ok(Self(key))
    }
}

impl From<DataKey> for String {
    fn from(key: DataKey) -> String {
        hex::encode(*key.0)
    }
}

/// The last frame of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Totals {
    pub records: u64,
    pub hash: String,
    pub kinds: Vec<Kind>,
}

/// Why an archive cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("its format is {0}")]
    TooNew(u32),
    #[error("they are from the newer release {0}: use that release or a later one")]
    NewerRelease(String),
    #[error("{0}")]
    Damaged(String),
}

impl Manifest {
    pub const FORMAT: u32 = FORMAT;
}

impl Totals {
    fn of(hasher: RecordHasher) -> Self {
        let hashes = hasher.finish();
        let kinds = hashes.kinds.into_iter();
        let kinds: Vec<Kind> =
            kinds.map(|(name, records, hash)| Kind { name: name.into(), records, hash: hex::encode(hash) }).collect();
        Self { records: kinds.iter().map(|kind| kind.records).sum(), hash: hex::encode(hashes.all), kinds }
    }
}

/// Writes the whole state.
pub fn write(out: impl Write, manifest: &Manifest, state: &State) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(BUFFER, zstd::Encoder::new(out, COMPRESSION)?);
    frame(&mut out, &serde_json::to_vec(manifest)?)?;
    let (mut hasher, mut bytes) = (RecordHasher::new(manifest.command_format), Vec::<u8>::new());
    for row in state.rows() {
        let value = row.value.unwrap_or_default();
        hasher.add(&row.key, &value);
        bytes.clear();
        wire::SnapshotRow { key: row.key, value }.encode(&mut bytes).map_err(io::Error::other)?;
        frame(&mut out, &bytes)?;
    }
    out.write_all(&0u32.to_le_bytes())?;
    frame(&mut out, &serde_json::to_vec(&Totals::of(hasher))?)?;
    out.into_inner().map_err(io::IntoInnerError::into_error)?.finish()?.flush()
}

/// Reads the whole archive, calls `each` with every record, and checks that nothing is missing or
/// changed.
pub fn read(input: impl Read, mut each: impl FnMut(&[u8], &[u8])) -> Result<(Manifest, Totals), ArchiveError> {
    let damaged = |reason: &str| ArchiveError::Damaged(reason.into());
    let mut input = BufReader::with_capacity(BUFFER, zstd::Decoder::new(input)?);
    let manifest = next(&mut input)?.ok_or_else(|| damaged("its manifest is missing"))?;
    let format: Format = serde_json::from_slice(&manifest).map_err(|_| damaged("its manifest is malformed"))?;
    if format.format > FORMAT {
        return Err(ArchiveError::TooNew(format.format));
    }
    let manifest: Manifest = serde_json::from_slice(&manifest).map_err(|_| damaged("its manifest is malformed"))?;
    if manifest.command_format > quorumscale_state::COMMAND_FORMAT {
        return Err(ArchiveError::NewerRelease(manifest.release));
    }
    let mut hasher = RecordHasher::new(manifest.command_format);
    let mut row = wire::SnapshotRow::default();
    while let Some(bytes) = next(&mut input)? {
        row.clear();
        // Decoding from a slice would copy each field twice.
        row.merge(Bytes::from(bytes)).map_err(|_| damaged("a record is malformed"))?;
        hasher.add(&row.key, &row.value);
        each(&row.key, &row.value);
    }
    let expected = next(&mut input)?.ok_or_else(|| damaged("its trailer is missing"))?;
    let expected: Totals = serde_json::from_slice(&expected).map_err(|_| damaged("its trailer is malformed"))?;
    let found = Totals::of(hasher);
    if expected != found {
        return Err(damaged("its hash does not match"));
    }
    // Drain the stream to detect errors after the last frame.
    if io::copy(&mut input, &mut io::sink())? != 0 {
        return Err(damaged("it has unexpected trailing data"));
    }
    Ok((manifest, found))
}

/// Counts and hashes records, which must be in key order.
pub fn totals(manifest: &Manifest, rows: &[(Vec<u8>, Vec<u8>)]) -> Totals {
    let mut hasher = RecordHasher::new(manifest.command_format);
    rows.iter().for_each(|(key, value)| hasher.add(key, value));
    Totals::of(hasher)
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

fn frame(out: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).ok().filter(|length| *length <= FRAME_LIMIT);
    let length = length.ok_or_else(|| io::Error::other(format!("a record of {} bytes is too long", bytes.len())))?;
    out.write_all(&length.to_le_bytes())?;
    out.write_all(bytes)
}

/// Reads the next frame. Returns `None` for a frame of length 0.
fn next(input: &mut impl Read) -> Result<Option<Vec<u8>>, ArchiveError> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length);
    if length > FRAME_LIMIT {
        return Err(ArchiveError::Damaged(format!("a record of {length} bytes exceeds the size limit")));
    }
    if length == 0 {
        return Ok(None);
    }
    let mut bytes = vec![0; length as usize];
    input.read_exact(&mut bytes)?;
    Ok(Some(bytes))
}
