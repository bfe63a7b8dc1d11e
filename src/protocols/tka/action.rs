//! The changes that a log entry can make.

use crate::cbor::{Structure, Value};
use crate::error::{Invalid, check_distinct, check_range};
use crate::key::{LockKey, TrustedKey, meta_value, read_meta, read_votes};
use std::collections::BTreeMap;

/// The maximum number of trusted keys. Clients reject a checkpoint with more.
pub const MAX_KEYS: usize = 512;
const MAX_DISABLEMENT_VALUES: usize = 32;

const ADD_KEY: u8 = 1;
const REMOVE_KEY: u8 = 2;
const UPDATE_KEY: u8 = 4;
const CHECKPOINT: u8 = 5;

/// The effect of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    AddKey(TrustedKey),
    RemoveKey(LockKey),
    /// Replaces a key's votes, metadata or both.
    UpdateKey {
        key: LockKey,
        votes: Option<u32>,
        meta: Option<BTreeMap<String, String>>,
    },
    /// Replaces all keys and disablement values.
    Checkpoint(Checkpoint),
    /// Has no effect. Clients also treat unknown kinds this way.
    NoOp {
        kind: u8,
    },
}

/// The complete state of the authority.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The hashes of the secrets that can disable the lock.
    pub disablement_values: Vec<[u8; 32]>,
    pub keys: Vec<TrustedKey>,
    /// Random numbers that identify the log.
    pub id: [u64; 2],
}

impl Action {
    /// Returns the name that `tailscale lock log` prints.
    pub fn name(&self) -> &'static str {
        match self {
            Self::AddKey(_) => "add-key",
            Self::RemoveKey(_) => "remove-key",
            Self::UpdateKey { .. } => "update-key",
            Self::Checkpoint(_) => "checkpoint",
            Self::NoOp { .. } => "no-op",
        }
    }

    /// Reads the action from the fields of an entry.
    pub(crate) fn from_entry(entry: &Value) -> Result<Self, Invalid> {
        let kind = u8::try_from(entry.field(1).to_integer("entry type")?).map_err(|_| Invalid::Field("entry type"))?;
        Ok(match kind {
            ADD_KEY => Self::AddKey(TrustedKey::from_value(entry.field(3))?),
            REMOVE_KEY => Self::RemoveKey(LockKey::from_value(entry.field(4))?),
            UPDATE_KEY => match (entry.field(6).optional(read_votes)?, entry.field(7).optional(read_meta)?) {
                (None, None) => return Err(Invalid::Field("key update")),
                (votes, meta) => Self::UpdateKey { key: LockKey::from_value(entry.field(4))?, votes, meta },
            },
            CHECKPOINT => Self::Checkpoint(Checkpoint::from_value(entry.field(5))?),
            kind => Self::NoOp { kind },
        })
    }

    /// Returns the entry's kind, and the fields that are specific to it.
    pub(crate) fn to_fields(&self) -> (u8, Vec<(u64, Option<Value>)>) {
        match self {
            Self::AddKey(key) => (ADD_KEY, vec![(3, Some(key.to_value()))]),
            Self::RemoveKey(key) => (REMOVE_KEY, vec![(4, Some(key.to_value()))]),
            Self::UpdateKey { key, votes, meta } => {
                let votes = votes.map(|votes| Value::Integer(votes.into()));
                (UPDATE_KEY, vec![(4, Some(key.to_value())), (6, votes), (7, meta.as_ref().and_then(meta_value))])
            }
            Self::Checkpoint(checkpoint) => (CHECKPOINT, vec![(5, Some(checkpoint.to_value()))]),
            Self::NoOp { kind } => (*kind, Vec::new()),
        }
    }
}

impl Structure for Checkpoint {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        let values = value.field(2).to_list("list of disablement values", |item| item.to_bytes("disablement value"))?;
        check_range("number of disablement values", values.len() as u64, 1..=MAX_DISABLEMENT_VALUES)?;
        check_distinct("disablement value", values.iter())?;
        let keys = value.field(3).to_list("list of keys", TrustedKey::from_value)?;
        check_range("number of keys", keys.len() as u64, 1..=MAX_KEYS)?;
        check_distinct("key", keys.iter().map(|key| key.public))?;
        let id = |field| value.field(field).optional(|id| id.to_integer("state ID")).map(Option::unwrap_or_default);
        Ok(Self { disablement_values: values, keys, id: [id(4)?, id(5)?] })
    }

    fn to_value(&self) -> Value {
        let [first, second] = self.id.map(|id| (id != 0).then_some(Value::Integer(id)));
        Value::structure([
            (1, Some(Value::Null)),
            (2, Some(Value::Array(self.disablement_values.iter().map(|value| Value::bytes(value)).collect()))),
            (3, Some(Value::Array(self.keys.iter().map(TrustedKey::to_value).collect()))),
            (4, first),
            (5, second),
        ])
    }
}
