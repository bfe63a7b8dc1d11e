//! The import of Headscale's data.

use crate::rest::formats;
use quorumscale_util::sensitive::Sensitive;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The body of `POST /import`. The content uses an internal format that may change between releases.
#[derive(Clone, Debug, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ImportRequest {
    /// Validates the import without applying it.
    #[serde(default)]
    pub dry_run: bool,
    /// The server's Noise key, as `privkey:` and hex digits.
    #[schemars(with = "formats::PrivateKey")]
    pub noise_private_key: PrivateKeyText,
    /// All records as JSON, compressed with zstd and encoded in base64.
    #[schemars(with = "String")]
    pub content: quorumscale_state::PackedImport,
}

/// The response to an [`ImportRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImportAnswer {
    /// Whether this request applied the import.
    pub applied: bool,
    /// Whether the same content was already imported, in which case nothing changed.
    pub repeated: bool,
    /// Notes for the operator, one sentence each.
    pub notes: Vec<String>,
}

/// A private key that serializes in plain text. `Debug` redacts it.
#[derive(Clone, Debug)]
pub struct PrivateKeyText(pub quorumscale_tailcfg::PrivateKey);

impl Serialize for PrivateKeyText {
    fn serialize<S: serde::Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&Sensitive::new(self.0.reveal()))
    }
}

impl<'de> Deserialize<'de> for PrivateKeyText {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let text = Sensitive::new(String::deserialize(d)?);
        text.parse().map(Self).map_err(serde::de::Error::custom)
    }
}
