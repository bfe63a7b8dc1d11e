//! OAuth clients.

use super::super::table::{OauthClientUpdates, OauthClients};
use super::super::*;
use super::audit::{AuditEvent, Subject, event};
use super::transaction::Transaction;
use std::collections::BTreeSet;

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
pub(super) fn update(txn: &mut Transaction, id: &str, settings: &OauthSettings) -> Outcome {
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

/// Describes an update for the audit log, unless it changed nothing.
pub(super) fn describe_update(txn: &Transaction, id: &str) -> Option<AuditEvent> {
    let (old, new) = (txn.before().oauth_client(id)?, txn.oauth_client(id)?);
    let (before, now) = (describe_access(&old.scopes, &old.tags), describe_access(&new.scopes, &new.tags));
    let detail = if before == now { now } else { format!("now {now}; before {before}") };
    event("oauthclient.update", Subject::client(id, new), detail).filter(|_| old != new)
}

/// Formats scopes and tags for the audit log.
pub(super) fn describe_access(scopes: &BTreeSet<Scope>, tags: &BTreeSet<Tag>) -> String {
    let scopes = format!("scopes {}", super::audit::joined(scopes));
    if tags.is_empty() { scopes } else { format!("{scopes}; tags {}", super::audit::joined(tags)) }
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
