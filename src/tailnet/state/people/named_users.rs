//! Stops a tagged auth key when the user whom it names loses access, because it was probably given to them.
//!
//! An imported key gets [`notice`] instead. Headscale used to require a user for every key, even for those of servers.

use super::assets::AssetId;
use super::notice::{self, Doubt};
use super::{issuance, suspension};
use crate::apply::Transaction;
use crate::{KeyHash, Owner, State, UserId};
use std::collections::BTreeMap;

/// A valid tagged key that names a user, but doesn't depend on them yet.
struct NamingKey {
    id: AssetId,
    user: UserId,
    is_imported: bool,
}

fn keys(state: &State, matches: &dyn Fn(UserId) -> bool) -> Vec<NamingKey> {
    let mut found = Vec::new();
    for key in state.pre_auth_keys().filter(|key| matches!(key.owner, Owner::Tags(_))) {
        let Some(user) = key.note.creator.filter(|user| matches(*user)) else { continue };
        let id = AssetId::AuthKey(key.id);
        let is_valid = key.expiration.is_none_or(|end| state.clock() < end) && suspension::is_adoptable(state, &id);
        if is_valid && issuance::of(state, &id).is_none_or(|it| !it.people.contains(&user)) {
            // An imported key has its foreign hash until its first use, and a reusable one never has a count of uses.
            let is_imported = !matches!(key.hash, KeyHash::Fast(_)) || state.auth_key_uses(key).is_none();
            found.push(NamingKey { id, user, is_imported });
        }
    }
    found
}

/// Returns the keys that stop as soon as a user loses access.
pub(super) fn stopping_with(state: &State, user: UserId) -> Vec<AssetId> {
    keys(state, &|named| named == user).into_iter().filter(|key| !key.is_imported).map(|key| key.id).collect()
}

/// Follows the users who have lost or regained access.
pub(super) fn reconcile(txn: &mut Transaction) {
    let mut has_access = BTreeMap::new();
    for id in txn.touched_users() {
        let (old, new) = suspension::rights(txn, id);
        if old.is_some() != new.is_some() && !txn.merged.contains(&id) {
            has_access.insert(id, new.is_some());
        }
    }
    if has_access.is_empty() {
        return;
    }
    // A key that is used up or expired still limits the nodes that it added.
    let freed =
        txn.pre_auth_keys().filter(|key| key.note.creator.and_then(|user| has_access.get(&user)) == Some(&true));
    for id in freed.map(|key| AssetId::AuthKey(key.id)).collect::<Vec<_>>() {
        notice::end(txn, &id.row(), Doubt::NamedUser);
    }
    for NamingKey { id, user, is_imported } in keys(txn, &|user| has_access.get(&user) == Some(&false)) {
        if is_imported {
            notice::give(txn, &id.row(), Doubt::NamedUser);
        } else {
            issuance::edit(txn, &id, |it| _ = it.people.insert(user));
        }
    }
}

/// Gives notice to the keys of the users who lost access before the upgrade.
pub(crate) fn convert(txn: &mut Transaction) {
    let state: &State = txn;
    let found = keys(state, &|id| state.user(id).is_none_or(|user| user.is_disabled()));
    for key in found {
        notice::give(txn, &key.id.row(), Doubt::NamedUser);
    }
}
