//! Names the sources and destinations of a change: by group, tag or user where possible, and otherwise by node.

use super::super::Policy;
use super::super::alias::Alias;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::errors::shortened;
use super::super::membership::Membership;
use super::super::ranges::Range;
use super::super::user_index::UserIndex;
use super::endpoints::{Endpoint, EndpointKind, Endpoints};
use super::permits::Service;
use super::{AccessChange, Kind};
use quorumscale_state::{Owner, State};
use std::collections::BTreeMap;

/// A name is in a list and in a sentence, and both are copied into the response.
const COPIES: usize = 4;
const BYTES_PER_NAME: usize = 50;

/// Finds names for sets of endpoints.
pub(super) struct Names<'e> {
    endpoints: &'e Endpoints,
    state: &'e State,
    /// The named sets of nodes, largest first.
    labels: Vec<Label>,
    hosts: BTreeMap<Range, String>,
    /// The nodes that exist, as opposed to placeholders.
    real: BitSet,
    /// The number of existing nodes in each endpoint.
    machines: Vec<usize>,
}

struct Label {
    /// The name in policy syntax.
    name: String,
    /// The name as the subject of a sentence.
    phrase: String,
    /// Positions in [`Endpoints::devices`]. A list, because most labels have few nodes.
    devices: Vec<usize>,
}

/// The sources or the destinations of a change.
#[derive(Default)]
pub(super) struct Side {
    /// Policy aliases, or the names of individual nodes.
    pub names: Vec<String>,
    phrases: Vec<String>,
    is_singular: bool,
    /// The total number of nodes.
    pub machines: usize,
}

impl Side {
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    pub fn add(&mut self, name: String, phrase: String, is_singular: bool) {
        self.is_singular = is_singular && self.names.is_empty();
        // One long name can appear in every change.
        self.names.push(shortened(name));
        self.phrases.push(shortened(phrase));
    }
}

impl<'e> Names<'e> {
    /// Builds the labels. If both policies define a group, the new policy's definition is used.
    pub fn new(
        state: &'e State,
        endpoints: &'e Endpoints,
        policies: [&Policy; 2],
        policy_users: &UserIndex,
        budget: &Budget,
    ) -> Result<Self, OverBudget> {
        let (mut users, mut tags): (BTreeMap<_, Vec<usize>>, BTreeMap<_, Vec<usize>>) = Default::default();
        let (mut member, mut tagged, mut real) = (Vec::new(), Vec::new(), BitSet::default());
        for (position, (node, owner)) in endpoints.devices.iter().zip(&endpoints.owners).enumerate() {
            if state.node(*node).is_some() {
                real.set(position);
            }
            match owner {
                Owner::User(user) => {
                    member.push(position);
                    users.entry(*user).or_default().push(position);
                }
                Owner::Tags(own) => {
                    tagged.push(position);
                    own.iter().for_each(|tag| tags.entry(tag.clone()).or_default().push(position));
                }
            }
        }
        let label = |name: &str, phrase: String, devices: Vec<usize>| Label { name: name.into(), phrase, devices };
        let all = (0..endpoints.devices.len()).collect();
        // If two labels match equally well, the earlier one wins.
        let mut labels = vec![label("*", "all machines".into(), all)];
        for (user, devices) in &users {
            let Some(user) = state.user(*user) else { continue };
            labels.push(label(&format!("{}@", user.name), format!("{}'s machines", user.name), devices.clone()));
        }
        for user in policy_users.iter().filter(|user| state.user(user.id).is_none()) {
            let devices = users.get(&user.id).cloned().unwrap_or_default();
            labels.push(label(&user.groups.iter().map(String::as_str).collect::<String>(), user.name.clone(), devices));
        }
        for (tag, devices) in tags {
            labels.push(label(&tag.to_string(), format!("{tag} machines"), devices));
        }
        let mut groups = BTreeMap::new();
        for policy in policies.iter().rev() {
            let names: Vec<&String> = policy.names.groups.keys().filter(|name| !groups.contains_key(name)).collect();
            let aliases: Vec<Alias> = names.iter().map(|name| Alias::Group(name.to_string())).collect();
            let mut devices = vec![Vec::new(); names.len()];
            Membership::new(aliases.iter().cloned(), &policy.names, policy_users).for_each_member(
                &aliases,
                budget,
                |user, group| {
                    let own = users.get(&user).map_or(&[][..], Vec::as_slice);
                    devices[group].extend_from_slice(own);
                    budget.keep(2 * size_of_val(own))
                },
            )?;
            groups.extend(names.into_iter().zip(devices));
        }
        labels.extend(groups.into_iter().map(|(name, devices)| label(name, format!("{name} machines"), devices)));
        labels.push(label("autogroup:member", "all users' machines".into(), member));
        labels.push(label("autogroup:tagged", "all tagged machines".into(), tagged));
        labels.retain(|label| !label.devices.is_empty());
        labels.sort_by_cached_key(|label| std::cmp::Reverse(label.devices.len()));
        let hosts =
            policies.iter().flat_map(|policy| &policy.names.hosts).map(|(name, net)| (Range::from(*net), name.clone()));
        let machines = |endpoint: &Endpoint| endpoint.devices.iter().filter(|device| real.has(*device)).count();
        let machines = endpoints.all.iter().map(machines).collect();
        Ok(Self { endpoints, state, labels, hosts: hosts.collect(), real, machines })
    }

    /// Returns the number of existing nodes in the given endpoints.
    pub fn machines(&self, endpoints: &BitSet) -> usize {
        endpoints.iter().filter_map(|endpoint| self.machines.get(endpoint)).sum()
    }

    /// Returns the number of existing nodes at these positions in [`Endpoints::devices`].
    pub fn count(&self, devices: &BitSet) -> usize {
        devices.iter().filter(|device| self.real.has(*device)).count()
    }

    /// Adds the names for the nodes at these positions in [`Endpoints::devices`].
    pub fn add_devices(&self, side: &mut Side, devices: &BitSet, budget: &Budget) -> Result<(), OverBudget> {
        budget.spend(self.labels.len() + devices.len())?;
        let mut named = BitSet::default();
        for label in self.labels.iter().filter(|label| label.devices.iter().all(|device| devices.has(*device))) {
            budget.spend(label.devices.len())?;
            if !label.devices.iter().all(|device| named.has(*device)) {
                label.devices.iter().for_each(|device| named.set(*device));
                side.add(label.name.clone(), label.phrase.clone(), false);
            }
        }
        side.machines += self.count(devices);
        let unnamed = devices.iter().filter(|device| !named.has(*device));
        for node in unnamed.filter_map(|device| self.state.node(self.endpoints.devices[device])) {
            side.add(node.given_name.clone(), node.given_name.clone(), true);
        }
        Ok(())
    }

    /// Returns the names that describe the given endpoints.
    pub fn of(&self, endpoints: &BitSet, budget: &Budget) -> Result<Side, OverBudget> {
        let merged: usize = endpoints
            .iter()
            .filter_map(|endpoint| self.endpoints.all.get(endpoint))
            .map(|endpoint| 10 + endpoint.devices.bytes() / 16)
            .sum();
        budget.spend(merged)?;
        let mut side = Side::default();
        if endpoints.has(self.endpoints.self_endpoint()) {
            side.add("autogroup:self".into(), "their own machines".into(), false);
        }
        self.add_devices(&mut side, &self.endpoints.devices_of(endpoints), budget)?;
        let is_all = side.names.first().is_some_and(|name| name == "*");
        let members = || endpoints.iter().filter_map(|endpoint| self.endpoints.all.get(endpoint));
        let services = members().filter(|it| matches!(it.kind, EndpointKind::Service(_))).count();
        let has_all_services = is_all && services == self.endpoints.services.len();
        for &Endpoint { kind, subnets, .. } in members() {
            let name = match kind {
                EndpointKind::Service(service) if !has_all_services => self.endpoints.services[service].to_string(),
                EndpointKind::Service(_) => continue,
                // `*` already includes subnets and the internet.
                _ if is_all => continue,
                EndpointKind::Nodes(_) => continue,
                EndpointKind::Internet => "autogroup:internet".into(),
                EndpointKind::Range(range) if subnets > 1 => format!("{subnets} subnets such as {range}"),
                EndpointKind::Range(range) => self.hosts.get(&range).cloned().unwrap_or_else(|| range.to_string()),
            };
            side.add(name.clone(), name, subnets <= 1);
        }
        Ok(side)
    }
}

/// Formats a change in the traffic between two sides.
pub(super) fn change(kind: &Kind, from: &Side, to: &Side, budget: &Budget) -> Result<AccessChange, OverBudget> {
    let access = shortened(match &kind.service {
        Service::Packets(_) => kind.ports.clone(),
        Service::Ssh(user, conditions) => format!("ssh as {user}{conditions}"),
        Service::App(name) => name.to_string(),
    });
    budget.keep(to.names.iter().map(|name| BYTES_PER_NAME + COPIES * (name.len() + access.len())).sum())?;
    let access_text = match &kind.service {
        Service::Packets(_) => listed(&to.names.iter().map(|name| format!("{name}:{access}")).collect::<Vec<_>>()),
        _ => format!("{access} at {}", listed(&to.names)),
    };
    let exception = if kind.excludes_same_user { ", except between machines of the same user" } else { "" };
    Ok(AccessChange {
        text: sentence(kind.is_gain, from, &format!("{access_text}{exception}")),
        destinations: to.names.clone(),
        destination_machines: to.machines,
        ..change_of(kind.is_gain, from, &access, budget)?
    })
}

/// Formats a change that has no destination, such as a permission or a setting.
pub(super) fn change_of(is_gain: bool, from: &Side, access: &str, budget: &Budget) -> Result<AccessChange, OverBudget> {
    let access = shortened(access.to_owned());
    budget.keep(from.phrases.iter().chain([&access]).map(|text| BYTES_PER_NAME + COPIES * text.len()).sum())?;
    Ok(AccessChange {
        is_loss: !is_gain,
        sources: from.names.clone(),
        destinations: Vec::new(),
        text: sentence(is_gain, from, &access),
        access,
        source_machines: from.machines,
        destination_machines: 0,
    })
}

fn sentence(is_gain: bool, from: &Side, object: &str) -> String {
    let (verb, ending) = (if is_gain { "gain" } else { "lose" }, if from.is_singular { "s" } else { "" });
    format!("{} {verb}{ending} {object}", listed(&from.phrases))
}

fn listed(names: &[String]) -> String {
    match names {
        [all @ .., last] if !all.is_empty() => format!("{} and {last}", all.join(", ")),
        names => names.join(", "),
    }
}
