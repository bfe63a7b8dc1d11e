//! The JSON objects of the inbox.

use crate::types::PendingAuth;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One page of requests for approval.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Inbox {
    /// The number of requests of each kind, regardless of the `kind` filter.
    pub counts: BTreeMap<String, usize>,
    pub items: Vec<InboxItem>,
    /// The number of pending requests, regardless of the filters.
    pub pending: usize,
    /// The number of rejected requests, regardless of the filters.
    pub rejected: usize,
    /// The number of matching requests on all pages.
    pub total: usize,
}

/// A request for approval. Fields that don't apply to its kind are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct InboxItem {
    /// The details of a login or an SSH check.
    pub auth: Option<PendingAuth>,
    /// When a login or an SSH check started, or when a device joined.
    pub created_at: Option<String>,
    pub kind: InboxKind,
    /// The name of the requesting node.
    pub name: String,
    pub node_id: String,
    pub os: String,
    /// The name of the node's user. Empty for a tagged node, and for the login of a new machine.
    pub owner: String,
    /// The ports on which the node serves `service`.
    pub ports: Vec<String>,
    /// The advertised route, which is `0.0.0.0/0` for an exit node.
    pub route: String,
    /// The service that the node offers to host.
    pub service: String,
    /// The node's tags, or the tags that a login requests.
    pub tags: Vec<String>,
}

/// The subject of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum InboxKind {
    #[default]
    Login,
    Ssh,
    Device,
    Route,
    ExitNode,
    ServiceHost,
}

impl InboxKind {
    /// All kinds in the order of the inbox, which starts with those that expire.
    pub const ALL: [Self; 6] = [Self::Login, Self::Ssh, Self::Device, Self::Route, Self::ExitNode, Self::ServiceHost];

    /// Returns the name that JSON and the `kind` filter use.
    pub fn name(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::Ssh => "ssh",
            Self::Device => "device",
            Self::Route => "route",
            Self::ExitNode => "exit-node",
            Self::ServiceHost => "service-host",
        }
    }
}
