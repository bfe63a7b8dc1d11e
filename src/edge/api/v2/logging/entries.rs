//! Lists audit log entries in Tailscale's format.

use super::entry_filter::EntryFilter;
use crate::openapi::{Describe, Draft};
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::scheduling::stream_in_lane;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use quorumscale_log_stream::entry::{LogEntry, LogEvent};
use quorumscale_util::json_writer;
use schemars::JsonSchema;
use serde::Serialize;
use std::iter::{from_fn, once};
use std::sync::Arc;

/// The version of Tailscale's response format.
const FORMAT_VERSION: &str = "1.1";
/// The number of entries that are converted at a time.
const CHUNK: usize = 256;
/// The end of a serialized [`ConfigurationLog`], after the last entry.
const END: &[u8] = b"]}";

#[derive(JsonSchema, Serialize)]
struct ConfigurationLog {
    version: &'static str,
    /// The base domain.
    tailnet: String,
    logs: Vec<LogEntry>,
}

/// A [`ConfigurationLog`] that is encoded while it is sent. The operation has no pages, and a full audit log amounts
/// to tens of megabytes.
pub struct StreamedLog {
    view: Arc<quorumscale_state::State>,
    filter: EntryFilter,
}

pub(crate) async fn list(
    filter: EntryFilter,
    ReadState(view): ReadState,
) -> Result<StreamedLog, quorumscale_admin::error::OperationError> {
    Ok(StreamedLog { view, filter })
}

impl IntoResponse for StreamedLog {
    fn into_response(self) -> Response {
        let Self { view, filter } = self;
        let tailnet = view.base_domain().to_owned();
        let empty = ConfigurationLog { version: FORMAT_VERSION, tailnet, logs: Vec::new() };
        let start = serde_json::to_vec(&empty).map(|json| json[..json.len() - END.len()].to_vec());
        let (end, mut is_first) = (filter.end, true);
        let mut records = view.clone().audit_since(filter.start).take_while(move |record| record.time < end).peekable();
        let chunks = from_fn(move || {
            records.peek()?;
            let mut chunk = Vec::new();
            for record in records.by_ref().take(CHUNK) {
                LogEvent::append(&view, &record, &mut chunk, |event, chunk| {
                    if filter.matches(&event) {
                        let json = json_writer::to_vec(&LogEntry::new(record.time, event));
                        chunk.push(b',');
                        chunk.extend_from_slice(&json.expect("entries should serialize to JSON"));
                    }
                });
            }
            // No comma precedes the first entry.
            if is_first && !chunk.is_empty() {
                chunk.remove(0);
                is_first = false;
            }
            Some(Ok(chunk))
        });
        let body = Body::from_stream(stream_in_lane(once(start).chain(chunks).chain(once(Ok(END.to_vec())))));
        ([(header::CONTENT_TYPE, "application/json")], body).into_response()
    }
}

impl Describe for StreamedLog {
    fn describe(draft: &mut Draft) {
        Json::<ConfigurationLog>::describe(draft);
    }
}
