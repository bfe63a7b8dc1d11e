//! Undoes an admin's choice of a node's key expiry or name.

use super::{NodeAnswer, node_id};
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::nodes;
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

/// Returns the operations that restore a node's defaults.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(
            V1::enableNodeExpiry,
            post,
            "/node/{nodeId}/enable_expiry",
            "Enables a node's key expiry",
            enable_expiry,
        )
        .audits(&["node.expire"])
        .description(
            "Restores the expiry time from before expiry was disabled, even if it has passed. A key that never had \
                 one expires after `node.expiry`, counted from now.",
        ),
        operation!(
            V1::resetNodeName,
            post,
            "/node/{nodeId}/reset_name",
            "Makes a node's name follow its host name",
            reset_name,
        )
        .audits(&["node.rename"])
        .needs(Permission::EditNodes),
    ]
}

async fn enable_expiry(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    _: OptionalBody<types::Empty>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let id = node_id(&node)?;
    nodes::enable_expiry(&options, ctx, "enabling key expiry", id).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}

async fn reset_name(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    _: OptionalBody<types::Empty>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let id = node_id(&node)?;
    nodes::reset_name(&options, ctx, id).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}
