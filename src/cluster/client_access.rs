//! What `cluster status` reports about how clients reach the cluster.

use super::Cluster;
use std::sync::PoisonError;

/// How clients reach the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct ClientAccess {
    /// The URL that clients log in with.
    pub server_url: String,
    #[serde(default)]
    pub virtual_ip: Option<String>,
    /// The replica that holds the virtual IP.
    #[serde(default)]
    pub virtual_ip_holder: Option<u64>,
    /// Set while the loss of a replica would lock clients out: why, and the remedy.
    #[serde(default)]
    pub single_point_of_failure: Option<String>,
}

impl Cluster {
    /// Sets what `cluster status` reports about client access.
    pub fn set_client_access(&self, access: ClientAccess) {
        *self.replica.client_access.lock().unwrap_or_else(PoisonError::into_inner) = Some(access);
    }
}
