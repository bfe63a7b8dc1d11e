//! Recognizes the retry of a policy change that depends on the active version. The first attempt replaced that
//! version, so deciding again would produce a different command.
//!
//! This applies only to a retry without a stored response: during an upgrade from the previous release, or after the
//! first attempt's replica failed.

use crate::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, Done, Refused, State as View};

/// The policy versions before and after a change. They are equal if the text stayed the same.
#[derive(Clone, Copy)]
pub(super) struct Attempt {
    pub before: u64,
    pub after: u64,
}

/// Returns the earlier attempt with this request's `Idempotency-Key`, and fails if the key belongs to another request.
/// `command` rebuilds the command that this request would have produced in an attempt.
pub(super) fn first_attempt(
    action: &str,
    ctx: &WriteContext,
    view: &View,
    command: impl Fn(Attempt) -> Option<Command>,
) -> Result<Option<Attempt>, OperationError> {
    let Some(key) = &ctx.idempotency_key else { return Ok(None) };
    let attempt = match view.remembered_outcome(key) {
        None => return Ok(None),
        Some(&Done::PolicyVersion(after)) => [after.saturating_sub(1), after]
            .into_iter()
            .map(|before| Attempt { before, after })
            .find(|&attempt| command(attempt).is_some_and(|command| view.is_replay(key, &command))),
        Some(_) => None,
    };
    attempt.map(Some).ok_or_else(|| OperationError::refused(action, &Refused::IdempotencyKeyReused(key.clone())))
}
