//! The endpoints of connections: groups of nodes that both policies treat identically, subnets, and the internet.

use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::classes::{ClassId, Classes};
use super::super::program::DestinationMatch;
use super::super::ranges::{Range, TAILNET};
use quorumscale_state::{NodeId, Owner, UserId};
use std::collections::{BTreeSet, HashMap};

/// All endpoints, indexed by number.
pub(super) struct Ends {
    pub all: Vec<End>,
    /// All nodes. Endpoints refer to them by index.
    pub devices: Vec<NodeId>,
    /// The owner of each node in `devices`.
    pub owners: Vec<Owner>,
}

pub(super) struct End {
    pub place: Place,
    pub devices: BitSet,
    /// The user who owns all of the nodes, if there is one.
    pub user: Option<UserId>,
    /// Whether the nodes belong to more than one user.
    pub is_shared: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// The nodes that are equivalent to this node.
    Like(NodeId),
    /// A subnet or another range outside the tailnet.
    Range(Range),
    /// The addresses reached through exit nodes.
    Internet,
}

impl End {
    /// Returns whether the endpoint's nodes are owned by users.
    pub fn is_personal(&self) -> bool {
        self.is_shared || self.user.is_some()
    }
}

impl Ends {
    /// Returns the endpoints that either policy distinguishes. Both classifications must have the same nodes.
    pub fn of(before: &Classes, after: &Classes, budget: &Budget) -> Result<Self, OverBudget> {
        let mut found = Self { all: Vec::new(), devices: Vec::new(), owners: Vec::new() };
        // Merge per-user classes that differ only in their owner.
        let mut by_class: HashMap<(ClassId, ClassId), usize> = HashMap::new();
        let mut by_traits: HashMap<(BitSet, BitSet, bool), usize> = HashMap::new();
        for (node, class) in before.nodes() {
            let (Some(placed), Some(there)) = (before.placed(node), after.placed(node)) else { continue };
            let user = placed.device.user();
            let place = found.devices.len();
            found.devices.push(node);
            found.owners.push(placed.device.owner.clone());
            if !by_class.contains_key(&(class, there.class)) {
                budget.keep(before.class(class).shape.bits.bytes() + after.class(there.class).shape.bits.bytes())?;
            }
            let number = *by_class.entry((class, there.class)).or_insert_with(|| {
                let bits = |classes: &Classes, class| classes.class(class).shape.bits.clone();
                let traits = (bits(before, class), bits(after, there.class), user.is_some());
                *by_traits.entry(traits).or_insert_with(|| {
                    found.all.push(End {
                        place: Place::Like(node),
                        devices: BitSet::default(),
                        user,
                        is_shared: false,
                    });
                    found.all.len() - 1
                })
            });
            let end = &mut found.all[number];
            end.is_shared |= user != end.user;
            let known = end.devices.bytes();
            end.devices.set(place);
            budget.keep(end.devices.bytes() - known)?;
        }
        found.all.iter_mut().filter(|end| end.is_shared).for_each(|end| end.user = None);
        let mut elsewhere = |place| {
            found.all.push(End { place, devices: BitSet::default(), user: None, is_shared: false });
        };
        ranges(before).union(&ranges(after)).for_each(|range| elsewhere(Place::Range(*range)));
        if has_internet(before) || has_internet(after) {
            elsewhere(Place::Internet);
        }
        budget.keep(size_of_val(found.all.as_slice()))?;
        Ok(found)
    }

    /// Returns the size in bytes of a set that contains every endpoint.
    pub fn set_bytes(&self) -> usize {
        self.all.len() / 8 + 8
    }

    /// Returns the pseudo-endpoint that represents each user's other nodes.
    pub fn own_machines(&self) -> usize {
        self.all.len()
    }

    /// Returns the indexes of the nodes in the given endpoints.
    pub fn devices_of(&self, ends: &BitSet) -> BitSet {
        let mut devices = BitSet::default();
        ends.iter().filter_map(|end| self.all.get(end)).for_each(|end| devices.add(&end.devices));
        devices
    }
}

/// Returns the routed subnets and the ranges named in rules, except those that overlap the tailnet.
fn ranges(classes: &Classes) -> BTreeSet<Range> {
    let program = &classes.program;
    let targets = program.lines.iter().flat_map(|line| &line.targets).filter_map(|aim| match &aim.to {
        DestinationMatch::Range(range) => Some(*range),
        _ => None,
    });
    let sources = program.sources.iter().flat_map(|source| &source.ranges).copied();
    let all = targets.chain(sources).chain(classes.beyond().copied());
    all.filter(|range| !TAILNET.iter().any(|tailnet| tailnet.overlaps(range))).collect()
}

fn has_internet(classes: &Classes) -> bool {
    let mut targets = classes.program.lines.iter().flat_map(|line| &line.targets);
    targets.any(|aim| matches!(aim.to, DestinationMatch::Internet))
        || classes.nodes().any(|(node, _)| classes.placed(node).is_some_and(|placed| placed.device.exit))
}
