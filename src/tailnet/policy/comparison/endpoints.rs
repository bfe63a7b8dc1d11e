//! The endpoints of connections: groups of nodes that both policies treat identically, services, subnets, and the
//! internet.

use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::classes::{ClassId, Classes};
use super::super::prefix_map::PrefixMap;
use super::super::program::DestinationMatch;
use super::super::ranges::{INTERNET, Range, TAILNET};
use super::MAX_NAMED_ROUTES;
use foldhash::HashMap;
use quorumscale_state::{NodeId, Owner, ServiceName, UserId};
use std::collections::{BTreeMap, BTreeSet};

/// All endpoints, indexed by number.
pub(super) struct Endpoints {
    pub all: Vec<Endpoint>,
    /// All nodes. Endpoints refer to them by index.
    pub devices: Vec<NodeId>,
    /// The owner of each node in `devices`.
    pub owners: Vec<Owner>,
    /// All services, sorted by name.
    pub services: Vec<ServiceName>,
}

pub(super) struct Endpoint {
    pub kind: EndpointKind,
    pub devices: BitSet,
    /// The user who owns all of the nodes, if there is one.
    pub user: Option<UserId>,
    /// Whether the nodes belong to more than one user.
    pub is_shared: bool,
    /// The number of routed subnets that a range represents, because no rule tells them apart.
    pub subnets: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EndpointKind {
    /// The nodes that are equivalent to this node.
    Nodes(NodeId),
    /// An index into [`Endpoints::services`].
    Service(usize),
    /// A subnet or another range outside the tailnet.
    Range(Range),
    /// The addresses reached through exit nodes.
    Internet,
}

impl Endpoint {
    /// Returns whether the endpoint's nodes are owned by users.
    pub fn is_user_owned(&self) -> bool {
        self.is_shared || self.user.is_some()
    }
}

impl Endpoints {
    /// Returns the endpoints that either policy distinguishes. Both classifications must have the same nodes and
    /// services.
    pub fn of(before: &Classes, after: &Classes, budget: &Budget) -> Result<Self, OverBudget> {
        let services = before.services.iter().map(|known| known.service.name.clone()).collect();
        let mut found = Self { all: Vec::new(), devices: Vec::new(), owners: Vec::new(), services };
        // Merge per-user classes that differ only in their owner.
        let mut by_class: HashMap<(ClassId, ClassId), usize> = HashMap::default();
        let mut by_traits: HashMap<(BitSet, BitSet, bool), usize> = HashMap::default();
        for (node, class) in before.nodes() {
            let (Some(classified), Some(after_node)) = (before.classified(node), after.classified(node)) else {
                continue;
            };
            let user = classified.device.user();
            let position = found.devices.len();
            found.devices.push(node);
            found.owners.push(classified.device.owner.clone());
            if !by_class.contains_key(&(class, after_node.class)) {
                budget.keep(
                    before.class(class).traits.bits.bytes() + after.class(after_node.class).traits.bits.bytes(),
                )?;
            }
            let number = *by_class.entry((class, after_node.class)).or_insert_with(|| {
                let bits = |classes: &Classes, class| classes.class(class).traits.bits.clone();
                let traits = (bits(before, class), bits(after, after_node.class), user.is_some());
                *by_traits.entry(traits).or_insert_with(|| {
                    found.all.push(Endpoint {
                        kind: EndpointKind::Nodes(node),
                        devices: BitSet::default(),
                        user,
                        is_shared: false,
                        subnets: 0,
                    });
                    found.all.len() - 1
                })
            });
            let endpoint = &mut found.all[number];
            endpoint.is_shared |= user != endpoint.user;
            let known = endpoint.devices.bytes();
            endpoint.devices.set(position);
            budget.keep(endpoint.devices.bytes() - known)?;
        }
        found.all.iter_mut().filter(|endpoint| endpoint.is_shared).for_each(|endpoint| endpoint.user = None);
        let mut add_external = |kind, subnets| {
            found.all.push(Endpoint { kind, devices: BitSet::default(), user: None, is_shared: false, subnets });
        };
        (0..found.services.len()).for_each(|service| add_external(EndpointKind::Service(service), 0));
        for (range, subnets) in ranges([before, after], budget)? {
            add_external(EndpointKind::Range(range), subnets);
        }
        if has_internet(before) || has_internet(after) {
            add_external(EndpointKind::Internet, 0);
        }
        budget.keep(size_of_val(found.all.as_slice()))?;
        Ok(found)
    }

    /// Returns the size in bytes of a set that contains every endpoint.
    pub fn set_bytes(&self) -> usize {
        self.all.len() / 8 + 8
    }

    /// Returns the pseudo-endpoint that represents each user's other nodes.
    pub fn self_endpoint(&self) -> usize {
        self.all.len()
    }

    /// Returns the indexes of the nodes in the given endpoints.
    pub fn devices_of(&self, endpoints: &BitSet) -> BitSet {
        let mut devices = BitSet::default();
        endpoints
            .iter()
            .filter_map(|endpoint| self.all.get(endpoint))
            .for_each(|endpoint| devices.add(&endpoint.devices));
        devices
    }
}

/// Returns the ranges named in rules and the routed subnets, except those that overlap the tailnet, each with the number of
/// subnets that it represents.
fn ranges(sides: [&Classes; 2], budget: &Budget) -> Result<BTreeMap<Range, usize>, OverBudget> {
    let is_outside = |range: &Range| !TAILNET.iter().any(|tailnet| tailnet.overlaps(range));
    let named: BTreeSet<Range> = sides.into_iter().flat_map(named_ranges).collect();
    let mut by_prefix = PrefixMap::default();
    named.iter().for_each(|range| by_prefix.add(*range, *range));
    let mut alike = BTreeMap::<_, Vec<Range>>::new();
    // Both sides have the same routers.
    for range in sides[0].external_ranges().filter(|range| is_outside(range) && !named.contains(range)) {
        budget.spend(20 + by_prefix.steps())?;
        // The longest prefix that covers a subnet determines the others.
        let key = (by_prefix.covering(*range).next(), INTERNET.iter().any(|part| part.covers(range)));
        alike.entry(key).or_default().push(*range);
    }
    let mut all: BTreeMap<_, _> = named.into_iter().filter(is_outside).map(|range| (range, 1)).collect();
    for subnets in alike.into_values() {
        match subnets.len() {
            0..=MAX_NAMED_ROUTES => all.extend(subnets.into_iter().map(|range| (range, 1))),
            count => _ = all.insert(subnets[0], count),
        }
    }
    Ok(all)
}

fn named_ranges(classes: &Classes) -> impl Iterator<Item = Range> {
    let program = &classes.program;
    let targets = program.rules.iter().flat_map(|compiled| &compiled.targets).filter_map(|target| match &target.to {
        DestinationMatch::Range(range) => Some(*range),
        _ => None,
    });
    let sources = program.sources.iter().flat_map(|source| &source.ranges).copied();
    targets.chain(sources)
}

fn has_internet(classes: &Classes) -> bool {
    let mut targets = classes.program.rules.iter().flat_map(|compiled| &compiled.targets);
    targets.any(|target| matches!(target.to, DestinationMatch::Internet))
        || classes.nodes().any(|(node, _)| classes.classified(node).is_some_and(|classified| classified.device.exit))
}
