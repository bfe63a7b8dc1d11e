//! The responding replica's record of who opened an application.

use crate::openapi::{Describe, Draft};
use crate::rest::json::Json;
use crate::rest::request::ReadState;
use axum::Extension;
use axum::extract::Path;
use quorumscale_admin::apps;
use quorumscale_admin::error::OperationError;
use quorumscale_apps::Proxy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const LIMIT: usize = 500;

#[derive(JsonSchema, Serialize, Deserialize)]
pub struct AppVisits {
    /// The latest visits through the responding replica, newest first. The log stream has those of all replicas.
    pub visits: Vec<AppVisit>,
}

/// The first of a user's requests from one address within five minutes.
#[derive(JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppVisit {
    /// RFC 3339.
    pub time: String,
    pub user_id: String,
    pub user: String,
    pub address: String,
    pub method: String,
    pub path: String,
    /// Whether the policy admitted the user.
    pub allowed: bool,
}

impl Describe for Option<Extension<Proxy>> {
    fn describe(_: &mut Draft) {}
}

pub(crate) async fn list(
    proxy: Option<Extension<Proxy>>,
    ReadState(view): ReadState,
    Path(name): Path<String>,
) -> Result<Json<AppVisits>, OperationError> {
    let app = apps::find(&view, &name)?;
    let entries = proxy.map(|proxy| proxy.access_log().recent(app.id, LIMIT)).unwrap_or_default();
    let visits = entries.iter().map(|entry| AppVisit {
        time: entry.time.to_string(),
        user_id: entry.user_id.to_string(),
        user: entry.user.clone(),
        address: entry.address.to_string(),
        method: entry.method.clone(),
        path: entry.path.clone(),
        allowed: entry.allowed,
    });
    Ok(Json(AppVisits { visits: visits.collect() }))
}
