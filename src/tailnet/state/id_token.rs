//! The key that signs nodes' ID tokens.

use super::{State, Time};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The signing key that all replicas share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdTokenKey {
    /// The `kid` in tokens and in the published key set.
    pub id: String,
    /// The `alg` in tokens, such as `RS256`.
    pub algorithm: String,
    /// The private key, encrypted with the data key.
    pub sealed: String,
    /// The URL of the replica that created the key. It is the issuer unless `server_url` is stored in the cluster.
    pub server_url: String,
    pub created: Time,
}

impl State {
    /// Returns the key that signs ID tokens, or `None` if it has not been needed yet.
    pub fn id_token_key(&self) -> Option<&Arc<IdTokenKey>> {
        self.tables.id_token_key.get(&())
    }
}
