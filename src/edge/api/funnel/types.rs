//! The JSON objects of Funnel.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether Funnel is enabled, and what it still needs.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelStatus {
    pub enabled: bool,
    /// When Funnel was enabled (RFC 3339).
    pub enabled_at: Option<String>,
    pub enabled_by: Option<String>,
    /// The public addresses of the ready ingresses.
    pub addresses: Vec<String>,
    /// The number of nodes that run a Funnel and are permitted to, whether or not they accept connections.
    pub published: usize,
    /// The requirements of the tailnet as a whole.
    pub checks: Vec<FunnelCheck>,
    /// One entry for each replica.
    pub ingresses: Vec<FunnelIngress>,
}

/// A requirement for publishing services.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelCheck {
    pub kind: FunnelCheckKind,
    pub state: FunnelCheckState,
    /// The finding, and the fix if one is needed.
    pub message: String,
}

/// The subject of a check. `addresses` is listed only if an ingress has a private address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FunnelCheckKind {
    Domain,
    Certificates,
    Dns,
    Policy,
    Addresses,
}

/// The result of a check. An admin must confirm an `unverified` one, such as the records on external name servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FunnelCheckState {
    Ok,
    Missing,
    Unverified,
}

/// The part of a replica that forwards connections from the internet to nodes.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelIngress {
    pub replica: u64,
    pub state: IngressState,
    /// The ID of the ingress node, once it has joined the tailnet.
    pub node_id: Option<String>,
    pub node_name: Option<String>,
    /// The replica's public addresses.
    pub addresses: Vec<String>,
    /// The public ports that the replica listens on.
    pub ports: Vec<u16>,
    /// The reasons that the ingress is not ready, each with its fix.
    pub problems: Vec<String>,
    /// The command that signs an `unsigned` ingress node.
    pub command: Option<String>,
}

/// The state of an ingress. `down` refers to the replica, and `offline` and `unsigned` to its ingress node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IngressState {
    Off,
    Starting,
    Ready,
    Offline,
    Unsigned,
    Failed,
    Down,
}

/// A page of the nodes that run a Funnel, sorted by name.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelNodeList {
    pub nodes: Vec<FunnelNode>,
    /// The number of nodes on all pages.
    pub total: usize,
}

/// A node that runs a Funnel.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunnelNode {
    pub id: String,
    pub name: String,
    /// The public name, without a trailing dot.
    pub dns_name: String,
    /// The node's tags, or the name of its user.
    pub owner: Vec<String>,
    /// The ports that are forwarded to the node. Clients do not report which of them they serve.
    pub ports: Vec<u16>,
    pub state: FunnelNodeState,
    /// Whether the node accepted a test connection in the last minute. False for a `public` node that the responding
    /// replica could not reach in time.
    #[serde(default)]
    pub verified: bool,
    /// The reason that the node is `blocked`, or that a replica does not forward its name.
    pub reason: Option<String>,
}

/// Whether the ingresses forward connections to a node. An `offline` node becomes public when it reconnects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FunnelNodeState {
    Public,
    Offline,
    Blocked,
}
