//! Reads the DNS configuration, which combines the `dns.*` settings with the name servers from `dns nameservers add`.
//!
//! Values are returned as they were written, because Terraform would report a normalized domain as a change.

use quorumscale_config::key;
use quorumscale_dns::values::normalize_suffix;
use quorumscale_settings::TailnetSettings;
use quorumscale_state::{DnsName, Nameserver, State as View};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

pub const GLOBAL: &str = key::DNS_NAMESERVERS_GLOBAL.name();
pub const SPLIT: &str = key::DNS_NAMESERVERS_SPLIT.name();
pub const USE_WITH_EXIT_NODE: &str = key::DNS_NAMESERVERS_USE_WITH_EXIT_NODE.name();
pub const SEARCH_DOMAINS: &str = key::DNS_SEARCH_DOMAINS.name();
pub const MAGIC_DNS: &str = key::DNS_MAGIC_DNS.name();
pub const OVERRIDE_LOCAL_DNS: &str = key::DNS_OVERRIDE_LOCAL_DNS.name();

/// The DNS configuration in Tailscale's format.
#[derive(Clone, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DnsConfiguration {
    /// The name servers for all domains.
    pub nameservers: Vec<DnsResolver>,
    /// The name servers of individual domains.
    #[serde(rename = "splitDNS")]
    pub split_dns: BTreeMap<String, Vec<DnsResolver>>,
    pub search_paths: Vec<String>,
    pub preferences: DnsFlags,
}

/// A name server.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct DnsResolver {
    /// An IP address with an optional port, or a DNS-over-HTTPS URL.
    pub address: String,
    /// Whether clients keep using the name server while they use an exit node.
    #[serde(default)]
    pub use_with_exit_node: bool,
}

/// The DNS features that can be turned on or off.
#[derive(Clone, Copy, Default, Deserialize, JsonSchema, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct DnsFlags {
    /// Whether clients use the global name servers instead of their own.
    #[serde(rename = "overrideLocalDNS")]
    pub override_local_dns: bool,
    /// Whether nodes can reach each other by name.
    #[serde(rename = "magicDNS")]
    pub magic_dns: bool,
}

impl DnsConfiguration {
    /// Returns the configuration that clients receive.
    pub fn of(settings: &TailnetSettings, view: &View) -> Self {
        Self::of_settings(settings, view).with(&view.dns().nameservers)
    }

    /// Returns the part of the configuration that the settings define.
    pub fn of_settings(settings: &TailnetSettings, view: &View) -> Self {
        let parsed = settings.config(view).dns.settings();
        let resolvers = |domain: Option<&str>, addresses: &Value| -> Vec<_> {
            let resolver = |address: String| DnsResolver {
                use_with_exit_node: parsed.is_used_with_exit_node(view, domain, &address),
                address,
            };
            strings(addresses).into_iter().map(resolver).collect()
        };
        let split = settings.get(view, key::DNS_NAMESERVERS_SPLIT);
        let split = split.as_object().into_iter().flatten();
        Self {
            nameservers: resolvers(None, &settings.get(view, key::DNS_NAMESERVERS_GLOBAL).into()),
            split_dns: split
                .map(|(domain, list)| (domain.clone(), resolvers(Some(&normalize_suffix(domain)), list)))
                .collect(),
            search_paths: settings.get(view, key::DNS_SEARCH_DOMAINS),
            preferences: DnsFlags {
                // The parsed value is false while there are no global name servers.
                override_local_dns: settings
                    .find(view, key::DNS_OVERRIDE_LOCAL_DNS)
                    .unwrap_or(parsed.override_local_dns),
                magic_dns: parsed.magic_dns,
            },
        }
    }

    /// Adds name servers from `dns nameservers add`.
    pub fn with(mut self, added: &[Nameserver]) -> Self {
        let mut spellings: BTreeMap<_, _> =
            self.split_dns.keys().map(|key| (normalize_suffix(key), key.clone())).collect();
        for Nameserver { domain, address, use_with_exit_node } in added {
            self.preferences.override_local_dns |= domain.is_none();
            let list = match domain.as_ref().map(DnsName::to_string) {
                None => &mut self.nameservers,
                Some(domain) => {
                    let spelling = spellings.entry(domain.clone()).or_insert(domain);
                    self.split_dns.entry(spelling.clone()).or_default()
                }
            };
            if list.iter().all(|known| known.address != *address) {
                list.push(DnsResolver { address: address.clone(), use_with_exit_node: *use_with_exit_node });
            }
        }
        self
    }

    /// Returns each name server with its normalized domain, which is `None` for a global one.
    pub fn resolvers(&self) -> impl Iterator<Item = (Option<String>, &DnsResolver)> {
        let split = self.split_dns.iter();
        let split =
            split.flat_map(|(domain, list)| list.iter().map(|resolver| (Some(normalize_suffix(domain)), resolver)));
        self.nameservers.iter().map(|resolver| (None, resolver)).chain(split)
    }
}

/// Returns the items of a list. A configuration file can also separate them with spaces.
pub fn strings(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
        other => other.as_str().unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
    }
}
