//! The JSON objects and parameter values of the node search.

use crate::rest::problem::ApiError;
use crate::rest::request::invalid_param;
use crate::types::Node;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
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
    pub os: String,
    /// The distribution and its version on Linux, and the version of the operating system elsewhere.
    pub os_version: String,
    /// The advertised routes that are neither approved nor rejected.
    pub pending_routes: Vec<String>,
    /// Whether an admin rejected the node, which then still awaits approval.
    pub rejected: bool,
    /// Whether the node runs the Tailscale SSH server.
    pub ssh: bool,
    /// Whether the client is older than the setting `devices.latest_version`.
    pub update_available: bool,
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

/// A response that contains one node with its details.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineDetails {
    pub machine: Machine,
}

/// Declares the values of an optional query parameter.
macro_rules! choices {
    ($($(#[$doc:meta])* $name:ident $parameter:literal { $($variant:ident $text:literal,)* })*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum $name {
            $($variant,)*
        }

        impl $name {
            /// The values as the API spells them.
            pub const NAMES: &'static [&'static str] = &[$($text,)*];
            pub(super) const ALL: &'static [Self] = &[$(Self::$variant,)*];

            pub(super) fn parse(text: &str) -> Result<Option<Self>, ApiError> {
                match Self::NAMES.iter().position(|name| *name == text) {
                    Some(index) => Ok(Some(Self::ALL[index])),
                    None if text.is_empty() => Ok(None),
                    None => Err(invalid_param($parameter, &format!("one of {}", Self::NAMES.join(", ")), text)),
                }
            }

            pub(super) fn schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({"type": "string", "enum": ["", $($text),*]})
            }
        }
    )*};
}

choices! {
    /// A value of the `status` filter. A node can have several.
    MachineStatus "status" {
        Online "online",
        Offline "offline",
        Expired "expired",
        Expiring "expiring",
        NeedsApproval "needs-approval",
        PendingRoutes "pending-routes",
    }
    /// A value of the `property` filter.
    MachineProperty "property" {
        ExitNode "exit-node",
        Subnets "subnets",
        Ssh "ssh",
        Ephemeral "ephemeral",
        UpdateAvailable "update-available",
        ExpiryDisabled "expiry-disabled",
        Wireguard "wireguard",
    }
    /// A sort order.
    MachineSort "sort" {
        Name "name",
        Id "id",
        Owner "owner",
        Address "address",
        Os "os",
        Version "version",
        LastSeen "last-seen",
        Expiry "expiry",
    }
}
