//! An incremental update to one peer (docs/contributing/protocol.md, "Patches").

use super::tka::Base64;
use super::{DiscoKey, NodeKey};
use serde::Serialize;
use std::net::SocketAddr;

/// `tailcfg.PeerChange`, for serialization only. An absent field means "unchanged".
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct PeerChange {
    #[serde(rename = "NodeID")]
    pub node_id: u64,
    /// The home relay's region. A patch cannot reset it, because clients treat 0 as "unchanged".
    #[serde(rename = "DERPRegion", skip_serializing_if = "Option::is_none")]
    pub derp_region: Option<u32>,
    /// An empty list clears the endpoints.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoints: Option<Vec<SocketAddr>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<NodeKey>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_signature: Option<Base64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disco_key: Option<DiscoKey>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub online: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<jiff::Timestamp>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_expiry: Option<KeyExpiry>,
}

/// When a patched node's key expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyExpiry {
    /// Encoded as Go's zero time, which clears the previous expiry.
    Never,
    At(jiff::Timestamp),
}

impl Serialize for KeyExpiry {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match self {
            KeyExpiry::Never => s.serialize_str("0001-01-01T00:00:00Z"),
            KeyExpiry::At(time) => time.serialize(s),
        }
    }
}
