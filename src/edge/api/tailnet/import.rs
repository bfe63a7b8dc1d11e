//! Imports the complete state of another server.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::import::{self, ImportAnswer, ImportRequest};
pub use quorumscale_admin::import::{POLICY_STAYS, TIMEOUT, at_startup};
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

pub use quorumscale_admin::import::MAX_IMPORT;

/// Returns `POST /import`, which applies an [`ImportRequest`] to a cluster without nodes, users or auth keys. Repeating
/// the same import has no effect.
pub fn operations() -> Vec<Operation> {
    vec![operation!(V1::import, post, "/import", "Imports the state of another server", import).audits(&["cluster.import"]).expensive().description(
        "Used by `quorumscale import` of the same release. The format of the content is internal and may change.",
    )]
}

async fn import(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(request): Body<ImportRequest, MAX_IMPORT>,
) -> Result<Json<ImportAnswer>, OperationError> {
    import::apply(&options, ctx, request).await.map(Json)
}
