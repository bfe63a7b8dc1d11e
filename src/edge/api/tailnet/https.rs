//! HTTPS certificates for nodes and services.

use crate::Options;
use crate::rest::body::OptionalBody;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::types::Empty;
use axum::Extension;
use axum::extract::State;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::dns::https::{self, HttpsSetup, HttpsStatus};
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getHttps, get, "/dns/https", "Shows whether nodes can get certificates", show),
        operation!(V1::enableHttps, post, "/dns/https/enable", "Lets nodes get certificates", enable)
            .audits(&["settings.set"])
            .description("Adds and removes a test record first. If the provider refuses it, nothing is changed.")
            .expensive()
            .errors(&[409]),
        operation!(V1::disableHttps, post, "/dns/https/disable", "Stops issuing and renewing certificates", disable)
            .audits(&["settings.set"])
            .errors(&[409]),
    ]
}

async fn show(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    _: ReadState,
) -> Json<HttpsStatus> {
    Json(https::status(&options, local.as_deref()))
}

async fn enable(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    principal: Principal,
    ctx: WriteContext,
    OptionalBody(setup): OptionalBody<HttpsSetup>,
) -> Result<Json<HttpsStatus>, OperationError> {
    https::enable(&options, local.as_deref(), &principal, ctx, &setup).await.map(Json)
}

async fn disable(
    State(options): State<Arc<Options>>,
    local: Option<Extension<LocalSettings>>,
    principal: Principal,
    ctx: WriteContext,
    _: OptionalBody<Empty>,
) -> Result<Json<HttpsStatus>, OperationError> {
    https::disable(&options, local.as_deref(), &principal, ctx).await.map(Json)
}
