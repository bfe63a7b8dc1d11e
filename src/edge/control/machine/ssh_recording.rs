//! Adds SSH sessions that could not be recorded to the audit log (docs/contributing/protocol.md, "SSH session
//! recording").
//!
//! A client refuses or closes the session only after it has received the response. These endpoints therefore read the
//! local state, and wait only briefly for the write.

use super::ClientMachine;
use super::operations::recording::{Failure, FailureLog, MAX_NAME, REPORTS_PER_MINUTE, ReportError};
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use bytes::Bytes;
use http::{StatusCode, header};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::journal::Journal;
use quorumscale_limits::FailureLimiter;
use quorumscale_netmap::Hub;
use quorumscale_policy::{CompiledPolicies, NO_RECORDER_ADDRESS};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::{NodeKey, one_line};
use serde::Deserialize;
use serde_json::Value;
use serde_json::json;
use std::net::SocketAddr;
use std::sync::Arc;

/// The maximum size of a notification in bytes. It fits an error for each of 16 recorders.
const MAX_REQUEST: usize = 16 << 10;

/// The number of bytes of the client's errors that an entry keeps.
const MAX_REASON: usize = 500;

const NO_RECORDER: &str = "no active node has the recorder's tag";

/// Returns a router for both endpoints.
pub(super) fn router(cluster: &Cluster, hub: Hub, policies: Arc<CompiledPolicies>, journal: Journal) -> Router {
    let reports = FailureLimiter::new(REPORTS_PER_MINUTE);
    Router::new()
        .route("/machine/ssh/notify", post(notify))
        .route("/machine/ssh/unrecorded/{src}", get(reject))
        .layer(DefaultBodyLimit::max(MAX_REQUEST))
        .layer(Extension(hub))
        .with_state(Arc::new(FailureLog { cluster: cluster.clone(), policies, journal, reports }))
}

/// The fields of `tailcfg.SSHEventNotifyRequest` that this server uses.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Notification {
    event_type: u8,
    #[serde(rename = "ConnectionID")]
    connection_id: String,
    node_key: NodeKey,
    src_node: u64,
    local_user: String,
    recording_attempts: Vec<Attempt>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attempt {
    recorder: SocketAddr,
    failure_message: String,
}

#[derive(Deserialize)]
struct RejectQuery {
    #[serde(default)]
    local_user: String,
}

impl IntoResponse for ReportError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        match self {
            Self::Invalid(_) | Self::UnknownEvent(_) => (StatusCode::BAD_REQUEST, text).into_response(),
            Self::NotRecorded => (StatusCode::FORBIDDEN, text).into_response(),
            Self::TooFrequent(seconds) => {
                (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, seconds.to_string())], text).into_response()
            }
        }
    }
}

/// Handles a client's report that none of the recorders was available, or that a recording broke off.
async fn notify(
    State(log): State<Arc<FailureLog>>,
    Extension(hub): Extension<Hub>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Result<StatusCode, ReportError> {
    let Notification { event_type, connection_id, node_key, src_node, local_user, recording_attempts } =
        serde_json::from_slice(&body)?;
    let action = match event_type {
        1 => "recording.reject",
        2 => "recording.terminate",
        3 => "recording.fail",
        other => return Err(ReportError::UnknownEvent(other)),
    };
    // The last attempt is the one that broke off, so it must survive truncation.
    let errors: Vec<String> = recording_attempts.iter().rev().map(Attempt::describe).collect();
    let reason = format!("{} ({})", one_line(errors.join("; "), MAX_REASON), one_line(connection_id, MAX_NAME));
    log.report(&peer, Failure { action, source: NodeId(src_node), node_key: Some(node_key), local_user, reason })
        .await?;
    hub.recording_failed(&peer.machine_key);
    Ok(StatusCode::CREATED)
}

/// Rejects a session that needs a recorder while there is none.
async fn reject(
    State(log): State<Arc<FailureLog>>,
    Extension(peer): Extension<ClientMachine>,
    Path(source): Path<u64>,
    Query(RejectQuery { local_user }): Query<RejectQuery>,
) -> Json<Value> {
    let reason = NO_RECORDER.into();
    let failure = Failure { action: "recording.reject", source: NodeId(source), node_key: None, local_user, reason };
    // The client would retry an error for 30 minutes.
    if let Err(error) = log.report(&peer, failure).await {
        tracing::debug!(%error, "rejected an SSH session without an audit entry");
    }
    Json(json!({ "reject": true }))
}

impl Attempt {
    /// Returns the recorder and the error, without the client's prefixes that repeat the address.
    fn describe(&self) -> String {
        let Self { recorder, failure_message } = self;
        if *recorder == NO_RECORDER_ADDRESS {
            return NO_RECORDER.into();
        }
        let error = failure_message.rsplit("\": ").next().unwrap_or_default().trim_start_matches("recording: ");
        format!("recorder {}: {error}", recorder.ip())
    }
}
