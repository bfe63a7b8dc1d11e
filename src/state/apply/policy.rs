//! Stores the policy and its history.

use super::super::table::{PolicyHistory, PolicyTable, SshApprovals};
use super::super::*;
use super::transaction::Transaction;

/// The maximum number of earlier policies, enough for more than a year of weekly changes.
const MAX_KEPT: usize = 100;
/// The maximum total size of earlier policies, which are part of every snapshot.
const MAX_KEPT_BYTES: usize = 16 << 20;

/// Replaces the policy without keeping history, as the first release did.
pub(super) fn set(step: &mut Transaction, text: &str, author: &str, expected_version: Option<u64>) -> Outcome {
    check_version(step, expected_version)?;
    let policy = next(step, text, author, None);
    replace(step, policy)
}

/// Replaces the policy and adds the previous one to the history. Unchanged text does not create a new version.
pub(super) fn put(
    step: &mut Transaction,
    text: &str,
    author: &str,
    expected_version: Option<u64>,
    restores: Option<u64>,
) -> Outcome {
    check_version(step, expected_version)?;
    let Some(current) = step.policy().cloned() else {
        let policy = next(step, text, author, restores);
        return replace(step, policy);
    };
    if current.text == text {
        return Ok(Done::PolicyVersion(current.version));
    }
    let policy = next(step, text, author, restores);
    step.put::<PolicyHistory>(current.version, PolicyText::clone(&current));
    forget_oldest(step);
    replace(step, policy)
}

fn check_version(step: &Transaction, expected: Option<u64>) -> Result<(), Refused> {
    match expected {
        Some(expected) if expected != step.policy_version() => Err(Refused::Stale),
        _ => Ok(()),
    }
}

fn next(step: &Transaction, text: &str, author: &str, restores: Option<u64>) -> PolicyText {
    let version = step.policy_version() + 1;
    PolicyText { version, text: text.into(), updated: step.now(), author: author.into(), restores }
}

/// Activates a policy, and deletes the SSH approvals granted under the previous one.
fn replace(step: &mut Transaction, policy: PolicyText) -> Outcome {
    let version = policy.version;
    let approvals: Vec<_> = step.tables.ssh_approvals.keys().copied().collect();
    approvals.iter().for_each(|pair| step.delete::<SshApprovals>(pair));
    step.put::<PolicyTable>((), policy);
    Ok(Done::PolicyVersion(version))
}

fn forget_oldest(step: &mut Transaction) {
    let sizes: Vec<_> =
        step.tables.policy_history.iter().map(|(version, policy)| (*version, policy.text.len())).collect();
    let (mut count, mut bytes) = (sizes.len(), sizes.iter().map(|(_, size)| size).sum::<usize>());
    for (version, size) in sizes {
        if count <= MAX_KEPT && bytes <= MAX_KEPT_BYTES {
            return;
        }
        step.delete::<PolicyHistory>(&version);
        count -= 1;
        bytes -= size;
    }
}
