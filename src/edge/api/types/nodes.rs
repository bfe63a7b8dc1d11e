//! Nodes, pending logins and WireGuard peers.

use super::{PreAuthKey, User};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The logins and SSH sessions that are awaiting approval, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingAuthList {
    pub pending: Vec<PendingAuth>,
}

/// A pending login, or an SSH session that the policy requires approval for.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PendingAuth {
    /// The source address of a login. Empty for SSH sessions.
    pub address: String,
    pub auth_id: String,
    pub client_version: String,
    pub created_at: String,
    /// The destination of an SSH session.
    pub destination: String,
    pub expiration: String,
    /// `login` or `ssh`.
    pub kind: String,
    /// The local user that an SSH session logs in as.
    pub local_user: String,
    /// The name of the requesting node.
    pub name: String,
    pub os: String,
    /// The tags that the node requested.
    pub tags: Vec<String>,
}

/// Headscale's names for the node registration methods.
pub const REGISTER_METHODS: [&str; 4] =
    ["REGISTER_METHOD_UNSPECIFIED", "REGISTER_METHOD_AUTH_KEY", "REGISTER_METHOD_CLI", "REGISTER_METHOD_OIDC"];

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Node {
    pub approved_routes: Vec<String>,
    pub available_routes: Vec<String>,
    /// Whether the node is blocked until an administrator approves it. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub awaits_approval: bool,
    pub created_at: String,
    pub disco_key: String,
    pub expiry: Option<String>,
    pub given_name: String,
    pub id: String,
    pub ip_addresses: Vec<String>,
    pub last_seen: Option<String>,
    pub machine_key: String,
    /// The host name that the node reports.
    pub name: String,
    /// The reason that the node cannot use the tailnet, even if it is online. Absent if it can.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_access: Option<NoAccess>,
    pub node_key: String,
    pub online: bool,
    pub pre_auth_key: Option<PreAuthKey>,
    #[schemars(extend("enum" = REGISTER_METHODS))]
    pub register_method: String,
    /// The routes that the node currently serves: primary subnet routes and exit routes.
    pub subnet_routes: Vec<String>,
    pub tags: Vec<String>,
    pub user: Option<User>,
    /// Whether it is a plain WireGuard peer, which is never shown as online. Absent if false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub wireguard: bool,
}

/// The reason that a node cannot use the tailnet.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct NoAccess {
    /// A sentence with the cause and the next step. Its text can change between releases.
    pub message: String,
    /// `suspended`, `user-disabled`, `rejected`, `needs-approval`, `expired` or `locked-out`, whichever applies first.
    pub reason: String,
}

/// A plain WireGuard peer, with the configuration that it needs to accept clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct WireguardConfig {
    /// A `[Peer]` section for each client that can see the peer, in the format of `wg addconf`.
    pub config: String,
    pub dns: Vec<String>,
    pub jailed: bool,
    pub public_key: String,
}
