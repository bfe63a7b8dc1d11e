//! A policy applied to the users and nodes of one state. Map streams build their responses from it.

use super::Policy;
use super::alias::Alias;
use super::attrs::Attributes;
use super::auto_approvers::approves_host;
use super::bit_set::BitSet;
use super::classes::{ClassId, Classes, ClassifiedDevice};
use super::peer_visibility::RouteAccessByClass;
use super::program::Program;
use super::ssh::{self, SshAnswer};
use super::ssh_forwarding::Precautions;
use super::tailnet::{Device, PolicyService, PolicyUser, Tailnet};
use super::wire_filter::{IngressAccess, PacketFilter};
use super::wire_ssh;
use ipnet::IpNet;
use quorumscale_state::{Node, NodeId, Owner, Service, ServiceName, State, Tag, UserId};
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock, Mutex, OnceLock};

/// Identifies the compiled rules that a value was derived from.
#[derive(Clone, Debug)]
pub struct RulesId(Arc<Program>);

impl PartialEq for RulesId {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Identifies a group of viewers that see the same nodes under one policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ViewerClass(Option<ClassId>);

/// Evaluates one version of the policy against one version of the users and nodes.
#[derive(Debug)]
pub struct PolicyView {
    pub(super) policy: Arc<Policy>,
    pub(super) classes: Classes,
    /// A list of the users, without nodes. Views share it until a user changes.
    users: Arc<OnceLock<Tailnet>>,
    /// Shared in the same way.
    pub(super) groups: Arc<OnceLock<super::visible_groups::GroupsByUser>>,
    /// Caches which routes of each router are reachable from each class.
    pub(super) route_access: Mutex<RouteAccessByClass>,
    /// The nodes whose appearance may depend on the viewer.
    pub(super) special: OnceLock<Vec<NodeId>>,
}

impl PolicyView {
    pub(super) fn new(policy: Arc<Policy>, tailnet: Tailnet) -> Self {
        let classes = Classes::of(&policy, tailnet);
        Self::of(policy, classes)
    }

    /// Applies a different policy to the same users and nodes. It must need the same node properties as the current
    /// one.
    pub(super) fn with_policy(&self, policy: Arc<Policy>) -> Self {
        let classes = self.classes.reclassified(&policy);
        Self::of(policy, classes)
    }

    pub(super) fn of(policy: Arc<Policy>, classes: Classes) -> Self {
        Self {
            policy,
            classes,
            users: Arc::default(),
            groups: Arc::default(),
            route_access: Mutex::default(),
            special: OnceLock::new(),
        }
    }

    /// Returns a view with the given changes to users, nodes and services, or `None` if they do not affect the policy.
    pub(super) fn updated(
        &self,
        users: impl Iterator<Item = (UserId, Option<PolicyUser>)>,
        devices: impl Iterator<Item = (NodeId, Option<Device>)>,
        services: impl Iterator<Item = (ServiceName, Option<PolicyService>)>,
    ) -> Option<Self> {
        let mut users = users.peekable();
        let (list, groups) =
            if users.peek().is_none() { (self.users.clone(), self.groups.clone()) } else { Default::default() };
        let mut classes = self.classes.clone();
        let changed = classes.update(users, devices, services);
        changed.then(|| Self {
            policy: self.policy.clone(),
            classes,
            users: list,
            groups,
            route_access: Mutex::default(),
            special: OnceLock::new(),
        })
    }

    /// Returns true if an address would make a node part of a host, IP set or range that doesn't include it yet.
    pub fn would_select(&self, node: &Node, address: std::net::IpAddr) -> bool {
        let is_gained = |contains: &dyn Fn(_) -> bool| contains(address) && !node.addresses().any(contains);
        let (names, program) = (&self.policy.names, &self.classes.program);
        let of_sources = program.sources.iter().flat_map(|source| source.ranges.iter().copied());
        let mut ranges =
            names.hosts.values().map(|net| (*net).into()).chain(of_sources).chain(program.selectors.ranges());
        ranges.any(|range: super::ranges::Range| is_gained(&|ip| range.contains(ip)))
            || names.ipsets.values().any(|set| is_gained(&|ip| set.plain.contains(ip)))
    }

    /// Returns true if a posture tests `ip:publicAddress`. Only then are the nodes' addresses recorded.
    pub fn tests_public_address(&self) -> bool {
        self.policy.tests_public_address
    }

    /// Returns whether `tagOwners` defines the tag.
    pub fn defines_tag(&self, tag: &Tag) -> bool {
        self.policy.defines_tag(tag)
    }

    /// Returns whether `tagOwners` allows the user to assign the tag to a node.
    pub fn may_own(&self, state: &State, user: UserId, tag: &Tag) -> bool {
        self.policy.may_own(state, user, tag)
    }

    /// Returns whether a holder of the tags in `held` may assign `tag` to a node.
    pub fn may_tags_own(&self, held: &BTreeSet<Tag>, tag: &Tag) -> bool {
        self.policy.may_tags_own(held, tag)
    }

    /// Returns all tags that a holder of the tags in `held` may assign.
    pub fn tags_owned_by(&self, held: &BTreeSet<Tag>) -> BTreeSet<Tag> {
        self.policy.tags_owned_by(held)
    }

    /// Returns the number of non-empty classes.
    pub fn class_count(&self) -> usize {
        self.classes.classes().filter(|(_, class)| !class.nodes.is_empty()).count()
    }

    /// Returns one node from each class whose rules may have changed since `before`.
    pub fn examples(&self, before: Option<&Self>) -> Vec<NodeId> {
        let comparable = before.filter(|before| before.classes.has_same_program(&self.classes));
        let classes: Vec<ClassId> = match comparable {
            Some(before) => before.classes.with_changed_rules(&self.classes).collect(),
            None => self.classes.classes().map(|(id, _)| id).collect(),
        };
        classes.into_iter().filter_map(|class| self.classes.class(class).nodes.get_min().copied()).collect()
    }

    /// Returns an ID that distinguishes these rules from those of any other policy or version.
    pub fn rules(&self) -> RulesId {
        RulesId(self.classes.program.clone())
    }

    /// Returns whether the policy has no rules and therefore allows all traffic.
    pub fn is_open(&self) -> bool {
        self.policy.rules.is_none() && !self.policy.closed
    }

    /// Returns whether `peer` is in the netmap of `viewer`. Two nodes see each other if either may reach the other.
    pub fn sees(&self, viewer: &Node, peer: &Node) -> bool {
        self.reach_each_other(viewer.id, peer.id)
    }

    /// Returns whether all nodes of `state`, which must be this view's state, see each other, apart from Funnel
    /// ingresses. This is cheaper than calling [`Self::sees`].
    pub fn is_full_mesh(&self, state: &State) -> bool {
        self.is_open() && self.classes.device_count() + state.ingress_count() == state.node_count()
    }

    /// Returns whether no rule has this node as a source, as a destination or as the host of a destination.
    pub fn isolates(&self, node: NodeId) -> bool {
        let traits = self.class_of(node).map(|class| &self.classes.class(class).traits);
        traits.is_none_or(|traits| {
            traits.from.len() + traits.to.len() == 0 && traits.rules.is_empty() && traits.self_rules.is_empty()
        })
    }

    /// Returns the nodes that a viewer sees, in ascending order and possibly including the viewer. The cost does not
    /// depend on the number of other nodes.
    pub fn visible_nodes(&self, viewer: NodeId) -> Vec<NodeId> {
        let mut nodes: Vec<NodeId> = self.classes.nodes_of(&self.visible_classes(viewer)).collect();
        nodes.sort_unstable();
        nodes
    }

    /// Returns whether [`Self::visible_nodes`] has at most `limit` nodes, without listing them.
    pub fn sees_at_most(&self, viewer: NodeId, limit: usize) -> bool {
        let subtract = |left: usize, class| left.checked_sub(self.classes.class(class).nodes.len());
        self.visible_classes(viewer).iter().try_fold(limit, subtract).is_some()
    }

    pub(super) fn visible_classes(&self, viewer: NodeId) -> BitSet {
        self.class_of(viewer).map(|class| self.classes.seen_by(class)).unwrap_or_default()
    }

    /// Returns the group of viewers that see the same nodes as this one, or `None` if it sees no nodes.
    pub fn viewer_class(&self, viewer: NodeId) -> Option<ViewerClass> {
        self.class_of(viewer).map(|class| ViewerClass((!self.is_open()).then_some(class)))
    }

    /// Returns the nodes whose visibility may differ from that in `other`, which must have the same rules. The cost is
    /// proportional to the number of differences.
    pub fn moved_nodes<'v>(&'v self, other: &'v Self) -> impl Iterator<Item = NodeId> + 'v {
        self.classes.moved(&other.classes).map(|(id, ..)| id)
    }

    /// Returns whether either node may reach the other.
    pub(super) fn reach_each_other(&self, a: NodeId, b: NodeId) -> bool {
        match (self.class_of(a), self.class_of(b)) {
            (Some(a), Some(b)) => self.is_open() || self.classes.see_each_other(a, b),
            _ => false,
        }
    }

    /// Returns the node's `PacketFilters["base"]` rules as JSON (docs/contributing/protocol.md, "Packet filter").
    pub fn packet_filter(&self, node: &Node) -> Arc<str> {
        self.filter_of(node.id)
    }

    /// Like [`PolicyView::packet_filter`], but takes a node ID.
    pub(super) fn filter_of(&self, node: NodeId) -> Arc<str> {
        self.filter_parts(node).to_json().into()
    }

    /// Like [`PolicyView::packet_filter`], without copying the lists of sources that many nodes share.
    pub fn filter_parts(&self, node: NodeId) -> PacketFilter {
        self.classes
            .classified(node)
            .map(|classified| self.classes.filter(classified.class).of(&self.classes, classified))
            .unwrap_or_default()
    }

    /// Like [`PolicyView::filter_parts`], for a node whose peers include ingresses or nodes of other tailnets.
    pub fn filter_with_guests(
        &self,
        node: NodeId,
        ingresses: &IngressAccess,
        guests: &[super::sharing::Guest],
    ) -> PacketFilter {
        let Some(classified) = self.classes.classified(node) else { return PacketFilter::default() };
        self.classes.filter(classified.class).with_outsiders(&self.classes, &classified.device, ingresses, guests)
    }

    /// Returns a hash that changes whenever the node's packet filter changes.
    pub fn filter_fingerprint(&self, node: &Node) -> u64 {
        self.fingerprint_of(node.id)
    }

    pub(super) fn fingerprint_of(&self, node: NodeId) -> u64 {
        self.classes
            .classified(node)
            .map_or(0, |classified| self.classes.filter(classified.class).fingerprint(&self.classes, classified))
    }

    /// Like [`PolicyView::ssh_policy`], but takes a node ID.
    pub(super) fn ssh_of(&self, node: NodeId, precautions: Precautions) -> Arc<str> {
        static NO_RULES: LazyLock<Arc<str>> = LazyLock::new(|| r#"{"rules":[]}"#.into());
        match self.classes.classified(node) {
            Some(classified) if !self.policy.ssh.is_empty() => {
                let make = || wire_ssh::policy(&self.classes, classified, precautions).into();
                match wire_ssh::applies_to_itself(&self.classes, classified.class) {
                    true => make(),
                    false => self.classes.ssh(classified.class, precautions.variant(), make),
                }
            }
            _ => NO_RULES.clone(),
        }
    }

    /// Returns the attributes that the policy assigns to the node.
    pub fn attributes(&self, node: &Node) -> Attributes {
        let mut attributes = self.attributes_of(node.id);
        attributes.extend(self.policy.options.route_attribute(node).map(|name| (name, Vec::new())));
        attributes
    }

    /// Returns the attributes that depend only on the node's class.
    pub(super) fn attributes_of(&self, node: NodeId) -> Attributes {
        self.class_attributes(node).cloned().unwrap_or_default()
    }

    /// Like [`Self::attributes_of`], without copying. Returns `None` if the policy cannot assign any to the node.
    pub(super) fn class_attributes(&self, node: NodeId) -> Option<&Attributes> {
        let class = self.classes.class(self.class_of(node).filter(|_| self.policy.assigns_attributes())?);
        let make = || Arc::new(self.policy.attributes(|alias| self.is_target(alias, &class.traits.bits)));
        Some(class.attributes.get_or_init(make).as_ref())
    }

    /// Returns the `ipPool` prefixes for a new node with this owner, in order of preference. An empty list allows any
    /// address in the tailnet's prefix.
    pub fn ip_pools(&self, owner: &Owner) -> Vec<ipnet::Ipv4Net> {
        if !self.policy.has_ip_pools() {
            return Vec::new();
        }
        let bits = self.classes.bits_of(&Device::placeholder(owner));
        self.policy.ip_pools(|alias| self.is_target(alias, &bits))
    }

    /// Returns true if a target of `nodeAttrs` includes a node with these bits.
    pub(super) fn is_target(&self, alias: &Alias, bits: &BitSet) -> bool {
        self.classes.program.selectors.includes(alias, &self.policy.names)(bits)
    }

    /// Returns whether `autoApprovers` approves this route of a node.
    pub fn approves(&self, node: &Node, route: IpNet) -> bool {
        self.policy.approvers.is_some()
            && !node.ingress
            && self.policy.approves(self.users(), &node.owner, route, self.policy.is_connector(node))
    }

    /// Returns whether `autoApprovers` approves a node as a host of the service.
    pub fn approves_service_host(&self, service: &Service, node: &Node) -> bool {
        let names = self.classes.services.get(&service.name).map_or(&[][..], |known| &known.service.aliases);
        let entries = self.policy.service_approvers(names, &service.spec.tags);
        entries.flat_map(|(_, approvers)| approvers).any(|approver| approves_host(approver, node))
    }

    /// Evaluates an SSH session from `source` to `destination` that runs as `local_user`.
    pub fn ssh_answer(&self, source: NodeId, destination: NodeId, local_user: &str) -> SshAnswer {
        match (self.classes.classified(source), self.classes.classified(destination)) {
            (Some(from), Some(to)) => ssh::evaluate(&wire_ssh::entries(&self.classes, to), &from.device, local_user),
            _ => SshAnswer::Denied,
        }
    }

    fn users(&self) -> &Tailnet {
        self.users.get_or_init(|| Tailnet {
            users: self.classes.users.iter().map(|user| PolicyUser::clone(user)).collect(),
            ..Tailnet::default()
        })
    }

    pub(super) fn class_of(&self, node: NodeId) -> Option<ClassId> {
        self.classes.classified(node).map(|classified: &Arc<ClassifiedDevice>| classified.class)
    }
}
