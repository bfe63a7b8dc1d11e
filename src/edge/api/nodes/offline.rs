//! The operations on nodes that are offline.

use crate::Options;
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::{self, ReadState};
use crate::route::operation;
use axum::extract::{Path, State};
use quorumscale_admin::absence::cleanup::{self, CleanupPreview, CleanupQuery};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::nodes::wake::{WakeRequest, WakeResult, wake};
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::wakeNode, post, "/node/{nodeId}/wake", "Sends a Wake-on-LAN packet to a node", wake_node)
            .audits(&["node.wake"])
            .errors(&[409, 502])
            .expensive(),
        operation!(V1::listAbsentNodes, get, "/absent-nodes", "Lists the nodes that the cleanup would delete", absent)
            .errors(&[409])
            .expensive(),
    ]
}

async fn absent(
    State(options): State<Arc<Options>>,
    Query(query): Query<CleanupQuery>,
    ReadState(view): ReadState,
) -> Result<Json<CleanupPreview>, OperationError> {
    cleanup::preview(&options, &view, &query).map(Json)
}

async fn wake_node(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Path(id): Path<String>,
    OptionalBody(body): OptionalBody<WakeRequest>,
) -> Result<Json<WakeResult>, OperationError> {
    wake(&options, &principal, ctx, request::id("invalid node id", &id)?, &body).await.map(Json)
}
