//! Remembers the identities and addresses of deleted users, so that their next login needs approval even after they have
//! left the trash.
//!
//! Only hashes are stored, because purging a user removes their profile.

use super::{directory, provider_id};
use crate::apply::Transaction;
use crate::table::{DeletedLogins, Users};
use crate::{SecretHash, State, User, UserId};

/// Returns true if a deleted user had a login's identity or one of its addresses.
pub(super) fn include(state: &State, provider_id: &str, addresses: &[String]) -> bool {
    let mut keys = addresses.iter().map(|address| address_key(address)).chain([key(provider_id)]);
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
    addresses.map(|address| address_key(address)).chain(identity.map(key)).collect()
}

fn address_key(address: &str) -> String {
    key(&address.to_ascii_lowercase())
}

fn key(text: &str) -> String {
    hex::encode(&SecretHash::of(text).0[..16])
}
