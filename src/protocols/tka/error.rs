//! The reasons for rejecting signed data.

use crate::{AumHash, LockKey, MAX_KEYS};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// An error in data that is invalid regardless of the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("the data is not valid CBOR, or is nested too deeply")]
    Cbor,
    #[error("the data is not in canonical form, or has unexpected fields")]
    NotCanonical,
    #[error("the {0} is missing or malformed")]
    Field(&'static str),
    #[error("the {name} is {value}, but must be between {min} and {max}")]
    OutOfRange { name: &'static str, value: u64, min: usize, max: usize },
    #[error("the same {0} is listed more than once")]
    Duplicate(&'static str),
    #[error("the signature by {0} is invalid")]
    Signature(LockKey),
    #[error("the previous signature has no rotation key: sign the node again with \"tailscale lock sign\"")]
    NoRotationKey,
}

/// The reason that a correctly signed entry cannot be added to a log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LogError {
    #[error("the first entry of a tailnet lock log must be a checkpoint without a parent")]
    NotGenesis,
    #[error("entry {0} does not follow any entry of this tailnet's log: wait for the node to sync, then try again")]
    UnknownParent(AumHash),
    #[error("the signing key {0} is not trusted: run the command on a node whose key is trusted")]
    UntrustedSigner(LockKey),
    #[error("the key {0} is already trusted")]
    KeyExists(LockKey),
    #[error("the key {0} is not trusted: see \"tailscale lock status\" for the trusted keys")]
    UnknownKey(LockKey),
    #[error("cannot remove {0}, the last trusted key: add another key first")]
    LastKey(LockKey),
    #[error("the limit of {MAX_KEYS} trusted keys has been reached: remove unused ones with \"tailscale lock remove\"")]
    TooManyKeys,
    #[error("the checkpoint belongs to another tailnet's log")]
    OtherLog,
    #[error("the entry is a copy of {0} without any additional signer")]
    Replay(AumHash),
    #[error("the tailnet lock log is full: run \"tailscale lock disable\", then initialize the lock again")]
    Full,
    #[error("the log has no room for a branch that loses to the active one: add more signatures with --cosign")]
    NoRoomForBranch,
}

/// Checks that a number or length is within its limits.
pub(crate) fn check_range(name: &'static str, value: u64, range: RangeInclusive<usize>) -> Result<(), Invalid> {
    match usize::try_from(value) {
        Ok(value) if range.contains(&value) => Ok(()),
        _ => Err(Invalid::OutOfRange { name, value, min: *range.start(), max: *range.end() }),
    }
}

/// Checks that no item occurs twice.
pub(crate) fn check_distinct<T: Ord>(name: &'static str, mut items: impl Iterator<Item = T>) -> Result<(), Invalid> {
    let mut seen = std::collections::BTreeSet::new();
    if items.all(|item| seen.insert(item)) { Ok(()) } else { Err(Invalid::Duplicate(name)) }
}
