//! Reports the result of each of a policy's tests.

use super::super::tailnet::Tailnet;
use super::super::{Budget, Policy, PolicyError};
use super::rule_location::RuleLocations;
use quorumscale_state::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The results of a policy's tests.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Trials {
    pub passed: usize,
    pub failed: usize,
    pub tests: Vec<Trial>,
}

/// The result of one assertion in a test.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Trial {
    /// The test's path, such as `tests[0]`.
    pub test: String,
    pub line: usize,
    pub source: String,
    /// `accept`, `deny` or `check`.
    pub expected: String,
    /// The destination, or the login name for an SSH test.
    pub what: String,
    pub passed: bool,
    /// The reason for the failure. Empty if the assertion passed.
    pub fault: String,
}

/// Runs a policy's `tests` and `sshTests` against the users and nodes of `state`. Failed tests are part of the report,
/// whereas an invalid policy is an error.
pub fn trials(text: &str, state: &State) -> Result<Trials, PolicyError> {
    trials_within(text, state, &Budget::of(state))
}

/// Like [`trials`], with the caller's budget.
pub fn trials_within(text: &str, state: &State, budget: &Budget) -> Result<Trials, PolicyError> {
    let state = &*quorumscale_state::policy_names::for_text(state, text);
    let policy = Policy::parse_submitted(text, state)?;
    let assertions = policy.assertions(Tailnet::for_tests(state, &policy), state, budget)?;
    let locations = RuleLocations::of(&policy.layout);
    let mut tests = Vec::new();
    for assertion in assertions {
        let (section, number) = assertion.test.entry();
        let (test, error) = (format!("{section}[{number}]"), assertion.errors.join("; "));
        // Count both the report and its JSON encoding.
        let bytes = 2 * (size_of::<Trial>() + assertion.source.len() + assertion.target.len() + error.len());
        budget.keep(bytes).map_err(|over| over.during(&format!("reporting {test}"), "remove some of the tests"))?;
        tests.push(Trial {
            test,
            line: locations.line(section, number),
            source: assertion.source.into(),
            expected: assertion.expected.into(),
            what: assertion.target.into(),
            passed: assertion.errors.is_empty(),
            fault: error,
        });
    }
    let passed = tests.iter().filter(|test| test.passed).count();
    Ok(Trials { passed, failed: tests.len() - passed, tests })
}
