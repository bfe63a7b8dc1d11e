//! Remembers the identities and addresses of deleted users, so that their next login needs approval even after they have
//! left the trash.
//!
//! Only hashes are stored, because purging a user removes their profile.

use super::{directory, provider_id};
use crate::apply::Transaction;
use crate::table::{DeletedLogins, Users};
use crate::{SecretHash, State, User, UserId};

/// Returns true if a deleted user had a login's identity or one of its addresses.
pub(super) fn include(state: &State, identity: &str, addresses: &[String]) -> bool {
    let mut keys = addresses.iter().map(|address| address_key(address)).chain([identity_key(identity)]);
    keys.any(|key| state.tables.deleted_logins.get(&key).is_some())
}

/// Records a deleted user's identity and addresses, and removes the record once they belong to an admitted user.
pub(super) fn follow_user(txn: &mut Transaction, id: UserId) {
    match (txn.record_before::<Users>(&id), txn.user(id).cloned()) {
        (_, Some(user)) if !user.suspended && !txn.tables.deleted_logins.is_empty() => {
            keys_of(&user, &|_| true).iter().for_each(|key| txn.delete::<DeletedLogins>(key));
        }
        (Some(user), None) if txn.has_current_rules() && !txn.merged.contains(&id) => record(txn, &user),
        _ => {}
    }
}

/// Records the deleted users in the trash during the migration.
pub(crate) fn record_trash(txn: &mut Transaction) {
    let users: Vec<User> = directory::deleted::all(txn).map(|(_, deleted, _)| deleted.user.clone()).collect();
    users.iter().for_each(|user| record(txn, user));
}

/// Recognizes a provider's deleted users under its new URL too.
pub(super) fn follow_move(txn: &mut Transaction, from: &str, to: &str) {
    let (stored, to) = (txn.tables.deleted_logins.clone(), key(&provider_id::provider_id(to, "")));
    for prefix in provider_id::id_prefixes(from) {
        let from = key(prefix.trim_end_matches('/'));
        for subject in stored.keys().filter_map(|it| it.strip_prefix(from.as_str())) {
            txn.put::<DeletedLogins>(format!("{to}{subject}"), ());
        }
    }
}

fn record(txn: &mut Transaction, user: &User) {
    let is_unused =
        |label: &str| txn.user_by_provider_id(label).is_none() && !txn.users().any(|it| it.has_label(label));
    let keys = keys_of(user, &is_unused);
    for key in keys {
        txn.put::<DeletedLogins>(key, ());
    }
}

/// Returns the keys of a user's identity and addresses, if they are `wanted`.
fn keys_of(user: &User, wanted: &dyn Fn(&str) -> bool) -> Vec<String> {
    let addresses = [&user.email, &user.name].into_iter().filter(|it| it.contains('@') && wanted(it.as_str()));
    let identity = Some(user.provider_id.as_str()).filter(|id| !id.is_empty() && wanted(id));
    addresses.map(|address| address_key(address)).chain(identity.map(identity_key)).collect()
}

/// Hashes the issuer and the subject separately, so that [`follow_move`] can replace the issuer.
fn identity_key(identity: &str) -> String {
    let (issuer, subject) = identity.rsplit_once('/').unwrap_or(("", identity));
    format!("{}{}", key(issuer), key(subject))
}

fn address_key(address: &str) -> String {
    key(&address.to_ascii_lowercase())
}

fn key(text: &str) -> String {
    hex::encode(&SecretHash::of(text).0[..16])
}
