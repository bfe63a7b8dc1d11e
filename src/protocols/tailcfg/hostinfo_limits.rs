//! Limits on the `Hostinfo` in a client's request (docs/contributing/protocol.md, "Request limits").
//!
//! They apply to requests only, so that stored and imported nodes load regardless of their size.

use super::hostinfo_parse::MAX_ANNOUNCED;
use super::{Hostinfo, RequestError};
use serde_json::{Map, Value};

/// The limits for the strings and lists in one field, at any depth.
#[derive(Clone, Copy)]
struct FieldLimits {
    bytes: usize,
    entries: usize,
}

/// Applies to all other fields, including those that newer clients add.
const DEFAULT: FieldLimits = FieldLimits { bytes: 1024, entries: 1024 };
const MAX_FIELD_NAME: usize = 128;
/// Peers decode parts of the object with parsers that have a recursion limit.
const MAX_DEPTH: usize = 8;
/// `NetInfo` has two latencies for each relay region.
const MAX_NET_INFO: usize = 32 * 1024;
/// The maximum size of the fields that every peer receives. SSH host keys are the largest, at about 1 KiB.
const MAX_SHARED: usize = 16 * 1024;

fn limits_of(field: &str) -> FieldLimits {
    match field {
        // Node lists and approval pages show these.
        "Hostname" | "OS" | "OSVersion" | "IPNVersion" => FieldLimits { bytes: 255, ..DEFAULT },
        "RequestTags" => FieldLimits { bytes: 255, entries: 128 },
        "RoutableIPs" => FieldLimits { entries: MAX_ANNOUNCED, ..DEFAULT },
        // An RSA key of 16,384 bits fits.
        "sshHostKeys" => FieldLimits { bytes: 4096, entries: 32 },
        _ => DEFAULT,
    }
}

impl Hostinfo {
    /// Converts the folded object from a request, or refuses it if it exceeds a limit.
    pub(super) fn from_request(object: Map<String, Value>) -> Result<Self, RequestError> {
        check_keys("Hostinfo", &object, DEFAULT)?;
        for (name, value) in &object {
            check_value(&format!("Hostinfo.{name}"), value, limits_of(name), 1)?;
        }
        let hostinfo = Self::from_folded(object)?;
        let net_info = hostinfo.net_info.as_ref().map_or(0, String::len);
        RequestError::check("Hostinfo.NetInfo", net_info, MAX_NET_INFO, "bytes")?;
        if hostinfo.json.len() > MAX_SHARED {
            let shared = serde_json::to_vec(&hostinfo.for_peers()).map_or(0, |json| json.len());
            RequestError::check("Hostinfo", shared, MAX_SHARED, "bytes that are sent to peers")?;
        }
        Ok(hostinfo)
    }
}

fn check_value(field: &str, value: &Value, limits: FieldLimits, depth: usize) -> Result<(), RequestError> {
    RequestError::check(field, depth, MAX_DEPTH, "levels of nesting")?;
    let check_child = |child| check_value(field, child, limits, depth + 1);
    match value {
        Value::String(text) => RequestError::check(field, text.len(), limits.bytes, "bytes in a string"),
        Value::Array(items) => {
            RequestError::check(field, items.len(), limits.entries, "entries")?;
            items.iter().try_for_each(check_child)
        }
        Value::Object(object) => {
            check_keys(field, object, limits)?;
            object.values().try_for_each(check_child)
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
    }
}

fn check_keys(field: &str, object: &Map<String, Value>, limits: FieldLimits) -> Result<(), RequestError> {
    RequestError::check(field, object.len(), limits.entries, "entries")?;
    object.keys().try_for_each(|key| RequestError::check(field, key.len(), MAX_FIELD_NAME, "bytes in a field name"))
}
