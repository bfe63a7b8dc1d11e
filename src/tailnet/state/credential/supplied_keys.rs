//! Auth keys and API keys whose secret an operator supplies, usually from a file.
//!
//! The file outlives the key, in a playbook or an old image. Each supplied key can therefore be added only once, so
//! that it stays revoked after its record is deleted.

use crate::apply::Transaction;
use crate::table::SuppliedKeys;
use crate::{Conflict, Refused, SecretHash, State};

/// The records are never deleted, so their number is limited.
const MAX_SUPPLIED: usize = 100_000;

impl SecretHash {
    /// Returns the prefix that a supplied key with this secret must have. It acts as a checksum, which a secret that a
    /// person chose or mistyped fails, and it distinguishes supplied keys from those with a random prefix.
    pub fn supplied_prefix(&self) -> String {
        hex::encode(&self.0[..6])
    }
}

impl State {
    /// Returns true if a supplied key with this prefix was ever added.
    pub fn was_key_supplied(&self, prefix: &str) -> bool {
        self.tables.supplied_keys.get(prefix).is_some()
    }

    /// Returns true if an API key was ever created or imported.
    pub fn has_had_api_key(&self) -> bool {
        self.tables.counters.get(&()).is_some_and(|counters| counters.api_keys > 0)
    }
}

/// Records a new key if it is a supplied one, and refuses it if it was added before.
pub(crate) fn record(txn: &mut Transaction, prefix: &str, hash: SecretHash) -> Result<(), Refused> {
    if !txn.has_current_rules() || hash.supplied_prefix() != prefix {
        return Ok(());
    }
    if txn.was_key_supplied(prefix) {
        return Err(Conflict::KeySupplied(prefix.into()).into());
    }
    if txn.tables.supplied_keys.len() >= MAX_SUPPLIED {
        return Err(Conflict::TooManySuppliedKeys(MAX_SUPPLIED).into());
    }
    txn.put::<SuppliedKeys>(prefix.to_owned(), true);
    Ok(())
}
