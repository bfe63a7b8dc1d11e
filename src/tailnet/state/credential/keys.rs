//! The owners of API keys. A key works only while its owner has access.

use super::{disposable_keys, supplied_keys};
use crate::apply::Transaction;
use crate::login::{replacement, self_service};
use crate::people::assets::AssetId;
use crate::people::issuance;
use crate::table::{ApiKeys, AuthKeyUses, PreAuthKeys};
use crate::view::members;
use crate::{
    ApiKeyId, AuthKeyId, Done, KeyHash, KeyNote, Outcome, Owner, Refused, Role, SecretHash, State, Time, User, UserId,
    table,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// An auth key: `hskey-auth-PREFIX-SECRET`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreAuthKey {
    pub id: AuthKeyId,
    /// A unique, public identifier of 12 hex digits.
    pub prefix: String,
    pub hash: KeyHash,
    pub owner: Owner,
    pub reusable: bool,
    pub ephemeral: bool,
    /// Whether a single-use key has been used. As in Headscale, this is never set for a reusable key.
    pub used: bool,
    /// `None` if the key never expires.
    pub expiration: Option<Time>,
    pub created: Time,
    #[serde(default, skip_serializing_if = "KeyNote::is_empty")]
    pub note: KeyNote,
    /// When the key was revoked. As in Tailscale's API, a revoked key is expired and remains visible for
    /// [`REVOKED_KEPT`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<Time>,
    /// Whether nodes that register with the key skip device approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preapproved: bool,
}

impl PreAuthKey {
    /// Returns true if a member created the key for their own nodes.
    pub fn is_self_service(&self) -> bool {
        self.note.creator.is_some_and(|creator| self.owner == Owner::User(creator))
    }
}

/// An API key: `hskey-api-PREFIX-SECRET`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    pub id: ApiKeyId,
    /// A unique, public identifier: 12 hex digits, or 7 characters for an imported legacy key.
    pub prefix: String,
    pub hash: KeyHash,
    /// `None` if the key never expires.
    pub expiration: Option<Time>,
    pub created: Time,
    #[serde(
        default = "Role::admin",
        skip_serializing_if = "Role::is_admin",
        serialize_with = "Role::serialize_wire_name"
    )]
    pub role: Role,
    /// The name of the key's holder, as shown in the audit log. May be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub owner: String,
    /// When the key was last used, rounded down to the minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<Time>,
    /// The user who created the key in the console. The key never has more permissions than this user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<UserId>,
}

impl User {
    /// Returns true if an owner label is this user's name or email address.
    pub(crate) fn has_label(&self, owner: &str) -> bool {
        !owner.is_empty() && (owner.eq_ignore_ascii_case(&self.name) || owner.eq_ignore_ascii_case(&self.email))
    }
}

impl State {
    /// Returns the owner of a key.
    pub(crate) fn key_owner(&self, key: &ApiKey) -> Option<UserId> {
        issuance::person_of(self, &AssetId::ApiKey(key.id))
    }

    /// Returns true if the key's owner is a user who has been disabled or deleted.
    pub(crate) fn has_lost_owner(&self, key: &ApiKey) -> bool {
        self.key_owner(key).is_some_and(|user| self.user(user).is_none_or(|user| user.is_disabled()))
    }
}

impl State {
    /// Returns all auth keys, sorted by ID.
    pub fn pre_auth_keys(&self) -> impl Iterator<Item = &Arc<PreAuthKey>> + '_ {
        self.tables.pre_auth_keys.values()
    }

    pub fn pre_auth_key(&self, id: AuthKeyId) -> Option<&Arc<PreAuthKey>> {
        self.tables.pre_auth_keys.get(&id)
    }

    pub fn pre_auth_key_by_prefix(&self, prefix: &str) -> Option<&Arc<PreAuthKey>> {
        self.pre_auth_key(*self.indexes.auth_key_by_prefix.get(prefix)?)
    }

    /// Returns how many nodes have logged in with an auth key, including deleted ones. Returns `None` for a reusable key
    /// that was imported or is older than format 10, because its earlier uses are unknown.
    pub fn auth_key_uses(&self, key: &PreAuthKey) -> Option<u64> {
        if key.reusable { self.tables.auth_key_uses.get(&key.id).map(|uses| **uses) } else { Some(key.used.into()) }
    }

    /// Returns the number of existing nodes whose last login used an auth key.
    pub fn auth_key_node_count(&self, id: AuthKeyId) -> usize {
        members(&self.indexes.node_of_auth_key, id).count()
    }

    /// Returns all API keys, sorted by ID.
    pub fn api_keys(&self) -> impl Iterator<Item = &Arc<ApiKey>> + '_ {
        self.tables.api_keys.values()
    }

    pub fn api_key(&self, id: ApiKeyId) -> Option<&Arc<ApiKey>> {
        self.tables.api_keys.get(&id)
    }

    pub fn api_key_by_prefix(&self, prefix: &str) -> Option<&Arc<ApiKey>> {
        self.api_key(*self.indexes.api_key_by_prefix.get(prefix)?)
    }
}

/// How long a revoked key remains visible, as in Headscale.
pub const REVOKED_KEPT: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Options for an auth key.
pub(crate) struct PreAuthKeyKind {
    pub reusable: bool,
    pub ephemeral: bool,
    pub preapproved: bool,
}

pub(crate) fn create_pre_auth_key(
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
    supplied_keys::record(txn, prefix, hash)?;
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
    replacement::check_new_key(txn, &key)?;
    if key.is_self_service() {
        self_service::make_room_for_key(txn, &key)?;
    }
    if key.note.disposable {
        disposable_keys::check_room(txn)?;
    }

    if key.reusable {
        txn.put::<AuthKeyUses>(key.id, 0);
    }
    txn.put::<PreAuthKeys>(key.id, key.clone());
    Ok(Done::PreAuthKey(key))
}

/// Counts a node's first login with a reusable key, if the key's uses have been counted since its creation.
pub(crate) fn count_use(txn: &mut Transaction, id: AuthKeyId) {
    if let Some(uses) = txn.tables.auth_key_uses.get(&id).map(|uses| **uses) {
        txn.put::<AuthKeyUses>(id, uses + 1);
    }
}

/// Expires a key now. An already expired key keeps its expiration time.
pub(crate) fn expire_pre_auth_key(txn: &mut Transaction, id: AuthKeyId) -> Outcome {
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
pub(crate) fn delete_pre_auth_key(txn: &mut Transaction, id: AuthKeyId) -> Outcome {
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
pub(crate) struct Holder<'a> {
    pub role: Role,
    pub owner: &'a str,
    pub user: Option<UserId>,
}

pub(crate) fn create_api_key(
    txn: &mut Transaction,
    prefix: &str,
    hash: SecretHash,
    expiration: Option<Time>,
    Holder { role, owner, user }: Holder,
) -> Outcome {
    supplied_keys::record(txn, prefix, hash)?;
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

pub(crate) fn delete_api_key(txn: &mut Transaction, id: ApiKeyId) -> Outcome {
    if txn.api_key(id).is_none() {
        return Err(Refused::ApiKeyNotFound);
    }
    txn.delete::<ApiKeys>(&id);
    Ok(Done::Nothing)
}

/// Sets the keys' last-used time to the current minute.
pub(crate) fn use_api_keys(txn: &mut Transaction, ids: &BTreeSet<ApiKeyId>) -> Outcome {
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
