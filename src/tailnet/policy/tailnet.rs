//! The input to a policy: users, nodes and services, reduced to the properties that a policy can test.

use super::Policy;
use super::alias::autogroups_of;
use super::ipset::AddressSet;
use super::posture::{MachineAttributes, Posture};
use super::ranges::Range;
use super::routes::Routes;
use super::users::Bindings;
use quorumscale_state::{
    Node, NodeId, Owner, Service, ServiceName, State, Tag, User, UserGroups, UserId, policy_names,
};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// Users, nodes and services, as a policy sees them.
#[derive(Clone, Debug, Default)]
pub(super) struct Tailnet {
    pub users: Vec<PolicyUser>,
    pub devices: Vec<Device>,
    pub services: Vec<PolicyService>,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PolicyUser {
    pub id: UserId,
    pub name: String,
    pub email: String,
    pub provider_id: String,
    /// The user's roles, as spelled in autogroups. Empty for an ordinary member.
    pub roles: Vec<String>,
    /// The groups at the identity provider.
    pub groups: UserGroups,
    pub bindings: Bindings,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Device {
    pub id: NodeId,
    pub owner: Owner,
    pub ips: Vec<IpAddr>,
    /// The advertised and approved subnet routes. Exit routes are excluded.
    pub routes: Routes,
    /// Whether the node is an approved exit node.
    pub exit: bool,
    /// Whether the node is an app connector. Rules for the internet treat it like an exit node.
    pub connector: bool,
    /// Whether the node is tagged, and has expired or is locked out. This only affects the choice of recorders.
    pub expired: bool,
    /// The reported attributes, and the custom attributes that postures test. Empty unless the policy uses postures.
    pub posture_attrs: MachineAttributes,
}

/// A service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PolicyService {
    pub name: ServiceName,
    /// The names that mean this service in the policy. They differ from its own after a rename, or if it is a namesake.
    pub aliases: Vec<ServiceName>,
    pub tags: BTreeSet<Tag>,
    pub ips: Vec<IpAddr>,
    /// The approved hosts, including those that are draining or offline.
    pub hosts: BTreeSet<NodeId>,
}

/// Returns true if the policy applies to a node. Other nodes match no rule, even if all traffic is allowed.
pub(super) fn is_subject(state: &State, node: &Node) -> bool {
    state.is_authorized(node) && !node.ingress
}

impl Tailnet {
    /// Extracts the users, authorized nodes and services from a state.
    pub fn of(state: &State, policy: &Policy) -> Self {
        Self::with_devices(state, &|node| Device::of(state, node, policy))
    }

    /// Builds the tailnet for the second state and policy, reusing `self`, which was built for the first. The two states may
    /// differ only in their name bindings.
    pub fn under(&self, [old_state, state]: [&State; 2], [old, new]: [&Policy; 2]) -> Self {
        let is_reusable = old.reads_same_attributes(new);
        if is_reusable && std::ptr::eq(old_state, state) {
            let mut tailnet = self.clone();
            for node in state.app_connectors() {
                if let Ok(at) = tailnet.devices.binary_search_by_key(&node.id, |device| device.id) {
                    tailnet.devices[at].connector = new.is_connector(node);
                }
            }
            return tailnet;
        }
        Self::with_devices(state, &|node| match self.devices.binary_search_by_key(&node.id, |device| device.id) {
            Ok(at) if is_reusable => Device { connector: new.is_connector(node), ..self.devices[at].clone() },
            _ => Device::of(state, node, new),
        })
    }

    /// Like [`Tailnet::of`], without posture attributes, because each of a policy's tests specifies its own.
    pub fn for_tests(state: &State, policy: &Policy) -> Self {
        Self::with_devices(state, &|node| Device::without_attributes(state, node, policy))
    }

    pub fn with_devices(state: &State, device: &dyn Fn(&Node) -> Device) -> Self {
        Self {
            users: state.users().map(|user| PolicyUser::of(state, user)).collect(),
            devices: state.nodes().filter(|node| is_subject(state, node)).map(|node| device(node)).collect(),
            services: state.services().map(|service| PolicyService::of(state, service)).collect(),
        }
    }

    /// Returns a placeholder node for each user and each of `tags`, so that the policy can be evaluated for owners that
    /// have no nodes yet. Placeholders get the highest unused addresses.
    pub fn placeholders<'t>(&self, tags: impl Iterator<Item = &'t Tag>) -> Vec<Device> {
        let owners = self.users.iter().map(|user| Owner::User(user.id));
        let owners = owners.chain(tags.map(|tag| Owner::Tags([tag.clone()].into())));
        // Real node IDs count up from 1, so these cannot collide with them.
        let ids = (0..).map(|number| NodeId(u64::MAX - number));
        let all = owners.zip(ids).zip(self.unused_addresses());
        all.map(|((owner, id), ips)| Device { id, ips, ..Device::placeholder(&owner) }).collect()
    }

    /// Adds the [`Tailnet::placeholders`].
    pub fn with_placeholders<'t>(mut self, tags: impl Iterator<Item = &'t Tag>) -> Self {
        let placeholders = self.placeholders(tags);
        self.devices.extend(placeholders);
        self
    }

    /// Adds a placeholder without tags or hosts for each of these services that doesn't exist.
    pub fn add_placeholder_services<'n>(&mut self, names: impl Iterator<Item = &'n ServiceName>) {
        let known: BTreeSet<&ServiceName> = self.services.iter().map(|service| &service.name).collect();
        let missing: BTreeSet<ServiceName> = names.filter(|name| !known.contains(name)).cloned().collect();
        if missing.is_empty() {
            return;
        }
        for (name, ips) in missing.into_iter().zip(self.unused_addresses()) {
            self.services.push(PolicyService {
                aliases: vec![name.clone()],
                name,
                tags: BTreeSet::new(),
                ips,
                hosts: BTreeSet::new(),
            });
        }
    }

    /// Returns an endless sequence of unused addresses, highest first, with one of each family until they run out.
    fn unused_addresses(&self) -> impl Iterator<Item = Vec<IpAddr>> + use<> {
        let lists =
            self.devices.iter().map(|device| &device.ips).chain(self.services.iter().map(|service| &service.ips));
        let used: foldhash::HashSet<IpAddr> = lists.flatten().copied().collect();
        let last = [Ipv4Addr::new(100, 127, 255, 254).to_bits(), Ipv4Addr::new(100, 115, 94, 0).to_bits()];
        let mut v4 = (last[1]..last[0]).rev().map(|bits| IpAddr::V4(Ipv4Addr::from_bits(bits)));
        let v6 = (1..u16::MAX).rev().map(|n| Ipv6Addr::new(0xfd7a, 0x115c, 0xa1e0, 0xffff, 0xffff, 0xffff, 0xffff, n));
        let mut v6 = v6.map(IpAddr::V6);
        std::iter::repeat_with(move || {
            let is_free = |ip: &IpAddr| !used.contains(ip);
            v4.find(is_free).into_iter().chain(v6.find(is_free)).collect()
        })
    }
}

impl PolicyService {
    pub fn of(state: &State, service: &Service) -> Self {
        Self {
            name: service.name.clone(),
            aliases: policy_names::of_service(state, service),
            tags: service.spec.tags.iter().cloned().collect(),
            ips: service.addresses().collect(),
            hosts: state.service_hosts(&service.name).collect(),
        }
    }
}

impl PolicyUser {
    pub fn of(state: &State, user: &User) -> Self {
        Self {
            id: user.id,
            name: user.name.clone(),
            email: user.email.clone(),
            provider_id: user.provider_id.clone(),
            roles: autogroups_of(user.access.role).into_iter().map(String::from).collect(),
            groups: user.access.groups.clone(),
            bindings: Bindings::of(state, user),
        }
    }
}

impl Device {
    /// Extracts the properties of a node that the policy needs.
    pub fn of(state: &State, node: &Node, policy: &Policy) -> Self {
        let mut device = Self::without_attributes(state, node, policy);
        if policy.uses_postures() {
            device.posture_attrs = MachineAttributes::of(state, node, policy);
        }
        device
    }

    fn without_attributes(state: &State, node: &Node, policy: &Policy) -> Self {
        let (exits, routes): (Vec<_>, Vec<_>) =
            state.effective_routes(node).into_iter().partition(|route| route.prefix_len() == 0);
        let routes = Routes::from_iter(routes);
        let (ips, connector) = (node.addresses().collect(), policy.is_connector(node));
        let posture_attrs = MachineAttributes::default();
        let (exit, expired) =
            (!exits.is_empty(), matches!(node.owner, Owner::Tags(_)) && (node.expired || state.is_locked_out(node.id)));
        Self { id: node.id, owner: node.owner.clone(), ips, routes, exit, connector, expired, posture_attrs }
    }

    /// Returns a copy for a query about these addresses. See [`Routes::narrowed`].
    pub fn narrowed(&self, addresses: &AddressSet) -> Self {
        Self { routes: self.routes.narrowed(addresses), ..self.clone() }
    }

    /// Returns whether the node meets one of the postures.
    pub fn has_posture(&self, postures: &[Arc<Posture>]) -> bool {
        postures.iter().any(|posture| self.posture_attrs.satisfies(posture))
    }

    /// Returns the node's user, or `None` if it is tagged.
    pub fn user(&self) -> Option<UserId> {
        match &self.owner {
            Owner::User(user) => Some(*user),
            Owner::Tags(_) => None,
        }
    }

    pub fn has_tag(&self, tag: &Tag) -> bool {
        matches!(&self.owner, Owner::Tags(tags) if tags.contains(tag))
    }

    /// Returns the node's own addresses as ranges.
    pub fn ranges(&self) -> impl Iterator<Item = Range> {
        self.ips.iter().map(|ip| Range::from(*ip))
    }

    /// Returns whether one of the node's own addresses is in the range.
    pub fn is_in(&self, range: &Range) -> bool {
        self.ips.iter().any(|ip| range.contains(*ip))
    }

    /// Returns whether the node routes to part of the range.
    pub fn routes_to(&self, range: &Range) -> bool {
        self.routes.overlap(*range)
    }

    /// Returns whether the node forwards traffic to any subnet or to the internet.
    pub fn forwards(&self) -> bool {
        self.exit || self.connector || self.routes.cover_any()
    }
}
