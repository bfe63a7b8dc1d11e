//! Explains whether packets from one node reach another, and which rules allow them.

use super::super::alias::Alias;
use super::super::budget::OverBudget;
use super::super::classes::Classes;
use super::super::document_rules::{Access, Ports, Rule};
use super::super::errors::shortened;
use super::super::parse::host_and_ports;
use super::super::reachability::{Packet, Reachability};
use super::super::tailnet::Device;
use super::client_rules::{FilterPacket, FilterRule, protocol_name};
use super::exceptions::{Exception, Exceptions};
use super::obstacles::MissingRoute;
use super::pairs::{self, MAX_SHOWN, NodePair, PairGroup, Query};
use super::rule_location::RuleLocations;
use super::subject::{End, Subject};
use super::{AccessVerdict, ExplainError, Explainer, MAX_NEAR_MISSES, NearMiss, RuleMatch, closest, few, verdict};
use quorumscale_state::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// The result of an access query.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessExplanation {
    pub source: String,
    pub destination: String,
    pub protocol: String,
    pub port: u16,
    pub verdict: AccessVerdict,
    /// The number of node pairs that the query covers.
    pub asked: usize,
    pub allowed: usize,
    /// A sample of the pairs, with denied pairs first.
    pub pairs: Vec<Pair>,
    /// The rules that allow at least one pair, in document order.
    pub rules: Vec<RuleMatch>,
    /// The rules that come closest to allowing the first denied pair.
    pub near_misses: Vec<NearMiss>,
    pub notes: Vec<String>,
}

/// A source and a destination.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pair {
    pub source: End,
    pub destination: End,
    pub allowed: bool,
}

/// A pair of endpoints with one representative packet for each address family.
struct PacketQuery<'s> {
    source: &'s Subject,
    destination: &'s Subject,
    node: NodeId,
    packets: Vec<FilterPacket>,
}

impl<'s> PacketQuery<'s> {
    fn new(pair: NodePair<'s>, protocol: u8, port: u16) -> Self {
        let NodePair { source, destination, .. } = pair;
        Self { source, destination, node: pair.node(), packets: packets(&source.ips, &destination.ips, protocol, port) }
    }

    /// Returns the two nodes, and their routers among `known`.
    fn devices(&self, explainer: &Explainer, known: &[Device]) -> Result<Vec<Device>, OverBudget> {
        explainer.devices_among(known, &[std::slice::from_ref(self.source), std::slice::from_ref(self.destination)])
    }

    /// Returns false if the source is certainly not in this source set.
    fn may_be_from(&self, classes: &Classes, source: usize) -> bool {
        let from = self.source.device.as_ref().and_then(|device| classes.traits_of(device.id));
        self.source.routed || from.is_none_or(|from| from.is_from(source))
    }
}

/// What happens to the packets of a group's pairs.
struct Outcome<'q> {
    group: &'q PairGroup<'q>,
    passes_filter: bool,
    exception: Option<Exception>,
}

impl Outcome<'_> {
    fn is_allowed(&self) -> bool {
        self.exception.map_or(self.passes_filter, Exception::allows)
    }
}

pub(super) fn explain(
    explainer: &mut Explainer,
    source: &str,
    destination: &str,
    protocol: &str,
) -> Result<AccessExplanation, ExplainError> {
    let protocol = read_protocol(protocol)?;
    let (name, port) = read_destination(destination, protocol)?;
    let (service, explainer) = (explainer.service_subject(&name)?, &*explainer);
    let mut notes =
        Vec::from_iter(explainer.service.as_ref().and_then(|service| explainer.service_note(&service.name)));
    let sources = explainer.subjects(source, &mut notes)?;
    let destinations = match service {
        Some(service) => vec![service],
        None => explainer.subjects(&name, &mut notes)?,
    };
    let mut found = evaluate(explainer, &sources, &destinations, protocol, port)?;
    if let Some(MissingRoute { destination, reason }) = explainer.missing_route(&destinations) {
        let how = if found.asked == 0 { "is unreachable" } else { "is not reached through its closest router" };
        notes.push(format!("{name} {how}: {reason}"));
        if found.verdict == AccessVerdict::Denied {
            let routed = evaluate(explainer, &sources, &[destination], protocol, port)?;
            let why = shortened(format!("the rule matches, but {reason}"));
            let matching = routed.rules.into_iter().map(|found| NearMiss {
                rule: found.rule,
                why: why.clone(),
                is_posture_unmet: false,
            });
            found.near_misses = matching.chain(routed.near_misses).take(MAX_NEAR_MISSES).collect();
        }
    }
    notes.append(&mut found.notes);
    Ok(AccessExplanation { source: source.into(), destination: name.into(), notes, ..found })
}

/// Evaluates all pairs of the given ends. The result does not include their names.
pub(super) fn evaluate(
    explainer: &Explainer,
    sources: &[Subject],
    destinations: &[Subject],
    protocol: u8,
    port: u16,
) -> Result<AccessExplanation, ExplainError> {
    let mut notes = Vec::new();
    let query = &Query::new(explainer, sources, destinations)?;
    let groups = query.groups(explainer)?;
    let outcomes = outcomes(explainer, query, &groups, protocol, port)?;
    if outcomes.is_empty() && !sources.is_empty() && destinations.iter().all(|subject| subject.device.is_some()) {
        notes.push("the query does not match two different nodes; a node can always reach itself".into());
    }
    let groups = |allowed: bool| outcomes.iter().filter(move |it| it.is_allowed() == allowed).map(|it| *it.group);
    let [allowed, denied] = [true, false].map(|allowed| groups(allowed).map(|group| group.count).sum::<usize>());
    notes.extend(explainer.exception_notes(outcomes.iter().filter_map(|outcome| outcome.exception)));
    if explainer.policy.rules.is_none() {
        notes.push("the policy has neither \"acls\" nor \"grants\", so all traffic is allowed".into());
    }
    let locations = RuleLocations::of(&explainer.policy.layout);
    let example = |pair| PacketQuery::new(pair, protocol, port);
    let by_rule = outcomes.iter().filter(|outcome| outcome.passes_filter && outcome.is_allowed());
    let rule_matches = matching_rules(explainer, &locations, query, by_rule.map(|it| example(it.group.first)))?;
    let rule_names = rule_matches.iter().map(|found| found.rule.name.as_str()).collect();
    notes.extend(explainer.expiry_notes(&rule_names, sources));
    notes.extend(explainer.obstacle_notes(pairs::ends(groups(true)), false));
    let near_misses = match outcomes.iter().find(|outcome| !outcome.is_allowed()) {
        Some(outcome @ Outcome { passes_filter: true, exception: Some(exception), .. }) => {
            let why = format!("the rule matches, but {}", exception.describe(explainer));
            let matching = matching_rules(explainer, &locations, query, [example(outcome.group.first)])?.into_iter();
            let miss = |found: RuleMatch| NearMiss { rule: found.rule, why: why.clone(), is_posture_unmet: false };
            matching.take(MAX_NEAR_MISSES).map(miss).collect()
        }
        Some(outcome) => {
            let pair = &example(outcome.group.first);
            let rules = related_rules(explainer, &query.classes, pair);
            near_misses(explainer, &locations, &pair.devices(explainer, &query.devices)?, rules, pair)?
        }
        None => Vec::new(),
    };
    let show = |(pair, allowed)| {
        let PacketQuery { source, destination, packets, .. } = PacketQuery::new(pair, protocol, port);
        Pair {
            source: source.show(explainer, packets.first().map(|packet| packet.from)),
            destination: destination.show(explainer, packets.first().map(|packet| packet.to)),
            allowed,
        }
    };
    let shown = [false, true].map(|allowed| pairs::first_pairs(groups(allowed).map(|group| (group, allowed))));
    Ok(AccessExplanation {
        source: String::new(),
        destination: String::new(),
        protocol: protocol_name(protocol),
        port,
        verdict: verdict(allowed, allowed + denied),
        asked: allowed + denied,
        allowed,
        pairs: shown.into_iter().flatten().take(MAX_SHOWN).map(show).collect(),
        rules: rule_matches,
        near_misses,
        notes,
    })
}

/// Returns the groups whose packets arrive, without looking for the rules.
pub(super) fn allowed_groups<'q>(
    explainer: &Explainer,
    query: &'q Query,
    protocol: u8,
    port: u16,
) -> Result<Vec<PairGroup<'q>>, OverBudget> {
    let groups = query.groups(explainer)?;
    let outcomes = outcomes(explainer, query, &groups, protocol, port)?;
    let allowed = groups.iter().zip(outcomes).filter(|(_, outcome)| outcome.is_allowed());
    Ok(allowed.map(|(group, _)| *group).collect())
}

/// Evaluates the first pair of each group.
fn outcomes<'q>(
    explainer: &Explainer,
    query: &Query,
    groups: &'q [PairGroup<'q>],
    protocol: u8,
    port: u16,
) -> Result<Vec<Outcome<'q>>, OverBudget> {
    explainer.budget.keep(groups.len() * size_of::<Outcome>())?;
    let mut outcomes: Vec<_> =
        groups.iter().map(|group| Outcome { group, passes_filter: false, exception: None }).collect();
    let exceptions = Exceptions::new(explainer, &query.classes);
    for positions in pairs::by_destination(outcomes.iter().map(|outcome| outcome.group.first)) {
        let filter = explainer.filter_at(&query.classes, outcomes[positions[0]].group.first, protocol, port)?;
        explainer.budget.spend(positions.len() * (20 + 2 * filter.iter().map(FilterRule::steps).sum::<usize>()))?;
        for position in positions {
            let outcome = &mut outcomes[position];
            let pair = PacketQuery::new(outcome.group.first, protocol, port);
            outcome.passes_filter = passes(&filter, &pair.packets);
            // Without a common address family, there are no packets.
            outcome.exception = exceptions.between(pair.source, pair.destination)?.filter(|_| !pair.packets.is_empty());
            if outcome.passes_filter && outcome.exception.is_none() {
                outcome.exception = exceptions.at_exit_node(pair.source, pair.destination)?;
            }
        }
    }
    Ok(outcomes)
}

/// How far a rule is from allowing a connection.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    mismatch: u8,
    /// A rule for this destination and port is more likely to be meant than a catch-all.
    breadth: u8,
}

impl Distance {
    fn of(rule: &Rule, mismatch: u8) -> Self {
        let targets = rule.access.iter().flat_map(|access| &access.destinations);
        let breadth =
            targets.map(|(alias, ports)| 2 * u8::from(*alias == Alias::Any) + u8::from(ports.contains(&Ports::ALL)));
        Self { mismatch, breadth: breadth.min().unwrap_or_default() }
    }
}

pub(super) fn read_protocol(text: &str) -> Result<u8, ExplainError> {
    match text.to_ascii_lowercase().as_str() {
        "" | "tcp" => Ok(6),
        "udp" => Ok(17),
        "icmp" => Ok(1),
        "ipv6-icmp" | "icmpv6" => Ok(58),
        "sctp" => Ok(132),
        other => other.parse().ok().filter(|number| *number > 0).ok_or_else(|| {
            let text = format!("unknown protocol {text:?}: expected tcp, udp, icmp, sctp or a number from 1 to 255");
            ExplainError::Question(text)
        }),
    }
}

pub(super) fn read_destination(text: &str, protocol: u8) -> Result<(Cow<'_, str>, u16), ExplainError> {
    let invalid = |reason: &str| {
        ExplainError::Question(format!(
            "invalid destination {text:?}: {reason}; expected DST:PORT, such as \"server:443\""
        ))
    };
    match host_and_ports(text) {
        Ok((name, ports)) => match ports.as_slice() {
            [Ports { first, last }] if first == last => Ok((name, *first)),
            [ports] if *ports == Ports::ALL && matches!(protocol, 1 | 58) => Ok((name, 0)),
            _ => Err(invalid("only one port can be queried at a time")),
        },
        Err(_) if matches!(protocol, 1 | 58) => Ok((text.into(), 0)),
        Err(reason) => Err(invalid(&reason.to_string())),
    }
}

fn packets(from: &[IpAddr], to: &[IpAddr], protocol: u8, port: u16) -> Vec<FilterPacket> {
    let all = from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to)));
    let same = all.filter(|(from, to)| from.is_ipv4() == to.is_ipv4());
    let number = |ip: &IpAddr| match protocol {
        // ICMP has a different protocol number in each family.
        1 | 58 => 1 + 57 * u8::from(ip.is_ipv6()),
        other => other,
    };
    same.map(|(from, to)| FilterPacket { from, to, protocol: number(&to), port }).collect()
}

/// Returns whether any of the packets is allowed. A name can have addresses in both families, and a client uses
/// whichever works.
fn passes(filter: &[FilterRule], packets: &[FilterPacket]) -> bool {
    packets.iter().any(|packet| filter.iter().any(|rule| rule.allows_packet(packet)))
}

/// Returns the filter of `node` under a policy that has only this rule.
fn single_rule_filter(
    explainer: &Explainer,
    devices: &[Device],
    rule: Rule,
    node: NodeId,
) -> Result<Vec<FilterRule>, OverBudget> {
    explainer.filter(&explainer.with_rule(rule, devices)?, node)
}

/// Returns the rules that allow at least one of the pairs, each as it matches the first such pair.
fn matching_rules<'s>(
    explainer: &Explainer,
    locations: &RuleLocations,
    query: &Query,
    allowed: impl IntoIterator<Item = PacketQuery<'s>>,
) -> Result<Vec<RuleMatch>, OverBudget> {
    let Some(rules) = &explainer.policy.rules else { return Ok(Vec::new()) };
    let (budget, reachability) = (explainer.budget, Reachability::new(&query.classes));
    let (mut found, mut open_at) = (BTreeMap::new(), HashMap::new());
    for pair in allowed {
        for packet in &pair.packets {
            let open = match open_at.entry((pair.node, packet.to)) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(entry) => entry.insert(open_rules(explainer, query, &reachability, pair.node, packet)?),
            };
            budget.spend(10 + 2 * open.len())?;
            for &number in &*open {
                let origin = query.classes.program.origins[number];
                if found.contains_key(&origin) || !reachability.reaches(packet.from, packet.to, &[number], budget)? {
                    continue;
                }
                // The rendered filter decides. The tests above only avoid rendering it for every rule.
                let (rule, devices) = (&rules[origin], pair.devices(explainer, &query.devices)?);
                if passes(&single_rule_filter(explainer, &devices, rule.clone(), pair.node)?, &pair.packets) {
                    found.insert(origin, matched(explainer, locations, &devices, rule, &pair)?);
                }
            }
        }
    }
    Ok(found.into_values().collect())
}

/// Returns the compiled rules of a node that open the packet's port to any source.
fn open_rules(
    explainer: &Explainer,
    query: &Query,
    reachability: &Reachability,
    node: NodeId,
    packet: &FilterPacket,
) -> Result<Vec<usize>, OverBudget> {
    let (budget, kind) = (explainer.budget, Packet { protocols: &[packet.protocol], port: packet.port });
    let mut rules = reachability.rules_to(&reachability.destinations(packet.to, budget)?, kind, budget)?;
    // The rules for a service are not those of its host's class.
    if let Some(to) = query.classes.traits_of(node).filter(|_| !query.classes.services.is_host(node)) {
        rules.retain(|number| to.rules.binary_search(number).is_ok() || to.self_rules.binary_search(number).is_ok());
    }
    budget.keep(size_of::<usize>() * rules.capacity()).map(|()| rules)
}

/// Describes a rule that allows the pair, including the aliases that match.
fn matched(
    explainer: &Explainer,
    locations: &RuleLocations,
    devices: &[Device],
    rule: &Rule,
    pair: &PacketQuery,
) -> Result<RuleMatch, OverBudget> {
    let (section, number) = rule.number;
    if rule.is_recorder_access() {
        let [sources, destinations] = ["dst", "recorder"].map(|field| locations.texts(section, number, field));
        return Ok(RuleMatch { rule: locations.entry(section, number), sources, destinations });
    }
    let names = |field: &str, count: usize, variant: &dyn Fn(usize) -> Rule| {
        let texts = locations.texts(section, number, field);
        if texts.len() != count {
            return Ok(texts);
        }
        let mut matching = Vec::new();
        for (position, text) in texts.into_iter().enumerate() {
            if passes(&single_rule_filter(explainer, devices, variant(position), pair.node)?, &pair.packets) {
                matching.push(text);
            }
        }
        Ok(matching)
    };
    // Capabilities don't affect packets.
    let rule = &Rule { app: BTreeMap::new(), app_destinations: Vec::new(), ..rule.clone() };
    let destinations = rule.access.first().map_or(0, |access| access.destinations.len());
    Ok(RuleMatch {
        rule: locations.entry(section, number),
        sources: names("src", rule.sources.len(), &|n| Rule {
            sources: [rule.sources[n].clone()].into(),
            ..rule.clone()
        })?,
        destinations: names("dst", destinations, &|n| with_destination(rule, n))?,
    })
}

fn with_destination(rule: &Rule, n: usize) -> Rule {
    let one = |access: &Access| Access {
        protocol: access.protocol,
        destinations: access.destinations.get(n).cloned().into_iter().collect(),
    };
    let (sources, via, postures) = (rule.sources.clone(), rule.via.clone(), rule.postures.clone());
    Rule { sources, via, postures, access: rule.access.iter().map(one).collect(), ..Rule::default() }
}

/// Returns the positions of the rules that may match at least one end of the pair, each with the shortest distance that
/// [`missed`] can find for it.
fn related_rules(explainer: &Explainer, classes: &Classes, pair: &PacketQuery) -> Vec<(Distance, usize)> {
    let enforced = classes.rules_at(pair.node);
    let has_protocol = |access: &Access| {
        pair.packets.iter().all(|it| access.protocol.map_or(matches!(it.protocol, 6 | 17), |only| only == it.protocol))
    };
    let rules = explainer.policy.rules.iter().flatten().zip(&classes.program.rule_sources).enumerate();
    let related = rules.filter_map(|(position, (rule, source))| {
        let mismatch = match (pair.may_be_from(classes, *source), enforced.has(position)) {
            (_, true) if !rule.postures.is_empty() => return Some((Distance::default(), position)),
            (true, true) => u8::from(rule.access.iter().all(has_protocol)),
            (false, true) => 2,
            (true, false) => 3,
            (false, false) => return None,
        };
        Some((Distance::of(rule, mismatch), position))
    });
    related.collect()
}

/// Returns those of the candidates that come closest to allowing the pair.
fn near_misses(
    explainer: &Explainer,
    locations: &RuleLocations,
    devices: &[Device],
    candidates: Vec<(Distance, usize)>,
    pair: &PacketQuery,
) -> Result<Vec<NearMiss>, OverBudget> {
    let rules = explainer.policy.rules.as_deref().unwrap_or_default();
    closest(candidates, |position| match &rules[position] {
        rule if rule.is_recorder_access() => Ok(None),
        rule => missed(explainer, locations, devices, rule, pair),
    })
}

/// Returns the near misses of a pair as a query finds them, and from all rules with all routes of the same nodes.
#[cfg(test)]
pub(super) fn both_near_misses(
    explainer: &Explainer,
    source: &Subject,
    destination: &Subject,
    port: u16,
) -> [Vec<NearMiss>; 2] {
    let Some(node) = destination.device.as_ref().map(|device| device.id) else { return Default::default() };
    let pair = &PacketQuery { source, destination, node, packets: packets(&source.ips, &destination.ips, 6, port) };
    let (locations, all) = (RuleLocations::of(&explainer.policy.layout), &explainer.tailnet().devices);
    let narrowed = &pair.devices(explainer, all).unwrap();
    let related = related_rules(explainer, &explainer.apply_full_policy(narrowed).unwrap(), pair);
    let whole: Vec<Device> = all.iter().filter(|it| narrowed.iter().any(|other| other.id == it.id)).cloned().collect();
    let every =
        explainer.policy.rules.iter().flatten().enumerate().map(|(position, _)| (Distance::default(), position));
    [(narrowed, related), (&whole, every.collect())]
        .map(|(devices, rules)| near_misses(explainer, &locations, devices, rules, pair).unwrap())
}

/// Describes why a rule does not allow the pair, with a rank that is lower for closer misses.
fn missed(
    explainer: &Explainer,
    locations: &RuleLocations,
    devices: &[Device],
    rule: &Rule,
    pair: &PacketQuery,
) -> Result<Option<(Distance, NearMiss)>, OverBudget> {
    let (section, number) = rule.number;
    if let Some(unmet) = explainer.unmet_postures(&rule.postures, pair.source)? {
        let for_any_posture = Rule { postures: Arc::default(), ..rule.clone() };
        let filter = single_rule_filter(explainer, devices, for_any_posture, pair.node)?;
        if passes(&filter, &pair.packets) {
            return Ok(Some((Distance::default(), NearMiss::of_posture(locations.entry(section, number), &unmet))));
        }
        if pair.packets.iter().any(|packet| filter.iter().any(|it| it.is_from(packet.from) && it.is_to(packet.to))) {
            let why = shortened(format!("the rule is for another port or protocol, and {unmet}"));
            let miss = NearMiss { rule: locations.entry(section, number), why, is_posture_unmet: false };
            return Ok(Some((Distance::of(rule, 2), miss)));
        }
    }
    let everything = Access { protocol: None, destinations: vec![(Alias::Any, [Ports::ALL].into())] };
    let from_here = Rule { access: vec![everything], app: Default::default(), via: Arc::default(), ..rule.clone() };
    let filter = single_rule_filter(explainer, devices, from_here, pair.node)?;
    let is_source = pair.packets.iter().any(|packet| filter.iter().any(|rule| rule.is_from(packet.from)));
    // The nodes that `autogroup:self` matches depend on the source.
    let own = rule.has_self();
    let from_all = match own {
        true => rule.clone(),
        false => Rule { sources: [Alias::DangerAll].into(), postures: Arc::default(), ..rule.clone() },
    };
    let filter = single_rule_filter(explainer, devices, from_all, pair.node)?;
    let candidates: Vec<(&FilterRule, &FilterPacket)> =
        pair.packets.iter().flat_map(|packet| filter.iter().map(move |rule| (rule, packet))).collect();
    let at: Vec<_> = candidates
        .into_iter()
        .filter(|(rule, packet)| rule.is_to(packet.to) && (!own || rule.is_from(packet.from)))
        .collect();
    let (dst, src) = (few(&locations.texts(section, number, "dst")), few(&locations.texts(section, number, "src")));
    let Some(packet) = pair.packets.first() else { return Ok(None) };
    let with_protocol: Vec<_> = at.iter().filter(|(rule, packet)| rule.has_protocol(packet.protocol)).collect();
    let fits = with_protocol.iter().any(|(rule, packet)| rule.allows_packet(packet));
    let (rank, reason) = if rule.access.is_empty() && is_source {
        (3, "the source matches, but the rule only grants capabilities, not network access".into())
    } else if is_source && !at.is_empty() && with_protocol.is_empty() {
        let known: Vec<String> = at.iter().map(|(rule, _)| rule.protocols()).collect();
        let name = protocol_name(packet.protocol);
        (0, format!("source and destination match, but the rule allows {}, not {name}", unique(known)))
    } else if is_source && !at.is_empty() {
        let ports = with_protocol.iter().flat_map(|(rule, packet)| rule.ports_at(packet.to)).collect();
        (1, format!("source and destination match, but the rule allows port {}, not {}", unique(ports), packet.port))
    } else if is_source {
        (3, format!("the source matches, but the destination does not: {dst}"))
    } else if fits {
        (2, format!("destination and port match, but the source does not: {src}"))
    } else if !at.is_empty() {
        (4, format!("the destination matches, but the source does not: {src}"))
    } else {
        return Ok(None);
    };
    Ok(Some((
        Distance::of(rule, rank),
        NearMiss { rule: locations.entry(section, number), why: shortened(reason), is_posture_unmet: false },
    )))
}

fn unique(mut texts: Vec<String>) -> String {
    texts.sort();
    texts.dedup();
    texts.join(", ")
}
