//! The JSON objects and parameter values of the node search.

use crate::types::Node;
pub use quorumscale_inventory::{MachineProperty, MachineSort, MachineStatus};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node, with the details that Headscale's format lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Machine {
    #[serde(flatten)]
    pub node: Node,
    /// The version that the client reports, including its build suffix.
    pub client_version: String,
    /// The MagicDNS name, without a trailing dot. Empty if the tailnet has no base domain.
    pub dns_name: String,
    pub ephemeral: bool,
    /// Whether the key has expired or the user is disabled.
    pub expired: bool,
    /// Whether the key expires within seven days.
    pub expiring: bool,
    pub expiry_disabled: bool,
    /// Whether the node runs a Funnel that an ingress forwards to. `listFunnelNodes` tests whether it is public.
    pub funnel: bool,
    /// Whether a replica manages this node as its Funnel ingress.
    pub funnel_ingress: bool,
    /// The node's own tailnet lock key, if it has reported one.
    pub lock_key: Option<String>,
    /// Whether tailnet lock is enabled and no trusted key has signed the node.
    pub locked_out: bool,
    pub os: String,
    /// The distribution and its version on Linux, and the version of the operating system elsewhere.
    pub os_version: String,
    /// The advertised routes that are neither approved nor rejected.
    pub pending_routes: Vec<String>,
    /// Whether an admin rejected the node, which then still awaits approval.
    pub rejected: bool,
    /// The command to run on a signing node, if this node is locked out or will be at its next login.
    pub sign_command: Option<String>,
    /// The trusted key that signed the node.
    pub signed_by: Option<String>,
    /// Whether the node runs the Tailscale SSH server.
    pub ssh: bool,
    /// Whether the client is older than the setting `devices.latest_version`.
    pub update_available: bool,
    /// The release to update to, if the client has a known vulnerability in a feature that it uses.
    pub security_update: Option<String>,
    /// Whether a client update that an admin started is still running.
    pub updating: bool,
}

/// A page of search results.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineList {
    pub machines: Vec<Machine>,
    /// The number of matching nodes on all pages.
    pub total: usize,
    /// The number of nodes that the caller may view.
    pub unfiltered: usize,
}

/// A page of search results, with the IDs of the nodes on it that need attention.
#[derive(Debug, Default, JsonSchema, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[schemars(rename = "MachineList")]
pub struct MachinePage {
    #[serde(flatten)]
    pub list: MachineList,
    /// The nodes whose key is used by several running clients. Omitted if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub multiple_connections: Vec<String>,
    /// The nodes that still use a former `server_url`. Omitted if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_url: Vec<String>,
    /// Which of `expiresWithin`, `clientVersion` and `olderThan` were applied. Servers before 0.6.0 ignore them. Omitted
    /// if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub applied_filters: Vec<String>,
}

/// A response that contains one node with its details.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineDetails {
    pub machine: Machine,
}
