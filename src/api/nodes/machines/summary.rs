//! Counts the nodes for each value of each filter.

use super::inventory::Inventory;
use super::types::{MachineProperty, MachineStatus};
use quorumscale_state::{Owner, UserId};
use schemars::JsonSchema;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Limits each list in the response. Clients can report any operating system, and every node can have its own user.
const MAX_VALUES: usize = 500;

/// The number of nodes by filter value. `os`, `tags` and `users` have the 500 most common values.
#[derive(JsonSchema, Serialize)]
pub struct MachineSummary {
    total: usize,
    statuses: BTreeMap<String, usize>,
    properties: BTreeMap<String, usize>,
    os: BTreeMap<String, usize>,
    tags: BTreeMap<String, usize>,
    /// The users who own nodes, by ID.
    users: BTreeMap<String, UserMachines>,
}

#[derive(JsonSchema, Serialize)]
struct UserMachines {
    name: String,
    total: usize,
}

impl MachineSummary {
    pub fn of(inventory: &Inventory) -> Self {
        let (mut statuses, mut properties) = ([0; MachineStatus::ALL.len()], [0; MachineProperty::ALL.len()]);
        let (mut os, mut tags, mut users) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for node in inventory.nodes() {
            for (count, status) in statuses.iter_mut().zip(MachineStatus::ALL) {
                *count += usize::from(inventory.has_status(node, *status));
            }
            for (count, property) in properties.iter_mut().zip(MachineProperty::ALL) {
                *count += usize::from(inventory.has_property(node, *property));
            }
            *os.entry(node.hostinfo.os.as_str()).or_insert(0) += 1;
            match &node.owner {
                Owner::User(user) => *users.entry(*user).or_insert(0) += 1,
                Owner::Tags(own) => own.iter().for_each(|tag| *tags.entry(tag.as_str()).or_insert(0) += 1),
            }
        }
        os.remove("");
        let owned = |(name, count): (&str, usize)| (name.to_owned(), count);
        let with_name = |(id, total): (UserId, usize)| {
            Some((id.to_string(), UserMachines { name: inventory.view.user(id)?.name.clone(), total }))
        };
        Self {
            total: inventory.count(),
            statuses: MachineStatus::NAMES.iter().copied().zip(statuses).map(owned).collect(),
            properties: MachineProperty::NAMES.iter().copied().zip(properties).map(owned).collect(),
            os: most_common(os).map(owned).collect(),
            tags: most_common(tags).map(owned).collect(),
            users: most_common(users).filter_map(with_name).collect(),
        }
    }
}

fn most_common<K>(counts: BTreeMap<K, usize>) -> impl Iterator<Item = (K, usize)> {
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts.into_iter().take(MAX_VALUES)
}
