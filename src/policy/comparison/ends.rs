//! What connections come from and go to: devices that neither policy tells apart, subnets, and the internet.

use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::classes::{ClassId, Classes};
use super::super::program::DestinationMatch;
use super::super::ranges::{Range, TAILNET};
use quorumscale_state::{NodeId, Owner, UserId};
use std::collections::{BTreeSet, HashMap};

/// All ends, by number.
pub(super) struct Ends {
    pub all: Vec<End>,
    /// The devices, which ends have by their place here.
    pub devices: Vec<NodeId>,
    /// Whose each of them is.
    pub owners: Vec<Owner>,
}

pub(super) struct End {
    pub place: Place,
    pub devices: BitSet,
    /// Whose devices they are, where all are one user's.
    pub user: Option<UserId>,
    /// Whether they are devices of several users.
    pub is_shared: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// Devices like this one.
    Like(NodeId),
    /// A subnet, or other addresses outside of the tailnet.
    Range(Range),
    /// What is behind exit nodes.
    Internet,
}

impl End {
    /// Whether its devices belong to users.
    pub fn is_personal(&self) -> bool {
        self.is_shared || self.user.is_some()
    }
}

impl Ends {
    /// What these two policies tell apart. Both have the same devices.
    pub fn of(before: &Classes, after: &Classes, budget: &Budget) -> Result<Self, OverBudget> {
        let mut found = Self { all: Vec::new(), devices: Vec::new(), owners: Vec::new() };
        // Classes of one user's devices are put together with those of others that only differ in whose they are.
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

    /// Returns the memory of a set that has all ends.
    pub fn set_bytes(&self) -> usize {
        self.all.len() / 8 + 8
    }

    /// The number that stands for the other machines of each user.
    pub fn own_machines(&self) -> usize {
        self.all.len()
    }

    /// The devices of some ends, by their places.
    pub fn devices_of(&self, ends: &BitSet) -> BitSet {
        let mut devices = BitSet::default();
        ends.iter().filter_map(|end| self.all.get(end)).for_each(|end| devices.add(&end.devices));
        devices
    }
}

/// Subnets that have a router, and addresses outside of the tailnet that the rules name.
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
