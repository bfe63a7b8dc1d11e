//! Checks whether a node can reach a destination.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::Extension;
use axum::extract::State;
use quorumscale_admin::LocalSettings;
use quorumscale_admin::auth::{Permission, Principal};
use quorumscale_admin::diagnose::{Diagnosis, DiagnosisRequest};
use quorumscale_admin::error::OperationError;
use std::sync::Arc;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::diagnose, post, "/diagnose", "Checks whether a node can reach a destination", diagnose)
            .changes_nothing()
            .description(
                "Checks the name, access, online status, policy, route and client settings, and then asks the source \
                 to ping. This changes nothing, and takes up to 15 seconds. Members can diagnose only their own nodes.",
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
    quorumscale_admin::diagnose::run(&options, &principal, view, local.as_deref(), request).await.map(Json)
}
