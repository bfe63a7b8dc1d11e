//! Node attributes.

use super::alias::Alias;
use super::{Policy, PolicyError};
use ipnet::Ipv4Net;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// Attributes of one node, with their values; most have none.
pub type Attributes = BTreeMap<String, Vec<Value>>;

/// No IPv4 address: for networks whose own addresses are those of the tailnet.
pub(super) const DISABLE_IPV4: &str = "disable-ipv4";

/// On exit nodes: clients suggest them.
pub(super) const SUGGEST_EXIT_NODE: &str = "suggest-exit-node";

/// What clients read of their peers, too: whether names below the peer's own are its, and how to greet it.
pub(super) const SHOWN_TO_PEERS: [&str; 2] =
    ["dns-subdomain-resolve", "https://tailscale.com/cap/disable-hybrid-handshakes"];

/// Addresses that no node gets: Tailscale's own services, and ChromeOS's.
const RESERVED: [Ipv4Net; 2] =
    [Ipv4Net::new_assert(Ipv4Addr::new(100, 100, 100, 0), 24), Ipv4Net::new_assert(Ipv4Addr::new(100, 115, 92, 0), 23)];

impl Policy {
    /// Refuses pools with reserved addresses. It is no part of reading a policy: one that has such a pool and is
    /// in force already has to stay readable.
    pub(super) fn check_pools(&self) -> Result<(), PolicyError> {
        for pool in self.attrs.iter().flat_map(|entry| &entry.pools) {
            if let Some(reserved) = RESERVED.iter().find(|reserved| reserved.contains(pool) || pool.contains(*reserved))
            {
                return Err(PolicyError::new(format!(
                    "nodeAttrs ipPool must not overlap reserved Tailscale ranges: \"{pool}\" overlaps \"{reserved}\"; \
                     name smaller pools beside it"
                )));
            }
        }
        Ok(())
    }

    /// Whether the policy says which exit nodes clients suggest. Else they suggest all that they may use.
    pub(super) fn picks_suggested(&self) -> bool {
        self.attrs.iter().flat_map(|entry| &entry.attributes).any(|name| name == SUGGEST_EXIT_NODE)
    }

    /// Whether any device may get an attribute.
    pub(super) fn gives_attributes(&self) -> bool {
        !self.attrs.is_empty() || self.randomize_client_port || self.disable_ipv4
    }

    /// Whether any device may get an attribute that shows in what others are told of it.
    pub(super) fn gives_traits(&self) -> bool {
        let mut given = self.attrs.iter().flat_map(|entry| &entry.attributes);
        self.disable_ipv4 || given.any(|name| name == DISABLE_IPV4 || SHOWN_TO_PEERS.contains(&name.as_str()))
    }

    /// Whether it says for any node where its IPv4 address comes from.
    pub(super) fn has_ip_pools(&self) -> bool {
        self.attrs.iter().any(|entry| !entry.pools.is_empty())
    }

    /// Returns the pools for a new node's IPv4 address, in order; empty: anywhere. `is_target` tests a name against the node.
    pub(super) fn ip_pools(&self, is_target: impl Fn(&Alias) -> bool + Copy) -> Vec<Ipv4Net> {
        let entries = self.attrs.iter().filter(|entry| !entry.pools.is_empty());
        entries.filter(|entry| entry.targets.iter().any(is_target)).flat_map(|entry| entry.pools.clone()).collect()
    }

    /// Returns the attributes of a device. `is_target` tests a name against the device.
    pub(super) fn attributes(&self, is_target: impl Fn(&Alias) -> bool + Copy) -> Attributes {
        let mut attributes = Attributes::new();
        for entry in &self.attrs {
            if entry.targets.iter().any(is_target) {
                for name in &entry.attributes {
                    attributes.entry(name.clone()).or_default();
                }
                for (name, values) in &entry.app {
                    attributes.entry(name.clone()).or_default().extend(values.iter().cloned());
                }
            }
        }
        let mut add = |name: &str| {
            attributes.entry(name.to_owned()).or_default();
        };
        if self.randomize_client_port {
            add("randomize-client-port");
        }
        if self.disable_ipv4 {
            add(DISABLE_IPV4);
        }
        if attributes.contains_key("funnel") {
            let ports = "https://tailscale.com/cap/funnel-ports?ports=443,8443,10000";
            attributes.entry(ports.into()).or_default();
        }
        attributes
    }
}
