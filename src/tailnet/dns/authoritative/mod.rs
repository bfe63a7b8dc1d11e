//! The authoritative name server of the tailnet's domain, which CAs query for ACME challenges.
//!
//! Each replica answers from its own copy of the state, so one replica is enough. The zone has SOA, NS and CAA records,
//! the TXT records of the challenges, and the records that administrators made public.
//! A node's name is public only if the node uses Funnel, and then resolves to the ingresses.
//!
//! # Protection
//!
//! - The server is authoritative only for each tailnet's `dns.base_domain`, and never performs recursive lookups.
//!   Each source network is limited to 600 UDP responses per minute. Above that limit, every second query gets a truncated response that is
//!   no larger than the query, so the port cannot be used for amplification attacks.
//! - A node with access can publish ACME challenges only for its own name: up to 8 at a time, each for an hour.
//! - A node cannot get a certificate for the name of a DNS record, or for a name that other software trusts, such as
//!   `wpad`.
//! - A hosted tailnet's zone has no records that validate a certificate for one of the server's own names.
//! - The zone is not signed, so an attacker between a CA and the replicas could get a certificate for a node's name.
//!   Let's Encrypt validates from several networks, and the default CAA record allows no other CA.

mod answer;
mod serve;
#[cfg(test)]
pub(crate) mod testing;
mod zone;

pub use serve::{NameServer, serve_tcp, serve_udp};

use quorumscale_state::{DnsName, Node, State};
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
    /// The server's own names. They depend on the other replicas, so they are added while the name server runs.
    pub server_names: Vec<DnsName>,
}

/// Returns a host that a certificate could cover if a CA validates it with the record `name`, which is in lower case.
/// That includes a wildcard certificate for a parent domain.
pub fn validated_host<'a>(name: &str, hosts: &'a [DnsName]) -> Option<&'a DnsName> {
    // The labels of dns-01 and dns-persist-01. With dns-account-01, another label precedes the first.
    let (_, domain) = name.rsplit_once("_acme-challenge.").or_else(|| name.rsplit_once("_validation-persist."))?;
    hosts.iter().find(|host| host.within(domain).is_some())
}
