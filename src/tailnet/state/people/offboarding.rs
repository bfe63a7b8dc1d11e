//! Revokes or transfers everything that a person owns or created.

use super::*;
use crate::apply::{federation, keys, nodes, oauth, owner, users, webhooks};
use crate::table::{ApiKeyOwners, ApiKeys, Directories, FederatedIdentities, OauthClients, PreAuthKeys, Webhooks};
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
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Offboarding {
    pub user: UserId,
    /// The new owner, and the IDs of the assets that they receive. All others are revoked.
    pub transfer: Option<(UserId, BTreeSet<String>)>,
}

pub fn assets(state: &State, user: &User) -> Vec<Asset> {
    let (id, mut all) = (Some(user.id), Vec::new());
    let mut add = |id, name: &str| all.push(Asset { id, name: name.into() });
    let is_valid = |expiration: Option<Time>| expiration.is_none_or(|end| state.clock() < end);
    state.nodes_of_user(user.id).for_each(|node| add(AssetId::Node(node.id), &node.given_name));
    for key in state.pre_auth_keys().filter(|key| key.revoked.is_none() && is_valid(key.expiration)) {
        if key.owner == Owner::User(user.id) || key.note.creator == id {
            add(
                AssetId::AuthKey(key.id),
                if key.note.description.is_empty() { &key.prefix } else { &key.note.description },
            );
        }
    }
    for key in state.api_keys().filter(|key| is_valid(key.expiration) && (key.user == id || state.key_owner(key) == id))
    {
        add(AssetId::ApiKey(key.id), &key.prefix);
    }
    for client in state.oauth_clients().filter(|client| client.note.creator == id) {
        add(AssetId::OauthClient(client.id.clone()), &client.to_string());
    }
    for identity in state.federated_identities().filter(|identity| identity.creator == id) {
        add(AssetId::FederatedIdentity(identity.id.clone()), &identity.to_string());
    }
    for webhook in state.webhooks().filter(|webhook| webhook.creator == user.name) {
        add(AssetId::Webhook(webhook.id), &webhook.url.origin);
    }
    for (domain, _) in
        directory::all(state).filter(|(_, directory)| directory.creator == id && directory.token.is_some())
    {
        add(AssetId::ScimToken(domain.into()), domain);
    }
    all
}

/// Returns the trusted tailnet lock keys on a user's nodes. Only a signing node can remove them.
pub fn lock_keys(state: &State, user: UserId) -> BTreeSet<String> {
    let is_trusted = |key: &_| state.lock_log().is_some_and(|log| log.keys().any(|trusted| trusted.public == *key));
    state
        .nodes_of_user(user)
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
    pub(super) fn transfer(&self, txn: &mut Transaction, to: &User) -> Result<(), Refused> {
        let creator = Some(to.id);
        match self {
            Self::Node(id) => drop(owner::set(txn, *id, to.id)?),
            Self::AuthKey(id) => edit!(txn.pre_auth_keys[id] as PreAuthKeys, |key| match key.owner {
                Owner::User(_) => key.owner = Owner::User(to.id),
                Owner::Tags(_) => key.note.creator = creator,
            }),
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
        }
    }
}

/// Follows a rename, because webhooks store their creator's name.
pub(super) fn move_webhooks(txn: &mut Transaction, from: &str, to: &str) {
    for id in &txn.webhooks().filter(|webhook| webhook.creator == from).map(|webhook| webhook.id).collect::<Vec<_>>() {
        edit!(txn.webhooks[id] as Webhooks, |webhook| webhook.creator = to.into());
    }
}

impl Offboarding {
    pub(super) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        let (user, mut done) = (find(txn, self.user)?, Vec::new());
        let (mut assets, lock_keys) = (assets(txn, &user), lock_keys(txn, user.id));
        users::set_disabled(txn, user.id, true)?;
        if let Some((heir, ids)) = &self.transfer {
            let heir = find(txn, *heir)?;
            if heir.is_disabled() {
                return conflict(format!("{} would have no access: transfer to another user", heir.name));
            }
            for id in ids {
                let Some(position) = assets.iter().position(|asset| asset.id.to_string() == *id) else {
                    return conflict(format!("{id:?} does not belong to {}: choose from their list", user.name));
                };
                let asset = assets.remove(position);
                asset.id.transfer(txn, &heir)?;
                done.push(format!("Transferred {id} ({}) to {}", asset.name, heir.name));
            }
        }
        for Asset { id, name } in assets {
            id.revoke(txn)?;
            done.push(format!("Revoked {id} ({name})"));
        }
        done.extend(
            lock_keys.iter().map(|key| format!("Still trusted: run \"tailscale lock remove {key}\" on a signing node")),
        );
        accounts::delete(txn, user.id);
        directory::keep_disabled(txn, user.id);
        edit_person(txn, user.id, |person| *person = Person { keeps_name: person.keeps_name, ..Person::default() });
        Ok(Edited::audited(Done::Changes(done.clone()), "user.offboard", user.name, done.join("; ")))
    }
}
