//! Lists and streams stored recordings. Any replica can do so, because it only reads the storage.

use super::storage;
use crate::Options;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::{MAX_SEARCH, Query, page_size, search_text};
use crate::rest::request::{ReadState, invalid_param};
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::ToSpan;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{cluster, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_recorder::{Archive, ArchiveError, RecordingId, RecordingName};
use quorumscale_tailcfg::one_line;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The number of days that one request lists. Each takes a request to the storage.
const DAYS: usize = 7;
/// The number of headers that are read concurrently.
const CONCURRENT_READS: usize = 8;
/// The maximum length of a header field in bytes. The recorded node chooses these values.
const MAX_FIELD: usize = 256;

/// Returns the operations. Commands and terminal output often contain secrets, so they are limited to admins.
pub fn operations() -> Vec<Operation> {
    let operations = [
        Operation::get("/session-recording/recordings", "listRecordings", "Lists stored SSH recordings", list)
            .description("Covers seven days, newest first. The `recordings` settings name the storage.")
            .errors(&[409]),
        Operation::get("/session-recording/recordings/{name}", "getRecording", "Downloads an SSH recording", download)
            .audits(&["playback.start"])
            .description("The file is in asciinema's format. Each request is added to the audit log first.")
            .errors(&[400, 404, 409]),
    ];
    operations.map(|operation| operation.needs(Permission::PlayRecordings)).into()
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RecordingQuery {
    /// The last day to list in UTC, such as 2026-01-31. The default is today.
    #[schemars(regex(pattern = "^([0-9]{4}-[0-9]{2}-[0-9]{2})?$"))]
    until: String,
    /// Filters by a substring of the destination node's name.
    #[schemars(length(max = MAX_SEARCH))]
    node: String,
    /// The number of recordings to skip.
    #[schemars(with = "formats::IdOrEmpty")]
    offset: String,
    /// The maximum number of recordings, from 1 to 1000. The default is 100.
    #[schemars(with = "formats::Limit")]
    limit: String,
}

/// One page of stored recordings.
#[derive(Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct RecordingList {
    /// Whether the `recordings` settings name a directory or a bucket.
    has_storage: bool,
    recordings: Vec<StoredRecording>,
    /// The number of matching recordings on all pages.
    total: usize,
}

/// A stored recording. The recorder supplies `id`, `node`, `startedAt` and `state`, the replica determines
/// `isDamaged`, and the recorded node reports the other fields.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct StoredRecording {
    /// Empty for an interactive shell.
    command: String,
    id: String,
    /// Whether the first 256 KiB of the file have lines that cannot be played.
    is_damaged: bool,
    local_user: String,
    /// The name of the destination node.
    node: String,
    /// The name of the source node.
    source: String,
    started_at: String,
    #[schemars(extend("enum" = ["active", "partial", "complete"]))]
    state: String,
    /// The user or the tags of the source node.
    user: String,
}

async fn list(
    State(options): State<Arc<Options>>,
    Query(query): Query<RecordingQuery>,
    ReadState(view): ReadState,
) -> Result<Json<RecordingList>, OperationError> {
    let until: Date = match query.until.as_str() {
        "" => TimeZone::UTC.to_datetime(options.cluster.now().to_jiff()).date(),
        text => text.parse().map_err(|_| invalid_param("until", "a date such as 2026-01-31", text))?,
    };
    let (node, limit) = (search_text(&query.node)?, page_size(&query.limit)?);
    let offset = if query.offset.is_empty() { 0 } else { crate::rest::request::id("invalid offset", &query.offset)? };
    let Some(archive) = storage::open(&options, &view)? else { return Ok(Json(RecordingList::default())) };
    let page = async {
        let mut names = Vec::new();
        for day in until.series((-1).days()).take(DAYS) {
            let of_day = archive.list(day).await?.into_iter().rev();
            names.extend(of_day.filter(|name| name.id.node().to_lowercase().contains(&node)));
        }
        let total = names.len();
        let described = stream::iter(names.into_iter().skip(offset).take(limit)).map(|name| describe(&archive, name));
        let recordings = described.buffered(CONCURRENT_READS).try_collect().await?;
        Ok(RecordingList { has_storage: true, recordings, total })
    };
    page.await.map(Json).map_err(|error| storage::error(&options, error))
}

async fn describe(archive: &Archive, name: RecordingName) -> Result<StoredRecording, ArchiveError> {
    let summary = archive.summary(&name).await?;
    let tags = summary.src_node_tags.join(", ");
    let field = |text: &str| one_line(text, MAX_FIELD);
    Ok(StoredRecording {
        command: field(&summary.command),
        id: name.id.to_string(),
        is_damaged: summary.is_damaged,
        local_user: field(&summary.local_user),
        node: name.id.node().into(),
        source: field(summary.src_node.split('.').next().unwrap_or_default()),
        started_at: format!("{}Z", name.id.started()),
        state: name.progress.as_str().into(),
        user: field(if tags.is_empty() { &summary.src_node_user } else { &tags }),
    })
}

/// Streams a recording, but only after the viewing is in the audit log. It therefore needs a quorum.
async fn download(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(name): Path<String>,
    ReadState(view): ReadState,
) -> Result<Response, OperationError> {
    let invalid = |reason| OperationError::bad_request(format!("invalid recording {name:?}")).because(reason);
    let id: RecordingId = name.parse().map_err(invalid)?;
    let archive = storage::open(&options, &view)?.ok_or_else(|| {
        OperationError::conflict("the replicas cannot read recordings: set recordings.s3.url or recordings.directory")
    })?;
    let name = archive.find(&id).await.map_err(|error| storage::error(&options, error))?;
    cluster::start_playback(&options, ctx, &id).await?;
    let headers = [(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, Body::from_stream(archive.into_stream(name))).into_response())
}
