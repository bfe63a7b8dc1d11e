//! Checks whether a node can reach a destination.

use crate::Options;
use crate::apps::status;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::Extension;
use axum::extract::State;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::diagnose::{Diagnosis, DiagnosisRequest, Reachability};
use quorumscale_admin::error::OperationError;
use quorumscale_state::apps;
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::diagnose, post, "/diagnose", "Checks whether a node can reach a destination", diagnose)
            .changes_nothing()
            .description(
                "Checks the name, access, online status, policy, route and client settings, and then asks the source \
                 to ping. This changes nothing, and takes up to 15 seconds. Members can diagnose only their own nodes. \
                 For the destination `app:NAME`, the source is a user.",
            )
            .errors(&[400, 404])
            .expensive()
            .needs(Permission::ReadNodes),
    ]
}

async fn diagnose(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ReadState(view): ReadState,
    local: Option<Extension<LocalSettings>>,
    Body(request): Body<DiagnosisRequest>,
) -> Result<Json<Diagnosis>, OperationError> {
    let app = request.app().filter(|_| principal.has(Permission::ReadApps));
    let app = app.and_then(|name| apps::by_name(&view, name.as_str()).cloned());
    let diagnosis =
        quorumscale_admin::diagnose::run(&options, &principal, view.clone(), local.as_deref(), request).await?;
    Ok(Json(match app.filter(|_| diagnosis.verdict != Reachability::Blocked) {
        Some(app) => diagnosis.with_delivery(status::delivery(&options, &view, &app).await),
        None => diagnosis,
    }))
}
