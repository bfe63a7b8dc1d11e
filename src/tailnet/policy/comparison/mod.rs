//! Reports who gains and who loses access when one policy replaces another.
//!
//! Nodes that both policies treat identically form one endpoint, as does each subnet and each service. The comparison
//! looks at the traffic allowed into each endpoint, so its cost grows with the number of endpoints, not with the number
//! of node pairs. Identical changes are merged, and described in terms of groups, tags and users where possible.
//!
//! `permits` compares the traffic, `permissions` what users and tags may do, `apps` who may open an application,
//! and `settings` the rest of a node's map.

mod apps;
#[cfg(test)]
mod completeness;
mod endpoints;
mod names;
mod permissions;
mod permits;
mod routers;
mod settings;
#[cfg(test)]
mod tests;

use super::alias::Alias;
use super::bit_set::BitSet;
use super::budget::{Budget, OverBudget};
use super::classes::Classes;
use super::explain::PolicyInput;
use super::tailnet::{PolicyUser, Tailnet};
use super::{Policy, PolicyError, PolicyView, membership};
use endpoints::Endpoints;
use foldhash::HashMap;
use names::{Names, Side};
use permits::{Access, Permit, Permits, Service};
use quorumscale_state::{ServiceName, State, UserId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of changes that a comparison lists.
const MAX_CHANGES: usize = 500;
/// More subnets or routes than this are counted instead of named. An app connector has thousands.
const MAX_NAMED_ROUTES: usize = 10;

/// The differences in access between two policies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The changes, with losses first. Changes in traffic are ordered by the number of affected nodes.
    pub changes: Vec<AccessChange>,
    /// The number of changes omitted from `changes`.
    pub more: usize,
    /// The number of nodes that lose access. The next field counts those that gain access.
    pub losing_machines: usize,
    pub gaining_machines: usize,
    /// False if the comparison ran out of its budget, so that changes may be missing.
    pub is_complete: bool,
}

/// A gain or loss of access.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessChange {
    pub is_loss: bool,
    /// Policy aliases, or the names of individual nodes.
    pub sources: Vec<String>,
    pub destinations: Vec<String>,
    /// Ports in policy syntax (`443`, `udp:53`), `ssh as root`, an application capability, a permission or a setting.
    pub access: String,
    /// The number of existing nodes among the sources. The next field counts the destinations.
    pub source_machines: usize,
    pub destination_machines: usize,
    /// A sentence that describes the change.
    pub text: String,
}

/// A change in access, without its sources and destinations.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
struct Kind {
    is_gain: bool,
    service: Service,
    ports: String,
    /// Whether access between nodes of the same user is unaffected.
    excludes_same_user: bool,
}

/// Compares `before`, a current or earlier policy, with `after`.
pub fn compare(before: &str, after: &str, state: &State) -> Result<Comparison, PolicyError> {
    compare_within(before.into(), after, Policy::parse_submitted(after, state)?, state, &[], &Budget::of(state))
}

/// Like [`compare`], with the groups that users can request and the caller's budget. `proposed` is the parsed form of
/// `after`.
pub fn compare_within(
    before: PolicyInput<'_>,
    after: &str,
    proposed: Policy,
    state: &State,
    requestable: &[String],
    budget: &Budget,
) -> Result<Comparison, PolicyError> {
    let (parsed, before) = ([before.parsed(state)?, Arc::new(proposed)], before.text);
    let policies = [&*parsed[0], &*parsed[1]];
    let mut comparison = compare_policies(&parsed, [before, after], state, requestable, budget).unwrap_or_default();
    // Access from outside the tailnet comes first, so that it is never left out.
    let (shared, is_complete) = super::sharing::comparison::changes(policies, state);
    let mut of_apps = Vec::new();
    comparison.is_complete &= apps::compare(policies, [before, after], state, &budget.renewed(), &mut of_apps).is_ok();
    comparison.changes.splice(..0, shared.into_iter().chain(of_apps));
    comparison.more += comparison.changes.drain(MAX_CHANGES.min(comparison.changes.len())..).count();
    comparison.is_complete &= is_complete;
    Ok(comparison)
}

fn compare_policies(
    parsed: &[Arc<Policy>; 2],
    texts: [&str; 2],
    state: &State,
    requestable: &[String],
    budget: &Budget,
) -> Result<Comparison, OverBudget> {
    let policies = [&*parsed[0], &*parsed[1]];
    let is_defined = |group: &&String| policies.iter().any(|policy| policy.defines_group(group));
    let tags: BTreeSet<_> = policies.iter().flat_map(|policy| policy.tag_owners.keys()).collect();
    let services: BTreeSet<_> = policies.into_iter().flat_map(named_services).collect();
    let states = texts.map(|text| quorumscale_state::policy_names::for_text(state, text));
    let before = Tailnet::of(&states[0], policies[0]);
    let after = before.under([&states[0], &states[1]], policies);
    // Placeholders reveal changes for users and tags that have no node yet, and for services that don't exist yet.
    let [before, after] = [before, after].map(|mut tailnet| {
        tailnet.users.extend(requestable.iter().filter(is_defined).enumerate().map(|(n, group)| requester(n, group)));
        let mut tailnet = tailnet.with_placeholders(tags.iter().copied());
        tailnet.add_placeholder_services(services.iter().copied());
        tailnet
    });
    let users = membership::index(&before.users);
    let rebound = (before.users != after.users).then(|| membership::index(&after.users));
    let old = Classes::retained(budget, policies[0], &users, before)?;
    let new = Classes::retained(budget, policies[1], rebound.as_ref().unwrap_or(&users), after)?;
    let endpoints = Endpoints::of(&old, &new, budget)?;
    let mut found = Blocks::default();
    let is_complete = found.collect(&endpoints, &mut Permits::new(&endpoints, [&old, &new], budget)?).is_ok();
    let blocks = found.merged();
    let views = [PolicyView::of(parsed[0].clone(), old), PolicyView::of(parsed[1].clone(), new)];
    // Each later step has its own budget, so that the changes are reported even if one search used up its budget.
    let (mut granted, other) = (Vec::new(), &budget.renewed());
    let has_permissions = permissions::compare(&views, state, requestable, other, &mut granted).is_ok();
    let mut settings = settings::Changes::new(&views, state, &endpoints, other);
    let has_ssh_changes = blocks.iter().any(|(kind, ..)| matches!(kind.service, Service::Ssh(..)));
    let has_settings = settings.collect(!blocks.is_empty() || !granted.is_empty(), has_ssh_changes).is_ok();
    let budget = &budget.renewed();
    let names = Names::new(state, &endpoints, policies, &users, budget)?;
    let mut comparison = describe(blocks, &settings.found, &endpoints, &names, budget)?;
    comparison.changes.append(&mut granted);
    comparison.changes.sort_by_key(|change| !change.is_loss);
    Ok(Comparison { is_complete: is_complete && has_permissions && has_settings, ..comparison })
}

/// Returns a user who represents the future temporary members of a group. Real IDs count up from 1.
fn requester(number: usize, group: &str) -> PolicyUser {
    PolicyUser {
        id: UserId(u64::MAX - number as u64),
        name: format!("temporary members of {group}"),
        email: String::new(),
        provider_id: String::new(),
        roles: Vec::new(),
        groups: [group.to_owned()].into(),
        bindings: Default::default(),
    }
}

/// Returns the services that a policy's rules name.
fn named_services(policy: &Policy) -> impl Iterator<Item = &ServiceName> {
    let rules = || policy.rules.iter().flatten();
    let network = rules().flat_map(|rule| &rule.access).flat_map(|access| &access.destinations).map(|(alias, _)| alias);
    network.chain(rules().flat_map(|rule| &rule.app_destinations)).filter_map(Alias::service)
}

/// Describes the largest changes.
fn describe(
    blocks: Vec<(Kind, BitSet, BitSet)>,
    settings: &BTreeMap<(bool, String), BitSet>,
    endpoints: &Endpoints,
    names: &Names,
    budget: &Budget,
) -> Result<Comparison, OverBudget> {
    budget.spend(blocks.iter().map(|(_, from, to)| from.len() + to.len()).sum())?;
    let [losing_machines, gaining_machines] = [false, true].map(|is_gain| {
        let mut all = BitSet::default();
        let matching = blocks.iter().filter(|(kind, ..)| kind.is_gain == is_gain);
        matching.for_each(|(_, from, _)| all.add(from));
        let mut devices = endpoints.devices_of(&all);
        settings.iter().filter(|(key, _)| key.0 == is_gain).for_each(|(_, others)| devices.add(others));
        names.count(&devices)
    });
    // There may be many changes, so only name those that are listed.
    let mut blocks: Vec<_> = blocks
        .into_iter()
        .map(|(kind, from, to)| ((kind.is_gain, Reverse(names.machines(&from) * names.machines(&to)), kind, from), to))
        .collect();
    blocks.sort();
    // A change that affects only some of a user's future nodes has no name.
    let of_traffic = blocks.iter().map(|((.., kind, from), to)| -> Result<Option<AccessChange>, OverBudget> {
        let (from, to) = (names.of(from, budget)?, names.of(to, budget)?);
        (!from.is_empty() && !to.is_empty()).then(|| names::change(kind, &from, &to, budget)).transpose()
    });
    let of_settings =
        settings.iter().map(|((is_gain, setting), devices)| -> Result<Option<AccessChange>, OverBudget> {
            let mut side = Side::default();
            names.add_devices(&mut side, devices, budget)?;
            (!side.is_empty()).then(|| names::change_of(*is_gain, &side, setting, budget)).transpose()
        });
    let (mut changes, mut more) = (Vec::new(), blocks.len() + settings.len());
    for change in of_traffic.chain(of_settings).map_while(Result::ok) {
        changes.extend(change);
        more -= 1;
        if changes.len() == MAX_CHANGES {
            break;
        }
    }
    Ok(Comparison { changes, more, losing_machines, gaining_machines, is_complete: true })
}

/// The changes found so far, with their sources and destinations.
#[derive(Default)]
struct Blocks {
    by_source: BTreeMap<(Kind, BitSet), BitSet>,
    by_destination: BTreeMap<(Kind, BitSet), BitSet>,
}

impl Blocks {
    /// Finds the changes. Keeps those found so far if the budget runs out.
    fn collect(&mut self, endpoints: &Endpoints, permits: &mut Permits) -> Result<(), OverBudget> {
        let budget = permits.budget;
        // Destinations with the same permits are compared once.
        let mut by_permits: HashMap<([Vec<Permit>; 2], bool), BitSet> = HashMap::default();
        for alike in permits.alike()? {
            let (number, endpoint) = (alike[0], &endpoints.all[alike[0]]);
            let both = permits.to(number)?;
            if endpoint.is_shared {
                for (kind, _) in differences(&permits.own(number, &both)?) {
                    let own = BitSet::from_iter([endpoints.self_endpoint()]);
                    entry(&mut self.by_destination, (kind, own), endpoints, budget)?.set(number);
                }
            }
            if both[0] != both[1] {
                let key = (both, endpoint.is_shared);
                if !by_permits.contains_key(&key) {
                    budget.keep(
                        endpoints.set_bytes() + size_of::<Permit>() * (key.0[0].capacity() + key.0[1].capacity()),
                    )?;
                }
                let to = by_permits.entry(key).or_default();
                alike.into_iter().for_each(|number| to.set(number));
            }
        }
        by_permits
            .into_iter()
            .try_for_each(|((both, is_shared), to)| self.add(endpoints, permits, &both, is_shared, &to))
    }

    /// Adds the changes at the destinations `to`, which all have these permits.
    fn add(
        &mut self,
        endpoints: &Endpoints,
        permits: &mut Permits,
        both: &[Vec<Permit>; 2],
        is_shared: bool,
        to: &BitSet,
    ) -> Result<(), OverBudget> {
        let budget = permits.budget;
        let mut from: BTreeMap<Kind, [BitSet; 2]> = BTreeMap::new();
        for (sets, sources) in permits.by_source(both)? {
            for (kind, changed) in differences(&permits.access_from(both, &sets)?) {
                budget.spend(50 + endpoints.set_bytes() / 8)?;
                budget.fits(from.len() * (size_of::<Kind>() + 2 * endpoints.set_bytes()))?;
                let is_gain = kind.is_gain;
                let [others, excluded] = from.entry(kind).or_default();
                for &source in &sources {
                    let excludes_same_user = is_shared && permits.has_own(source, is_gain, &changed)?;
                    if excludes_same_user { excluded.set(source) } else { others.set(source) }
                }
                budget.spend(sources.len())?;
            }
        }
        for (kind, [mut others, mut excluded]) in from {
            // Tagged nodes and subnets have no user, so the exception for the same user doesn't affect them.
            if excluded.len() > 0 && others.iter().all(|endpoint| !endpoints.all[endpoint].is_user_owned()) {
                excluded.add(&std::mem::take(&mut others));
            }
            for (from, excludes_same_user) in [(others, false), (excluded, true)] {
                if from.len() > 0 {
                    entry(&mut self.by_source, (Kind { excludes_same_user, ..kind.clone() }, from), endpoints, budget)?
                        .add(to);
                }
            }
        }
        Ok(())
    }

    /// Returns each change with its sources and destinations, merged where they are equal.
    fn merged(mut self) -> Vec<(Kind, BitSet, BitSet)> {
        for ((kind, from), to) in self.by_source {
            self.by_destination.entry((kind, to)).or_default().add(&from);
        }
        self.by_destination.into_iter().map(|((kind, to), from)| (kind, from, to)).collect()
    }
}

/// Returns the set for a key, and counts its memory if it is new.
fn entry<'m>(
    map: &'m mut BTreeMap<(Kind, BitSet), BitSet>,
    key: (Kind, BitSet),
    endpoints: &Endpoints,
    budget: &Budget,
) -> Result<&'m mut BitSet, OverBudget> {
    budget.spend(50 + endpoints.set_bytes() / 4)?;
    if !map.contains_key(&key) {
        budget.keep(300 + 2 * endpoints.set_bytes())?;
    }
    Ok(map.entry(key).or_default())
}

/// Returns the lost and gained access for each service.
fn differences([before, after]: &[Access; 2]) -> Vec<(Kind, Access)> {
    let lost = before.without(after).parts().into_iter().map(|part| (false, part));
    let gained = after.without(before).parts().into_iter().map(|part| (true, part));
    lost.chain(gained)
        .map(|(is_gain, (service, ports, access))| {
            (Kind { is_gain, service, ports, excludes_same_user: false }, access)
        })
        .collect()
}
