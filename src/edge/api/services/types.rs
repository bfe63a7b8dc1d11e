//! The JSON objects of services in `/api/v1`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Services, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ServiceList {
    pub services: Vec<Service>,
    /// The first 100 names that nodes advertise, but that no service has.
    pub undefined: Vec<UndefinedService>,
}

/// A name that nodes advertise, but that no service has.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct UndefinedService {
    pub name: String,
    /// The names of the first five nodes that advertise it.
    pub nodes: Vec<String>,
}

/// A name with its own addresses, served by one or more tagged nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Service {
    /// The addresses, IPv4 first.
    pub addresses: Vec<String>,
    /// Data that other tools store through `/api/v2`.
    pub annotations: BTreeMap<String, String>,
    pub comment: String,
    pub created_at: String,
    pub display_name: String,
    /// The MagicDNS name. Empty if the tailnet has no base domain.
    pub dns_name: String,
    /// The nodes that advertise the service, or that have been approved or rejected for it.
    pub hosts: Vec<ServiceHost>,
    /// The name, including `svc:`.
    pub name: String,
    /// The ports that a host must serve.
    pub ports: Vec<String>,
    pub setup: ServiceSetup,
    pub tags: Vec<String>,
    /// Not empty if the policy's rules for the service's name belong to another service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Examples that put a service to use.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceSetup {
    /// An entry for the policy's `grants` that lets all users reach the service.
    pub grant: String,
    /// The commands that make a node a host.
    pub serve_commands: Vec<String>,
}

/// A node that advertises a service, or that has been approved or rejected for it.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceHost {
    pub approval: HostApproval,
    /// The number of online nodes that are sent to this host. In the list of a large tailnet, this is `null`.
    pub clients: Option<usize>,
    pub name: String,
    /// The action that resolves `reason`.
    pub next_step: String,
    pub node_id: String,
    /// The ports that the node serves.
    pub ports: Vec<String>,
    /// Why the host gets no clients. Empty if it is healthy and has clients.
    pub reason: String,
    pub state: HostState,
}

/// Whether a host was approved, and by whom.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostApproval {
    None,
    Auto,
    Manual,
    Rejected,
}

/// Whether a host can receive clients and, if not, the first reason in this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostState {
    NeedsApproval,
    Rejected,
    NoAccess,
    NotAdvertised,
    Draining,
    MissingPorts,
    Offline,
    Unresponsive,
    Serving,
}
