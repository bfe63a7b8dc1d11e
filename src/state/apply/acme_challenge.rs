//! Responses of nodes to ACME challenges.

use super::super::table::AcmeChallengeTable;
use super::super::*;
use super::transaction::Transaction;
use std::time::Duration;

/// The maximum number of responses per node. A wildcard certificate needs two at once, and the rest allow for failed
/// attempts.
const MAX_CHALLENGES: usize = 8;
/// The maximum lifetime of a response. CAs validate within minutes, and may repeat that for some hours.
const LONGEST: Duration = Duration::from_secs(24 * 60 * 60);

/// Adds a response, or extends the lifetime of one that exists. If there are too many, deletes those that expire first.
pub(super) fn put(step: &mut Transaction, node: NodeId, digest: &AcmeDigest, lifetime: Duration) -> Outcome {
    let record = step.node(node).ok_or(Refused::NodeNotFound)?;
    if step.has_strict_access() {
        step.check_certificate_access(record, step.now()).map_err(|denied| Refused::Conflict(denied.to_string()))?;
    }
    let expires = step.now() + lifetime.min(LONGEST);
    let mut challenges = of(step, node);
    challenges.retain(|known| known.digest != *digest);
    challenges.push(AcmeChallenge { digest: digest.clone(), expires });
    challenges.sort_by_key(|known| known.expires);
    challenges.drain(..challenges.len().saturating_sub(MAX_CHALLENGES));
    step.put::<AcmeChallengeTable>(node, AcmeChallenges { challenges });
    Ok(Done::Nothing)
}

/// Deletes the expired responses of a node.
pub(super) fn expire(step: &mut Transaction, node: NodeId) {
    let now = step.now();
    let mut challenges = of(step, node);
    challenges.retain(|known| known.expires > now);
    if challenges.is_empty() {
        step.delete::<AcmeChallengeTable>(&node);
    } else {
        step.put::<AcmeChallengeTable>(node, AcmeChallenges { challenges });
    }
}

fn of(step: &Transaction, node: NodeId) -> Vec<AcmeChallenge> {
    step.acme_challenges(node).to_vec()
}
