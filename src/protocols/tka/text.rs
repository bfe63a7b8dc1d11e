//! The text and JSON forms of keys, hashes and signed data.

use crate::{Aum, AumHash, LockKey, NodeKeySignature};
use data_encoding::BASE32_NOPAD;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use std::fmt;
use std::str::FromStr;

/// An error from parsing a [`LockKey`] or an [`AumHash`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("invalid tailnet lock key {0:?}: expected \"tlpub:\" followed by 64 hex digits")]
    Key(String),
    #[error("invalid log entry hash {0:?}: expected 52 base32 characters")]
    Hash(String),
}

fn excerpt(text: &str) -> String {
    text.chars().take(80).collect()
}

impl fmt::Display for LockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digits = [0; 64];
        write!(f, "tlpub:{}", data_encoding::HEXLOWER.encode_mut_str(&self.0, &mut digits))
    }
}

impl FromStr for LockKey {
    type Err = ParseError;

    /// Accepts the prefix that users see (`tlpub:`) and the one that clients send (`nlpub:`).
    fn from_str(text: &str) -> Result<Self, ParseError> {
        let digits = text.strip_prefix("tlpub:").or_else(|| text.strip_prefix("nlpub:"));
        let bytes = digits.and_then(|digits| hex::FromHex::from_hex(digits).ok());
        bytes.map(Self).ok_or_else(|| ParseError::Key(excerpt(text)))
    }
}

impl fmt::Display for AumHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE32_NOPAD.encode(&self.0))
    }
}

impl FromStr for AumHash {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let bytes = BASE32_NOPAD.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or_else(|| ParseError::Hash(excerpt(text)))
    }
}

impl fmt::Debug for Aum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.action().name(), self.hash())
    }
}

impl fmt::Debug for NodeKeySignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} signed by {}", self.node_key(), self.signer())
    }
}

macro_rules! stored_as_text {
    ($($Type:ty),*) => {$(
        impl fmt::Debug for $Type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl Serialize for $Type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $Type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(Error::custom)
            }
        }
    )*};
}
stored_as_text!(LockKey, AumHash);

macro_rules! stored_as_base64 {
    ($($Type:ty),*) => {$(
        impl Serialize for $Type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                base64_bytes::serialize(self.as_bytes(), serializer)
            }
        }

        /// Reads replicated data without verifying its signatures again.
        impl<'de> Deserialize<'de> for $Type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let bytes: Vec<u8> = base64_bytes::deserialize(deserializer)?;
                Self::decode(&bytes).map_err(Error::custom)
            }
        }
    )*};
}
stored_as_base64!(Aum, NodeKeySignature);

pub(crate) mod base64_bytes {
    use base64::{Engine, engine::general_purpose::STANDARD};
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(bytes))
    }

    pub fn deserialize<'de, D: Deserializer<'de>, T: TryFrom<Vec<u8>>>(deserializer: D) -> Result<T, D::Error> {
        let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(D::Error::custom)?;
        bytes.try_into().map_err(|_| Error::custom("wrong number of bytes"))
    }
}
