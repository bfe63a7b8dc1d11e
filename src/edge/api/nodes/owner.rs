//! Assigns a node to a user.

use super::{NodeAnswer, node_id};
use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::request;
use axum::extract::{Path, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::{formats, nodes};
use quorumscale_cluster::WriteContext;
use quorumscale_state::UserId;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
pub struct SetOwner {
    /// The ID of the new owner.
    #[schemars(with = "formats::Id")]
    user: String,
}

pub(crate) async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(node): Path<String>,
    Body(body): Body<SetOwner>,
) -> Result<Json<NodeAnswer>, OperationError> {
    let id = node_id(&node)?;
    let user: UserId = request::id("invalid user id", &body.user)?;
    nodes::set_owner(&options, ctx, id, user).await?;
    NodeAnswer::of(&options.cluster.view(), id)
}
