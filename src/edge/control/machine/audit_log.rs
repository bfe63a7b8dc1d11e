//! `POST /machine/audit-log`: a user's reason for disconnecting a node that a device policy keeps connected.
//!
//! The client keeps an entry and retries after status 429 or 5xx, and discards it after any other failure.

use super::ClientMachine;
use super::node_lookup::now;
use axum::extract::{DefaultBodyLimit, State};
use axum::routing::post;
use axum::{Extension, Router};
use bytes::Bytes;
use http::StatusCode;
use quorumscale_cluster::Cluster;
use quorumscale_limits::FailureLimiter;
use quorumscale_tailcfg::{MachineKey, NodeKey};
use serde::Deserialize;
use std::fmt::Display;
use std::sync::Arc;

const ENTRIES_PER_MINUTE: u32 = 10;
/// The maximum size of a request in bytes.
const MAX_REQUEST: usize = 16 << 10;

pub(super) fn router(cluster: &Cluster) -> Router {
    Router::new()
        .route("/machine/audit-log", post(endpoint))
        .layer(DefaultBodyLimit::max(MAX_REQUEST))
        .with_state(Arc::new(Recorder { cluster: cluster.clone(), entries: FailureLimiter::new(ENTRIES_PER_MINUTE) }))
}

struct Recorder {
    cluster: Cluster,
    entries: FailureLimiter<MachineKey>,
}

/// The fields of `tailcfg.AuditLogRequest` that this server uses.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    node_key: NodeKey,
    action: Action,
    #[serde(default)]
    details: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Action {
    DisconnectNode,
}

async fn endpoint(
    State(recorder): State<Arc<Recorder>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Result<(), (StatusCode, String)> {
    let Entry { node_key, action: Action::DisconnectNode, details } =
        serde_json::from_slice(&body).map_err(with(StatusCode::BAD_REQUEST))?;
    let view = recorder.cluster.view();
    let node = view.node_by_key(&node_key).filter(|node| node.machine_key == peer.machine_key);
    let node = node.ok_or("node not found").map_err(with(StatusCode::FORBIDDEN))?;
    let node = view.authorize(node, now(&view)).map_err(with(StatusCode::FORBIDDEN))?;
    recorder.entries.try_spend(peer.machine_key).map_err(|wait| {
        quorumscale_util::work::count_refusal("client audit entries");
        (StatusCode::TOO_MANY_REQUESTS, format!("too many entries: try again in {} seconds", wait.as_secs() + 1))
    })?;
    let written = super::operations::disconnect::record(&recorder.cluster, &peer, &node, &details).await;
    written.map_err(with(StatusCode::SERVICE_UNAVAILABLE))
}

fn with<E: Display>(status: StatusCode) -> impl Fn(E) -> (StatusCode, String) {
    move |error| (status, error.to_string())
}
