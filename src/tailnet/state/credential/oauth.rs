//! OAuth clients for the API.

use crate::apply::Transaction;
use crate::audit::event::{AuditEvent, Subject};
use crate::table::{OauthClientUpdates, OauthClients};
use crate::{AuditTarget, Done, KeyHash, NodeId, Outcome, Refused, Scope, State, Tag, Time, UserId, audit};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An OAuth client, which exchanges its secret (`hskey-client-ID-SECRET`) for API tokens that are valid for an hour.
/// Tokens are not stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OauthClient {
    /// A unique, public identifier of 12 hex digits.
    pub id: String,
    pub hash: KeyHash,
    /// The scopes of the client's tokens. Never empty.
    pub scopes: BTreeSet<Scope>,
    /// The tags that the client's tokens can assign. They can also assign any tag that these tags own in the policy.
    pub tags: BTreeSet<Tag>,
    pub created: Time,
    #[serde(default, skip_serializing_if = "KeyNote::is_empty")]
    pub note: KeyNote,
    /// How often the secret was replaced, which revokes the tokens that the former one obtained.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rotations: u32,
}

pub(crate) fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// Formats the client for logs and audit entries: `OAuth client 0123456789ab (Terraform)`.
impl std::fmt::Display for OauthClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { id, note: KeyNote { description, .. }, .. } = self;
        write!(f, "OAuth client {id}")?;
        if description.is_empty() { Ok(()) } else { write!(f, " ({description})") }
    }
}

/// The editable fields that OAuth clients and federated identities have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OauthSettings {
    /// See [`OauthClient::scopes`].
    pub scopes: BTreeSet<Scope>,
    /// See [`OauthClient::tags`].
    pub tags: BTreeSet<Tag>,
    /// See [`KeyNote::description`].
    pub description: String,
}

impl State {
    /// Returns when an OAuth client was last updated or, if it never was, when it was created.
    pub fn oauth_client_updated(&self, client: &OauthClient) -> Time {
        self.tables.oauth_client_updates.get(&client.id).map_or(client.created, |updated| **updated)
    }
}

/// Descriptive metadata for a key. It affects behavior only for auth keys, where the creator determines whose personal
/// node a tagged key can convert and whether the key is self-service, a disposable key is deleted automatically, and
/// a key can replace a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyNote {
    /// The user that the key was created by or for, who may have been deleted since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub creator: Option<UserId>,
    /// Free text, which may be empty. Limited to one line because it appears in tables and the audit log.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// Whether this is a single-use auth key that an OAuth client or federated identity created. Automation creates
    /// one for each node and never deletes it, so the cluster does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disposable: bool,
    /// The node that the machine becomes when it joins with this auth key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<NodeId>,
}

impl KeyNote {
    /// The maximum length of a description in characters. Matches Headscale's limit.
    pub const MAX_DESCRIPTION: usize = 50;

    /// Returns true if no field is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl State {
    pub fn oauth_clients(&self) -> impl Iterator<Item = &Arc<OauthClient>> + '_ {
        self.tables.oauth_clients.values()
    }

    pub fn oauth_client(&self, id: &str) -> Option<&Arc<OauthClient>> {
        self.tables.oauth_clients.get(id)
    }
}

/// Stores `client` with the current time as its creation time.
pub(crate) fn create(txn: &mut Transaction, client: OauthClient) -> Outcome {
    if txn.oauth_client(&client.id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    if client.note.creator.is_some_and(|user| txn.user(user).is_none()) {
        return Err(Refused::UserNotFound);
    }
    let client = OauthClient { created: txn.now(), ..client };
    txn.put::<OauthClients>(client.id.clone(), client.clone());
    Ok(Done::OauthClient(client))
}

/// Replaces a client's settings. Its secret stays the same.
pub(crate) fn update(txn: &mut Transaction, id: &str, settings: &OauthSettings) -> Outcome {
    let old = txn.oauth_client(id).cloned().ok_or(Refused::OauthClientNotFound)?;
    let OauthSettings { scopes, tags, description } = settings.clone();
    let note = KeyNote { description, ..old.note };
    let client = OauthClient { scopes, tags, note, ..OauthClient::clone(&old) };
    if client != *old {
        let now = txn.now();
        txn.put::<OauthClients>(id.into(), client.clone());
        txn.put::<OauthClientUpdates>(id.into(), now);
    }
    Ok(Done::OauthClient(client))
}

pub(crate) fn describe_creation(txn: &Transaction, done: &Done) -> Option<AuditEvent> {
    let Done::OauthClient(client) = done else { return None };
    Some(client_event(txn, "oauthclient.create", &client.id, client, &describe_access(&client.scopes, &client.tags)))
}

pub(crate) fn describe_deletion(txn: &Transaction, id: &str) -> Option<AuditEvent> {
    Some(client_event(txn, "oauthclient.delete", id, txn.before().oauth_client(id)?, ""))
}

/// Returns an event about an OAuth client or a federated identity. Its short label is its description, or else its ID.
pub(super) fn client_event(
    txn: &Transaction,
    action: &str,
    id: &str,
    name: &impl ToString,
    detail: &str,
) -> AuditEvent {
    let description = [&**txn, txn.before()].into_iter().find_map(|state| {
        let of_client = state.oauth_client(id).map(|client| client.note.description.as_str());
        of_client.or(state.federated_identity(id).map(|identity| identity.settings.description.as_str()))
    });
    AuditEvent::new(action, Subject::new(name.to_string(), AuditTarget::Client(id.into()), None), detail)
        .with("subject", description.filter(|it| !it.is_empty()).unwrap_or(id))
}

/// Describes an update for the audit log, unless it changed nothing.
pub(crate) fn describe_update(txn: &Transaction, id: &str) -> Option<AuditEvent> {
    let (old, new) = (txn.before().oauth_client(id)?, txn.oauth_client(id)?);
    let (before, now) = (describe_access(&old.scopes, &old.tags), describe_access(&new.scopes, &new.tags));
    let detail = if before == now { now } else { format!("now {now}; before {before}") };
    (old != new).then(|| client_event(txn, "oauthclient.update", id, new, &detail))
}

/// Formats scopes and tags for the audit log.
pub(crate) fn describe_access(scopes: &BTreeSet<Scope>, tags: &BTreeSet<Tag>) -> String {
    let scopes = format!("scopes {}", audit::event::joined(scopes));
    if tags.is_empty() { scopes } else { format!("{scopes}; tags {}", audit::event::joined(tags)) }
}

/// Deletes a client, which invalidates its tokens.
pub(crate) fn delete(txn: &mut Transaction, id: &str) -> Outcome {
    if txn.oauth_client(id).is_none() {
        return Err(Refused::OauthClientNotFound);
    }
    txn.delete::<OauthClients>(&id.to_owned());
    txn.delete::<OauthClientUpdates>(&id.to_owned());
    Ok(Done::Nothing)
}
