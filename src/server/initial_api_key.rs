//! Adds the API key from `initial_api_key`, so that a new cluster can be provisioned without the admin socket.
//!
//! Only a tailnet that has never had an API key gets it. That is replicated state, so the file of a restarted or
//! reinstalled server can neither bring back a revoked key nor add another one.

use quorumscale_admin::api_keys::{self, KEY_START};
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_config::{Config, key};
use quorumscale_operations::secret::{InvalidKey, NewKey};
use std::time::Duration;

const RETRY: Duration = Duration::from_millis(500);

/// Returns the configured key, if there is one.
pub fn of(config: &Config) -> Result<Option<NewKey>, InvalidKey> {
    let text = config.get(key::INITIAL_API_KEY);
    (!text.is_empty()).then(|| NewKey::supplied(KEY_START, &text)).transpose()
}

/// Adds the key as soon as the cluster accepts writes.
pub async fn add(cluster: Cluster, key: NewKey) {
    loop {
        match cluster.linearizable().await {
            Ok(view) if view.was_key_supplied(&key.prefix) => return,
            Ok(view) if view.has_had_api_key() => {
                return tracing::warn!(
                    "initial_api_key has no effect, because the tailnet has had an API key: remove it, or add the key \
                     with \"quorumscale apikeys create --secret-file FILE\""
                );
            }
            Ok(view) if view.settings().is_some() => match api_keys::add_initial(&cluster, &key).await {
                Ok(()) => return tracing::info!("added the API key {} from initial_api_key", key.prefix),
                // Another replica may have added it first.
                Err(WriteError::Refused(error)) if !cluster.view().was_key_supplied(&key.prefix) => {
                    return tracing::error!("initial_api_key was not added: {error}");
                }
                Err(_) => {}
            },
            _ => {}
        }
        tokio::time::sleep(RETRY).await;
    }
}
