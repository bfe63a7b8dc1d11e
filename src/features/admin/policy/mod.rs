//! Sets the policy, or restores an earlier version.

pub mod groups;
pub mod namesakes;
mod retry;
pub mod validation;
pub mod workers;

use crate::error::{ErrorKind, OperationError, unexpected};
use crate::policy::retry::first_attempt;
use crate::policy::validation::{refused, validate_for_write};
use crate::{Options, PolicyMode};
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::WriteError;
use quorumscale_config::key;
use quorumscale_policy::{Diagnostic, PolicyError};
use quorumscale_state::{Command, Done, PolicyText, Refused, State as View};
use quorumscale_util::text_file;
use std::sync::Arc;

/// Replaces a policy that is removed, because a tailnet without one would allow every connection.
pub const REMOVED: &str = "// The policy was removed, so no connections are allowed. The history has the earlier versions.\n{\"grants\": []}\n";

const SETTING: &str = "setting policy";

/// Sets the policy, and returns its warnings. The inner error explains why the policy is invalid. With `is_expected`,
/// the change fails unless the active policy passes that check and is still active when the change is applied.
pub async fn set(
    options: &Options,
    ctx: WriteContext,
    text: String,
    is_expected: Option<&(dyn Fn(&View) -> bool + Sync)>,
) -> Result<Result<Vec<Diagnostic>, PolicyError>, OperationError> {
    refuse_in_file_mode(options)?;
    let view = options.cluster.linearizable().await?;
    let stored = text_file::without_mark(&text).to_owned();
    let expected_version = match is_expected {
        None => None,
        Some(is_expected) => {
            match first_attempt(SETTING, &ctx, &view, |it| Some(replacement(&ctx, stored.clone(), it.before, None)))? {
                Some(attempt) => Some(attempt.before),
                None if is_expected(&view) => Some(view.policy_version()),
                None => return Err(changed()),
            }
        }
    };
    let command = Command::PutPolicy { text: stored, author: ctx.author(), expected_version, restores: None };
    let is_retry = ctx.idempotency_key.as_ref().is_some_and(|key| view.is_replay(key, &command));
    let warnings = match validate_for_write(options, view, text).await? {
        Ok(warnings) => warnings,
        // The policy's tests can have started to fail since the first attempt stored it.
        Err(_) if is_retry => return Ok(Ok(Vec::new())),
        Err(invalid) => return Ok(Err(invalid)),
    };
    match options.cluster.submit(ctx, command).await {
        Ok(_) => Ok(Ok(warnings)),
        Err(WriteError::Refused(Refused::Stale)) => Err(changed()),
        Err(error) => Err(OperationError::write(SETTING, error)),
    }
}

/// Saves an edit of version `base`. Fails with [`ErrorKind::PreconditionFailed`] if another version is active.
pub(crate) async fn save_edit(
    options: &Options,
    ctx: WriteContext,
    action: &str,
    base: u64,
    text: String,
) -> Result<(), OperationError> {
    let saved = set(options, ctx, text, Some(&|view: &View| view.policy_version() == base)).await?;
    saved.map(drop).map_err(|error| refused(action, &error))
}

/// Runs an edit that ends with [`save_edit`], and repeats it on the newer policy if someone else saved first.
pub(crate) async fn reapplying<T, F: Future<Output = Result<T, OperationError>>>(
    edit: impl Fn() -> F,
) -> Result<T, OperationError> {
    const MAX_ATTEMPTS: usize = 10;
    for _ in 0..MAX_ATTEMPTS {
        match edit().await {
            Err(error) if error.kind() == ErrorKind::PreconditionFailed => {}
            result => return result,
        }
    }
    Err(OperationError::new(
        ErrorKind::PreconditionFailed,
        "the policy keeps changing, so nothing was saved: try again",
    ))
}

/// Refuses to edit a policy whose source is elsewhere, because its next deployment would undo the edit. `remedy`
/// completes the sentence.
pub(crate) fn refuse_if_external(options: &Options, view: &View, remedy: &str) -> Result<(), OperationError> {
    refuse_in_file_mode(options)?;
    if !options.settings.get(view, key::POLICY_MANAGED_EXTERNALLY) {
        return Ok(());
    }
    Err(OperationError::conflict(format!(
        "the policy is managed externally (policy.managed_externally), so its next deployment would undo this change: \
         {remedy}"
    )))
}

/// Restores an earlier version, and returns the number of the new version.
pub async fn roll_back(options: &Options, ctx: WriteContext, version: u64) -> Result<u64, OperationError> {
    refuse_in_file_mode(options)?;
    let action = format!("rolling back to policy version {version}");
    let view = options.cluster.linearizable().await?;
    let first = |view: &View| {
        first_attempt(&action, &ctx, view, |attempt| {
            let restored = view.policy_of_version(attempt.after)?;
            Some(replacement(&ctx, restored.text.clone(), attempt.before, Some(version)))
        })
    };
    if let Some(attempt) = first(&view)? {
        return Ok(attempt.after);
    }
    let validated = validate_for_write(options, view.clone(), find(&view, version)?.text.clone()).await?;
    let decide = |view: &Arc<View>| {
        let old = find(view, version)?;
        if view.policy().is_some_and(|current| current.text == old.text && current.restores != Some(version)) {
            return Err(OperationError::conflict(format!("policy version {version} is already active")));
        }
        validated.as_ref().map_err(|error| refused(&action, error))?;
        Ok(replacement(&ctx, old.text.clone(), view.policy_version(), Some(version)))
    };
    match options.cluster.write_optimistic(&ctx, decide).await? {
        Ok(Done::PolicyVersion(new)) => Ok(new),
        Ok(other) => Err(unexpected(&action, &other)),
        // The first attempt can be applied while its retry is being validated.
        Err(error) => match first(&options.cluster.view())? {
            Some(attempt) => Ok(attempt.after),
            None => Err(OperationError::write(&action, error)),
        },
    }
}

/// Returns the command that replaces version `active`, and no other.
fn replacement(ctx: &WriteContext, text: String, active: u64, restores: Option<u64>) -> Command {
    Command::PutPolicy { text, author: ctx.author(), expected_version: Some(active), restores }
}

/// Refuses a policy change in file mode, with Headscale's message and a hint.
pub(super) fn refuse_in_file_mode(options: &Options) -> Result<(), OperationError> {
    const DISABLED: &str = "update is disabled for modes other than 'database'";
    match options.policy_mode {
        PolicyMode::Database => Ok(()),
        PolicyMode::File => Err(OperationError::bad_request(DISABLED).because(
            "policy.mode is \"file\" on this replica: edit the file at policy.path, which is reloaded automatically",
        )),
    }
}

fn changed() -> OperationError {
    OperationError::new(ErrorKind::PreconditionFailed, "precondition failed, invalid old hash")
}

pub fn find(view: &View, version: u64) -> Result<&Arc<PolicyText>, OperationError> {
    view.policy_of_version(version).ok_or_else(|| {
        let available = match (view.policy_versions().last(), view.policy()) {
            (Some(oldest), Some(newest)) if oldest.version < newest.version => {
                format!("versions {} to {} are available", oldest.version, newest.version)
            }
            (_, Some(newest)) => format!("only version {} is available", newest.version),
            _ => "no policy has been set".into(),
        };
        OperationError::not_found(format!("policy version {version} not found: {available}"))
    })
}
