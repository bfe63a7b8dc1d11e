//! Parses `RegisterRequest` and `MapRequest` the way Go's decoder would
//! (docs/contributing/protocol.md, "Register request" and "Map request").

use super::go_json::{FieldType, StructSchema, fold, peek_int};
use super::hostinfo_parse::HOSTINFO;
use super::{CapVer, DiscoKey, Hostinfo, KeyParseError, NlKey, NodeKey};
use base64::prelude::{BASE64_STANDARD, Engine};
use jiff::Timestamp;
use quorumscale_util::sensitive::Sensitive;
use serde_json::{Map, Value};
use std::net::SocketAddr;
use std::str::FromStr;

/// The maximum number of endpoints in a map request. Peers probe each of them. Most nodes have fewer than 20, but a
/// container host reports one for each of its networks.
pub const MAX_ENDPOINTS: usize = 512;

/// The maximum length of an auth key, a followup URL or a hash, in bytes.
const MAX_TEXT: usize = 2048;

/// The error returned for an invalid request body.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The body is not a JSON object.
    #[error("the body is not a JSON object: {0}")]
    Json(String),
    /// The client is older than [`CapVer::MIN`].
    #[error("unsupported client version {0}: Tailscale 1.80 or newer is needed")]
    Version(i64),
    /// A field's type does not match the Go definition.
    #[error("field {field}: expected {expected}")]
    Type { field: String, expected: &'static str },
    /// A field has an invalid value.
    #[error("field {field}: {reason}")]
    Value { field: String, reason: String },
    /// A string, list or object is too large.
    #[error("field {field}: {size} {unit} exceed this server's limit of {limit}")]
    Limit { field: String, size: usize, limit: usize, unit: &'static str },
}

impl RequestError {
    /// Returns an error if `size` exceeds `limit`.
    pub(super) fn check(field: &str, size: usize, limit: usize, unit: &'static str) -> Result<(), Self> {
        if size <= limit { Ok(()) } else { Err(Self::Limit { field: field.into(), size, limit, unit }) }
    }
}

/// The auth key from `--authkey`, redacted when printed.
pub type AuthKeyText = Sensitive<String>;

/// The fields of `tailcfg.RegisterRequest` that this server uses.
#[derive(Clone, Debug)]
pub struct RegisterRequest {
    pub version: CapVer,
    /// The key to register. Never zero.
    pub node_key: NodeKey,
    /// `Auth.AuthKey`.
    pub auth_key: Option<AuthKeyText>,
    /// The requested expiry. A time in the past means that the client is logging out. Go's zero time maps to `None`.
    pub expiry: Option<Timestamp>,
    /// The `AuthURL` from an earlier response.
    pub followup: Option<String>,
    pub hostinfo: Hostinfo,
    /// Whether to delete the node once it is inactive. Set by `tailscaled --state=mem:` and by ephemeral tsnet
    /// programs.
    pub ephemeral: bool,
    /// The key that `node_key` replaces. Clients keep sending it after the replacement.
    pub old_node_key: Option<NodeKey>,
    pub nl_key: Option<NlKey>,
    /// The tailnet lock signature of `node_key`, which has not been verified yet.
    pub node_key_signature: Option<Vec<u8>>,
}

/// The fields of `tailcfg.MapRequest` that this server uses.
#[derive(Clone, Debug)]
pub struct MapRequest {
    pub version: CapVer,
    /// Never zero.
    pub node_key: NodeKey,
    pub disco_key: Option<DiscoKey>,
    /// `Compress: "zstd"`.
    pub zstd: bool,
    pub keep_alive: bool,
    pub stream: bool,
    pub omit_peers: bool,
    pub read_only: bool,
    pub hostinfo: Option<Hostinfo>,
    /// The endpoints, each with its `tailcfg.EndpointType` (0 if not reported).
    pub endpoints: Vec<(SocketAddr, i32)>,
    /// Whether `DebugFlags` reports that the node advertises routes, but IP forwarding is turned off.
    pub ip_forwarding_off: bool,
    /// The hash of the last entry in the client's tailnet lock log.
    pub tka_head: Option<String>,
}

const REGISTER: &StructSchema = &[
    ("Version", FieldType::Int),
    ("NodeKey", FieldType::Text),
    ("OldNodeKey", FieldType::Text),
    ("NLKey", FieldType::Text),
    ("NodeKeySignature", FieldType::Text),
    ("Auth", FieldType::Struct(AUTH)),
    ("Expiry", FieldType::Text),
    ("Followup", FieldType::Text),
    ("Hostinfo", FieldType::Struct(HOSTINFO)),
    ("Ephemeral", FieldType::Bool),
];

const AUTH: &StructSchema = &[("AuthKey", FieldType::Text)];

const MAP: &StructSchema = &[
    ("Version", FieldType::Int),
    ("Compress", FieldType::Text),
    ("KeepAlive", FieldType::Bool),
    ("NodeKey", FieldType::Text),
    ("DiscoKey", FieldType::Text),
    ("Stream", FieldType::Bool),
    ("OmitPeers", FieldType::Bool),
    ("ReadOnly", FieldType::Bool),
    ("Hostinfo", FieldType::Struct(HOSTINFO)),
    ("Endpoints", FieldType::Texts),
    ("EndpointTypes", FieldType::Ints),
    ("DebugFlags", FieldType::Texts),
    ("TKAHead", FieldType::Text),
];

impl RegisterRequest {
    /// Parses a request body. The client's version is checked first.
    pub fn parse(body: &[u8]) -> Result<Self, RequestError> {
        let mut fields = Fields::parse(body, REGISTER)?;
        let mut auth = Fields { version: fields.version, object: fields.object("Auth") };
        Ok(Self {
            version: fields.version,
            node_key: fields.node_key()?,
            auth_key: auth.bounded_text("AuthKey")?.map(AuthKeyText::new),
            expiry: fields.text("Expiry").map(|text| time("Expiry", &text)).transpose()?.flatten(),
            followup: fields.bounded_text("Followup")?,
            hostinfo: Hostinfo::from_request(fields.object("Hostinfo"))?,
            ephemeral: fields.bool("Ephemeral"),
            old_node_key: fields.key::<NodeKey>("OldNodeKey")?.filter(|key| !key.is_zero()),
            nl_key: fields.key::<NlKey>("NLKey")?.filter(|key| !key.is_zero()),
            node_key_signature: fields.bytes("NodeKeySignature")?,
        })
    }
}

impl MapRequest {
    /// Parses a request body. The client's version is checked first.
    pub fn parse(body: &[u8]) -> Result<Self, RequestError> {
        let mut fields = Fields::parse(body, MAP)?;
        let hostinfo = fields.object.contains_key("Hostinfo").then(|| fields.object("Hostinfo"));
        Ok(Self {
            version: fields.version,
            node_key: fields.node_key()?,
            disco_key: fields.key::<DiscoKey>("DiscoKey")?.filter(|key| !key.is_zero()),
            zstd: fields.text("Compress").is_some_and(|text| text == "zstd"),
            keep_alive: fields.bool("KeepAlive"),
            stream: fields.bool("Stream"),
            omit_peers: fields.bool("OmitPeers"),
            read_only: fields.bool("ReadOnly"),
            hostinfo: hostinfo.map(Hostinfo::from_request).transpose()?,
            endpoints: endpoints(&fields.object)?,
            ip_forwarding_off: fields.list_contains("DebugFlags", "warn-ip-forwarding-off"),
            tka_head: fields.bounded_text("TKAHead")?,
        })
    }
}

/// A folded request whose fields are extracted one at a time.
struct Fields {
    version: CapVer,
    object: Map<String, Value>,
}

impl Fields {
    fn parse(body: &[u8], schema: &StructSchema) -> Result<Self, RequestError> {
        let object = serde_json::from_slice(body).map_err(|error| RequestError::Json(error.to_string()))?;
        let version = peek_int(&object, "Version").unwrap_or(0);
        let version = match u32::try_from(version) {
            Ok(known) if CapVer(known) >= CapVer::MIN => CapVer(known),
            _ => return Err(RequestError::Version(version)),
        };
        Ok(Self { version, object: fold(object, schema, "")? })
    }

    /// Removes and returns a string field. An empty string, Go's zero value, counts as absent.
    fn text(&mut self, name: &str) -> Option<String> {
        match self.object.remove(name) {
            Some(Value::String(text)) if !text.is_empty() => Some(text),
            _ => None,
        }
    }

    fn bounded_text(&mut self, name: &str) -> Result<Option<String>, RequestError> {
        let text = self.text(name);
        RequestError::check(name, text.as_ref().map_or(0, String::len), MAX_TEXT, "bytes")?;
        Ok(text)
    }

    fn bytes(&mut self, name: &str) -> Result<Option<Vec<u8>>, RequestError> {
        let decoded = self.text(name).map(|text| BASE64_STANDARD.decode(text)).transpose();
        decoded.map_err(|_| RequestError::Type { field: name.into(), expected: "base64" })
    }

    fn list_contains(&self, name: &str, text: &str) -> bool {
        self.object.get(name).and_then(Value::as_array).is_some_and(|items| items.iter().any(|item| item == text))
    }

    fn bool(&self, name: &str) -> bool {
        self.object.get(name) == Some(&Value::Bool(true))
    }

    fn object(&mut self, name: &str) -> Map<String, Value> {
        match self.object.remove(name) {
            Some(Value::Object(object)) => object,
            _ => Map::new(),
        }
    }

    fn key<K: FromStr<Err = KeyParseError>>(&mut self, name: &str) -> Result<Option<K>, RequestError> {
        let parsed = self.text(name).map(|text| text.parse::<K>()).transpose();
        parsed.map_err(|error| RequestError::Value { field: name.into(), reason: error.to_string() })
    }

    fn node_key(&mut self) -> Result<NodeKey, RequestError> {
        let key = self.key::<NodeKey>("NodeKey")?.filter(|key| !key.is_zero());
        key.ok_or_else(|| RequestError::Value { field: "NodeKey".into(), reason: "missing or zero".into() })
    }
}

/// Parses an RFC 3339 time. Returns `None` for Go's zero time in any time zone.
fn time(field: &str, text: &str) -> Result<Option<Timestamp>, RequestError> {
    let time: Timestamp = text.parse().map_err(|_| RequestError::Value {
        field: field.into(),
        reason: format!("{:?} is not an RFC 3339 timestamp", text.chars().take(80).collect::<String>()),
    })?;
    // The start of year 2 in Unix seconds. Anything earlier is treated as the zero time.
    const YEAR_2: i64 = -62_104_060_800;
    Ok((time.as_second() >= YEAR_2).then_some(time))
}

fn endpoints(object: &Map<String, Value>) -> Result<Vec<(SocketAddr, i32)>, RequestError> {
    let list = |name: &str| object.get(name).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    for name in ["Endpoints", "EndpointTypes"] {
        RequestError::check(name, list(name).len(), MAX_ENDPOINTS, "entries")?;
    }
    let kinds = list("EndpointTypes");
    let mut endpoints = Vec::new();
    for (i, text) in list("Endpoints").iter().filter_map(Value::as_str).enumerate() {
        // Skip Go's zero address (an empty string) and addresses with a zone, which are meaningless on other hosts.
        if text.is_empty() || text.contains('%') {
            continue;
        }
        let addr = text.parse().map_err(|_| RequestError::Value {
            field: "Endpoints".into(),
            reason: format!("{:?} is not an address and port", text.chars().take(80).collect::<String>()),
        })?;
        let kind = kinds.get(i).and_then(Value::as_i64).and_then(|kind| i32::try_from(kind).ok()).unwrap_or(0);
        endpoints.push((addr, kind));
    }
    Ok(endpoints)
}

#[cfg(test)]
#[path = "request_tests.rs"]
mod tests;
