//! Validates and previews a policy against the current state.

use crate::error::OperationError;
use crate::policy::workers::{READS, WRITES};
use crate::{Options, access};
use quorumscale_policy::explain::{self, ExplainError, PolicyInput, PreviewMatch, PreviewSubject};
use quorumscale_policy::{Budget, Diagnosis, Diagnostic, Policy, PolicyError};
use quorumscale_state::{Command, State as View};
use std::sync::Arc;

/// Returns the error for a rejected policy. The request itself is well-formed, so the status is 409. Headscale returns
/// 500 up to 0.29, and 400 in later versions.
pub fn refused(action: impl Into<String>, error: &PolicyError) -> OperationError {
    OperationError::conflict(action).because(error)
}

/// Validates a policy against the current state. Rejects an empty policy, which would open the whole tailnet and
/// usually comes from a failed script.
pub fn diagnosis(view: &View, text: &str, requestable: &[String], budget: &Budget) -> Diagnosis {
    let mut diagnosis = Policy::diagnose(text, view, budget);
    if let Ok(policy) = &diagnosis.policy {
        let undefined = requestable.iter().filter(|group| !policy.defines_group(group)).map(|group| {
            Diagnostic::general(format!(
                "the requestable group {group:?} does not exist: define it, or remove it from access_requests.groups"
            ))
        });
        diagnosis.warnings.splice(..0, undefined);
    }
    match diagnosis.policy.is_ok().then(|| Policy::refuse_empty(text)) {
        Some(Err(error)) => Diagnosis::rejected(error),
        _ => diagnosis,
    }
}

/// Returns all errors and warnings of a policy, without applying it.
pub async fn diagnose(options: &Options, view: Arc<View>, text: String) -> Result<Diagnosis, OperationError> {
    let (requestable, _) = access::rules(options);
    READS.run(options, view, move |view, budget| diagnosis(view, &text, &requestable, budget)).await
}

/// Validates a policy against the current state, and returns its warnings.
pub fn validate(
    view: &View,
    text: &str,
    requestable: &[String],
    budget: &Budget,
) -> Result<Vec<Diagnostic>, PolicyError> {
    let Diagnosis { policy, warnings, .. } = diagnosis(view, text, requestable, budget);
    policy.map(|_| warnings)
}

/// Runs [`validate`] for a text that is about to be written.
pub async fn validate_for_write(
    options: &Options,
    view: Arc<View>,
    text: String,
) -> Result<Result<Vec<Diagnostic>, PolicyError>, OperationError> {
    let command =
        Command::PutPolicy { text: text.clone(), author: String::new(), expected_version: None, restores: None };
    options.cluster.check_large(command).map_err(|error| OperationError::write("setting policy", error.into()))?;
    let (requestable, _) = access::rules(options);
    WRITES.run(options, view, move |view, budget| validate(view, &text, &requestable, budget)).await
}

/// Lists the rules of the given policy, or else the active one, that apply to a subject.
pub async fn preview(
    options: &Options,
    view: Arc<View>,
    policy: Option<String>,
    subject: PreviewSubject,
) -> Result<Result<Vec<PreviewMatch>, ExplainError>, OperationError> {
    query(options, view, policy, move |policy, view, budget| explain::preview(policy, view, &subject, budget)).await
}

/// Runs a query about the given policy, or else the active one.
pub async fn query<T: Send + 'static>(
    options: &Options,
    view: Arc<View>,
    given: Option<String>,
    work: impl FnOnce(PolicyInput<'_>, &View, &Budget) -> T + Send + 'static,
) -> Result<T, OperationError> {
    let policies = options.policies.clone();
    let result = READS.run(options, view, move |view, budget| {
        let active = policies.in_force(view);
        work(PolicyInput::new(view, &active, given.as_deref()), view, budget)
    });
    result.await
}

/// Returns the given policy, or else the active one. A missing policy is treated as empty, which allows all traffic.
pub fn text(view: &View, given: Option<String>) -> String {
    given.unwrap_or_else(|| view.policy().map_or_else(String::new, |policy| policy.text.clone()))
}
