//! Creates the auth keys of a swarm.

use crate::cli::client::Client;
use crate::cli::error::Error;
use quorumscale_api::route::V1;
use quorumscale_api::types::PreAuthKey;
use serde::Deserialize;
use serde_json::{Value, json};

/// How many keys are created at the same time.
pub(super) const KEY_CONCURRENCY: usize = 32;
/// How long the created keys are valid, in case the command is killed before it deletes them.
const KEY_LIFETIME: &str = "1h";

/// A key that this command created.
pub(super) struct CreatedKey {
    pub id: String,
    pub key: String,
}

/// Creates an ephemeral key with the properties in `body`.
pub(super) async fn create_key(client: &Client, mut body: Value) -> Result<CreatedKey, Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct KeyResponse {
        pre_auth_key: PreAuthKey,
    }
    body["ephemeral"] = true.into();
    body["expiration"] = json!(crate::cli::key_expiry::from_now(KEY_LIFETIME)?);
    let KeyResponse { pre_auth_key } = client.send("creating auth key", V1::createPreAuthKey, &body).await?;
    Ok(CreatedKey { id: pre_auth_key.id, key: pre_auth_key.key })
}
