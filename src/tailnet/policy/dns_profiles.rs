//! Chooses each node's entry of the policy's `dns` section.

use super::PolicyView;
use super::alias::Alias;
use quorumscale_dns::overrides::Overrides;
use quorumscale_state::NodeId;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct DnsProfiles {
    pub profiles: Vec<DnsProfile>,
    /// Each target and the position of its profile, in order of precedence.
    pub targets: Vec<(Alias, usize)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct DnsProfile {
    pub name: String,
    pub overrides: Overrides,
}

impl PolicyView {
    pub fn has_dns_profiles(&self) -> bool {
        !self.policy.options.dns.targets.is_empty()
    }

    /// Returns the global and split name servers of all profiles.
    pub fn profile_name_servers(&self) -> impl Iterator<Item = &str> {
        self.policy.options.dns.profiles.iter().flat_map(|DnsProfile { overrides, .. }| {
            let split = overrides.split.iter().flatten().flat_map(|(_, servers)| servers);
            overrides.nameservers.iter().flatten().chain(split).map(String::as_str)
        })
    }

    pub fn dns_profile(&self, node: NodeId) -> Option<&DnsProfile> {
        let DnsProfiles { profiles, targets } = &self.policy.options.dns;
        let bits = &self.classes.class(self.class_of(node).filter(|_| self.has_dns_profiles())?).traits.bits;
        targets.iter().find(|(alias, _)| self.is_target(alias, bits)).map(|(_, position)| &profiles[*position])
    }
}
