//! Node attributes.

use super::Policy;
use super::alias::Alias;
use super::funnel;
use ipnet::Ipv4Net;
use quorumscale_state::FUNNEL_PORTS;
use serde_json::Value;
use std::collections::BTreeMap;

/// A node's attributes and their values. Most attributes have no values.
pub type Attributes = BTreeMap<String, Vec<Value>>;

/// Removes the node's IPv4 address, for local networks that overlap the tailnet's range.
pub(super) const DISABLE_IPV4: &str = "disable-ipv4";

/// Marks an exit node that clients may suggest.
pub(super) const SUGGEST_EXIT_NODE: &str = "suggest-exit-node";

/// Makes a client use the classic WireGuard handshake with a peer whose entry has this attribute.
pub const DISABLE_HYBRID: &str = "https://tailscale.com/cap/disable-hybrid-handshakes";

/// The attributes that clients also read from their peers: whether subdomains of the peer's name resolve to the peer,
/// and which handshake to use.
pub(super) const PEER_ATTRIBUTES: [&str; 2] = ["dns-subdomain-resolve", DISABLE_HYBRID];

impl Policy {
    /// Returns whether the policy selects the exit nodes to suggest. If not, clients may suggest any that they can use.
    pub(super) fn selects_suggested_exit_nodes(&self) -> bool {
        self.attrs.iter().flat_map(|entry| &entry.attributes).any(|name| name == SUGGEST_EXIT_NODE)
    }

    /// Returns whether the policy can assign an attribute or a DNS profile to any node.
    pub(super) fn assigns_attributes(&self) -> bool {
        !self.attrs.is_empty()
            || !self.options.dns.targets.is_empty()
            || self.randomize_client_port
            || self.disable_ipv4
    }

    /// Returns whether the policy can assign an attribute that affects how a node appears to its peers.
    pub(super) fn assigns_peer_attributes(&self) -> bool {
        let mut assigned = self.attrs.iter().flat_map(|entry| &entry.attributes);
        self.disable_ipv4 || assigned.any(|name| name == DISABLE_IPV4 || PEER_ATTRIBUTES.contains(&name.as_str()))
    }

    /// Returns whether any entry of `nodeAttrs` has an `ipPool`.
    pub(super) fn has_ip_pools(&self) -> bool {
        self.attrs.iter().any(|entry| !entry.pools.is_empty())
    }

    /// Returns the pools for a new node's IPv4 address in order of preference, or an empty list if there is no
    /// restriction. `is_target` tests an alias against the node.
    pub(super) fn ip_pools(&self, is_target: impl Fn(&Alias) -> bool + Copy) -> Vec<Ipv4Net> {
        let entries = self.attrs.iter().filter(|entry| !entry.pools.is_empty());
        entries.filter(|entry| entry.targets.iter().any(is_target)).flat_map(|entry| entry.pools.clone()).collect()
    }

    /// Returns a node's attributes. `is_target` tests an alias against the node.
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
        if attributes.contains_key(funnel::FUNNEL) && !attributes.keys().any(|name| name.starts_with(funnel::PORTS)) {
            attributes.insert(funnel::ports_attribute(&FUNNEL_PORTS), Vec::new());
        }
        attributes
    }
}
