//! Computes the traffic that each of the two policies allows into an endpoint.

use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::classes::Classes;
use super::super::document_rules::{CheckPeriod, Ports, SshRule, SshUser};
use super::super::parse::DEFAULT_CHECK_PERIOD;
use super::super::prefix_map::PrefixMap;
use super::super::program::{COMPANIONS, Destination, DestinationMatch, RuleEffect, SourceSpec};
use super::super::ranges::{INTERNET, Range};
use super::endpoints::{Endpoint, EndpointKind, Endpoints};
use foldhash::HashMap;
use quorumscale_state::UserId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// A permission at an endpoint: a port range of one service, from a set of source endpoints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Permit {
    /// An index into [`Permits::sets`].
    from: usize,
    /// An index into [`Permits::services`].
    service: usize,
    first: u16,
    last: u16,
}

/// A kind of access that a rule can allow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Service {
    /// IP packets of one protocol. Protocols are merged when the ports are formatted.
    Packets(u8),
    /// An SSH login as this user, and its [conditions](SshRule::conditions).
    Ssh(Arc<str>, &'static str),
    /// A capability and its values.
    App(Arc<str>),
}

/// The access from one endpoint to another: sorted, non-adjacent port ranges for each service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Access(BTreeMap<Service, Vec<(u16, u16)>>);

/// Evaluates both policies. Each pair of results has the old policy first.
pub(super) struct Permits<'p> {
    endpoints: &'p Endpoints,
    sides: [Side<'p>; 2],
    sets: Numbered<BitSet>,
    services: Numbered<Service>,
    /// The endpoints that contain only one user's nodes.
    by_user: HashMap<UserId, Vec<usize>>,
    own_sets: HashMap<UserId, usize>,
    own: HashMap<usize, [Access; 2]>,
    pub budget: &'p Budget,
}

/// The cost of creating, sorting and hashing a permit.
const PERMIT_STEPS: usize = 20;

struct Side<'p> {
    classes: &'p Classes,
    /// The set of endpoints that each of the program's sources matches.
    sources: Vec<usize>,
    /// Each range in a destination, with its rule.
    by_prefix: PrefixMap<(Range, usize)>,
    /// The rules for `*` and for the internet.
    wildcards: Vec<usize>,
    /// The most steps that finding an endpoint's SSH rules can take.
    ssh_steps: usize,
}

impl<'p> Side<'p> {
    fn new(classes: &'p Classes, sources: Vec<usize>) -> Self {
        let (mut by_prefix, mut wildcards) = (PrefixMap::default(), Vec::new());
        for (number, rule) in classes.program.rules.iter().enumerate() {
            for target in &rule.targets {
                match target.to {
                    DestinationMatch::Range(range) => by_prefix.add(range, (range, number)),
                    DestinationMatch::Everything | DestinationMatch::Internet => wildcards.push(number),
                    DestinationMatch::Devices => {}
                }
            }
        }
        wildcards.dedup();
        let ssh_steps = classes.program.ssh.iter().map(|compiled| 1 + compiled.destinations.len()).sum();
        Self { classes, sources, by_prefix, wildcards, ssh_steps }
    }

    /// Returns the rules that may include a subnet or the internet.
    fn external_rules(&self, kind: EndpointKind) -> Vec<usize> {
        let mut rules = self.wildcards.clone();
        if let EndpointKind::Range(range) = kind {
            rules.extend(self.by_prefix.covering(range).map(|(_, number)| *number));
        }
        rules.sort_unstable();
        rules.dedup();
        rules
    }
}

/// Assigns a number to each distinct value.
struct Numbered<T> {
    all: Vec<T>,
    numbers: HashMap<T, usize>,
}

impl<T: Clone + Eq + std::hash::Hash> Numbered<T> {
    fn new() -> Self {
        Self { all: Vec::new(), numbers: HashMap::default() }
    }

    fn number(&mut self, value: T) -> usize {
        let next = self.all.len();
        *self.numbers.entry(value).or_insert_with_key(|value| {
            self.all.push(value.clone());
            next
        })
    }
}

impl<'p> Permits<'p> {
    pub fn new(endpoints: &'p Endpoints, sides: [&'p Classes; 2], budget: &'p Budget) -> Result<Self, OverBudget> {
        let mut sets = Numbered::new();
        let mut side = |classes: &'p Classes| {
            let index = SourceIndex::new(endpoints, classes, budget)?;
            let mut sources = Vec::new();
            for spec in &classes.program.sources {
                let (set, known) = (index.find(spec, budget)?, sets.all.len());
                let bytes = 2 * set.bytes();
                sources.push(sets.number(set));
                budget.keep(if sets.all.len() > known { bytes } else { 0 })?;
            }
            Ok(Side::new(classes, sources))
        };
        let sides = [side(sides[0])?, side(sides[1])?];
        let (services, own_sets, own) = (Numbered::new(), HashMap::default(), HashMap::default());
        let mut by_user = HashMap::<_, Vec<_>>::default();
        for (number, endpoint) in endpoints.all.iter().enumerate() {
            endpoint.user.into_iter().for_each(|user| by_user.entry(user).or_default().push(number));
        }
        Ok(Self { endpoints, sides, sets, services, by_user, own_sets, own, budget })
    }

    /// Partitions the endpoints into lists that have the same permits. App connectors add thousands of subnets, of
    /// which the rules distinguish only a few.
    pub fn alike(&self) -> Result<Vec<Vec<usize>>, OverBudget> {
        let steps: usize = self.sides.iter().map(|side| 10 + side.by_prefix.steps()).sum();
        self.budget.spend(self.endpoints.all.len() * steps)?;
        let (mut lists, mut positions) = (Vec::<Vec<usize>>::new(), HashMap::default());
        for (number, endpoint) in self.endpoints.all.iter().enumerate() {
            let position = match endpoint.kind {
                // The longest prefix that covers a subnet determines the others.
                EndpointKind::Range(range) => {
                    let is_on_internet = INTERNET.iter().any(|part| part.covers(&range));
                    let longest = self.sides.each_ref().map(|side| side.by_prefix.covering(range).next());
                    *positions.entry((longest, is_on_internet)).or_insert(lists.len())
                }
                _ => lists.len(),
            };
            match lists.get_mut(position) {
                Some(list) => list.push(number),
                None => lists.push(vec![number]),
            }
        }
        Ok(lists)
    }

    /// Returns the sorted permits at an endpoint under the old and the new policy.
    pub fn to(&mut self, endpoint: usize) -> Result<[Vec<Permit>; 2], OverBudget> {
        let mut of_side = |side| {
            let mut found = self.of_rules(side, endpoint)?;
            let own = self.self_rules(side, endpoint)?;
            if let Some(user) = self.endpoints.all[endpoint].user.filter(|_| !own.is_empty()) {
                // The sources of an `autogroup:self` rule are the same user's endpoints.
                let from = self.devices_of(user)?;
                found.extend(own.into_iter().map(|permit| Permit { from, ..permit }));
            }
            found.sort_unstable();
            found.dedup();
            found.shrink_to_fit();
            Ok(found)
        };
        Ok([of_side(0)?, of_side(1)?])
    }

    /// Returns the lost and gained access that applies only between nodes of the same user. `to` holds the
    /// permits that apply regardless of the owner.
    pub fn own(&mut self, endpoint: usize, to: &[Vec<Permit>; 2]) -> Result<[Access; 2], OverBudget> {
        let mut of_side = |side: usize| {
            let unrestricted = to[side].iter().filter(|permit| self.sets.all[permit.from].has(endpoint)).copied();
            let unrestricted: Vec<Permit> = unrestricted.collect();
            let own = self.self_rules(side, endpoint)?;
            self.budget.spend(4 * PERMIT_STEPS * (unrestricted.len() + own.len()))?;
            Ok((self.access(unrestricted.iter().copied()), self.access(own.into_iter().chain(unrestricted))))
        };
        let (old, new) = (of_side(0)?, of_side(1)?);
        Ok([
            old.1.without(&new.1).without(&old.0.without(&new.0)),
            new.1.without(&old.1).without(&new.0.without(&old.0)),
        ])
    }

    /// Returns whether this endpoint's nodes have `access` to the same user's nodes anyway, either after a loss or
    /// before a gain.
    pub fn has_own(&mut self, endpoint: usize, is_gain: bool, access: &Access) -> Result<bool, OverBudget> {
        if !self.own.contains_key(&endpoint) {
            let rules = [self.self_rules(0, endpoint)?, self.self_rules(1, endpoint)?];
            let own = rules.map(|rules| self.access(rules.into_iter()));
            self.budget.keep(own.iter().map(Access::bytes).sum())?;
            self.own.insert(endpoint, own);
        }
        let other = &self.own[&endpoint][usize::from(!is_gain)];
        let ranges = access.0.keys().filter_map(|service| other.0.get(service)).map(Vec::len);
        self.budget.spend(access.bytes() / 4 + ranges.sum::<usize>())?;
        Ok(access.without(other) == Access::default())
    }

    /// Returns the endpoints for which the two lists differ, grouped by the source sets that they are in.
    pub fn by_source(&self, both: &[Vec<Permit>; 2]) -> Result<BTreeMap<Vec<usize>, Vec<usize>>, OverBudget> {
        let [before, after] = both;
        let sets_of = |permits: &mut dyn Iterator<Item = &Permit>| -> BTreeSet<usize> {
            permits.map(|permit| permit.from).collect()
        };
        let removed = before.iter().filter(|permit| after.binary_search(permit).is_err());
        let added = after.iter().filter(|permit| before.binary_search(permit).is_err());
        let mut touched = BitSet::default();
        sets_of(&mut removed.chain(added)).into_iter().for_each(|set| touched.add(&self.sets.all[set]));
        self.budget.spend(PERMIT_STEPS * (before.len() + after.len() + touched.len()))?;
        // Endpoints that belong to the same source sets have the same access.
        let mut member_of: BTreeMap<usize, Vec<usize>> =
            touched.iter().map(|endpoint| (endpoint, Vec::new())).collect();
        let mut memberships = 0;
        for number in sets_of(&mut before.iter().chain(after)) {
            let (set, known) = (&self.sets.all[number], memberships);
            for endpoint in set.iter().filter(|endpoint| touched.has(*endpoint)) {
                member_of.entry(endpoint).or_default().push(number);
                memberships += 1;
            }
            self.budget.spend(set.bytes() / 4 + set.len() + 8 * (memberships - known))?;
            self.budget.fits(2 * size_of::<usize>() * memberships)?;
        }
        let mut groups: BTreeMap<Vec<usize>, Vec<usize>> = BTreeMap::new();
        member_of.into_iter().for_each(|(endpoint, sets)| groups.entry(sets).or_default().push(endpoint));
        Ok(groups)
    }

    /// Returns the access that each of the two lists gives to an endpoint in these source sets.
    pub fn access_from(&self, both: &[Vec<Permit>; 2], sets: &[usize]) -> Result<[Access; 2], OverBudget> {
        let [before, after] = both.each_ref().map(|permits| {
            permits.iter().filter(|permit| sets.binary_search(&permit.from).is_ok()).copied().collect::<Vec<_>>()
        });
        self.budget.spend(both[0].len() + both[1].len() + 2 * PERMIT_STEPS * (before.len() + after.len()))?;
        Ok([before, after].map(|permits| self.access(permits.into_iter())))
    }

    fn access(&self, permits: impl Iterator<Item = Permit>) -> Access {
        let mut found: BTreeMap<Service, Vec<(u16, u16)>> = BTreeMap::new();
        for permit in permits {
            let service = &self.services.all[permit.service];
            found.entry(service.clone()).or_default().push((permit.first, permit.last));
        }
        found.values_mut().for_each(|ports| *ports = merged(std::mem::take(ports)));
        Access(found)
    }

    /// Returns the set of endpoints that contain only this user's nodes.
    fn devices_of(&mut self, user: UserId) -> Result<usize, OverBudget> {
        if let Some(known) = self.own_sets.get(&user) {
            return Ok(*known);
        }
        let set: BitSet = self.by_user.get(&user).into_iter().flatten().copied().collect();
        self.budget.keep(2 * set.bytes())?;
        let number = self.sets.number(set);
        self.own_sets.insert(user, number);
        Ok(number)
    }

    fn of_rules(&mut self, side: usize, endpoint: usize) -> Result<Vec<Permit>, OverBudget> {
        let Side { classes, sources, .. } = &self.sides[side];
        let (classes, endpoint) = (*classes, &self.endpoints.all[endpoint]);
        let program = &classes.program;
        let traits = match endpoint.kind {
            EndpointKind::Service(service) => return self.of_service(side, service),
            EndpointKind::Nodes(node) => {
                classes.classified(node).map(|classified| &classes.class(classified.class).traits)
            }
            _ => None,
        };
        let all: Vec<usize>;
        let rules = match traits {
            Some(traits) => &traits.rules,
            None => {
                all = self.sides[side].external_rules(endpoint.kind);
                &all
            }
        };
        let mut found = Vec::new();
        for compiled in rules.iter().map(|index| &program.rules[*index]) {
            self.budget.spend(1 + compiled.targets.len())?;
            let Some(source) = compiled.source() else { continue };
            for target in compiled.targets.iter().filter(|target| is_at(classes, endpoint, target)) {
                let new = permits(&mut self.services, &compiled.effect, &target.ports, sources[source], self.budget)?;
                append(&mut found, new, self.budget)?;
            }
        }
        let Some(traits) = traits else { return Ok(found) };
        self.budget.spend(self.sides[side].ssh_steps)?;
        for compiled in program
            .enforced_ssh_rules(&traits.bits)
            .filter(|compiled| compiled.to_others && compiled.destinations.intersects(&traits.bits))
        {
            let logins = ssh(&mut self.services, &compiled.rule, sources[compiled.source], self.budget)?;
            append(&mut found, logins, self.budget)?;
        }
        Ok(found)
    }

    /// Returns the permits at one of [`Endpoints::services`].
    fn of_service(&mut self, side: usize, service: usize) -> Result<Vec<Permit>, OverBudget> {
        let Side { classes, sources, .. } = &self.sides[side];
        let compiled = classes.services.get(&self.endpoints.services[service]);
        let mut found = Vec::new();
        for (_, rule, target) in compiled.into_iter().flat_map(|compiled| compiled.targets(&classes.program)) {
            let Some(source) = rule.source() else { continue };
            let new = permits(&mut self.services, &rule.effect, &target.ports, sources[source], self.budget)?;
            append(&mut found, new, self.budget)?;
        }
        Ok(found)
    }

    /// Returns the permits between nodes of the same user. Their `from` field is not meaningful.
    fn self_rules(&mut self, side: usize, endpoint: usize) -> Result<Vec<Permit>, OverBudget> {
        let classes = self.sides[side].classes;
        let EndpointKind::Nodes(node) = self.endpoints.all[endpoint].kind else { return Ok(Vec::new()) };
        let Some(classified) = classes.classified(node) else { return Ok(Vec::new()) };
        let (program, traits) = (&classes.program, &classes.class(classified.class).traits);
        let mut found = Vec::new();
        for compiled in traits.self_rules.iter().map(|index| &program.rules[*index]) {
            for target in &compiled.targets {
                let new = permits(&mut self.services, &compiled.effect, &target.ports, 0, self.budget)?;
                append(&mut found, new, self.budget)?;
            }
        }
        if classified.device.user().is_some() {
            self.budget.spend(program.ssh.len())?;
            for compiled in
                program.enforced_ssh_rules(&traits.bits).filter(|compiled| compiled.to_self && compiled.is_from(traits))
            {
                let logins = ssh(&mut self.services, &compiled.rule, 0, self.budget)?;
                append(&mut found, logins, self.budget)?;
            }
        }
        Ok(found)
    }
}

fn append(found: &mut Vec<Permit>, new: Vec<Permit>, budget: &Budget) -> Result<(), OverBudget> {
    budget.spend(PERMIT_STEPS * new.len())?;
    // The list may double when it grows, and the other policy has one too.
    budget.fits(4 * size_of::<Permit>() * (found.len() + new.len()))?;
    found.extend(new);
    Ok(())
}

/// Returns the permits for a rule's effect and ports.
fn permits(
    services: &mut Numbered<Service>,
    effect: &RuleEffect,
    ports: &[Ports],
    from: usize,
    budget: &Budget,
) -> Result<Vec<Permit>, OverBudget> {
    let mut permit = |service, ports: Ports| {
        let service = services.number(service);
        Permit { from, service, first: ports.first, last: ports.last }
    };
    Ok(match effect {
        RuleEffect::Packets(Some(protocol)) => {
            ports.iter().map(|ports| permit(Service::Packets(*protocol), *ports)).collect()
        }
        RuleEffect::Packets(None) => {
            let mut found = Vec::new();
            for ports in ports {
                found.extend([6, 17].map(|protocol| permit(Service::Packets(protocol), *ports)));
            }
            found.extend([1, 58].map(|protocol| permit(Service::Packets(protocol), Ports::ALL)));
            found
        }
        RuleEffect::Capabilities(map) => {
            budget.spend(2 * map.len())?;
            let map: BTreeMap<String, serde_json::Value> = serde_json::from_str(map).unwrap_or_default();
            let given = map.into_iter().filter(|(name, _)| COMPANIONS.iter().all(|(_, companion)| companion != name));
            let described = given.map(|(name, values)| match values.to_string().as_str() {
                "[{}]" => name,
                values => format!("{name} {values}"),
            });
            described.map(|text| permit(Service::App(text.into()), Ports::ALL)).collect()
        }
    })
}

fn ssh(
    services: &mut Numbered<Service>,
    rule: &SshRule,
    from: usize,
    budget: &Budget,
) -> Result<Vec<Permit>, OverBudget> {
    let name = |user: &SshUser| match user {
        SshUser::Literal(name) => name.clone(),
        SshUser::NonRoot => "autogroup:nonroot".into(),
        SshUser::LocalPart(domain) => format!("localpart:*@{domain}"),
    };
    let forwarding = rule.forwarding.map_or("", |on| if on { " with forwarding" } else { " without forwarding" });
    let period = match rule.check {
        None => String::new(),
        Some(CheckPeriod::For(period)) if period == DEFAULT_CHECK_PERIOD => String::new(),
        Some(CheckPeriod::Always) => " (checkPeriod always)".into(),
        Some(CheckPeriod::For(period)) => format!(" (checkPeriod {})", quorumscale_util::duration::display(period)),
    };
    let variables =
        if rule.accept_env.is_empty() { String::new() } else { format!(" (acceptEnv {})", rule.accept_env.join(", ")) };
    let login = |user| {
        let name = format!("{}{period}{variables}{forwarding}", name(user));
        budget.spend(name.len())?;
        let service = services.number(Service::Ssh(name.into(), rule.conditions()));
        Ok(Permit { from, service, first: Ports::ALL.first, last: Ports::ALL.last })
    };
    rule.users.iter().map(login).collect()
}

/// Returns whether a destination includes the endpoint.
fn is_at(classes: &Classes, endpoint: &Endpoint, target: &Destination) -> bool {
    match (endpoint.kind, &target.to) {
        // A `via` rule selects routers and does not grant access to any node itself.
        (EndpointKind::Nodes(_), _) if !target.via.is_empty() => false,
        (_, DestinationMatch::Everything) => true,
        (EndpointKind::Nodes(node), to) => classes.classified(node).is_some_and(|classified| match to {
            DestinationMatch::Range(range) => classified.device.is_in(range),
            DestinationMatch::Devices => target.is_at(&classes.class(classified.class).traits.bits),
            _ => false,
        }),
        (EndpointKind::Range(range), DestinationMatch::Range(other)) => other.covers(&range),
        (EndpointKind::Range(range), DestinationMatch::Internet) => INTERNET.iter().any(|part| part.covers(&range)),
        (EndpointKind::Internet, DestinationMatch::Internet) => true,
        _ => false,
    }
}

/// An index for finding the endpoints that a source matches.
struct SourceIndex<'p> {
    endpoints: &'p Endpoints,
    /// The endpoints of `*`: all nodes, and the subnets behind routers.
    any: BitSet,
    /// All endpoints other than services, which are never sources.
    everywhere: BitSet,
    /// The endpoints that are ranges, in ascending order.
    by_range: Vec<(Range, usize)>,
    by_selector: Vec<BitSet>,
    by_ip: Vec<(IpAddr, usize)>,
}

impl<'p> SourceIndex<'p> {
    fn new(endpoints: &'p Endpoints, classes: &'p Classes, budget: &Budget) -> Result<Self, OverBudget> {
        let (mut by_selector, mut by_ip): (Vec<BitSet>, Vec<_>) = Default::default();
        for (number, endpoint) in endpoints.all.iter().enumerate() {
            let EndpointKind::Nodes(node) = endpoint.kind else { continue };
            let Some(classified) = classes.classified(node) else { continue };
            by_ip.extend(classified.device.ips.iter().map(|ip| (*ip, number)));
            for selector in classes.class(classified.class).traits.bits.iter() {
                if by_selector.len() <= selector {
                    by_selector.resize_with(selector + 1, BitSet::default);
                }
                let known = by_selector[selector].bytes();
                by_selector[selector].set(number);
                budget.keep(by_selector[selector].bytes() - known)?;
                budget.spend(2)?;
            }
        }
        by_ip.sort_unstable();
        let (any, everywhere, by_range) = Default::default();
        let mut index = Self { endpoints, any, everywhere, by_range, by_selector, by_ip };
        let mut any = BitSet::default();
        for (number, endpoint) in endpoints.all.iter().enumerate() {
            match endpoint.kind {
                EndpointKind::Nodes(_) => any.set(number),
                EndpointKind::Range(range) => index.by_range.push((range, number)),
                EndpointKind::Internet => {}
                EndpointKind::Service(_) => continue,
            }
            index.everywhere.set(number);
        }
        index.by_range.sort_unstable();
        classes.external_ranges().try_for_each(|subnet| index.add_covered(&mut any, subnet, budget))?;
        Ok(Self { any, ..index })
    }

    fn find(&self, spec: &SourceSpec, budget: &Budget) -> Result<BitSet, OverBudget> {
        budget.spend((2 + spec.owners.len()) * self.endpoints.set_bytes() / 8)?;
        if spec.everywhere {
            return Ok(self.everywhere.clone());
        }
        let mut found = if spec.any { self.any.clone() } else { BitSet::default() };
        for selector in spec.owners.iter() {
            self.by_selector.get(selector).into_iter().for_each(|endpoints| found.add(endpoints));
        }
        for range in &spec.ranges {
            let start = self.by_ip.partition_point(|(ip, _)| *ip < range.first);
            let inside = self.by_ip[start..].iter().take_while(|(ip, _)| range.contains(*ip));
            budget.spend(10 + inside.clone().count())?;
            inside.for_each(|(_, endpoint)| found.set(*endpoint));
            self.add_covered(&mut found, range, budget)?;
        }
        Ok(found)
    }

    /// Adds the endpoints that are ranges within `outer`.
    fn add_covered(&self, found: &mut BitSet, outer: &Range, budget: &Budget) -> Result<(), OverBudget> {
        let start = self.by_range.partition_point(|(range, _)| range.first < outer.first);
        let inside = self.by_range[start..].iter().take_while(|(range, _)| outer.contains(range.first));
        budget.spend(20 + inside.clone().count())?;
        inside.filter(|(range, _)| outer.covers(range)).for_each(|(_, endpoint)| found.set(*endpoint));
        Ok(())
    }
}

impl Access {
    /// Estimates the memory usage in bytes.
    fn bytes(&self) -> usize {
        self.0.values().map(|ports| 100 + size_of_val(ports.as_slice())).sum()
    }

    /// Returns the access that `self` has and `other` lacks.
    pub fn without(&self, other: &Self) -> Self {
        let left = self.0.iter().filter_map(|(service, ports)| {
            let removed = other.0.get(service).map_or(&[][..], Vec::as_slice);
            let ports = minus(ports, removed);
            (!ports.is_empty()).then(|| (service.clone(), ports))
        });
        Self(left.collect())
    }

    /// Splits the access into one part for all packets, with its ports formatted, and one part for each login and
    /// capability.
    pub fn parts(self) -> Vec<(Service, String, Self)> {
        let (packets, rest): (BTreeMap<_, _>, BTreeMap<_, _>) =
            self.0.into_iter().partition(|(service, _)| matches!(service, Service::Packets(_)));
        let mut parts = Vec::new();
        if !packets.is_empty() {
            parts.push((Service::Packets(0), format_ports(&packets), Self(packets)));
        }
        let single =
            |(service, ports): (Service, _)| (service.clone(), String::new(), Self(BTreeMap::from([(service, ports)])));
        parts.extend(rest.into_iter().map(single));
        parts
    }
}

/// Formats ports in policy syntax, omitting the protocol if TCP and UDP are the same. If most ports are included, lists
/// the exceptions instead.
fn format_ports(packets: &BTreeMap<Service, Vec<(u16, u16)>>) -> String {
    let all = [(Ports::ALL.first, Ports::ALL.last)];
    let rest: BTreeMap<Service, Vec<(u16, u16)>> = [6, 17]
        .into_iter()
        .map(Service::Packets)
        .map(|service| (service.clone(), minus(&all, packets.get(&service).map_or(&[], Vec::as_slice))))
        .collect();
    let is_minority =
        |ports: &Vec<(u16, u16)>| ports.iter().map(|(first, last)| u32::from(last - first) + 1).sum::<u32>() < 1 << 15;
    if rest.values().all(is_minority) && rest.values().any(|ports| !ports.is_empty()) {
        return format!("* (except {})", listed(&rest));
    }
    listed(packets)
}

fn listed(packets: &BTreeMap<Service, Vec<(u16, u16)>>) -> String {
    const MAX_PORT_RANGES: usize = 100;
    let of = |protocol| packets.get(&Service::Packets(protocol)).map_or(&[][..], Vec::as_slice);
    let (tcp, udp) = (of(6), of(17));
    let both = minus(tcp, &minus(tcp, udp));
    let mut texts: Vec<String> = both.iter().map(port_text).collect();
    texts.extend(minus(tcp, &both).iter().map(|ports| format!("tcp:{}", port_text(ports))));
    texts.extend(minus(udp, &both).iter().map(|ports| format!("udp:{}", port_text(ports))));
    for (service, ports) in packets {
        let name = match service {
            // Allowing TCP also allows pings, so ICMP is not listed separately.
            Service::Packets(1 | 58) if !texts.is_empty() => continue,
            Service::Packets(1) => "icmp".into(),
            Service::Packets(58) => "ipv6-icmp".into(),
            Service::Packets(132) => "sctp".into(),
            Service::Packets(other) if ![6, 17].contains(other) => format!("protocol {other}"),
            _ => continue,
        };
        texts.extend(ports.iter().map(|ports| match port_text(ports).as_str() {
            "*" => name.clone(),
            ports => format!("{name}:{ports}"),
        }));
    }
    let more = texts.len().saturating_sub(MAX_PORT_RANGES);
    texts.truncate(MAX_PORT_RANGES);
    if more == 0 { texts.join(",") } else { format!("{} and {more} more", texts.join(",")) }
}

pub(super) fn port_text(&(first, last): &(u16, u16)) -> String {
    match (first, last) {
        (0, u16::MAX) => "*".into(),
        (first, last) if first == last => first.to_string(),
        (first, last) => format!("{first}-{last}"),
    }
}

/// Sorts port ranges and merges those that overlap or are adjacent.
fn merged(mut ports: Vec<(u16, u16)>) -> Vec<(u16, u16)> {
    ports.sort_unstable();
    let mut all: Vec<(u16, u16)> = Vec::new();
    for (first, last) in ports {
        match all.last_mut() {
            Some(before) if u32::from(first) <= u32::from(before.1) + 1 => before.1 = before.1.max(last),
            _ => all.push((first, last)),
        }
    }
    all
}

/// Subtracts `removed` from `ports`. Both must be sorted.
fn minus(ports: &[(u16, u16)], removed: &[(u16, u16)]) -> Vec<(u16, u16)> {
    let mut left = Vec::new();
    for &(first, last) in ports {
        let mut next = u32::from(first);
        let start = removed.partition_point(|(_, to)| *to < first);
        for &(from, to) in removed[start..].iter().take_while(|(from, _)| *from <= last) {
            if next < u32::from(from) {
                left.push((next as u16, from - 1));
            }
            next = next.max(u32::from(to) + 1);
        }
        if next <= u32::from(last) {
            left.push((next as u16, last));
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Policy;
    use crate::reference::seeded::Seeded;
    use crate::tailnet::Tailnet;

    #[test]
    fn indexes_match_a_scan_of_the_endpoints() {
        for seed in 0..30 {
            let random = &mut Seeded(seed);
            let state = random.state();
            let [old, new] = [(); 2].map(|()| {
                let policy = Policy::parse(&random.policy().to_string()).expect("a valid policy");
                Classes::of(&policy, Tailnet::of(&state, &policy))
            });
            let budget = &Budget::of(&state);
            let endpoints = &Endpoints::of(&old, &new, budget).unwrap();
            let mut permits = Permits::new(endpoints, [&old, &new], budget).unwrap();
            let lists = permits.alike().unwrap();
            assert!(BitSet::from_iter(lists.concat()).iter().eq(0..endpoints.all.len()), "seed {seed}");
            for pair in lists.iter().flat_map(|list| list.windows(2)) {
                assert_eq!(permits.to(pair[0]), permits.to(pair[1]), "seed {seed}");
            }
            for endpoint in endpoints.all.iter().filter(|it| !matches!(it.kind, EndpointKind::Nodes(_))) {
                let applies = |n: &usize| old.program.rules[*n].targets.iter().any(|it| is_at(&old, endpoint, it));
                let indexed = permits.sides[0].external_rules(endpoint.kind).into_iter().filter(applies);
                assert!(indexed.eq((0..old.program.rules.len()).filter(applies)), "seed {seed}");
            }
            for (spec, set) in old.program.sources.iter().zip(&permits.sides[0].sources) {
                let ranges = || spec.ranges.iter().chain(old.external_ranges().filter(|_| spec.any));
                let includes = |endpoint: &Endpoint| match endpoint.kind {
                    EndpointKind::Service(_) => false,
                    _ if spec.everywhere => true,
                    EndpointKind::Nodes(node) => {
                        let device = &old.classified(node).unwrap().device;
                        let is_in = spec.ranges.iter().any(|range| device.is_in(range));
                        spec.any || is_in || spec.owners.intersects(&old.bits_of(device))
                    }
                    EndpointKind::Range(range) => ranges().any(|outer| outer.covers(&range)),
                    EndpointKind::Internet => false,
                };
                let expected = (0..endpoints.all.len()).filter(|number| includes(&endpoints.all[*number]));
                assert_eq!(permits.sets.all[*set], expected.collect(), "seed {seed}: {spec:?}");
            }
        }
    }
}
