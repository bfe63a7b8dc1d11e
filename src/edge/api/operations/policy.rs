//! Sets the policy, or restores an earlier version.

use crate::policy::history::find;
use crate::policy::{refused, validate_for_write};
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::request::{RequestAuthor, WriteContext};
use crate::{Options, PolicyMode};
use axum::http::StatusCode;
use quorumscale_cluster::WriteError;
use quorumscale_policy::{Diagnostic, PolicyError};
use quorumscale_state::{Command, Done, Refused, State as View};
use quorumscale_util::text_file;
use std::sync::Arc;

/// Sets the policy, and returns its warnings. The inner error explains why the policy is invalid. With `is_expected`,
/// the change fails unless the active policy passes that check and is still active when the change is applied.
pub(crate) async fn set(
    options: &Options,
    author: RequestAuthor,
    ctx: WriteContext,
    text: String,
    is_expected: Option<&(dyn Fn(&View) -> bool + Sync)>,
) -> Result<Result<Vec<Diagnostic>, PolicyError>, ApiError> {
    refuse_in_file_mode(options)?;
    let view = options.cluster.linearizable().await?;
    if is_expected.is_some_and(|is_expected| !is_expected(&view)) {
        return Err(changed());
    }
    let (stored, expected_version) =
        (text_file::without_mark(&text).to_owned(), is_expected.map(|_| view.policy_version()));
    let warnings = match validate_for_write(options, view, text).await? {
        Ok(warnings) => warnings,
        Err(invalid) => return Ok(Err(invalid)),
    };
    let command = Command::PutPolicy { text: stored, author: author.0, expected_version, restores: None };
    match options.cluster.submit(ctx.0, command).await {
        Ok(_) => Ok(Ok(warnings)),
        Err(WriteError::Refused(Refused::Stale)) => Err(changed()),
        Err(error) => Err(ApiError::write("setting policy", error)),
    }
}

/// Restores an earlier version, and returns the number of the new version.
pub(crate) async fn roll_back(
    options: &Options,
    author: RequestAuthor,
    ctx: WriteContext,
    version: u64,
) -> Result<u64, ApiError> {
    refuse_in_file_mode(options)?;
    let action = format!("rolling back to policy version {version}");
    let view = options.cluster.linearizable().await?;
    let validated = validate_for_write(options, view.clone(), find(&view, version)?.text.clone()).await?;
    let decide = |view: &Arc<View>| {
        let old = find(view, version)?;
        if view.policy().is_some_and(|current| current.text == old.text && current.restores != Some(version)) {
            return Err(ApiError::conflict(format!("policy version {version} is already active")));
        }
        validated.as_ref().map_err(|error| refused(&action, error))?;
        Ok(Command::PutPolicy {
            text: old.text.clone(),
            author: author.0.clone(),
            expected_version: Some(view.policy_version()),
            restores: Some(version),
        })
    };
    match options.cluster.write_optimistic(&ctx.0, decide).await? {
        Ok(Done::PolicyVersion(new)) => Ok(new),
        Ok(other) => Err(unexpected(&action, &other)),
        Err(error) => Err(ApiError::write(&action, error)),
    }
}

/// Refuses a policy change in file mode, with Headscale's message and a hint.
pub(super) fn refuse_in_file_mode(options: &Options) -> Result<(), ApiError> {
    const DISABLED: &str = "update is disabled for modes other than 'database'";
    match options.policy_mode {
        PolicyMode::Database => Ok(()),
        PolicyMode::File => Err(ApiError::bad_request(DISABLED).because(
            "policy.mode is \"file\" on this replica: edit the file at policy.path, which is reloaded automatically",
        )),
    }
}

fn changed() -> ApiError {
    ApiError::new(StatusCode::PRECONDITION_FAILED, "precondition failed, invalid old hash")
}
