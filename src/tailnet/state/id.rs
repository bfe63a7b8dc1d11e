//! Identifiers. Each type has its own sequence that starts at 1, and IDs are never reused.

use crate::TailnetId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl quorumscale_util::id_map::Id for $name {
            fn number(self) -> u64 {
                self.0
            }

            fn of_number(number: u64) -> Self {
                Self(number)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl FromStr for $name {
            type Err = std::num::ParseIntError;
            fn from_str(text: &str) -> Result<Self, Self::Err> {
                text.parse().map(Self)
            }
        }
    };
}

id! {
    /// A user.
    UserId
}
id! {
    /// A node. This is also its `tailcfg.Node.ID` and, in decimal, its `StableID`.
    NodeId
}
id! {
    /// An auth key.
    AuthKeyId
}
id! {
    /// An API key.
    ApiKeyId
}
id! {
    /// A replica, as set by `cluster.id` in its configuration.
    ReplicaId
}

impl UserId {
    /// The synthetic user that tagged nodes are shown under. The ID matches Headscale's.
    pub const TAGGED_DEVICES: UserId = UserId(2_147_455_555);

    /// The base ID for synthetic users that stand for a single node.
    const SINGLE_NODES: u64 = 3_000_000_000;

    /// Returns the synthetic user that a tagged node sees itself under. Its peers see [`Self::TAGGED_DEVICES`].
    pub fn of_tagged_node(node: NodeId) -> Self {
        Self(Self::SINGLE_NODES + node.0)
    }

    /// Returns the synthetic user that a jailed WireGuard peer is shown under.
    pub fn of_jailed_peer(peer: NodeId) -> Self {
        Self(Self::SINGLE_NODES + peer.0)
    }

    /// Returns the peer if this is the synthetic user of a jailed WireGuard peer.
    pub fn jailed_peer(self) -> Option<NodeId> {
        let number = self.0 - TailnetId::of_user(self).id_base();
        (number >= Self::SINGLE_NODES).then(|| NodeId(self.0 - Self::SINGLE_NODES))
    }
}

/// The ID of a pending login: `hskey-authreq-` followed by 24 hex digits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AuthId(String);

/// An error from parsing an [`AuthId`]. The messages match Headscale's.
#[derive(Debug, thiserror::Error)]
pub enum AuthIdError {
    #[error("auth ID has invalid prefix: expected prefix \"hskey-authreq-\"")]
    Prefix,
    #[error("auth ID has invalid length: expected 38, got {0}")]
    Length(usize),
    /// The part after the prefix is not lowercase hex.
    #[error("auth ID has invalid characters: expected 24 lower-case hex digits after the prefix")]
    Digits,
    #[error("the text has several auth IDs: specify one at a time")]
    Several,
}

impl AuthId {
    const PREFIX: &'static str = "hskey-authreq-";

    /// Generates an unguessable ID from 96 random bits.
    pub fn generate() -> Self {
        let random: [u8; 12] = rand::random();
        Self(format!("{}{}", Self::PREFIX, hex::encode(random)))
    }

    /// Parses an ID that a person or a tool passes on. It can be part of a login URL or of the command on the login
    /// page, and can lack its prefix, which is how Headplane sends it.
    pub fn from_pasted(text: &str) -> Result<Self, AuthIdError> {
        let text = quorumscale_util::typed::key(text).to_ascii_lowercase();
        if text.matches(Self::PREFIX).count() > 1 {
            return Err(AuthIdError::Several);
        }
        if let Some(code) = quorumscale_util::typed::code(&text, Self::PREFIX) {
            return code.parse();
        }
        let digits = text.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        format!("{}{digits}", Self::PREFIX).parse().map_err(|_| AuthIdError::Prefix)
    }

    /// Returns a value that sorts before every ID, for use as a range bound.
    pub(super) fn lowest() -> Self {
        Self(String::new())
    }

    /// Returns the ID as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for AuthId {
    type Err = AuthIdError;
    fn from_str(text: &str) -> Result<Self, AuthIdError> {
        let digits = text.strip_prefix(Self::PREFIX).ok_or(AuthIdError::Prefix)?;
        if digits.len() != 24 {
            return Err(AuthIdError::Length(text.len()));
        }
        if !digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) {
            return Err(AuthIdError::Digits);
        }
        Ok(Self(text.to_owned()))
    }
}

impl TryFrom<String> for AuthId {
    type Error = AuthIdError;
    fn try_from(text: String) -> Result<Self, AuthIdError> {
        text.parse()
    }
}

impl From<AuthId> for String {
    fn from(id: AuthId) -> String {
        id.0
    }
}

impl fmt::Display for AuthId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
