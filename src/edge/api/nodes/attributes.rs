//! Posture attributes of nodes.

use crate::nodes::node_id;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::rest::shared::SetAttribute;
use crate::route::operation;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::attributes::{self, NodeAttributes, name, setting};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

/// Returns the operations on posture attributes.
pub fn operations() -> Vec<Operation> {
    const ONE: &str = "/node/{nodeId}/attributes/{attributeKey}";
    vec![
        operation!(V1::listNodeAttributes, get, "/node/{nodeId}/attributes", "Lists a node's posture attributes", list),
        operation!(V1::setNodeAttribute, put, ONE, "Sets a custom posture attribute", set)
            .audits(&["node.attributes"])
            .description("Replaces the attribute's value, expiry and comment."),
        operation!(V1::deleteNodeAttribute, delete, ONE, "Deletes a custom posture attribute", delete)
            .audits(&["node.attributes"]),
    ]
}

async fn list(
    State(options): State<Arc<Options>>,
    Path(node): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<NodeAttributes>, OperationError> {
    NodeAttributes::of(&options, &view, node_id(&node)?).map(Json)
}

async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((node, key)): Path<(String, String)>,
    Body(SetAttribute { value, expiry, comment }): Body<SetAttribute>,
) -> Result<Json<NodeAttributes>, OperationError> {
    let id = node_id(&node)?;
    let update = [(name(&key)?, Some(setting(value, expiry)))].into();
    attributes::change(&options, ctx, [(id, update)].into(), comment).await?;
    NodeAttributes::of(&options, &options.cluster.view(), id).map(Json)
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((node, key)): Path<(String, String)>,
) -> Result<Json<types::Empty>, OperationError> {
    attributes::delete_existing(&options, ctx, node_id(&node)?, name(&key)?).await?;
    Ok(Json(types::Empty {}))
}
