//! Takes over the existing resources that a file lists, so that later runs treat them like those that `apply` created.

use super::planner::Planner;
use super::types::{ApplyAction, ApplyRequest, ApplyStep};
use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::route::V1;
use crate::types::Empty;
use axum::extract::State;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::managed::{authorize, take_over};
use quorumscale_cluster::WriteContext;
use quorumscale_state::managed::{Claim, Kind, Takeover};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

/// The resources in one request, which is also one line of a plan and one audit entry.
const MAX_RESOURCES: usize = 20;
const MAX_NAME: usize = 1024;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TakeoverInput {
    #[schemars(extend("enum" = [
        "app", "dns-record", "federated-identity", "oauth-client", "service", "setting", "user", "webhook"
    ]))]
    kind: String,
    #[schemars(length(min = 1, max = MAX_RESOURCES))]
    resources: Vec<TakeoverResource>,
}

/// An existing resource that a tailnet file lists.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct TakeoverResource {
    id: String,
    /// The name of the resource's entry.
    #[schemars(length(max = MAX_NAME))]
    name: String,
    /// The revision that the plan saw.
    revision: String,
}

pub(super) async fn handle(
    State(options): State<Arc<Options>>,
    principal: Principal,
    ctx: WriteContext,
    Body(TakeoverInput { kind, resources }): Body<TakeoverInput>,
) -> Result<Json<Empty>, OperationError> {
    let count = resources.len();
    if !(1..=MAX_RESOURCES).contains(&count) || resources.iter().any(|it| it.name.chars().count() > MAX_NAME) {
        let reason = format!("expected 1 to {MAX_RESOURCES} resources, with names of at most {MAX_NAME} characters");
        return Err(OperationError::invalid().at("body.resources", reason, count.into()));
    }
    let Ok(kind) = kind.parse::<Kind>() else {
        return Err(OperationError::bad_request("the kind is unknown: copy the request from a plan"));
    };
    let resources =
        resources.into_iter().map(|TakeoverResource { id, name, revision }| Claim { id, name, revision }).collect();
    take_over(&options, &principal, ctx, Takeover { kind, resources }).await.map(|()| Json(Empty {}))
}

/// Returns the steps for the planner's claims. Each has one kind, and the caller may take over all or none of it.
pub(super) fn steps(planner: &Planner<'_>) -> Vec<ApplyStep> {
    let mut groups: Vec<(Kind, Option<String>, Vec<&Claim>)> = Vec::new();
    for (kind, claim) in &planner.claims {
        let refusal = authorize(planner.options, planner.principal, *kind, &claim.id).err().map(|it| it.to_string());
        match groups.iter().position(|group| group.0 == *kind && group.1 == refusal) {
            Some(index) => groups[index].2.push(claim),
            None => groups.push((*kind, refusal, vec![claim])),
        }
    }
    let mut steps = Vec::new();
    for (kind, refusal, claims) in groups {
        for batch in claims.chunks(MAX_RESOURCES) {
            let names: Vec<_> = batch.iter().map(|claim| claim.name.as_str()).collect();
            let subject = format!("{}: {}", kind.plural(), names.join(", "));
            let body = json!({ "kind": kind.to_string(), "resources": batch });
            let request = ApplyRequest::to(V1::takeOverResources).with(body);
            let step = ApplyStep::new(ApplyAction::TakeOver, subject, Vec::new(), vec![request]);
            steps.push(ApplyStep { refusal: refusal.clone(), ..step });
        }
    }
    steps
}
