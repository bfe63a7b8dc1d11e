//! The health check.

use crate::Options;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

/// Returns the health check operation.
pub fn operations() -> Vec<Operation> {
    vec![operation!(V1::health, get, "/health", "Checks whether the cluster can serve requests", health)]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct HealthAnswer {
    database_connectivity: bool,
}

/// Performs a linearizable read, so that a partitioned replica does not report itself as healthy.
async fn health(State(options): State<Arc<Options>>) -> Result<Json<HealthAnswer>, OperationError> {
    options.cluster.check_progress()?;
    options.cluster.linearizable().await?;
    Ok(Json(HealthAnswer { database_connectivity: true }))
}
