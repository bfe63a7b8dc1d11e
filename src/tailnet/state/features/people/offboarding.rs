//! Revokes or transfers everything that a person owns or created.

use super::*;
use crate::apply::{federation, keys, nodes, oauth, owner, users, webhooks};
use crate::refusal::UserConflict;
use crate::table::{
    ApiKeyOwners, ApiKeys, AuthKeyCreators, Directories, FederatedIdentities, OauthClients, PreAuthKeys, UserInvites,
    Webhooks,
};
use std::collections::BTreeSet;

pub struct Asset {
    pub id: AssetId,
    pub name: String,
}

#[derive(strum::Display)]
pub enum AssetId {
    #[strum(to_string = "node:{0}")]
    Node(NodeId),
    #[strum(to_string = "auth-key:{0}")]
    AuthKey(AuthKeyId),
    #[strum(to_string = "api-key:{0}")]
    ApiKey(ApiKeyId),
    #[strum(to_string = "oauth-client:{0}")]
    OauthClient(String),
    #[strum(to_string = "federated-identity:{0}")]
    FederatedIdentity(String),
    #[strum(to_string = "webhook:{0}")]
    Webhook(u64),
    #[strum(to_string = "scim-token:{0}")]
    ScimToken(String),
    #[strum(to_string = "invitation:{0}")]
    Invitation(String),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Offboarding {
    pub user: UserId,
    /// The new owner, and the IDs of the assets that they receive. All others are revoked.
    pub transfer: Option<(UserId, BTreeSet<String>)>,
    /// The IDs of the [`tagged_nodes`] to delete. All others keep working.
    pub revoke: BTreeSet<String>,
}

/// Returns everything that a user owns or created, except for [`tagged_nodes`] and [`lock_keys`].
pub fn assets(state: &State, user: &User) -> Vec<Asset> {
    let (id, mut all) = (Some(user.id), Vec::new());
    let mut add = |id, name: &str| all.push(Asset { id, name: name.into() });
    let is_valid = |expiration: Option<Time>| expiration.is_none_or(|end| state.clock() < end);
    for node in state.nodes_of_user(user.id) {
        add(AssetId::Node(node.id), &node.given_name);
    }
    for key in state.pre_auth_keys().filter(|key| key.revoked.is_none() && is_valid(key.expiration)) {
        if key.owner == Owner::User(user.id) || key.note.creator == id || creators::of_auth_key(state, key) == id {
            let name = if key.note.description.is_empty() { &key.prefix } else { &key.note.description };
            add(AssetId::AuthKey(key.id), name);
        }
    }
    for key in state.api_keys().filter(|key| is_valid(key.expiration)) {
        if key.user == id || state.key_owner(key) == id {
            add(AssetId::ApiKey(key.id), &key.prefix);
        }
    }
    for client in state.oauth_clients().filter(|client| client.note.creator == id) {
        add(AssetId::OauthClient(client.id.clone()), &client.to_string());
    }
    for identity in state.federated_identities().filter(|identity| identity.creator == id) {
        add(AssetId::FederatedIdentity(identity.id.clone()), &identity.to_string());
    }
    for webhook in state.webhooks().filter(|webhook| has_created(state, user, webhook)) {
        add(AssetId::Webhook(webhook.id), &webhook.url.origin);
    }
    for (domain, directory) in directory::all(state) {
        if directory.creator == id && directory.token.is_some() {
            add(AssetId::ScimToken(domain.into()), domain);
        }
    }
    for invite in invites::valid(state, state.clock()).filter(|invite| invite.inviter == id && invite.user != user.id) {
        add(
            AssetId::Invitation(invite.id.clone()),
            state.user(invite.user).map_or("", |invitee| invitee.name.as_str()),
        );
    }
    all
}

/// Returns the tagged nodes that a user has added or used to own. They are often servers that others depend on.
pub fn tagged_nodes(state: &State, user: UserId) -> Vec<Asset> {
    let asset = |node: &Node| Asset { id: AssetId::Node(node.id), name: node.given_name.clone() };
    creators::tagged_nodes(state, user).map(asset).collect()
}

/// Returns true if a user created a webhook. Webhooks store only a name, and a user from an identity provider can take
/// a local user's name, but needs the admin role to create one.
fn has_created(state: &State, user: &User, webhook: &Webhook) -> bool {
    let has_local_namesake =
        || state.user_by_name(&user.name).is_some_and(|other| other.id != user.id && other.provider_id.is_empty());
    webhook.creator == user.name && (user.access.role == Role::Admin || !has_local_namesake())
}

/// Returns the trusted tailnet lock keys on a user's nodes. Only a signing node can remove them.
pub fn lock_keys(state: &State, user: UserId) -> BTreeSet<String> {
    let is_trusted = |key: &_| state.lock_log().is_some_and(|log| log.keys().any(|trusted| trusted.public == *key));
    state
        .nodes_of_user(user)
        .map(AsRef::<Node>::as_ref)
        .chain(creators::tagged_nodes(state, user))
        .filter_map(|node| state.lock_key(node.id))
        .filter(is_trusted)
        .map(|key| key.to_string())
        .collect()
}

/// Edits a record that is known to exist.
macro_rules! edit {
    ($txn:ident.$field:ident[$key:expr] as $Table:ty, |$record:ident| $edit:expr) => {
        if let Some(mut $record) = $txn.tables.$field.get($key).map(|record| record.as_ref().clone()) {
            $edit;
            $txn.put::<$Table>($key.to_owned(), $record);
        }
    };
}

impl AssetId {
    pub(super) fn transfer(&self, txn: &mut Transaction, from: UserId, to: &User) -> Result<(), Refused> {
        let creator = Some(to.id);
        match self {
            Self::Node(id) => drop(owner::set(txn, *id, to.id)?),
            Self::AuthKey(id) => transfer_auth_key(txn, *id, from, to.id),
            Self::ApiKey(id) => {
                edit!(txn.api_keys[id] as ApiKeys, |key| (key.user, key.owner) =
                    (key.user.and(creator), to.name.clone()));
                txn.put::<ApiKeyOwners>(id.0, to.id);
            }
            Self::OauthClient(id) => edit!(txn.oauth_clients[id] as OauthClients, |it| it.note.creator = creator),
            Self::FederatedIdentity(id) => {
                edit!(txn.federated_identities[id] as FederatedIdentities, |it| it.creator = creator)
            }
            Self::Webhook(id) => edit!(txn.webhooks[id] as Webhooks, |it| it.creator = to.name.clone()),
            Self::ScimToken(domain) => edit!(txn.directories[domain] as Directories, |it| it.creator = creator),
            Self::Invitation(id) => edit!(txn.user_invites[id] as UserInvites, |it| it.inviter = creator),
        }
        Ok(())
    }

    fn revoke(&self, txn: &mut Transaction) -> Outcome {
        match self {
            Self::Node(id) => nodes::delete(txn, *id),
            Self::AuthKey(id) => keys::revoke_pre_auth_key(txn, *id),
            Self::ApiKey(id) => keys::expire_api_key(txn, *id),
            Self::OauthClient(id) => oauth::delete(txn, id),
            Self::FederatedIdentity(id) => federation::edit(txn, id, &FederationEdit::Delete),
            Self::Webhook(id) => webhooks::delete(txn, *id),
            Self::ScimToken(domain) => {
                edit!(txn.directories[domain] as Directories, |directory| directory.token = None);
                Ok(Done::Nothing)
            }
            Self::Invitation(id) => {
                txn.delete::<UserInvites>(id);
                Ok(Done::Nothing)
            }
        }
    }
}

/// Replaces one user with another as a key's owner or creator. A key for a third user's nodes keeps its owner.
fn transfer_auth_key(txn: &mut Transaction, id: AuthKeyId, from: UserId, to: UserId) {
    let Some(mut key) = txn.pre_auth_key(id).map(|key| PreAuthKey::clone(key)) else { return };
    if key.owner == Owner::User(from) {
        key.owner = Owner::User(to);
    }
    if key.note.creator == Some(from) {
        key.note.creator = Some(to);
    }
    if creators::of_auth_key(txn, &key) == Some(from) {
        txn.put::<AuthKeyCreators>(id.0, to);
    }
    txn.put::<PreAuthKeys>(id, key);
}

/// Follows a rename, because webhooks store their creator's name.
pub(super) fn move_webhooks(txn: &mut Transaction, before: &User, name: &str) {
    let ids: Vec<_> = txn.webhooks().filter(|webhook| has_created(txn, before, webhook)).map(|it| it.id).collect();
    for id in &ids {
        edit!(txn.webhooks[id] as Webhooks, |webhook| webhook.creator = name.into());
    }
}

impl Offboarding {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let user = find(txn, self.user)?;
        let (mut assets, mut tagged) = (assets(txn, &user), tagged_nodes(txn, user.id));
        let lock_keys = lock_keys(txn, user.id);
        users::set_disabled(txn, user.id, true)?;
        let mut results = self.transfer(txn, &user, &mut assets)?;
        for id in &self.revoke {
            assets.push(take(&mut tagged, id, &user)?);
        }
        for Asset { id, name } in assets {
            id.revoke(txn)?;
            results.push(format!("Revoked {id} ({name})"));
        }
        results.extend(tagged.iter().map(|Asset { id, name }| format!("Kept {id} ({name}), which is tagged")));
        results.extend(
            lock_keys.iter().map(|key| format!("Still trusted: run \"tailscale lock remove {key}\" on a signing node")),
        );
        accounts::delete(txn, user.id);
        directory::keep_disabled(txn, user.id);
        edit_person(txn, user.id, |person| *person = Person { keeps_name: person.keeps_name, ..Person::default() });
        Ok(Edited::audited(Done::Changes(results.clone()), "user.offboard", super::subject(&user), results.join("; ")))
    }

    /// Transfers the selected assets, removes them from the list, and describes the results.
    fn transfer(&self, txn: &mut Transaction, user: &User, assets: &mut Vec<Asset>) -> Result<Vec<String>, Refused> {
        let Some((recipient, ids)) = &self.transfer else { return Ok(Vec::new()) };
        let recipient = find(txn, *recipient)?;
        if recipient.is_disabled() {
            return Err(UserConflict::DisabledRecipient(&recipient.name).into());
        }
        let mut results = Vec::new();
        for id in ids {
            let asset = take(assets, id, user)?;
            asset.id.transfer(txn, user.id, &recipient)?;
            results.push(format!("Transferred {id} ({}) to {}", asset.name, recipient.name));
        }
        Ok(results)
    }
}

fn take(assets: &mut Vec<Asset>, id: &str, user: &User) -> Result<Asset, Refused> {
    match assets.iter().position(|asset| asset.id.to_string() == id) {
        Some(position) => Ok(assets.remove(position)),
        None => Err(UserConflict::UnknownAsset { id, user: &user.name }.into()),
    }
}
