//! Authority update messages (AUMs), the entries of the log.

use crate::cbor::{self, Structure, Value};
use crate::error::{Invalid, check_distinct, check_range};
use crate::{Action, LockKey, MAX_KEYS};
use std::sync::Arc;

/// Fits a checkpoint with [`MAX_KEYS`] keys that all have full metadata and have all signed it.
const MAX_AUM_BYTES: usize = 512 << 10;
const SIGNATURES_FIELD: u64 = 23;

/// A well-formed log entry with valid signatures. [`Log`](crate::Log) decides whether its signers are trusted.
#[derive(Clone, PartialEq, Eq)]
pub struct Aum(Arc<Parsed>);

/// The BLAKE2s-256 hash of an entry, including its signatures.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AumHash(pub [u8; 32]);

#[derive(PartialEq, Eq)]
struct Parsed {
    hash: AumHash,
    digest: [u8; 32],
    bytes: Box<[u8]>,
    message: Message,
}

/// The fields of an entry.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Message {
    pub parent: Option<AumHash>,
    pub action: Action,
    pub signatures: Vec<(LockKey, [u8; 64])>,
}

impl Aum {
    /// Decodes an entry and verifies all of its signatures.
    pub fn verify(bytes: &[u8]) -> Result<Self, Invalid> {
        let aum = Self::decode(bytes)?;
        aum.0.message.signatures.iter().try_for_each(|(key, signature)| key.verify(&aum.0.digest, signature))?;
        Ok(aum)
    }

    /// Decodes an entry that was verified before it was replicated.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Invalid> {
        check_range("size of the log entry", bytes.len() as u64, 1..=MAX_AUM_BYTES)?;
        let message: Message = cbor::parse(bytes)?;
        let (hash, digest) = (AumHash(cbor::hash(bytes)), message.digest());
        Ok(Self(Arc::new(Parsed { hash, digest, bytes: bytes.into(), message })))
    }

    /// Returns the CBOR encoding.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0.bytes
    }

    pub fn hash(&self) -> AumHash {
        self.0.hash
    }

    /// Returns the previous entry, or `None` for a genesis.
    pub fn parent(&self) -> Option<AumHash> {
        self.0.message.parent
    }

    pub fn action(&self) -> &Action {
        &self.0.message.action
    }

    /// Returns the keys that signed the entry. There is at least one, and they are distinct.
    pub fn signers(&self) -> impl Iterator<Item = LockKey> + '_ {
        self.0.message.signatures.iter().map(|(key, _)| *key)
    }

    /// Returns the hash of the entry without its signatures.
    pub(crate) fn digest(&self) -> [u8; 32] {
        self.0.digest
    }
}

impl Message {
    pub fn digest(&self) -> [u8; 32] {
        self.to_value().digest_without(SIGNATURES_FIELD)
    }
}

impl Structure for Message {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        let signatures = value.field(SIGNATURES_FIELD).to_list("list of signatures", |item| {
            Ok((LockKey::from_value(item.field(1))?, item.field(2).to_bytes("signature")?))
        })?;
        check_range("number of signatures", signatures.len() as u64, 1..=MAX_KEYS)?;
        check_distinct("signer", signatures.iter().map(|(key, _)| key))?;
        let parent = value.field(2).optional(|parent| parent.to_bytes("parent hash"))?.map(AumHash);
        Ok(Self { parent, action: Action::from_entry(value)?, signatures })
    }

    fn to_value(&self) -> Value {
        let (kind, action) = self.action.to_fields();
        let parent = self.parent.map_or(Value::Null, |parent| Value::bytes(&parent.0));
        let signature = |(key, signature): &(LockKey, [u8; 64])| {
            Value::structure([(1, Some(key.to_value())), (2, Some(Value::bytes(signature)))])
        };
        let mut fields = vec![(1, Some(Value::Integer(kind.into()))), (2, Some(parent))];
        fields.extend(action);
        fields.push((SIGNATURES_FIELD, Some(Value::Array(self.signatures.iter().map(signature).collect()))));
        Value::structure(fields)
    }
}
