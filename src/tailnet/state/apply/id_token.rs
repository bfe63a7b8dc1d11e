//! Stores the key that signs ID tokens.

use super::super::table::IdTokenKeyTable;
use super::super::*;
use super::audit::{AuditEvent, event};
use super::transaction::Transaction;

/// Stores `key` with the current time as its creation time. If replicas race to create the first key, the first wins.
pub(super) fn put(txn: &mut Transaction, key: &IdTokenKey, replace: bool) -> Outcome {
    if replace || txn.id_token_key().is_none() {
        let key = IdTokenKey { created: txn.now(), ..key.clone() };
        txn.put::<IdTokenKeyTable>((), key);
    }
    Ok(Done::Nothing)
}

/// Describes a new key for the audit log.
pub(super) fn describe(txn: &Transaction) -> Option<AuditEvent> {
    let (old, new) = (txn.before().id_token_key(), txn.id_token_key()?);
    let detail = old.map(|old| format!("replaces key {}", old.id)).unwrap_or_default();
    event("idtoken.rotate", format!("signing key {}", new.id), detail).filter(|_| old != Some(new))
}
