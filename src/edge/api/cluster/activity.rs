//! Shows the cluster's recent activity.

use crate::Options;
use crate::rest::json::Json;
use crate::rest::query::Query;
use crate::rest::request::invalid_param;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_history::activity::{Activity, ActivityRange};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct ActivityQuery {
    /// The period to show. The default is `1h`.
    #[schemars(schema_with = "range_schema")]
    range: String,
}

impl Default for ActivityQuery {
    fn default() -> Self {
        Self { range: ActivityRange::NAMES[0].into() }
    }
}

fn range_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "enum": ActivityRange::NAMES})
}

pub(super) async fn show(
    State(options): State<Arc<Options>>,
    Query(ActivityQuery { range }): Query<ActivityQuery>,
) -> Result<Json<Activity>, OperationError> {
    let unknown = || invalid_param("range", &format!("one of {}", ActivityRange::NAMES.join(", ")), &range);
    let range = ActivityRange::named(&range).ok_or_else(unknown)?;
    Ok(Json(options.history.activity.report(options.cluster.id(), range, options.cluster.now())))
}
