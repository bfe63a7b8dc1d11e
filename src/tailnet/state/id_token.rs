//! The key that signs nodes' ID tokens.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, event};
use crate::table::IdTokenKeyTable;
use crate::{Done, Outcome, State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The signing key that all replicas share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdTokenKey {
    /// The `kid` in tokens and in the published key set.
    pub id: String,
    /// The `alg` in tokens, such as `RS256`.
    pub algorithm: String,
    /// The private key, encrypted with the data key.
    pub sealed: String,
    /// The URL of the replica that created the key. It is the issuer unless `server_url` is stored in the cluster.
    pub server_url: String,
    pub created: Time,
    /// Whether tokens identify a node by its unique ID unless `id_tokens.subject` is set. False if an earlier release
    /// created the tailnet's first key, because services may rely on names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub defaults_to_unique_id: bool,
}

impl State {
    /// Returns the key that signs ID tokens, or `None` if it has not been needed yet.
    pub fn id_token_key(&self) -> Option<&Arc<IdTokenKey>> {
        self.tables.id_token_key.get(&())
    }
}

/// Stores `key` with the current time as its creation time. If replicas race to create the first key, the first wins.
pub(crate) fn put(txn: &mut Transaction, key: &IdTokenKey, replace: bool) -> Outcome {
    if replace || txn.id_token_key().is_none() {
        let defaults_to_unique_id = txn.id_token_key().map_or(txn.has_current_rules(), |old| old.defaults_to_unique_id);
        let key = IdTokenKey { created: txn.now(), defaults_to_unique_id, ..key.clone() };
        txn.put::<IdTokenKeyTable>((), key);
    }
    Ok(Done::Nothing)
}

/// Describes a new key for the audit log.
pub(crate) fn describe(txn: &Transaction) -> Option<AuditEvent> {
    let (old, new) = (txn.before().id_token_key(), txn.id_token_key()?);
    let detail = old.map(|old| format!("replaces key {}", old.id)).unwrap_or_default();
    event("idtoken.rotate", format!("signing key {}", new.id), detail).filter(|_| old != Some(new))
}
