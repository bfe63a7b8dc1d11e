//! The authoritative name server of the tailnet's domain, which CAs query for ACME challenges.
//!
//! Each replica answers from its own copy of the state, so one replica is enough. The zone has SOA, NS and CAA records,
//! the TXT records of the challenges, and the records that administrators made public.
//! A node's name is public only if the node uses Funnel, and then resolves to the ingresses.

mod answer;
mod serve;
#[cfg(test)]
pub(crate) mod testing;
mod zone;

pub use serve::{NameServer, serve_tcp, serve_udp};

use quorumscale_state::{Node, State};
use std::net::IpAddr;

/// Returns the ingress addresses for a node's name, or `None` if the name is not public.
pub type FunnelLookup = dyn Fn(&State, &Node) -> Option<Vec<IpAddr>> + Send + Sync;

/// The configurable parts of the zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneSettings {
    /// The names in the NS records, here and in the parent zone. There is at least one, and none is in the zone itself.
    pub name_servers: Vec<String>,
    /// The CAs in the CAA records. If the list is empty, every CA may issue certificates.
    pub certificate_authorities: Vec<String>,
}
