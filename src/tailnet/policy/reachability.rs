//! Determines whether packets from one address reach another, and which rules allow them.

use super::bit_set::BitSet;
use super::budget::{Budget, OverBudget};
use super::classes::{Classes, ClassifiedDevice};
use super::ipset::AddressSet;
use super::posture::{self, Postures};
use super::prefix_map::PrefixMap;
use super::program::{ClassTraits, DestinationMatch, RuleEffect, SourceMatch};
use super::ranges::{INTERNET, TAILNET};
use foldhash::HashMap;
use quorumscale_state::UserId;
use std::net::IpAddr;

/// Evaluates the rules for individual addresses.
pub(super) struct Reachability<'c> {
    classes: &'c Classes,
    devices: HashMap<IpAddr, &'c ClassifiedDevice>,
    /// The selectors that match the service with each address.
    services: HashMap<IpAddr, &'c BitSet>,
    /// The addresses that `*` includes as a source.
    any: AddressSet,
    /// The destinations that name nodes and services.
    by_selector: HashMap<usize, Vec<Target>>,
    by_prefix: PrefixMap<Target>,
    /// `*`, `autogroup:internet` and `autogroup:self`.
    wildcards: Vec<Target>,
}

/// A destination of a packet rule: the rule's number, and the position among its targets.
type Target = (usize, usize);

/// The destinations that include an address. Addresses with equal values are open to the same rules.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Destinations {
    /// The destinations other than wildcards, in ascending order.
    named: Vec<Target>,
    is_on_internet: bool,
    /// Whether a node or a service has the address.
    is_assigned: bool,
}

impl Destinations {
    /// Returns the memory that the list uses.
    pub fn bytes(&self) -> usize {
        size_of::<Target>() * self.named.capacity()
    }
}

/// A packet's protocol and port.
#[derive(Clone, Copy, Debug)]
pub(super) struct Packet<'p> {
    /// The IP protocols to test. A rule needs to allow only one of them.
    pub protocols: &'p [u8],
    pub port: u16,
}

/// The protocols that a rule allows by default: TCP, UDP and ICMP.
const DEFAULT_PROTOCOLS: [u8; 4] = [6, 17, 1, 58];
/// Clients accept these between two addresses that any rule connects, whatever its protocol and ports.
const ICMP: [u8; 2] = [1, 58];

impl<'c> Reachability<'c> {
    pub fn new(classes: &'c Classes) -> Self {
        let classified = || classes.nodes().filter_map(|(node, _)| classes.classified(node));
        let devices =
            classified().flat_map(|classified| classified.device.ips.iter().map(|ip| (*ip, &**classified))).collect();
        let services = classes.services.iter();
        let services = services.flat_map(|known| known.service.ips.iter().map(|ip| (*ip, &known.bits))).collect();
        let any = classes.external_ranges().copied().chain(TAILNET).collect();
        let (by_selector, by_prefix, wildcards) = Default::default();
        let mut new = Self { classes, devices, services, any, by_selector, by_prefix, wildcards };
        let rules = classes.program.rules.iter().enumerate();
        for (number, compiled) in rules.filter(|(_, compiled)| matches!(compiled.effect, RuleEffect::Packets(_))) {
            for (position, target) in compiled.targets.iter().enumerate() {
                match (&target.to, &target.node_selectors) {
                    (DestinationMatch::Range(range), _) => new.by_prefix.add(*range, (number, position)),
                    (DestinationMatch::Devices, Some(selectors)) => {
                        selectors.iter().for_each(|it| new.by_selector.entry(it).or_default().push((number, position)));
                    }
                    _ => new.wildcards.push((number, position)),
                }
            }
        }
        new
    }

    /// Returns the destinations that include an address, whatever their ports.
    pub fn destinations(&self, to: IpAddr, budget: &Budget) -> Result<Destinations, OverBudget> {
        let bits = self.traits(to).map(|traits| &traits.bits).or_else(|| self.services.get(&to).copied());
        let by_name = bits.into_iter().flat_map(BitSet::iter).filter_map(|it| self.by_selector.get(&it)).flatten();
        let mut named: Vec<Target> = by_name.chain(self.by_prefix.covering(to.into())).copied().collect();
        budget.spend(50 + self.by_prefix.steps() + bits.map_or(0, |it| it.bytes() / 8 + it.len()) + 2 * named.len())?;
        named.sort_unstable();
        let is_on_internet = INTERNET.iter().any(|range| range.contains(to));
        Ok(Destinations { named, is_on_internet, is_assigned: bits.is_some() })
    }

    /// Returns the rules that allow the packet to reach an address from any source, in ascending order.
    pub fn rules_to(&self, to: &Destinations, packet: Packet<'_>, budget: &Budget) -> Result<Vec<usize>, OverBudget> {
        let is_icmp = packet.protocols.iter().any(|number| ICMP.contains(number));
        let is_usual = packet.protocols.iter().any(|number| DEFAULT_PROTOCOLS.contains(number));
        let (mut rules, mut steps) = (Vec::new(), 10);
        for &(number, position) in to.named.iter().chain(&self.wildcards) {
            let compiled = &self.classes.program.rules[number];
            let (target, RuleEffect::Packets(protocol)) = (&compiled.targets[position], &compiled.effect) else {
                continue;
            };
            steps += 2 + target.ports.len() / 4;
            let is_at = match target.to {
                DestinationMatch::Internet => to.is_on_internet,
                DestinationMatch::Devices => to.is_assigned,
                DestinationMatch::Everything | DestinationMatch::Range(_) => true,
            };
            let has_protocol = || protocol.map_or(is_usual, |protocol| packet.protocols.contains(&protocol));
            let has_port = || target.ports.iter().any(|ports| (ports.first..=ports.last).contains(&packet.port));
            if is_at && (is_icmp || has_port() && has_protocol()) {
                rules.push(number);
            }
        }
        rules.sort_unstable();
        rules.dedup();
        budget.spend(steps).map(|()| rules)
    }

    /// Returns the user of the node with this address, if per-user rules apply to the node.
    pub fn own_user(&self, ip: IpAddr) -> Option<UserId> {
        self.traits(ip)?.own
    }

    /// Returns true if one of `rules`, which are a result of [`Self::rules_to`], accepts packets from an address.
    pub fn reaches(&self, from: IpAddr, to: IpAddr, rules: &[usize], budget: &Budget) -> Result<bool, OverBudget> {
        budget.spend(8)?;
        let traits = self.traits(from);
        for number in rules {
            let accepts = match &self.classes.program.rules[*number].from {
                SourceMatch::Own(_, postures) => {
                    budget.spend(4)?;
                    self.are_own(*number, from, to) && self.has_posture(from, postures, budget)?
                }
                SourceMatch::Sources(source) => self.contains(*source, from, traits, budget)?,
            };
            if accepts {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_posture(&self, ip: IpAddr, postures: &Postures, budget: &Budget) -> Result<bool, OverBudget> {
        let Some(classified) = self.devices.get(&ip) else { return Ok(false) };
        let attributes = &classified.device.posture_attrs;
        budget.spend(5 * attributes.0.len() + 10 * posture::weight(postures) * attributes.weight())?;
        Ok(postures.is_empty() || classified.device.has_posture(postures))
    }

    /// Returns whether a source set contains the address.
    fn contains(
        &self,
        source: usize,
        ip: IpAddr,
        traits: Option<&ClassTraits>,
        budget: &Budget,
    ) -> Result<bool, OverBudget> {
        let spec = &self.classes.program.sources[source];
        if traits.is_some_and(|traits| spec.any || traits.listed_in.has(source)) {
            return Ok(true);
        }
        budget.spend(1 + spec.ranges.len() + 10 * usize::from(spec.any))?;
        Ok(spec.everywhere || spec.any && self.any.contains(ip) || spec.ranges.iter().any(|range| range.contains(ip)))
    }

    /// Returns whether both addresses belong to the same user, and the rule applies to that user.
    fn are_own(&self, rule: usize, from: IpAddr, to: IpAddr) -> bool {
        match (self.traits(from), self.traits(to)) {
            (Some(from), Some(to)) => {
                from.own.is_some() && from.own == to.own && from.self_rules.binary_search(&rule).is_ok()
            }
            _ => false,
        }
    }

    fn traits(&self, ip: IpAddr) -> Option<&'c ClassTraits> {
        self.devices.get(&ip).map(|classified| &*self.classes.class(classified.class).traits)
    }
}
