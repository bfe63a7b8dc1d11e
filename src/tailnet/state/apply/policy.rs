//! Stores the policy and its history.

use super::super::table::{PolicyHistory, PolicyTable, SshApprovals};
use super::super::*;
use super::transaction::Transaction;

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
    txn.put::<PolicyHistory>(current.version, PolicyText::clone(&current));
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
