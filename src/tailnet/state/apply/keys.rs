//! Applies changes to auth keys and API keys.

use super::super::table::{ApiKeys, AuthKeyUses, PreAuthKeys};
use super::super::view::members;
use super::super::*;
use super::transaction::Transaction;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a revoked key remains visible, as in Headscale.
pub const REVOKED_KEPT: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Options for an auth key.
pub(super) struct PreAuthKeyKind {
    pub reusable: bool,
    pub ephemeral: bool,
    pub preapproved: bool,
}

pub(super) fn create_pre_auth_key(
    txn: &mut Transaction,
    prefix: &str,
    hash: SecretHash,
    owner: &Owner,
    kind: PreAuthKeyKind,
    expiration: Option<Time>,
    note: &KeyNote,
) -> Outcome {
    if note.creator.is_some_and(|user| txn.user(user).is_none()) {
        return Err(Refused::UserNotFound);
    }
    match owner {
        Owner::User(user) if txn.user(*user).is_none() => return Err(Refused::UserNotFound),
        Owner::Tags(tags) if tags.is_empty() => return Err(Refused::NoTags),
        _ => {}
    }
    if txn.pre_auth_key_by_prefix(prefix).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    let key = PreAuthKey {
        id: AuthKeyId(txn.update_counters(|c| {
            c.pre_auth_keys += 1;
            c.pre_auth_keys
        })),
        prefix: prefix.into(),
        hash: hash.into(),
        owner: owner.clone(),
        reusable: kind.reusable,
        ephemeral: kind.ephemeral,
        used: false,
        expiration,
        created: txn.now(),
        note: note.clone(),
        revoked: None,
        preapproved: kind.preapproved,
    };
    if key.is_self_service() {
        super::self_service::make_room_for_key(txn, &key)?;
    }
    if key.note.disposable {
        super::disposable_keys::check_room(txn)?;
    }

    if key.reusable {
        txn.put::<AuthKeyUses>(key.id, 0);
    }
    txn.put::<PreAuthKeys>(key.id, key.clone());
    Ok(Done::PreAuthKey(key))
}

/// Counts a node's first login with a reusable key, if the key's uses have been counted since its creation.
pub(super) fn count_use(txn: &mut Transaction, id: AuthKeyId) {
    if let Some(uses) = txn.tables.auth_key_uses.get(&id).map(|uses| **uses) {
        txn.put::<AuthKeyUses>(id, uses + 1);
    }
}

/// Expires a key now. An already expired key keeps its expiration time.
pub(super) fn expire_pre_auth_key(txn: &mut Transaction, id: AuthKeyId) -> Outcome {
    let key = txn.pre_auth_key(id).ok_or(Refused::AuthKeyNotFound)?;
    let key = PreAuthKey { expiration: Some(now_or_before(txn, key.expiration)), ..PreAuthKey::clone(key) };
    txn.put::<PreAuthKeys>(id, key.clone());
    Ok(Done::PreAuthKey(key))
}

/// Revokes a key. Revoking it again reports that it was not found.
pub(crate) fn revoke_pre_auth_key(txn: &mut Transaction, id: AuthKeyId) -> Outcome {
    let key = txn.pre_auth_key(id).filter(|key| key.revoked.is_none()).ok_or(Refused::AuthKeyNotFound)?;
    let expiration = Some(now_or_before(txn, key.expiration));
    let key = PreAuthKey { expiration, revoked: Some(txn.now()), ..PreAuthKey::clone(key) };
    txn.put::<PreAuthKeys>(id, key.clone());
    Ok(Done::PreAuthKey(key))
}

/// Deletes a key. Its nodes stay registered, and ephemeral ones remain ephemeral.
pub(super) fn delete_pre_auth_key(txn: &mut Transaction, id: AuthKeyId) -> Outcome {
    if txn.pre_auth_key(id).is_none() {
        return Err(Refused::AuthKeyNotFound);
    }
    let nodes: Vec<_> = members(&txn.indexes.node_of_auth_key, id).collect();
    for node in nodes {
        txn.edit_node(node, |node| node.auth_key = None)?;
    }
    txn.delete::<AuthKeyUses>(&id);
    txn.delete::<table::AuthKeyCreators>(&id.0);
    txn.delete::<PreAuthKeys>(&id);
    Ok(Done::Nothing)
}

/// The fields of an [`ApiKey`] that describe its holder.
pub(super) struct Holder<'a> {
    pub role: Role,
    pub owner: &'a str,
    pub user: Option<UserId>,
}

pub(super) fn create_api_key(
    txn: &mut Transaction,
    prefix: &str,
    hash: SecretHash,
    expiration: Option<Time>,
    Holder { role, owner, user }: Holder,
) -> Outcome {
    if txn.api_key_by_prefix(prefix).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    let key = ApiKey {
        id: ApiKeyId(txn.update_counters(|c| {
            c.api_keys += 1;
            c.api_keys
        })),
        prefix: prefix.into(),
        hash: hash.into(),
        expiration,
        created: txn.now(),
        role,
        owner: owner.into(),
        last_used: None,
        user,
    };
    txn.put::<ApiKeys>(key.id, key.clone());
    Ok(Done::ApiKey(key))
}

pub(crate) fn expire_api_key(txn: &mut Transaction, id: ApiKeyId) -> Outcome {
    let key = txn.api_key(id).ok_or(Refused::ApiKeyNotFound)?;
    let key = ApiKey { expiration: Some(now_or_before(txn, key.expiration)), ..ApiKey::clone(key) };
    txn.put::<ApiKeys>(id, key.clone());
    Ok(Done::ApiKey(key))
}

pub(super) fn delete_api_key(txn: &mut Transaction, id: ApiKeyId) -> Outcome {
    if txn.api_key(id).is_none() {
        return Err(Refused::ApiKeyNotFound);
    }
    txn.delete::<ApiKeys>(&id);
    Ok(Done::Nothing)
}

/// Sets the keys' last-used time to the current minute.
pub(super) fn use_api_keys(txn: &mut Transaction, ids: &BTreeSet<ApiKeyId>) -> Outcome {
    const MINUTE: i64 = 60_000;
    let minute = Time(txn.now().0.div_euclid(MINUTE) * MINUTE);
    for id in ids {
        if let Some(key) = txn.api_key(*id).cloned() {
            txn.put::<ApiKeys>(*id, ApiKey { last_used: Some(minute), ..ApiKey::clone(&key) });
        }
    }
    Ok(Done::Nothing)
}

fn now_or_before(txn: &Transaction, expiration: Option<Time>) -> Time {
    expiration.filter(|time| !txn.was_skipped(*time)).map_or(txn.now(), |time| time.min(txn.now()))
}
