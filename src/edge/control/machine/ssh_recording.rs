//! Adds SSH sessions that could not be recorded to the audit log (docs/contributing/protocol.md, "SSH session
//! recording").
//!
//! A client refuses or closes the session only after it has received the response. These endpoints therefore read the
//! local state, and wait only briefly for the write.

use super::ClientMachine;
use super::node_lookup::now;
use super::set_device_attr::origin;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use bytes::Bytes;
use http::{StatusCode, header};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::journal::Journal;
use quorumscale_limits::FailureLimiter;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{AdminAction, Command, NodeId, Origin, State as View};
use quorumscale_tailcfg::{MachineKey, NodeKey, one_line};
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The rate limit for each machine on one replica, which is also the burst size.
const REPORTS_PER_MINUTE: u32 = 60;
/// The maximum size of a notification in bytes. It fits an error for each of 16 recorders.
const MAX_REQUEST: usize = 16 << 10;
/// The number of bytes of an account name or a connection ID that an entry keeps.
const MAX_NAME: usize = 64;
/// The number of bytes of the client's errors that an entry keeps.
const MAX_REASON: usize = 500;
/// How long a write may take before its entry goes to the journal.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// The length of the journal at which entries are only logged. The rest is reserved for admins' outage sessions.
const MAX_DEFERRED: usize = 250;

/// Returns a router for both endpoints.
pub(super) fn router(cluster: &Cluster, policies: Arc<CompiledPolicies>, journal: Journal) -> Router {
    let reports = FailureLimiter::new(REPORTS_PER_MINUTE);
    Router::new()
        .route("/machine/ssh/notify", post(notify))
        .route("/machine/ssh/unrecorded/{src}", get(reject))
        .layer(DefaultBodyLimit::max(MAX_REQUEST))
        .with_state(Arc::new(FailureLog { cluster: cluster.clone(), policies, journal, reports }))
}

struct FailureLog {
    cluster: Cluster,
    policies: Arc<CompiledPolicies>,
    journal: Journal,
    reports: FailureLimiter<MachineKey>,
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

/// A session that could not be recorded.
struct Failure {
    action: &'static str,
    source: NodeId,
    /// Selects among the nodes of the reporting machine.
    node_key: Option<NodeKey>,
    local_user: String,
    reason: String,
}

/// The failure was not added to the audit log.
#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error("invalid notification: {0}")]
    Invalid(#[from] serde_json::Error),
    #[error("invalid EventType {0}: must be 1, 2 or 3")]
    UnknownEvent(u8),
    #[error("this machine has no active node whose SSH sessions are recorded")]
    NotRecorded,
    #[error("a node can report {REPORTS_PER_MINUTE} recording failures per minute: try again in {0} seconds")]
    TooFrequent(u64),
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
    Ok(StatusCode::CREATED)
}

/// Rejects a session that needs a recorder while there is none.
async fn reject(
    State(log): State<Arc<FailureLog>>,
    Extension(peer): Extension<ClientMachine>,
    Path(source): Path<u64>,
    Query(RejectQuery { local_user }): Query<RejectQuery>,
) -> Json<Value> {
    let reason = "no active node has the recorder's tag".into();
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
        let error = failure_message.rsplit("\": ").next().unwrap_or_default().trim_start_matches("recording: ");
        format!("recorder {}: {error}", recorder.ip())
    }
}

impl FailureLog {
    async fn report(self: Arc<Self>, peer: &ClientMachine, failure: Failure) -> Result<(), ReportError> {
        let (origin, entry) = self.entry(peer, failure)?;
        self.reports.try_spend(peer.machine_key).map_err(|wait| {
            metrics::counter!("quorumscale_limited_total", "what" => "recording failures").increment(1);
            ReportError::TooFrequent(wait.as_secs() + 1)
        })?;
        // Losing the quorum closes the connection, which must not cancel the task.
        let _ = tokio::spawn(async move { self.store(origin, entry).await }).await;
        Ok(())
    }

    /// Authorizes the reporting machine, and returns the audit entry.
    fn entry(&self, peer: &ClientMachine, failure: Failure) -> Result<(Origin, AdminAction), ReportError> {
        let view = self.cluster.view();
        let policy = self.policies.in_force(&view);
        let node = view
            .nodes_of_machine(&peer.machine_key)
            .filter(|node| failure.node_key.is_none_or(|key| key == node.node_key))
            .find(|node| view.authorize(node, now(&view)).is_ok() && policy.records_sessions_to(node.id))
            .ok_or(ReportError::NotRecorded)?;
        let entry = AdminAction {
            action: failure.action.into(),
            subject: format!("{} to {}", node_name(&view, failure.source), node_name(&view, node.id)),
            detail: format!("as {:?}: {}", one_line(failure.local_user, MAX_NAME), failure.reason),
        };
        Ok((origin(peer, node), entry))
    }

    async fn store(&self, origin: Origin, entry: AdminAction) {
        let AdminAction { action, subject, detail } = &entry;
        tracing::warn!(action, subject, detail, "an SSH session could not be recorded");
        let write = self.cluster.write_once(origin.clone().into(), Command::Note(entry.clone()));
        let is_written = matches!(tokio::time::timeout(WRITE_TIMEOUT, write).await, Ok(Ok(_)));
        // Only the default tailnet's journal is replicated, so a hosted tailnet's entry stays in the server log.
        if !is_written && self.cluster.tailnet().is_default() && self.journal.backlog().audit.len() < MAX_DEFERRED {
            self.journal.audit(origin, entry).await;
        }
    }
}

pub(super) fn node_name(view: &View, id: NodeId) -> String {
    view.node(id).map_or_else(|| format!("node {id}"), |node| format!("node {id} ({})", node.given_name))
}
