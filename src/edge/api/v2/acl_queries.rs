//! Validates and previews a policy without applying it.

use super::acl::{UserErrors, by_user, current, located, read_text};
use super::hujson;
use crate::Options;
use crate::openapi::{Describe, Draft};
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::query::Query;
use crate::rest::request::{ReadState, invalid_param};
use axum::extract::{FromRequest, Request, State};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::error_text::scrub;
use quorumscale_admin::policy::validation::{diagnose, refused};
use quorumscale_admin::policy::workers::READS;
use quorumscale_policy::explain::{PreviewMatch, PreviewSubject, run_separate_tests};
use quorumscale_policy::{Diagnostic, PolicyError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::sync::Arc;

/// Returns the operations that evaluate a policy.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::post(
            "/tailnet/{tailnet}/acl/validate",
            "validateACL",
            "Validates a policy, or runs tests",
            validate,
        )
        .changes_nothing()
        .description(
            "The request body is a policy in HuJSON format, or a list of tests to run against the active policy. \
                 The status is 200 even if there are errors, which are reported in `message` and `data`.",
        ),
        Operation::post(
            "/tailnet/{tailnet}/acl/preview",
            "previewACL",
            "Lists the rules that apply to a user or a destination",
            preview,
        )
        .changes_nothing()
        .description("The request body is a policy in HuJSON format. Without one, the active policy is used."),
    ]
}

/// Extracts a request body in HuJSON format, if there is one.
struct HujsonBody(Option<String>);

impl<S: Send + Sync> FromRequest<S> for HujsonBody {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Self, ApiError> {
        Ok(Self(read_text(request).await?))
    }
}

impl Describe for HujsonBody {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 413]);
        draft.body = Some(json!({"description": "JSON, which may have comments and trailing commas."}));
    }
}

/// The result of a validation, which passed if `message` is absent.
#[derive(Default, JsonSchema, Serialize)]
struct Validation {
    /// The first error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// All errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    data: Vec<UserErrors>,
    /// Problems that don't prevent the policy from being set. They are not in `data`, which clients treat as a failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Validation {
    fn new(prefix: &str, errors: &[Diagnostic], warnings: &[Diagnostic]) -> Self {
        Self {
            message: errors.first().map(|error| format!("{prefix}{}", scrub(&located(error)))),
            data: by_user(errors),
            warnings: warnings.iter().map(|warning| scrub(&located(warning))).collect(),
        }
    }
}

async fn validate(
    State(options): State<Arc<Options>>,
    ReadState(view): ReadState,
    HujsonBody(body): HujsonBody,
) -> Result<Json<Validation>, OperationError> {
    // Tailscale's message for failed tests.
    const FAILED: &str = "test(s) failed: ";
    let validation = match body.unwrap_or_default() {
        tests if hujson::is_list(&tests) => {
            let run =
                READS.run(&options, view, move |view, budget| run_separate_tests(current(view), &tests, view, budget));
            let errors = run.await?.map_err(|error| refused("loading the active policy", &error))?;
            Validation::new(FAILED, &errors, &[])
        }
        policy => {
            let diagnosis = diagnose(&options, view, policy).await?;
            let has_failed_tests = diagnosis.policy.as_ref().is_err_and(PolicyError::is_failed_test);
            Validation::new(if has_failed_tests { FAILED } else { "" }, &diagnosis.errors, &diagnosis.warnings)
        }
    };
    Ok(Json(validation))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct PreviewQuery {
    /// Whether `previewFor` is a source user or a destination.
    #[schemars(length(min = 1), extend("enum" = ["user", "ipport"]))]
    r#type: String,
    /// A user's name, email address or ID, or an IP address or service and a port.
    #[schemars(length(min = 1))]
    preview_for: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct Preview {
    matches: Vec<PreviewMatch>,
    r#type: String,
    preview_for: String,
}

async fn preview(
    State(options): State<Arc<Options>>,
    Query(PreviewQuery { r#type, preview_for }): Query<PreviewQuery>,
    ReadState(view): ReadState,
    HujsonBody(body): HujsonBody,
) -> Result<Json<Preview>, OperationError> {
    let invalid = |expected| invalid_param("previewFor", expected, &preview_for);
    let subject = match r#type.as_str() {
        "user" if preview_for.is_empty() => return Err(invalid("a user's name, email address or ID")),
        "user" => PreviewSubject::User(preview_for.clone()),
        "ipport" => PreviewSubject::destination(&preview_for)
            .ok_or_else(|| invalid("an IP address and port, such as 100.64.0.4:443"))?,
        other => return Err(invalid_param("type", "user or ipport", other)),
    };
    let policy = body.unwrap_or_else(|| current(&view).to_owned());
    let matches = quorumscale_admin::policy::validation::preview(&options, view, Some(policy), subject).await?;
    let matches = matches.map_err(|error| OperationError::bad_request("previewing the policy").because(error))?;
    Ok(Json(Preview { matches, r#type, preview_for }))
}
