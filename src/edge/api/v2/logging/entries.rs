//! Lists audit log entries in Tailscale's format.

use super::entry_filter::EntryFilter;
use crate::openapi::{Describe, Draft};
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::scheduling::stream_in_lane;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use quorumscale_log_stream::entry::LogEntry;
use quorumscale_log_stream::export;
use schemars::JsonSchema;
use serde::Serialize;
use std::iter::once;
use std::sync::Arc;

/// The version of Tailscale's response format.
const FORMAT_VERSION: &str = "1.1";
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
        let chunks =
            export::chunks(view, filter.start..filter.end, Box::new(move |event| filter.matches(event))).map(Ok);
        let body = Body::from_stream(stream_in_lane(once(start).chain(chunks).chain(once(Ok(END.to_vec())))));
        ([(header::CONTENT_TYPE, "application/json")], body).into_response()
    }
}

impl Describe for StreamedLog {
    fn describe(draft: &mut Draft) {
        Json::<ConfigurationLog>::describe(draft);
    }
}
