//! The policy and its history.

use crate::apply::Transaction;
use crate::audit::event::AuditEvent;
use crate::table::{PolicyHistory, PolicyTable, SshApprovals};
use crate::{Done, Outcome, Refused, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A version of the policy, exactly as it was submitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyText {
    /// The version number, starting at 1.
    pub version: u64,
    /// The policy text, in HuJSON.
    pub text: String,
    pub updated: Time,
    /// The prefix of an API key, an OS user on a replica, or a replica's policy file.
    pub author: String,
    /// The earlier version that this one restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<u64>,
}

impl State {
    /// Returns the current policy, or `None` if none has been set.
    pub fn policy(&self) -> Option<&Arc<PolicyText>> {
        self.tables.policy.get(&())
    }

    /// Returns the current policy's version, or 0 if there is none. Commands use it to detect stale decisions.
    pub fn policy_version(&self) -> u64 {
        self.policy().map_or(0, |p| p.version)
    }

    /// Returns the current policy followed by the earlier versions, newest first.
    pub fn policy_versions(&self) -> impl Iterator<Item = &Arc<PolicyText>> + '_ {
        self.policy().into_iter().chain(self.tables.policy_history.values().rev())
    }

    /// Returns a version of the policy, if it is still in the history.
    pub fn policy_of_version(&self, version: u64) -> Option<&Arc<PolicyText>> {
        self.policy().filter(|policy| policy.version == version).or_else(|| self.tables.policy_history.get(&version))
    }
}

/// Prepares a policy's text for the state machine's own scanners.
pub(crate) fn readable<'t>(state: &State, text: &'t str) -> std::borrow::Cow<'t, str> {
    if state.has_current_rules() { quorumscale_util::hujson::normalize(text) } else { text.into() }
}

/// The maximum number of earlier policies, enough for more than a year of weekly changes.
const MAX_KEPT: usize = 100;
/// The maximum total size of earlier policies, which are part of every snapshot.
const MAX_KEPT_BYTES: usize = 16 << 20;

/// Replaces the policy and adds the previous one to the history. Unchanged text does not create a new version.
pub(crate) fn put(
    txn: &mut Transaction,
    text: &str,
    author: &str,
    expected_version: Option<u64>,
    restores: Option<u64>,
) -> Outcome {
    check_version(txn, expected_version)?;
    let Some(current) = txn.policy().cloned() else {
        let policy = next(txn, text, author, restores);
        return replace(txn, policy);
    };
    if current.text == text {
        return Ok(Done::PolicyVersion(current.version));
    }
    let policy = next(txn, text, author, restores);
    txn.put_moved::<PolicyHistory>(current.version, current);
    prune_history(txn);
    replace(txn, policy)
}

fn check_version(txn: &Transaction, expected: Option<u64>) -> Result<(), Refused> {
    match expected {
        Some(expected) if expected != txn.policy_version() => Err(Refused::Stale),
        _ => Ok(()),
    }
}

fn next(txn: &Transaction, text: &str, author: &str, restores: Option<u64>) -> PolicyText {
    let version = txn.policy_version() + 1;
    PolicyText { version, text: text.into(), updated: txn.now(), author: author.into(), restores }
}

/// Activates a policy, and deletes the SSH approvals granted under the previous one.
fn replace(txn: &mut Transaction, policy: PolicyText) -> Outcome {
    let version = policy.version;
    let approvals: Vec<_> = txn.tables.ssh_approvals.keys().copied().collect();
    approvals.iter().for_each(|pair| txn.delete::<SshApprovals>(pair));
    txn.put::<PolicyTable>((), policy);
    Ok(Done::PolicyVersion(version))
}

fn prune_history(txn: &mut Transaction) {
    let sizes: Vec<_> =
        txn.tables.policy_history.iter().map(|(version, policy)| (*version, policy.text.len())).collect();
    let (mut count, mut bytes) = (sizes.len(), sizes.iter().map(|(_, size)| size).sum::<usize>());
    for (version, size) in sizes {
        if count <= MAX_KEPT && bytes <= MAX_KEPT_BYTES {
            return;
        }
        txn.delete::<PolicyHistory>(&version);
        count -= 1;
        bytes -= size;
    }
}

/// Describes an update for the audit log, unless the text is unchanged.
pub(crate) fn describe(txn: &Transaction, restores: Option<u64>) -> Option<AuditEvent> {
    let version = txn.policy_version();
    if version == txn.before().policy_version() {
        return None;
    }
    let (action, detail) = match restores {
        None => ("policy.set", String::new()),
        Some(earlier) => ("policy.rollback", format!("to version {earlier}")),
    };
    let event = AuditEvent::new(action, format!("policy version {version}"), detail)
        .with("subject", format!("version {version}"))
        .with("version", restores.map(|earlier| earlier.to_string()));
    Some(event)
}
