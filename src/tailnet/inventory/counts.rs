//! Counts the nodes for each value of each filter.

use crate::{Choice, Inventory, MachineProperty, MachineStatus};
use quorumscale_state::{Owner, UserId};
use std::collections::BTreeMap;

/// The number of nodes by filter value.
#[derive(Default)]
pub struct Counts<'v> {
    /// The counts in the order of [`MachineStatus::NAMES`].
    pub statuses: [usize; MachineStatus::NAMES.len()],
    /// The counts in the order of [`MachineProperty::NAMES`].
    pub properties: [usize; MachineProperty::NAMES.len()],
    pub os: BTreeMap<&'v str, usize>,
    pub tags: BTreeMap<&'v str, usize>,
    pub users: BTreeMap<UserId, usize>,
}

impl<'v> Counts<'v> {
    pub fn of(inventory: &Inventory<'v>) -> Self {
        let mut counts = Self::default();
        let Self { statuses, properties, os, tags, users } = &mut counts;
        for node in inventory.nodes() {
            for (count, (_, status)) in statuses.iter_mut().zip(MachineStatus::ALL) {
                *count += usize::from(inventory.has_status(node, *status));
            }
            for (count, (_, property)) in properties.iter_mut().zip(MachineProperty::ALL) {
                *count += usize::from(inventory.has_property(node, *property));
            }
            *os.entry(node.hostinfo.os.as_str()).or_insert(0) += 1;
            match &node.owner {
                Owner::User(user) => *users.entry(*user).or_insert(0) += 1,
                Owner::Tags(own) => own.iter().for_each(|tag| *tags.entry(tag.as_str()).or_insert(0) += 1),
            }
        }
        os.remove("");
        counts
    }
}
