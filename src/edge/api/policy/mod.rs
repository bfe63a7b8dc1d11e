//! Reads, validates and sets the policy.

pub mod explain;
pub mod groups;
pub mod history;
pub mod namesakes;
pub mod recording;

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::query::Query;
use crate::rest::request::ReadState;
use crate::route::operation;
use crate::v2::hujson;
use axum::extract::State;
use quorumscale_admin::auth::Permission;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::error::Reason;
use quorumscale_admin::policy::validation::{diagnose, refused};
use quorumscale_admin::policy::workers::EXCERPTS;
use quorumscale_admin::{formats, policy};
use quorumscale_cluster::WriteContext;
use quorumscale_policy::{Diagnosis, Diagnostic, PolicyError};
use quorumscale_state::State as View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Returns the operations on the policy.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getPolicy, get, "/policy", "Shows the active policy", show),
        operation!(V1::setPolicy, put, "/policy", "Sets the policy", set).audits(&["policy.set"]).description(
            "The body `{}`, which Terraform sends to destroy a policy, sets one that allows no connections.",
        ),
        operation!(V1::checkPolicy, post, "/policy/check", "Validates a policy without applying it", check)
            .changes_nothing()
            .needs(Permission::ReadPolicy),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct PolicyAnswer {
    /// The size of the whole policy. Absent unless the request has `sections`.
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<usize>,
    policy: String,
    updated_at: String,
    /// After a change, the parts of the policy that have no effect or are probably mistakes. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Diagnostic>,
}

#[derive(JsonSchema, Serialize)]
struct PolicyCheck {
    /// The parts of the policy that have no effect or are probably mistakes. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Diagnostic>,
}

impl PolicyAnswer {
    fn of(view: &View, warnings: Vec<Diagnostic>) -> Result<Json<Self>, OperationError> {
        let policy = view.policy().ok_or_else(|| {
            // Clients match on Headscale's message, so keep it. Headscale itself returns it with status 500.
            OperationError::not_found("loading ACL from database").because("acl policy not found")
        })?;
        Ok(Json(Self { bytes: None, policy: policy.text.clone(), updated_at: policy.updated.to_string(), warnings }))
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct PolicyBody {
    /// The policy in HuJSON format.
    #[schemars(with = "formats::Policy", skip_serializing_if = "Option::is_none")]
    // A script with an unset variable must not remove the policy, as an absent field does.
    #[schemars(extend("x-null-means" = ""))]
    policy: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Selection {
    /// Returns only these comma-separated sections, such as `groups,grants`, with their comments but without indentation.
    sections: String,
}

/// Returns the active policy, even if it was loaded from a file.
async fn show(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Query(Selection { sections }): Query<Selection>,
) -> Result<Json<PolicyAnswer>, OperationError> {
    if sections.is_empty() {
        return PolicyAnswer::of(&view, Vec::new());
    }
    EXCERPTS.run(&options, view, move |view, _| excerpt(view, &sections)).await?
}

fn excerpt(view: &View, sections: &str) -> Result<Json<PolicyAnswer>, OperationError> {
    let Json(mut answer) = PolicyAnswer::of(view, Vec::new())?;
    let names: Vec<&str> = sections.split(',').collect();
    answer.bytes = Some(answer.policy.len());
    if let Some(part) = hujson::excerpt(&answer.policy, &names) {
        answer.policy = part;
    }
    Ok(Json(answer))
}

async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(body): Body<PolicyBody>,
) -> Result<Json<PolicyAnswer>, OperationError> {
    let validated = policy::set(&options, ctx, body.policy.unwrap_or_else(|| policy::REMOVED.into()), None).await?;
    let warnings = validated.map_err(|error| refused("setting policy", &parse_error_text(error)))?;
    PolicyAnswer::of(&options.cluster.view(), warnings)
}

/// Validates a policy as [`set`] does, without applying it.
async fn check(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    Body(body): Body<PolicyBody>,
) -> Result<Json<PolicyCheck>, OperationError> {
    let Diagnosis { policy, warnings, errors } = diagnose(&options, view, body.policy.unwrap_or_default()).await?;
    match policy {
        Ok(_) => Ok(Json(PolicyCheck { warnings })),
        // Headscale repeats the error in both the detail and the cause.
        Err(error) => Err(refused(error.to_string(), &error).with_reason(match error.is_failed_test() {
            true => Reason::FailedPolicyTests { errors },
            false => Reason::InvalidPolicy { errors },
        })),
    }
}

/// Adds Headscale's prefix to the error for valid JSON that is not a valid policy. Headplane looks for this prefix, or
/// for `parsing HuJSON:`, to show the error next to its editor. Any other error replaces the page and discards the
/// user's edits.
fn parse_error_text(error: PolicyError) -> PolicyError {
    match error.invalid_content() {
        Some(reason) => PolicyError(format!("parsing policy from bytes: {reason}")),
        None => error,
    }
}
