//! The messages of tailnet lock (docs/contributing/protocol.md, "Tailnet lock"). Tailscale calls the log of trusted keys
//! the tailnet key authority (TKA), and its entries authority update messages (AUMs).
//!
//! Entries, signatures and hashes are opaque here. Lists in requests are optional, because Go encodes a nil slice as
//! `null`.

use super::NodeKey;
use base64::display::Base64Display;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::collections::BTreeMap;
use std::fmt;

/// Bytes in the encoding that Go uses for `[]byte` in JSON.
#[derive(Clone, Debug, Hash)]
pub struct Base64<Bytes = Vec<u8>>(pub Bytes);

impl<Bytes: AsRef<[u8]>> fmt::Display for Base64<Bytes> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Base64Display::new(self.0.as_ref(), &BASE64_STANDARD).fmt(f)
    }
}

impl<Bytes: AsRef<[u8]>> Serialize for Base64<Bytes> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Base64 {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let decoded = BASE64_STANDARD.decode(String::deserialize(deserializer)?);
        // The error omits the input, which may be a secret.
        decoded.map(Self).map_err(|_| de::Error::custom("expected base64"))
    }
}

/// `tailcfg.TKAInfo`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TkaInfo {
    /// The lock is enabled, and the log ends with the entry that has this hash.
    Head(String),
    Disabled,
}

impl Serialize for TkaInfo {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Head(head) => serializer.collect_map([("Head", head)]),
            Self::Disabled => serializer.collect_map([("Disabled", true)]),
        }
    }
}

/// The part of every request that identifies the node.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Sender {
    pub node_key: NodeKey,
}

/// `tailcfg.TKAInitBeginRequest`.
#[derive(Deserialize)]
pub struct InitBeginRequest {
    #[serde(rename = "GenesisAUM")]
    pub genesis: Base64,
}

/// `tailcfg.TKAInitBeginResponse`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct InitBeginResponse {
    pub need_signatures: Vec<SignInfo>,
}

/// `tailcfg.TKASignInfo`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct SignInfo {
    #[serde(rename = "NodeID")]
    pub node_id: u64,
    pub node_public: NodeKey,
    /// The node's own lock key, with which it can sign its later node keys.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rotation_pubkey: Option<Base64<[u8; 32]>>,
}

/// `tailcfg.TKAInitFinishRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct InitFinishRequest {
    /// The signatures by node ID.
    pub signatures: BTreeMap<u64, Base64>,
    /// A disablement secret for the server's operator.
    pub support_disablement: Option<de::IgnoredAny>,
}

/// `tailcfg.TKABootstrapRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct BootstrapRequest {
    /// Empty if the client has no log.
    #[serde(default)]
    pub head: String,
}

/// `tailcfg.TKABootstrapResponse`.
#[derive(Serialize)]
pub enum BootstrapResponse<'a> {
    #[serde(rename = "GenesisAUM")]
    Genesis(Base64<&'a [u8]>),
    DisablementSecret(Base64<&'a [u8]>),
}

/// `tailcfg.TKASyncOfferRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SyncOfferRequest {
    pub head: String,
    pub ancestors: Option<Vec<String>>,
}

/// `tailcfg.TKASyncOfferResponse`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct SyncOfferResponse<'a> {
    pub head: String,
    pub ancestors: Vec<String>,
    #[serde(rename = "MissingAUMs")]
    pub entries: Vec<Base64<&'a [u8]>>,
}

/// `tailcfg.TKASyncSendRequest`.
#[derive(Deserialize)]
pub struct SyncSendRequest {
    #[serde(rename = "MissingAUMs")]
    pub entries: Option<Vec<Base64>>,
}

/// `tailcfg.TKASyncSendResponse`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct SyncSendResponse {
    pub head: String,
}

/// `tailcfg.TKASubmitSignatureRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SignRequest {
    pub signature: Base64,
}

/// `tailcfg.TKASignaturesUsingKeyRequest`.
#[derive(Deserialize)]
pub struct AffectedSignaturesRequest {
    #[serde(rename = "KeyID")]
    pub key_id: Base64,
}

/// `tailcfg.TKASignaturesUsingKeyResponse`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct AffectedSignaturesResponse<'a> {
    pub signatures: Vec<Base64<&'a [u8]>>,
}

/// `tailcfg.TKADisableRequest`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DisableRequest {
    pub disablement_secret: Base64,
}

/// The response to a request that returns no data. Clients require a JSON object.
#[derive(Serialize)]
pub struct EmptyResponse {}
