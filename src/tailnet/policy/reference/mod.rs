//! A slow but obviously correct reference implementation that evaluates a policy node by node. The class-based
//! implementation must produce the same results.

mod compile;
mod filter;
mod indexes;
mod random;
pub(crate) mod seeded;
mod ssh;

use super::Policy;
use super::alias::Alias;
use super::attrs::Attributes;
use super::tailnet::{Device, Tailnet};
use compile::{Entry, Grant};
use quorumscale_state::{ServiceName, UserId};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Alias {
    /// Returns whether the alias matches a node by owner or tag. Addresses and `*` never match here.
    pub(super) fn owns(&self, users: Option<&BTreeSet<UserId>>, device: &Device) -> bool {
        match self {
            Self::Tag(tag) => device.has_tag(tag),
            Self::Tagged => device.user().is_none(),
            Self::Member => device.user().is_some(),
            Self::User(_) | Self::Group(_) | Self::UsersOf(_) | Self::Role(_) => {
                device.user().is_some_and(|user| users.is_some_and(|users| users.contains(&user)))
            }
            _ => false,
        }
    }
}

/// A policy applied to each node of a tailnet separately. Nodes are identified by index.
struct Reference {
    policy: Arc<Policy>,
    tailnet: Tailnet,
    entries: Vec<Entry>,
    ssh: Vec<ssh::Entry>,
}

impl Reference {
    fn new(policy: Arc<Policy>, tailnet: Tailnet) -> Self {
        let rules = policy.rules.as_deref();
        let entries = if policy.closed { Vec::new() } else { compile::entries(rules, &policy.names, &tailnet) };
        let ssh = ssh::entries(&policy.ssh, &policy.names, &tailnet);
        Self { policy, tailnet, entries, ssh }
    }

    /// Returns whether either node may reach the other, or a service that the other hosts.
    fn see_each_other(&self, a: usize, b: usize) -> bool {
        let reaches = |from: usize, to: usize| {
            let device = &self.tailnet.devices[to];
            let allows = |entry: &Entry| {
                entry.sources.devices[from] && entry.grant.targets().iter().any(|target| target.is_at(device, to))
            };
            self.entries.iter().any(allows) || self.hosted_by(to).into_iter().any(|name| self.may_use(from, name))
        };
        reaches(a, b) || reaches(b, a)
    }

    fn hosted_by(&self, index: usize) -> Vec<&ServiceName> {
        let hosted =
            self.tailnet.services.iter().filter(|service| service.hosts.contains(&self.tailnet.devices[index].id));
        hosted.map(|service| &service.name).collect()
    }

    fn may_use(&self, index: usize, service: &ServiceName) -> bool {
        self.entries.iter().any(|entry| match &entry.grant {
            Grant::Packets { targets, .. } => {
                entry.sources.devices[index] && targets.iter().any(|target| target.services.contains_key(service))
            }
            Grant::Capabilities { .. } => false,
        })
    }

    fn filter(&self, index: usize) -> String {
        filter::packet_filter(&self.entries, &self.tailnet.devices[index], index, &self.hosted_by(index))
    }

    fn ssh(&self, index: usize) -> String {
        ssh::policy(&self.ssh, index)
    }

    fn attributes(&self, index: usize) -> Attributes {
        let device = &self.tailnet.devices[index];
        self.policy.attributes(|alias| match alias.net() {
            Some(net) => device.is_in(&net.into()),
            None => *alias == Alias::Any || alias.owns(alias.users(&self.policy.names, &self.tailnet).as_ref(), device),
        })
    }
}
