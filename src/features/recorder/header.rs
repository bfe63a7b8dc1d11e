//! The first line of a recording: an asciicast v2 header with Tailscale's additional fields.

use crate::tailscaled::Caller;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use std::collections::BTreeMap;

/// The maximum size of a header in bytes. It fits the longest command that Linux can run, even if fully escaped, so a
/// user cannot avoid being recorded by padding a command.
pub(crate) const MAX_HEADER: usize = 1 << 20;

/// The upload does not start with a valid header.
#[derive(Debug, thiserror::Error)]
#[error("a recording must start with an asciicast version 2 header of at most 1 MiB")]
pub(crate) struct InvalidHeader;

/// The header fields that identify a session. The recorder adds `dst_node`, and the destination reports all others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Summary {
    /// Empty for an interactive shell.
    pub command: String,
    #[serde(rename = "connectionID")]
    pub connection_id: String,
    pub dst_node: String,
    pub local_user: String,
    pub src_node: String,
    pub src_node_tags: Vec<String>,
    /// Empty if the source is tagged.
    pub src_node_user: String,
    /// Whether the start of the file has damaged lines. This is determined when the file is read, never by its header.
    #[serde(skip_deserializing)]
    pub is_damaged: bool,
}

/// Validates a header and adds the destination, which clients omit.
pub(crate) fn complete(line: &[u8], caller: &Caller) -> Result<Vec<u8>, InvalidHeader> {
    let mut fields: BTreeMap<String, Box<RawValue>> = serde_json::from_slice(line).map_err(|_| InvalidHeader)?;
    let number = |name: &str| fields.get(name).and_then(|value| value.get().parse::<u16>().ok());
    if number("version") != Some(2) {
        return Err(InvalidHeader);
    }
    // A session without a terminal has a size of zero, which leaves players no room for its output.
    let size = |name, default: u16| (name, json!(number(name).filter(|size| *size > 0).unwrap_or(default)));
    let node = caller.name.trim_end_matches('.');
    let added = [size("width", 80), size("height", 24), ("dstNode", json!(node)), ("dstNodeID", json!(caller.id))];
    for (name, value) in added {
        // Go's parser ignores case, so another spelling could override the field.
        fields.retain(|other, _| !other.eq_ignore_ascii_case(name));
        fields.insert(name.into(), to_raw_value(&value).map_err(|_| InvalidHeader)?);
    }
    serde_json::to_vec(&fields).map_err(|_| InvalidHeader)
}
