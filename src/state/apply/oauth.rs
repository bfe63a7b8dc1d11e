//! OAuth clients.

use super::super::table::OauthClients;
use super::super::*;
use super::transaction::Transaction;

/// Stores `client` with the current time as its creation time.
pub(super) fn create(step: &mut Transaction, client: OauthClient) -> Outcome {
    if step.oauth_client(&client.id).is_some() {
        return Err(Refused::KeyPrefixTaken);
    }
    if client.note.creator.is_some_and(|user| step.user(user).is_none()) {
        return Err(Refused::UserNotFound);
    }
    let client = OauthClient { created: step.now(), ..client };
    step.put::<OauthClients>(client.id.clone(), client.clone());
    Ok(Done::OauthClient(client))
}

/// Deletes a client, which invalidates its tokens.
pub(super) fn delete(step: &mut Transaction, id: &str) -> Outcome {
    if step.oauth_client(id).is_none() {
        return Err(Refused::OauthClientNotFound);
    }
    step.delete::<OauthClients>(&id.to_owned());
    Ok(Done::Nothing)
}
