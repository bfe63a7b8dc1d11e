//! Limits on the keys and nodes that members create without an admin. Anyone with an account at the identity provider
//! can be a member.

use crate::apply::Transaction;
use crate::credential::keys;
use crate::{Limit, Owner, PreAuthKey, REVOKED_KEPT, Refused, State};
use std::time::Duration;

const KEYS_PER_DAY: usize = 50;
const DAY: Duration = Duration::from_secs(24 * 60 * 60);
const MAX_NODES: usize = 1000;

/// Enforces the daily limit on a member's new key, and deletes their keys that expired long ago.
pub(crate) fn make_room_for_key(txn: &mut Transaction, key: &PreAuthKey) -> Result<(), Refused> {
    let now = txn.now();
    let own = txn.pre_auth_keys().filter(|other| other.is_self_service() && other.owner == key.owner);
    let own: Vec<_> = own.cloned().collect();
    if own.iter().filter(|key| key.created + DAY > now).count() >= KEYS_PER_DAY {
        return Err(Limit::KeysPerDay(KEYS_PER_DAY).into());
    }
    // A key that was created with a past expiry still counts against today's limit.
    let is_old = |key: &PreAuthKey| key.expiration.is_some_and(|end| end.max(key.created) + REVOKED_KEPT <= now);
    own.iter().filter(|key| is_old(key)).try_for_each(|key| keys::delete_pre_auth_key(txn, key.id).map(drop))
}

/// Rejects a new node if its user is at the limit. Tagged nodes are limited by `tagOwners` instead.
pub(crate) fn check_node_limit(state: &State, owner: &Owner) -> Result<(), Refused> {
    match owner {
        Owner::User(user) if state.nodes_of_user(*user).nth(MAX_NODES - 1).is_some() => {
            Err(Limit::OwnNodes(MAX_NODES).into())
        }
        _ => Ok(()),
    }
}
