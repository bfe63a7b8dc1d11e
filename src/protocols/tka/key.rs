//! Tailnet lock keys.

use crate::cbor::{Structure, Value};
use crate::error::{Invalid, check_range};
use graviola::signing::eddsa::Ed25519VerifyingKey;
use quorumscale_util::processor::IS_FAST;
use ring::signature::{ED25519, UnparsedPublicKey};
use std::collections::BTreeMap;

const ED25519_KIND: u64 = 1;
const MAX_VOTES: usize = 4096;
const MAX_META_BYTES: usize = 512;

/// An Ed25519 public key, which is also its own key ID. Every client has one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LockKey(pub [u8; 32]);

/// A key that can sign nodes and change the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrustedKey {
    pub public: LockKey,
    /// The key's weight in fork resolution.
    pub votes: u32,
    /// Arbitrary text from the client that added the key.
    pub meta: BTreeMap<String, String>,
}

impl LockKey {
    /// Returns true if all bytes are zero, which means "absent" on the wire.
    pub fn is_zero(&self) -> bool {
        self.0 == [0; 32]
    }

    /// Verifies a signature. The all-zero key is a point of small order, so anyone could forge its signatures.
    pub(crate) fn verify(self, digest: &[u8; 32], signature: &[u8; 64]) -> Result<(), Invalid> {
        let fast = || Ed25519VerifyingKey::from_bytes(&self.0).and_then(|key| key.verify(signature, digest)).is_ok();
        let portable = || UnparsedPublicKey::new(&ED25519, self.0).verify(digest, signature).is_ok();
        // Replicas with different CPUs must agree. Both implementations check the same equation, but only the portable
        // one accepts noncanonical keys, so it has the last word on a rejection.
        let is_valid = !self.is_zero() && (*IS_FAST && fast() || portable());
        if is_valid { Ok(()) } else { Err(Invalid::Signature(self)) }
    }
}

impl Structure for LockKey {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        value.to_bytes("public key").map(Self)
    }

    fn to_value(&self) -> Value {
        Value::bytes(&self.0)
    }
}

impl Structure for TrustedKey {
    fn from_value(value: &Value) -> Result<Self, Invalid> {
        if value.field(1).to_integer("key type")? != ED25519_KIND {
            return Err(Invalid::Field("key type"));
        }
        Ok(Self {
            votes: read_votes(value.field(2))?,
            public: LockKey::from_value(value.field(3))?,
            meta: value.field(12).optional(read_meta)?.unwrap_or_default(),
        })
    }

    fn to_value(&self) -> Value {
        Value::structure([
            (1, Some(Value::Integer(ED25519_KIND))),
            (2, Some(Value::Integer(self.votes.into()))),
            (3, Some(self.public.to_value())),
            (12, meta_value(&self.meta)),
        ])
    }
}

pub(crate) fn read_votes(value: &Value) -> Result<u32, Invalid> {
    let votes = value.to_integer("number of votes")?;
    check_range("number of votes", votes, 1..=MAX_VOTES)?;
    Ok(votes as u32)
}

pub(crate) fn read_meta(value: &Value) -> Result<BTreeMap<String, String>, Invalid> {
    let Value::Map(pairs) = value else { return Err(Invalid::Field("key metadata")) };
    let read = |pair: &(Value, Value)| match pair {
        (Value::Text(name), Value::Text(text)) => Ok((name.clone(), text.clone())),
        _ => Err(Invalid::Field("key metadata")),
    };
    let meta: BTreeMap<String, String> = pairs.iter().map(read).collect::<Result<_, _>>()?;
    let size: usize = meta.iter().map(|(name, text)| name.len() + text.len()).sum();
    check_range("size of the key metadata", size as u64, 0..=MAX_META_BYTES)?;
    Ok(meta)
}

/// Returns metadata in canonical order, which puts shorter names first. Empty metadata is omitted.
pub(crate) fn meta_value(meta: &BTreeMap<String, String>) -> Option<Value> {
    let mut pairs: Vec<_> = meta.iter().collect();
    pairs.sort_by_key(|&(name, _)| (name.len(), name));
    let pairs = pairs.into_iter().map(|(name, text)| (Value::Text(name.clone()), Value::Text(text.clone())));
    (!meta.is_empty()).then(|| Value::Map(pairs.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ring::signature::{Ed25519KeyPair, KeyPair};

    #[test]
    fn verification_does_not_depend_on_the_cpu() {
        let digest = [7; 32];
        let verify = |input: &[u8]| {
            let (key, signature) = input.split_first_chunk::<32>().unwrap();
            let is_valid = LockKey(*key).verify(&digest, signature.try_into().unwrap()).is_ok();
            let portable = UnparsedPublicKey::new(&ED25519, key).verify(&digest, signature).is_ok();
            assert_eq!(is_valid, portable, "{}", hex::encode(input));
            is_valid
        };
        let pair = Ed25519KeyPair::from_seed_unchecked(&[1; 32]).unwrap();
        let ordinary = [pair.public_key().as_ref(), pair.sign(&digest).as_ref()].concat();
        // With the identity point as the key, R = identity and S = 0 is a signature for any message.
        let identity = [&[1][..], &[0; 31]].concat();
        let noncanonical_identity = [&[0xee][..], &[0xff; 30], &[0x7f]].concat();
        let trivial = |key: &[u8]| [key, &identity, &[0; 32]].concat();
        for input in [ordinary, trivial(&identity), trivial(&noncanonical_identity)] {
            assert!(verify(&input));
            // Flipping bit 0 of the identity would give the zero key, which is always rejected.
            for bit in 1..input.len() * 8 {
                let mut changed = input.clone();
                changed[bit / 8] ^= 1 << (bit % 8);
                verify(&changed);
            }
        }
    }
}
