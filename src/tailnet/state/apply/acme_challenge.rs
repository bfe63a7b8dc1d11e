//! Stores and expires the ACME challenge responses of nodes and services.

use super::super::table::AcmeChallengeTable;
use super::super::*;
use super::transaction::Transaction;
use std::time::Duration;

/// The maximum number of responses per node and name. A wildcard certificate needs two at once, and the rest allow for
/// failed attempts.
const MAX_CHALLENGES: usize = 8;
/// The maximum lifetime of a response. CAs validate within minutes, but may retry for several hours.
const MAX_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// Adds a response for the node's own name.
pub(super) fn put(txn: &mut Transaction, node: NodeId, digest: &AcmeDigest, lifetime: Duration) -> Outcome {
    let record = txn.node(node).ok_or(Refused::NodeNotFound)?;
    txn.check_certificate_access(record, txn.now())?;
    let mut all = challenges_of(txn, node);
    add(&mut all.challenges, digest, txn.now(), lifetime);
    txn.put::<AcmeChallengeTable>(node, all);
    Ok(Done::Nothing)
}

/// Adds a response for a service's name. Each host has its own list, so that it cannot evict another host's responses.
pub(super) fn put_for_service(
    txn: &mut Transaction,
    service: &Service,
    node: NodeId,
    digest: &AcmeDigest,
    lifetime: Duration,
) -> Result<(), Refused> {
    let host = txn.node(node).ok_or(Refused::NodeNotFound)?;
    let access = txn.check_service_certificate_access(service, host, txn.now());
    access?;
    let mut all = challenges_of(txn, node);
    add(all.services.entry(service.name.clone()).or_default(), digest, txn.now(), lifetime);
    txn.put::<AcmeChallengeTable>(node, all);
    Ok(())
}

/// Adds a response, or extends its lifetime if it already exists. Over the limit, the responses closest to expiry are
/// evicted.
fn add(challenges: &mut Vec<AcmeChallenge>, digest: &AcmeDigest, now: Time, lifetime: Duration) {
    challenges.retain(|existing| existing.digest != *digest);
    challenges.push(AcmeChallenge { digest: digest.clone(), expires: now + lifetime.min(MAX_LIFETIME) });
    challenges.sort_by_key(|existing| existing.expires);
    challenges.drain(..challenges.len().saturating_sub(MAX_CHALLENGES));
}

/// Deletes a node's expired responses.
pub(super) fn expire(txn: &mut Transaction, node: NodeId) {
    let now = txn.now();
    let mut all = challenges_of(txn, node);
    for challenges in all.services.values_mut().chain([&mut all.challenges]) {
        challenges.retain(|existing| existing.expires > now);
    }
    all.services.retain(|_, challenges| !challenges.is_empty());
    if all.first_expiry().is_none() {
        txn.delete::<AcmeChallengeTable>(&node);
    } else {
        txn.put::<AcmeChallengeTable>(node, all);
    }
}

fn challenges_of(state: &State, node: NodeId) -> AcmeChallenges {
    state.tables.acme_challenges.get(&node).map(|all| AcmeChallenges::clone(all)).unwrap_or_default()
}
