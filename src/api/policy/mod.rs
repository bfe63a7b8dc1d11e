//! The policy.

pub mod explain;
pub mod history;
mod workers;

use crate::auth::Permission;
use crate::rest::body::Body;
use crate::rest::formats;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, RequestAuthor, WriteContext};
use crate::{Options, PolicyMode, types};
use axum::Json;
use axum::extract::State;
use quorumscale_policy::{Budget, Policy, PolicyError};
use quorumscale_state::{Command, State as View};
use quorumscale_util::text_file;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use workers::{READS, WRITES};

/// The operations on the policy.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/policy", "getPolicy", "Shows the policy in force", show),
        Operation::put("/policy", "setPolicy", "Puts a policy in force", set),
        Operation::post("/policy/check", "checkPolicy", "Says whether a text could be put in force", check)
            .needs(Permission::ReadPolicy),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct PolicyAnswer {
    policy: String,
    updated_at: String,
}

impl PolicyAnswer {
    fn of(view: &View) -> Result<Json<Self>, ApiError> {
        let policy = view.policy().ok_or_else(|| {
            // Headscale's words, by which programs know it; its status is 500, as if the server had failed.
            ApiError::not_found("loading ACL from database").because("acl policy not found")
        })?;
        Ok(Json(Self { policy: policy.text.clone(), updated_at: policy.updated.to_string() }))
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct PolicyBody {
    /// The text, as HuJSON.
    #[schemars(with = "formats::Policy")]
    policy: String,
}

/// The policy in force, also where it came from a file.
async fn show(ReadState(view): ReadState) -> Result<Json<PolicyAnswer>, ApiError> {
    PolicyAnswer::of(&view)
}

async fn set(
    State(options): State<Arc<Options>>,
    author: RequestAuthor,
    ctx: WriteContext,
    Body(body): Body<PolicyBody>,
) -> Result<Json<PolicyAnswer>, ApiError> {
    const ACTION: &str = "setting policy";
    refuse_in_file_mode(&options)?;
    let view = options.cluster.linearizable().await?;
    let text = text_file::without_mark(&body.policy).to_owned();
    examine_for_write(view, body.policy).await?.map_err(|error| refused(ACTION, &parse_error_text(error)))?;
    let command = Command::PutPolicy { text, author: author.0, expected_version: None, restores: None };
    let written = options.cluster.write_once(ctx.0, command).await;
    written.map_err(|error| ApiError::write(ACTION, error))?;
    PolicyAnswer::of(&options.cluster.view())
}

/// Looks at a text as [`set`] would.
async fn check(ReadState(view): ReadState, Body(body): Body<PolicyBody>) -> Result<Json<types::Empty>, ApiError> {
    match READS.run(view, move |view, budget| examine(view, &body.policy, budget)).await? {
        Ok(()) => Ok(Json(types::Empty {})),
        // Headscale says it twice.
        Err(error) => Err(refused(error.to_string(), &error)),
    }
}

/// In Headscale's words, and what to do instead.
pub fn refuse_in_file_mode(options: &Options) -> Result<(), ApiError> {
    const DISABLED: &str = "update is disabled for modes other than 'database'";
    match options.policy_mode {
        PolicyMode::Database => Ok(()),
        PolicyMode::File => Err(ApiError::bad_request(DISABLED).because(
            "policy.mode is file here: change the file that policy.path names, which is read again within seconds",
        )),
    }
}

/// A policy that is not taken. The request is a good one, so it is 409; Headscale has 500 up to 0.29, then 400.
pub fn refused(action: impl Into<String>, error: &PolicyError) -> ApiError {
    ApiError::conflict(action).because(error)
}

/// In Headscale's words for a text that is JSON, but no policy. Headplane looks for them, or for `parsing HuJSON:`, to
/// show a fault beside its editor; other errors replace the whole page, and what was typed there.
fn parse_error_text(error: PolicyError) -> PolicyError {
    match error.invalid_content() {
        Some(reason) => PolicyError(format!("parsing policy from bytes: {reason}")),
        None => error,
    }
}

/// Whether the text is a policy that would act as it says. An empty one would open the whole tailnet, and comes from
/// programs that failed.
pub fn examine(view: &View, text: &str, budget: &Budget) -> Result<(), PolicyError> {
    Policy::check_within(text, view, budget)?;
    Policy::refuse_empty(text)
}

/// Runs [`examine`] for a text that is about to be written.
pub async fn examine_for_write(view: Arc<View>, text: String) -> Result<Result<(), PolicyError>, ApiError> {
    WRITES.run(view, move |view, budget| examine(view, &text, budget)).await
}
