//! Deduplicates retries, so that each request is applied at most once.

use super::Transaction;
use crate::bookkeeping::{Incarnation, RememberedRequest};
use crate::table::{Incarnations, RememberedRequests, Requests};
use crate::{
    Command, Done, IdTokenKey, LogStreamEdit, Outcome, Proposal, Refused, RequestId, SecretHash, ServiceEdit,
    ServicePrecondition, State, Time, WebhookEdit, previous_release, table,
};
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

/// Runs a command, or returns the result of an earlier request with the same key.
pub(super) fn apply_with_idempotency_key(
    txn: &mut Transaction,
    key: &str,
    fingerprint: SecretHash,
    run: impl FnOnce(&mut Transaction) -> Outcome,
) -> Outcome {
    if let Some(first) = txn.tables.remembered_requests.get(key)
        && first.at + IDEMPOTENCY_AGE > txn.now()
    {
        let same = first.fingerprint == fingerprint;
        return if same { Ok(first.done.clone()) } else { Err(Refused::IdempotencyKeyReused(key.into())) };
    }
    let outcome = run(txn);
    let done = previous_release::stored_outcome(txn, outcome)?;
    let request = RememberedRequest { fingerprint, done: done.clone(), at: txn.now() };
    txn.put::<RememberedRequests>(key.into(), request);
    while txn.tables.remembered_requests.len() > MAX_IDEMPOTENCY_KEYS
        && let Some((_, oldest)) = txn.indexes.remembered_request.get_min().cloned()
    {
        txn.delete::<RememberedRequests>(&oldest);
    }
    Ok(done)
}

impl State {
    /// Returns the stored outcome for this `Idempotency-Key`, if there is one.
    pub fn remembered_outcome(&self, key: &str) -> Option<&Done> {
        self.tables.remembered_requests.get(key).map(|first| &first.done)
    }

    /// Returns true if `command` is a retry of the request stored under this `Idempotency-Key`.
    pub fn is_replay(&self, key: &str, command: &Command) -> bool {
        self.tables.remembered_requests.get(key).is_some_and(|first| first.fingerprint == fingerprint(command))
    }
}

/// Hashes a command, excluding the fields that can differ between retries of the same request.
pub(super) fn fingerprint(command: &Command) -> SecretHash {
    let mut command = command.clone();
    match &mut command {
        Command::Salted { request, .. } => return *request,
        Command::Tailnet(edit) => {
            return SecretHash::of(&String::from_utf8_lossy(&table::stored_value(&edit.without_random_values())));
        }
        Command::ApproveLogin { policy_version, seed, v4_pools, .. } => {
            (*policy_version, *seed) = (0, 0);
            v4_pools.clear();
        }
        Command::EditPostureAttributes { edit } => edit.policy_version = 0,
        Command::SetTags { policy_version, .. } => *policy_version = 0,

        Command::CreatePreAuthKey { note, .. } => note.creator = None,
        Command::StartConsoleSession { session, .. } if session.issuer.is_some() => session.expires = Time::default(),
        Command::EditWebhooks { edit: WebhookEdit::Create { url, .. } } => url.sealed.clear(),
        Command::PutIdTokenKey { key, .. } => *key = IdTokenKey::default(),
        Command::RecordClientUpdate { from_version, .. } => from_version.clear(),
        Command::EditServices { edit: ServiceEdit::Put { expect, .. } | ServiceEdit::Delete { expect, .. } } => {
            *expect = ServicePrecondition::Any;
        }
        Command::BackfillIps { seed } => *seed = 0,
        Command::Import { sealed, .. } => sealed.clear(),
        Command::EditLogStream { edit: LogStreamEdit::Set(config) } => {
            config.sealed_secret.clear();
            config.sealed_url.clear();
        }
        Command::RegisterWithKey { registration, .. } => {
            registration.seed = 0;
            registration.v4_pools.clear();
        }
        _ => {}
    }
    SecretHash::of(&serde_json::to_string(&command).expect("commands should serialize to JSON"))
}
