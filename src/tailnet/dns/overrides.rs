//! Name servers and search domains that apply to only some nodes.

use crate::{DnsConfig, DnsSettings, ResolverProfiles};
use quorumscale_state::{Node, State};

/// The settings of a DNS profile. `None` keeps the tailnet's value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// An empty list leaves the node with its own resolver.
    pub nameservers: Option<Vec<String>>,
    pub override_local_dns: Option<bool>,
    pub split: Option<Vec<(String, Vec<String>)>>,
    pub search_domains: Option<Vec<String>>,
    /// Whether the node keeps the profile's name servers while it uses an exit node.
    pub use_with_exit_node: bool,
}

impl Overrides {
    /// Like [`config()`](crate::config()), with these settings in place of the tailnet's.
    pub fn config(&self, tailnet: &DnsSettings, state: &State, node: &Node, profiles: &ResolverProfiles) -> DnsConfig {
        let mut own = tailnet.clone();
        own.nameservers = self.nameservers.clone().unwrap_or(own.nameservers);
        own.split = self.split.clone().unwrap_or(own.split);
        own.search_domains = self.search_domains.clone().unwrap_or(own.search_domains);
        // Without global name servers, there is no choice to inherit, and most systems would ignore a fallback.
        own.override_local_dns |= tailnet.nameservers.is_empty();
        if self.use_with_exit_node {
            let split = self.split.iter().flatten().flat_map(|(_, servers)| servers);
            own.used_with_exit_node.extend(self.nameservers.iter().flatten().chain(split).cloned());
        }
        let mut config = crate::config(&own, state, node, profiles);
        match self.override_local_dns {
            Some(true) => config.resolvers.append(&mut config.fallback_resolvers),
            Some(false) => config.fallback_resolvers.append(&mut config.resolvers),
            None => {}
        }
        config
    }
}
