//! The description of a service that clients receive (docs/contributing/protocol.md, "Services").

use serde::Serialize;
use std::net::IpAddr;

/// `tailcfg.ServiceDetails`, the value of a `services/` attribute. For serialization only.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct ServiceDetails<'a> {
    /// The name, including `svc:`.
    pub name: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub display_name: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addrs: Vec<IpAddr>,
    /// Ports or port ranges, such as `tcp:443`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
}
