//! Tailnet lock.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of tailnet lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LockStatus {
    /// Present while the lock is enabled.
    pub activation: Option<LockActivation>,
    /// Present while a node may enable the lock.
    pub consent: Option<LockConsent>,
    /// When the lock was last disabled.
    pub disabled_at: Option<String>,
    /// The number of secrets that can disable the lock.
    pub disablement_secrets: usize,
    pub enabled: bool,
    /// The hash of the log's latest entry. Empty while the lock is disabled.
    pub head: String,
    /// The trusted keys, of which there are at most 512.
    pub keys: Vec<TrustedLockKey>,
    /// The number of nodes without a valid signature. `GET /machines?status=locked-out` lists them.
    pub locked_out: usize,
    pub log_entries: usize,
    /// The number of nodes with a valid signature.
    pub signed: usize,
    /// The clients that were signed without their lock key, and will be locked out at their next login. While the lock
    /// is disabled, these are the clients that have not reported a lock key.
    pub without_rotation_key: NodeSample,
}

/// Whether tailnet lock is enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct LockEnabled {
    pub enabled: bool,
}

/// The `tailscale lock init` that enabled the lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LockActivation {
    pub allowed_by: String,
    /// The node that ran the command, with its name at that time.
    pub node: NamedNode,
    pub time: String,
}

/// An admin's consent to one `tailscale lock init`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LockConsent {
    pub allowed_by: String,
    pub expiration: String,
    /// The only node that may use the consent: the one that the admin chose, or else the first one that started.
    pub node: Option<NamedNode>,
    /// Whether the node has started the initialization.
    pub started: bool,
}

/// A key that may sign nodes and change the trusted keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TrustedLockKey {
    /// The ID of the signed auth key, if it still exists.
    pub auth_key_id: Option<String>,
    /// Whether the key was created by signing an auth key.
    pub for_auth_key: bool,
    /// The nodes that report this key as their own. Clients don't have to prove that.
    pub holders: NodeSample,
    /// `tlpub:` and hex digits.
    pub key: String,
    /// The number of nodes whose signature depends on this key.
    pub signed_nodes: usize,
    /// The key's weight when changes to the trusted keys conflict.
    pub votes: u32,
}

/// The first ten nodes of a set, by ID, and the size of the set.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeSample {
    pub nodes: Vec<NamedNode>,
    pub total: usize,
}

/// A node's ID and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NamedNode {
    pub id: String,
    pub name: String,
}
