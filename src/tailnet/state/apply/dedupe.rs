//! Deduplicates retries, so that each request is applied at most once.

use super::Transaction;
use crate::bookkeeping::{Incarnation, RememberedRequest};
use crate::table::{Incarnations, RememberedRequests, Requests};
use crate::{Command, Done, Outcome, Proposal, Refused, RequestId, SecretHash, State, Time, previous_release};
use std::time::Duration;

/// How long an idle proposer's outcomes are kept. Request deadlines are much shorter.
pub(crate) const INCARNATION_IDLE: Duration = Duration::from_secs(10 * 60);
/// The maximum number of unacknowledged outcomes per proposer. This is far more than a proposer ever has in flight.
/// Retries of older requests are rejected with `TooLate`.
const MAX_OUTCOMES: u64 = 65_536;
/// How long an `Idempotency-Key` is remembered.
pub(super) const IDEMPOTENCY_AGE: Duration = Duration::from_secs(24 * 60 * 60);
/// The maximum number of stored keys, which take a few megabytes. The oldest are evicted first.
const MAX_IDEMPOTENCY_KEYS: usize = 10_000;
/// The total size of the stored responses. A hosted tailnet has less, because its quota doesn't count them.
const MAX_RESPONSE_BYTES: usize = 16 << 20;
const MAX_HOSTED_RESPONSE_BYTES: usize = 2 << 20;

/// Applies a proposal, or returns the original outcome if it has already been applied.
pub(super) fn apply_once(
    txn: &mut Transaction,
    proposal: &Proposal,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> Outcome {
    let RequestId { incarnation, sequence, acknowledged } = proposal.request;
    if let Some(outcome) = txn.tables.requests.get(&(incarnation, sequence)) {
        return Outcome::clone(outcome);
    }
    let stored = txn.tables.incarnations.get(&incarnation).map_or(Incarnation::default(), |stored| **stored);
    if sequence <= stored.acknowledged || proposal.deadline < txn.now() {
        return Err(Refused::TooLate);
    }
    let outcome = run(txn);
    let outcome = previous_release::stored_outcome(txn, outcome);
    let watermark = stored.acknowledged.max(acknowledged).max(sequence.saturating_sub(MAX_OUTCOMES));
    let forget_at = (txn.now() + INCARNATION_IDLE).max(proposal.deadline).max(stored.forget_at);
    txn.put::<Incarnations>(incarnation, Incarnation { acknowledged: watermark, forget_at });
    txn.put::<Requests>((incarnation, sequence), outcome.clone());
    delete_outcomes(txn, incarnation, watermark);
    outcome
}

/// Deletes a proposer's outcomes up to a sequence number. `u64::MAX` deletes all of them.
pub(super) fn delete_outcomes(txn: &mut Transaction, incarnation: u64, up_to: u64) {
    let range = txn.tables.requests.range((incarnation, 0)..=(incarnation, up_to));
    let keys: Vec<_> = range.map(|(key, _)| *key).collect();
    for key in keys {
        txn.delete::<Requests>(&key);
    }
}

/// Returns an idempotency key that also identifies its request, so that the commands of two attempts may differ.
pub fn request_key(key: &str, digest: &str) -> String {
    // Other keys never start with a space.
    format!(" {digest} {key}")
}

/// Returns the key of the stored record, and the request's fingerprint if this is a [`request_key`].
fn split(key: &str) -> (&str, Option<SecretHash>) {
    match key.strip_prefix(' ').and_then(|rest| rest.split_once(' ')) {
        Some((digest, key)) => (key, Some(SecretHash::of(digest))),
        None => (key, None),
    }
}

/// Returns the key of the stored record, with the fingerprint and the command name that a retry has to match.
fn identify<'a>(key: &'a str, command: &Command) -> (&'a str, SecretHash, &'static str) {
    match split(key) {
        (key, Some(request)) => (key, request, command.name()),
        (key, None) => (key, previous_release::fingerprint(command), ""),
    }
}

/// Runs a command, or returns the result of an earlier attempt with the same key.
pub(super) fn apply_with_idempotency_key(
    txn: &mut Transaction,
    key: &str,
    command: &Command,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> Outcome {
    let (key, fingerprint, name) = identify(key, command);
    if let Some(first) = unexpired(txn, key) {
        let same = first.fingerprint == fingerprint && first.command == name;
        return if same { Ok(first.done) } else { Err(Refused::IdempotencyKeyReused(key.into())) };
    }
    let outcome = run(txn);
    let done = previous_release::stored_outcome(txn, outcome)?;
    let (command, at) = (name.into(), txn.now());
    remember(txn, key, RememberedRequest { fingerprint, command, done: done.clone(), response: String::new(), at });
    Ok(done)
}

/// Stores a request's first response. If the request wrote no command, this also keeps a delayed attempt from doing so.
pub(super) fn remember_response(txn: &mut Transaction, key: &str, sealed: &str) {
    let (key, Some(fingerprint)) = split(key) else { return };
    let first = unexpired(txn, key).unwrap_or(RememberedRequest {
        fingerprint,
        command: String::new(),
        done: Done::Nothing,
        response: String::new(),
        at: txn.now(),
    });
    if first.fingerprint == fingerprint && first.response.is_empty() {
        remember(txn, key, RememberedRequest { response: sealed.into(), ..first });
    }
}

fn unexpired(txn: &Transaction, key: &str) -> Option<RememberedRequest> {
    let first = txn.tables.remembered_requests.get(key)?;
    (first.at + IDEMPOTENCY_AGE > txn.now()).then(|| RememberedRequest::clone(first))
}

fn remember(txn: &mut Transaction, key: &str, request: RememberedRequest) {
    txn.put::<RememberedRequests>(key.into(), request);
    let max_bytes = if txn.tailnet().is_some() { MAX_HOSTED_RESPONSE_BYTES } else { MAX_RESPONSE_BYTES };
    while (txn.tables.remembered_requests.len() > MAX_IDEMPOTENCY_KEYS || txn.indexes.response_bytes > max_bytes)
        && let Some((_, oldest)) = txn.indexes.remembered_request.get_min().cloned()
    {
        txn.delete::<RememberedRequests>(&oldest);
    }
}

/// The stored progress of an earlier attempt at a request.
#[derive(Debug)]
pub struct EarlierAttempt<'a> {
    /// False if the key was used for another request.
    pub is_same_request: bool,
    pub has_command: bool,
    /// The encrypted response, once the attempt has finished.
    pub response: Option<&'a str>,
    pub at: Time,
}

impl State {
    /// Returns the attempt that is stored under a [`request_key`].
    pub fn earlier_attempt(&self, key: &str) -> Option<EarlierAttempt<'_>> {
        let (key, request) = split(key);
        self.tables.remembered_requests.get(key).map(|first| EarlierAttempt {
            is_same_request: request == Some(first.fingerprint),
            has_command: !first.command.is_empty(),
            response: Some(first.response.as_str()).filter(|sealed| !sealed.is_empty()),
            at: first.at,
        })
    }

    /// Returns the stored outcome for this `Idempotency-Key`, if there is one.
    pub fn remembered_outcome(&self, key: &str) -> Option<&Done> {
        self.tables.remembered_requests.get(split(key).0).map(|first| &first.done)
    }

    /// Returns true if `command` is a retry of the request stored under this `Idempotency-Key`.
    pub fn is_replay(&self, key: &str, command: &Command) -> bool {
        let (key, fingerprint, name) = identify(key, command);
        let first = self.tables.remembered_requests.get(key);
        first.is_some_and(|first| first.fingerprint == fingerprint && first.command == name)
    }
}
