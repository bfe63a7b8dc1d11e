//! OAuth clients.

use super::super::table::OauthClients;
use super::super::*;
use super::transaction::Transaction;

/// Stores `client` with the current time as its creation time.
pub(super) fn create(txn: &mut Transaction, client: OauthClient) -> Outcome {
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

/// Deletes a client, which invalidates its tokens.
pub(super) fn delete(txn: &mut Transaction, id: &str) -> Outcome {
    if txn.oauth_client(id).is_none() {
        return Err(Refused::OauthClientNotFound);
    }
    txn.delete::<OauthClients>(&id.to_owned());
    Ok(Done::Nothing)
}
