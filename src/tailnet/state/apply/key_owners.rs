//! Links API keys to their owners as format 11 did. Later formats use `people::issuance`.

use super::super::table::{ApiKeyOwners, Users};
use super::super::*;
use super::transaction::Transaction;
use super::{console, keys, users};

/// Handles a new key, and the users that a command has changed.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>, done: &Done) -> Result<(), Refused> {
    if let (Some(Command::CreateApiKey { .. }), Done::ApiKey(key)) = (command, done) {
        let labeled = || txn.users().find(|user| user.has_label(&key.owner)).map(|user| user.id);
        if let Some(user) = txn.key_owner(key).or_else(labeled) {
            users::check_enabled(txn, user)?;
            txn.put::<ApiKeyOwners>(key.id.0, user);
        }
    }
    for id in txn.touched_users() {
        if let Some(before) = txn.record_before::<Users>(&id) {
            follow_user(txn, &before)?;
        }
    }
    Ok(())
}

fn follow_user(txn: &mut Transaction, before: &User) -> Result<(), Refused> {
    let is_owned = |key: &ApiKey| txn.key_owner(key).map_or(before.has_label(&key.owner), |user| user == before.id);
    let owned: Vec<_> = txn.api_keys().filter(|key| is_owned(key)).map(|key| key.id).collect();
    let after = txn.user(before.id).cloned();
    for key in owned {
        txn.put::<ApiKeyOwners>(key.0, before.id);
        if after.is_none() {
            keys::expire_api_key(txn, key)?;
        }
    }
    if after.is_none_or(|user| user.is_disabled()) {
        console::keep_newest(txn, 0, |link| link.issuer == Some(Issuer::Socket) && before.has_label(&link.owner));
        console::end_invalid(txn);
    }
    Ok(())
}
