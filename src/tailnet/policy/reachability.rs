//! Determines whether packets from one address reach another, and which rules allow them.

use super::bit_set::BitSet;
use super::budget::{Budget, OverBudget};
use super::classes::{Classes, ClassifiedDevice};
use super::posture::{self, Postures};
use super::program::{ClassTraits, CompiledRule, Destination, DestinationMatch, RuleEffect, SourceMatch};
use super::ranges::{INTERNET, Range, TAILNET};
use std::collections::HashMap;
use std::net::IpAddr;

/// Evaluates the rules for individual addresses.
pub(super) struct Reachability<'c> {
    classes: &'c Classes,
    devices: HashMap<IpAddr, &'c ClassifiedDevice>,
    /// The selectors that match the service with each address.
    services: HashMap<IpAddr, &'c BitSet>,
    /// The subnets that `*` includes as a source.
    external_ranges: Vec<Range>,
    /// The cost of scanning every destination.
    scan_steps: usize,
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
        let targets = classes.program.rules.iter().flat_map(|compiled| &compiled.targets);
        let scan_steps = targets.map(|target| 2 + target.ports.len() / 4).sum();
        Self { classes, devices, services, external_ranges: classes.external_ranges().copied().collect(), scan_steps }
    }

    /// Returns the rules that allow the packet to reach an address, from any source.
    pub fn rules_to(&self, to: IpAddr, packet: Packet<'_>, budget: &Budget) -> Result<Vec<usize>, OverBudget> {
        budget.spend(self.scan_steps)?;
        let bits = self.traits(to).map(|traits| &traits.bits).or_else(|| self.services.get(&to).copied());
        let is_open = |compiled: &CompiledRule| {
            let RuleEffect::Packets(protocol) = compiled.effect else { return false };
            if packet.protocols.iter().any(|number| ICMP.contains(number)) {
                return compiled.targets.iter().any(|target| is_at(target, to, bits));
            }
            let usual = || packet.protocols.iter().any(|number| DEFAULT_PROTOCOLS.contains(number));
            let has_port = |target: &Destination| {
                target.ports.iter().any(|ports| (ports.first..=ports.last).contains(&packet.port))
            };
            protocol.map_or_else(usual, |protocol| packet.protocols.contains(&protocol))
                && compiled.targets.iter().any(|target| is_at(target, to, bits) && has_port(target))
        };
        let rules = self.classes.program.rules.iter().enumerate();
        Ok(rules.filter(|(_, compiled)| is_open(compiled)).map(|(number, _)| number).collect())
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
        budget.spend(10 * posture::weight(postures) * classified.device.posture_attrs.weight())?;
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
        budget.spend(1 + spec.ranges.len() + if spec.any { self.external_ranges.len() } else { 0 })?;
        let any = || TAILNET.iter().chain(&self.external_ranges).any(|range| range.contains(ip));
        Ok(spec.everywhere || spec.any && any() || spec.ranges.iter().any(|range| range.contains(ip)))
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

/// Returns true if a destination includes an address. `bits` are the selectors of its node or service.
fn is_at(target: &Destination, ip: IpAddr, bits: Option<&BitSet>) -> bool {
    match &target.to {
        DestinationMatch::Everything => true,
        DestinationMatch::Range(range) => range.contains(ip),
        DestinationMatch::Internet => INTERNET.iter().any(|range| range.contains(ip)),
        DestinationMatch::Devices => bits.is_some_and(|bits| target.is_at(bits)),
    }
}
