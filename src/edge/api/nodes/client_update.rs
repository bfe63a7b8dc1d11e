//! Asks a node's Tailscale client to update itself.
//!
//! The client chooses the version, and never reports the result. It reconnects with the new version if it succeeds.

use super::node_id;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use crate::rest::shared::StartUpdate;
use crate::{Options, types};
use axum::extract::{Path, State};
use futures::future::join_all;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::client_update::{ErrorStyle, MAX_VERSION, UpdateError, Updater, check, start};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_admin::nodes::health::safe_text;
use quorumscale_cluster::{Cluster, WriteContext};
use quorumscale_state::{Node, NodeId, Owner};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The statuses of a failed request to start an update, other than those of all writes.
pub const ERRORS: &[u16] = &[424, 502, 504];

/// The nodes of one request. A caller can make four such requests at a time, and a replica waits for 1,024 nodes.
pub const MAX_CHECKED_NODES: usize = 250;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct CheckClientUpdates {
    #[schemars(with = "Vec<formats::Id>", length(max = MAX_CHECKED_NODES))]
    node_ids: Vec<String>,
}

/// Whether the clients of several nodes can be updated.
#[derive(Debug, JsonSchema, Serialize, Deserialize)]
pub struct ClientUpdates {
    /// The results by node ID. A node that does not exist, or that the caller may not see, is omitted.
    pub nodes: BTreeMap<String, ClientUpdate>,
}

/// Whether a node's client can be updated.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientUpdate {
    /// The version that the client last reported.
    pub client_version: String,
    /// Why the client cannot be updated, and what to do. Empty if it is ready or updating.
    pub message: String,
    pub status: ClientUpdateStatus,
}

/// Whether the client is ready for an update or is running one, or else why it cannot be updated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClientUpdateStatus {
    Ready,
    Updating,
    Disabled,
    Unsupported,
    Offline,
    Unavailable,
}

pub(crate) async fn show(
    State(options): State<Arc<Options>>,
    Path(node): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<ClientUpdate>, OperationError> {
    let node = view.node(node_id(&node)?).ok_or_else(|| OperationError::not_found("node not found"))?;
    Ok(Json(status_of(&options.cluster, node).await))
}

pub(crate) async fn check_many(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ReadState(view): ReadState,
    Body(request): Body<CheckClientUpdates>,
) -> Result<Json<ClientUpdates>, OperationError> {
    let count = request.node_ids.len();
    if count > MAX_CHECKED_NODES {
        return Err(OperationError::bad_request(format!(
            "nodeIds has {count} items, but the limit is {MAX_CHECKED_NODES}: split them into several requests"
        )));
    }
    let ids = request.node_ids.iter().map(|id| node_id(id)).collect::<Result<BTreeSet<NodeId>, _>>()?;
    let mut nodes: Vec<_> = ids.into_iter().filter_map(|id| view.node(id)).collect();
    nodes.retain(|node| principal.member().is_none_or(|member| node.owner == Owner::User(member)));
    let checks: Vec<_> = nodes.iter().map(|node| status_of(&options.cluster, node)).collect();
    let results = join_all(checks).await;
    Ok(Json(ClientUpdates { nodes: nodes.iter().map(|node| node.id.to_string()).zip(results).collect() }))
}

async fn status_of(cluster: &Cluster, node: &Node) -> ClientUpdate {
    let checked = check(cluster, node).await;
    let status = match &checked {
        Ok(Updater { is_running: false, .. }) => ClientUpdateStatus::Ready,
        Ok(Updater { is_running: true, .. }) => ClientUpdateStatus::Updating,
        Err(UpdateError::Offline) => ClientUpdateStatus::Offline,
        Err(UpdateError::Disabled) => ClientUpdateStatus::Disabled,
        Err(UpdateError::Unsupported | UpdateError::Wireguard | UpdateError::Ingress) => {
            ClientUpdateStatus::Unsupported
        }
        Err(_) => ClientUpdateStatus::Unavailable,
    };
    let message = checked.err().map(|error| error.to_string()).unwrap_or_default();
    ClientUpdate { client_version: safe_text(&node.hostinfo.ipn_version, MAX_VERSION), message, status }
}

pub(crate) async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    OptionalBody(request): OptionalBody<StartUpdate>,
) -> Result<Json<types::Empty>, OperationError> {
    let id = node_id(&node)?;
    let view = options.cluster.linearizable().await?;
    let node = view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
    start(&options, ctx, &view, node, request.force, ErrorStyle::Detailed).await?;
    Ok(Json(types::Empty {}))
}
