//! Custom domains.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::request::{self, ReadState};
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::funnel::domains::{self, DomainNodes, FunnelDomain, FunnelDomains};
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

pub async fn list(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<FunnelDomains> {
    Json(domains::all(&options, &view).await)
}

pub async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(domain): Path<String>,
    Body(body): Body<DomainNodes>,
) -> Result<Json<FunnelDomain>, OperationError> {
    let nodes = body.node_ids.iter().map(|id| request::id("invalid node id", id)).collect::<Result<_, _>>()?;
    domains::set(&options, ctx, &domain, nodes).await.map(Json)
}

pub async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(domain): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    domains::delete(&options, ctx, &domain).await.map(|()| Json(Empty {}))
}
