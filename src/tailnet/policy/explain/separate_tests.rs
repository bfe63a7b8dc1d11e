//! Runs a list of tests that is not part of the policy.

use super::super::tailnet::Tailnet;
use super::super::{Budget, Diagnosis, Diagnostic, Policy, PolicyError};
use quorumscale_state::State;

/// Runs `tests`, a HuJSON list in the format of the `tests` section, instead of the tests of the policy in `text`.
/// Returns the errors and failures, with their positions in `tests`.
pub fn run_separate_tests(
    text: &str,
    tests: &str,
    state: &State,
    budget: &Budget,
) -> Result<Vec<Diagnostic>, PolicyError> {
    let policy = Policy::parse_submitted(text, state)?;
    // The list starts on its own line, so that its columns stay the same.
    let wrapped = format!("{{\"tests\":\n{tests}\n}}");
    let diagnosis = Diagnosis::of(&wrapped, false, |parsed, document| {
        if let Some(extra) = document.root.as_ref().and_then(|root| root.properties.get(1)) {
            document.error(extra, "unexpected text after the list of tests");
        }
        if document.error_count() > 0 {
            return Ok(());
        }
        let policy = Policy { tests: parsed.tests.clone(), ssh_tests: Vec::new(), ..policy };
        policy.run_tests(Tailnet::for_tests(state, &policy), state, budget, document)
    });
    let unwrap = |error: Diagnostic| Diagnostic { line: error.line.map(|line| line.saturating_sub(1).max(1)), ..error };
    Ok(diagnosis.errors.into_iter().map(unwrap).collect())
}
