//! The DNS configuration that clients receive, and the name server for the tailnet's domain.
//!
//! [`config()`] builds a client's configuration (docs/contributing/protocol.md, "DNS configuration") from
//! [`DnsSettings`]. [`watch_extra_records`] follows the file of extra records, and `managed` adds the records and name
//! servers that are stored in the cluster. [`values`] parses admins' input.
//!
//! For certificates, [`authoritative`] is the name server that certificate authorities query, [`delegation`] checks
//! that the domain is delegated to it, and [`update`] sends dynamic updates to an external name server instead.
//! [`provider`] changes records at a DNS provider, and [`propagation`] checks that its name servers have them.

#![forbid(unsafe_code)]

pub mod authoritative;
mod config;
pub mod delegation;
mod doh;
mod extra_records;
mod lookup;
mod managed;
mod nameserver;
pub mod overrides;
pub mod propagation;
pub mod provider;
pub mod public_name;
mod readers;
mod reverse;
pub mod server_name;
mod unasked_records;
pub mod update;
pub mod values;
mod zones;

pub use config::{DnsConfig, Resolver, config};
pub use doh::is_next_dns_profile;
pub use extra_records::{
    ExtraRecord, ExtraRecordNames, ReadError, RecordError, RecordsFile, parse_extra_records, watch_extra_records,
};
pub use managed::exit_node_entry;
pub use nameserver::ResolverProfiles;
pub use quorumscale_state::DnsProfile;
pub use readers::Expected;

use std::path::PathBuf;

/// The `dns:` section of the configuration, with the extra records read from their file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DnsSettings {
    pub magic_dns: bool,
    /// The configured domain, used only for warnings. Clients get the domain that the cluster was set up with.
    pub base_domain: String,
    pub override_local_dns: bool,
    /// IP addresses with optional ports, or DoH URLs, as accepted by [`values::name_server`].
    pub nameservers: Vec<String>,
    /// Split DNS domains and their name servers, in file order.
    pub split: Vec<(String, Vec<String>)>,
    /// The name servers that clients keep using while connected to an exit node.
    pub used_with_exit_node: Vec<String>,
    /// Additional search domains. The base domain always precedes them.
    pub search_domains: Vec<String>,
    pub extra_records: Vec<ExtraRecord>,
    /// How nodes get certificates for their names.
    pub certificates: Certificates,
}

/// Where the responses to ACME DNS challenges are published.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Certificates {
    /// Certificates are disabled.
    #[default]
    Nowhere,
    /// On the replicas' own name servers.
    NameServer,
    /// On an external name server, through dynamic updates.
    Update(update::UpdateServer),
    /// On external name servers, by running the given program.
    Command(PathBuf, propagation::Propagation),
    /// At the provider in `dns.challenge.provider`.
    Provider,
}

impl DnsSettings {
    /// Returns true if the configuration varies by node, because a DNS service takes per-node profiles or metadata.
    pub fn differs_by_node(&self) -> bool {
        let split = self.split.iter().flat_map(|(_, servers)| servers);
        self.nameservers.iter().chain(split).any(|server| nameserver::differs_by_node(server))
    }
}
