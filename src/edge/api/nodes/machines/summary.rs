//! The response that counts the nodes for each value of each filter.

use quorumscale_inventory::{Counts, Inventory, MachineProperty, MachineStatus};
use quorumscale_state::UserId;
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
        let Counts { statuses, properties, os, tags, users } = Counts::of(inventory);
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
