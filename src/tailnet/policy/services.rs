//! Tailscale Services: the rules that apply to each service, and the nodes that use and host it.
//!
//! A service is matched against the same selectors as a node, so its tags and addresses work as destinations. Its hosts
//! don't get these selectors, because a rule for a service must not open the hosts' own addresses. Their class only
//! records which source sets they serve ([`Hosting`]), which makes them peers of those sources.
//!
//! # Grants
//!
//! No autogroup matches a service. A service cannot be a source, an SSH destination, a target in `nodeAttrs` or a
//! member of an ipset, and a grant with `via` doesn't apply to services. Postures work as they do for any other
//! destination.
//!
//! Access to a service is separate from access to its hosts. A rule for `tag:web-host` doesn't give access to
//! `svc:web`, unless the service has that tag too.
//!
//! A node that can use a service is a peer of all its approved hosts, including those that are draining or on standby.
//! A node without network access to a service receives neither its name nor its addresses.
//!
//! A grant with `app` gives its sources capabilities at the service's addresses. The sources also need network access,
//! from `ip` in the same grant or from another rule. In Tailscale 1.102, `tailscale serve` forwards only the
//! capabilities that a source has at the host's own address. To receive them in its HTTP header, add a grant for the
//! hosts' tag that has `app` but no `ip`.
//!
//! Each key of `services` in `autoApprovers` is a service's name or a tag of services. Its value lists the tags of the
//! nodes that are approved when they advertise such a service, or `autogroup:tagged` for all tagged nodes. Users and
//! groups have no effect, because only tagged nodes can host a service.
//!
//! In `tests`, write a service as `svc:NAME:PORT`. A tag in a test stands only for the nodes that have it. A service
//! that doesn't exist yet has no tags, so grant it by name if a test expects access to it.

use super::bit_set::BitSet;
use super::program::{CompiledRule, Destination, DestinationMatch, Hosting, Program, RuleEffect};
use super::tailnet::PolicyService;
use super::view::PolicyView;
use foldhash::HashMap;
use imbl::{OrdMap, OrdSet};
use quorumscale_state::{NodeId, ServiceName};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

impl PolicyView {
    /// Returns the services that a node may use, sorted by name. Nodes with the same grants share the list, which is
    /// replaced only if the policy changes or a service's name, tags or addresses do.
    pub fn usable_services(&self, viewer: NodeId) -> Arc<[ServiceName]> {
        let services = &self.classes.services;
        if services.by_name.is_empty() {
            return Arc::default();
        }
        self.classes.traits_of(viewer).map(|traits| services.usable_from(&traits.from)).unwrap_or_default()
    }

    /// Returns whether a rule allows the node to send packets to the service.
    pub fn may_use_service(&self, viewer: NodeId, service: &ServiceName) -> bool {
        let both = self.classes.services.get(service).zip(self.classes.traits_of(viewer));
        both.is_some_and(|(service, traits)| service.users.intersects(&traits.from))
    }

    /// Returns the nodes that may use a service, grouped by class. The cost does not depend on the number of other
    /// nodes.
    pub fn service_users(&self, service: &ServiceName) -> Vec<NodeId> {
        let Some(service) = self.classes.services.get(service) else { return Vec::new() };
        self.classes.nodes_of(&self.classes.classes_in(&service.users)).collect()
    }
}

/// All services under one policy. Cloning is cheap.
#[derive(Clone, Debug, Default)]
pub(super) struct Services {
    by_name: OrdMap<ServiceName, Arc<CompiledService>>,
    by_host: OrdMap<NodeId, OrdSet<ServiceName>>,
    /// Shared by versions that differ only in their hosts.
    usable: Arc<UsableCache>,
}

/// A service and the rules that apply to it.
#[derive(Debug)]
pub(super) struct CompiledService {
    pub service: PolicyService,
    /// The selectors that match the service.
    pub bits: BitSet,
    /// The destinations that include the service, as indexes into [`Program::rules`] and into the rule's targets.
    targets: Vec<(usize, usize)>,
    /// The source sets that may send packets to the service.
    pub users: BitSet,
    hosting: Hosting,
}

/// Caches the results of [`Services::usable_from`].
#[derive(Debug, Default)]
struct UsableCache {
    /// The source sets that may use at least one service.
    sources: OnceLock<BitSet>,
    /// The services for each combination of those source sets.
    lists: Mutex<HashMap<BitSet, Arc<[ServiceName]>>>,
}

/// The effects of the differences between two versions of the services under the same policy.
#[derive(Debug, Default)]
pub(super) struct ServicesDiff {
    /// The current and former hosts whose rules for services may differ.
    pub hosts: BTreeSet<NodeId>,
    /// The old and the new [`CompiledService::users`] of each service for which they differ.
    pub users: Vec<[BitSet; 2]>,
}

impl Services {
    /// Matches the services against a program's rules.
    pub fn of(program: &Program, services: impl Iterator<Item = PolicyService>) -> Self {
        let mut all = Self::default();
        services.for_each(|service| _ = all.set(program, service.name.clone(), Some(service)));
        all
    }

    /// Adds, replaces or removes a service. Returns the current and former hosts whose rules may have changed.
    pub fn set(&mut self, program: &Program, name: ServiceName, service: Option<PolicyService>) -> BTreeSet<NodeId> {
        let new = service.map(|service| Arc::new(CompiledService::new(program, service)));
        let old = match &new {
            Some(new) => self.by_name.insert(name.clone(), new.clone()),
            None => self.by_name.remove(&name),
        };
        let (old, new) = (old.as_deref(), new.as_deref());
        if !have_same_definition(old, new) {
            self.usable = Arc::default();
        }
        let affected = affected_hosts(old, new);
        for host in &affected {
            let mut hosted = self.by_host.remove(host).unwrap_or_default();
            if new.is_some_and(|new| new.service.hosts.contains(host)) {
                hosted.insert(name.clone());
            } else {
                hosted.remove(&name);
            }
            self.by_host.extend((!hosted.is_empty()).then_some((*host, hosted)));
        }
        affected
    }

    pub fn get(&self, name: &ServiceName) -> Option<&CompiledService> {
        self.by_name.get(name).map(AsRef::as_ref)
    }

    /// Returns all services, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = &CompiledService> {
        self.by_name.values().map(AsRef::as_ref)
    }

    pub fn is_host(&self, node: NodeId) -> bool {
        self.by_host.contains_key(&node)
    }

    /// Returns the services that a node hosts, sorted by name.
    pub fn hosted_by(&self, node: NodeId) -> impl Iterator<Item = &CompiledService> {
        self.by_host.get(&node).into_iter().flatten().filter_map(|name| self.get(name))
    }

    /// Returns the source sets that a node serves through the services that it hosts.
    pub fn hosting(&self, node: NodeId) -> Hosting {
        let mut all = Hosting::default();
        for CompiledService { hosting, .. } in self.hosted_by(node) {
            all.users.add(&hosting.users);
            all.filtered.add(&hosting.filtered);
        }
        all
    }

    /// Compares these services with a version that has the same program.
    pub fn diff(&self, other: &Self) -> ServicesDiff {
        let mut diff = ServicesDiff::default();
        if self.by_name.ptr_eq(&other.by_name) {
            return diff;
        }
        let added = other.by_name.keys().filter(|name| !self.by_name.contains_key(*name));
        for name in self.by_name.keys().chain(added) {
            let (old, new) = (self.get(name), other.get(name));
            if old.map(std::ptr::from_ref) == new.map(std::ptr::from_ref) {
                continue;
            }
            diff.hosts.extend(affected_hosts(old, new));
            let users = [old, new].map(|service| service.map(|service| service.users.clone()).unwrap_or_default());
            if users[0] != users[1] {
                diff.users.push(users);
            }
        }
        diff
    }

    /// Returns the services that at least one of these source sets may use.
    fn usable_from(&self, sources: &BitSet) -> Arc<[ServiceName]> {
        let relevant = self.usable.sources.get_or_init(|| {
            let mut all = BitSet::default();
            self.iter().for_each(|service| all.add(&service.users));
            all
        });
        // Without the unrelated source sets, classes that differ only in their user share a list.
        let key: BitSet = sources.iter().filter(|source| relevant.has(*source)).collect();
        let list = |key: &BitSet| {
            let usable = self.iter().filter(|compiled| compiled.users.intersects(key));
            usable.map(|compiled| compiled.service.name.clone()).collect()
        };
        let mut lists = self.usable.lists.lock().unwrap_or_else(PoisonError::into_inner);
        lists.entry(key).or_insert_with_key(list).clone()
    }
}

impl CompiledService {
    fn new(program: &Program, service: PolicyService) -> Self {
        let bits = program.selectors.of_service(&service);
        let (mut targets, mut users, mut hosting) = (Vec::new(), BitSet::default(), Hosting::default());
        for number in program.rules_for(&bits) {
            let rule = &program.rules[number];
            let Some(source) = rule.source().filter(|_| !rule.is_companion()) else { continue };
            // Capabilities are useless without a connection, so they don't reveal the service to their sources.
            let has_packets = matches!(rule.effect, RuleEffect::Packets(_));
            let includes_service = |target: &Destination| !target.nodes_only && target.is_at(&bits);
            for (position, target) in rule.targets.iter().enumerate().filter(|(_, target)| includes_service(target)) {
                targets.push((number, position));
                if has_packets {
                    users.set(source);
                }
                if needs_host_rule(rule, target) {
                    hosting.filtered.set(source);
                    if has_packets {
                        hosting.users.set(source);
                    }
                }
            }
        }
        targets.shrink_to_fit();
        Self { service, bits, targets, users, hosting }
    }

    /// Returns the destinations that include the service, each with its rule and the rule's number.
    pub fn targets<'p>(
        &self,
        program: &'p Program,
    ) -> impl Iterator<Item = (usize, &'p CompiledRule, &'p Destination)> {
        self.targets.iter().map(move |&(number, position)| {
            let rule = &program.rules[number];
            (number, rule, &rule.targets[position])
        })
    }
}

/// Returns whether the hosts of a service need a separate rule for a destination that includes the service. Packets to
/// `*` are already in every node's filter.
pub(super) fn needs_host_rule(rule: &CompiledRule, target: &Destination) -> bool {
    target.to != DestinationMatch::Everything || matches!(rule.effect, RuleEffect::Capabilities(_))
}

/// Returns whether two versions of a service both exist and differ at most in their hosts.
fn have_same_definition(old: Option<&CompiledService>, new: Option<&CompiledService>) -> bool {
    old.zip(new).is_some_and(|(old, new)| {
        let (old, new) = (&old.service, &new.service);
        (&old.aliases, &old.tags, &old.ips) == (&new.aliases, &new.tags, &new.ips)
    })
}

/// Returns the hosts whose rules may differ between two versions of a service.
fn affected_hosts(old: Option<&CompiledService>, new: Option<&CompiledService>) -> BTreeSet<NodeId> {
    let none = BTreeSet::new();
    let [before, after] = [old, new].map(|compiled| compiled.map_or(&none, |compiled| &compiled.service.hosts));
    if have_same_definition(old, new) { before ^ after } else { before | after }
}
