//! Long lists in a node or a DNS configuration that are compressed once for all streams.

use super::sent_state::fingerprint;
use super::{Json, checked_json};
use crate::frame;
use crate::meters::METERS;
use crate::splice::CompressedPart;
use bytes::Bytes;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

/// Lists up to this length are copied into each message, so that identical messages can still share a frame.
const MAX_COPIED: usize = 4096;

/// The comma-separated elements of a JSON array, or members of a JSON object.
#[derive(Debug)]
pub struct SharedList {
    text: Bytes,
    pub fingerprint: u64,
    compressed: OnceLock<CompressedPart>,
}

impl SharedList {
    /// Joins the items. Returns `None` if there are none.
    pub fn new(items: &[String]) -> Option<Arc<Self>> {
        let text = (!items.is_empty()).then(|| items.join(","))?;
        METERS.rendered_bytes.increment(text.len() as u64);
        Some(Arc::new(Self { fingerprint: fingerprint(&text), text: text.into(), compressed: OnceLock::new() }))
    }

    pub fn plain(&self) -> Bytes {
        self.text.clone()
    }

    pub fn compressed(&self) -> CompressedPart {
        self.compressed.get_or_init(|| frame::compress_part(&self.text)).clone()
    }
}

/// A JSON object that may contain a [`SharedList`].
#[derive(Debug)]
pub enum Object {
    Whole(Json),
    Spliced { head: String, list: Arc<SharedList>, tail: String },
}

impl Object {
    /// Creates the object that consists of `head`, `list` and `tail`.
    pub fn around(head: String, list: &Arc<SharedList>, tail: String) -> Self {
        if list.text.len() > MAX_COPIED {
            return Self::Spliced { head, list: list.clone(), tail };
        }
        Self::Whole(checked_json(&format!("{head}{}{tail}", String::from_utf8_lossy(&list.text)), "{}"))
    }

    /// Returns the JSON, unless it has to be spliced.
    pub fn whole(&self) -> Option<&serde_json::value::RawValue> {
        match self {
            Self::Whole(json) => Some(json),
            Self::Spliced { .. } => None,
        }
    }
}

impl Hash for Object {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        match self {
            Self::Whole(json) => json.get().hash(hasher),
            Self::Spliced { head, list, tail } => (head, list.fingerprint, tail).hash(hasher),
        }
    }
}

/// Returns a JSON object without its closing brace, so that more members can be appended.
pub fn unclosed(object: &Json) -> &str {
    object.get().strip_suffix('}').unwrap_or_default()
}
