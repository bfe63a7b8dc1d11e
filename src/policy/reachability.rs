//! Determines whether packets from one address reach another, and which rules allow them.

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
    /// The subnets that `*` includes as a source.
    beyond: Vec<Range>,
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
const USUAL: [u8; 4] = [6, 17, 1, 58];

impl<'c> Reachability<'c> {
    pub fn new(classes: &'c Classes) -> Self {
        let placed = || classes.nodes().filter_map(|(node, _)| classes.placed(node));
        let devices = placed().flat_map(|placed| placed.device.ips.iter().map(|ip| (*ip, &**placed))).collect();
        let targets = classes.program.lines.iter().flat_map(|line| &line.targets);
        let scan_steps = targets.map(|aim| 2 + aim.ports.len() / 4).sum();
        Self { classes, devices, beyond: classes.beyond().copied().collect(), scan_steps }
    }

    /// Returns the rules that allow the packet to reach an address, from any source.
    pub fn lines_to(&self, to: IpAddr, packet: Packet<'_>, budget: &Budget) -> Result<Vec<usize>, OverBudget> {
        budget.spend(self.scan_steps)?;
        let shape = self.shape(to);
        let is_open = |line: &CompiledRule| {
            let RuleEffect::Packets(protocol) = line.gives else { return false };
            let usual = || packet.protocols.iter().any(|number| USUAL.contains(number));
            let has_port =
                |aim: &Destination| aim.ports.iter().any(|ports| (ports.first..=ports.last).contains(&packet.port));
            protocol.map_or_else(usual, |protocol| packet.protocols.contains(&protocol))
                && line.targets.iter().any(|aim| is_at(aim, to, shape) && has_port(aim))
        };
        let lines = self.classes.program.lines.iter().enumerate();
        Ok(lines.filter(|(_, line)| is_open(line)).map(|(number, _)| number).collect())
    }

    /// Returns true if one of `lines`, which are a result of [`Self::lines_to`], accepts packets from an address.
    pub fn reaches(&self, from: IpAddr, to: IpAddr, lines: &[usize], budget: &Budget) -> Result<bool, OverBudget> {
        budget.spend(8)?;
        let shape = self.shape(from);
        for number in lines {
            let accepts = match &self.classes.program.lines[*number].from {
                SourceMatch::Own(_, postures) => {
                    budget.spend(4)?;
                    self.are_own(*number, from, to) && self.has_posture(from, postures, budget)?
                }
                SourceMatch::Sources(source) => self.contains(*source, from, shape, budget)?,
            };
            if accepts {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_posture(&self, ip: IpAddr, postures: &Postures, budget: &Budget) -> Result<bool, OverBudget> {
        let Some(placed) = self.devices.get(&ip) else { return Ok(false) };
        budget.spend(10 * posture::weight(postures) * placed.device.facts.weight())?;
        Ok(postures.is_empty() || placed.device.has_posture(postures))
    }

    /// Returns whether a source set contains the address.
    fn contains(
        &self,
        source: usize,
        ip: IpAddr,
        shape: Option<&ClassTraits>,
        budget: &Budget,
    ) -> Result<bool, OverBudget> {
        let spec = &self.classes.program.sources[source];
        if shape.is_some_and(|shape| spec.any || shape.feeds.has(source)) {
            return Ok(true);
        }
        budget.spend(1 + spec.ranges.len() + if spec.any { self.beyond.len() } else { 0 })?;
        let any = || TAILNET.iter().chain(&self.beyond).any(|range| range.contains(ip));
        Ok(spec.everywhere || spec.any && any() || spec.ranges.iter().any(|range| range.contains(ip)))
    }

    /// Returns whether both addresses belong to the same user, and the rule applies to that user.
    fn are_own(&self, line: usize, from: IpAddr, to: IpAddr) -> bool {
        match (self.shape(from), self.shape(to)) {
            (Some(from), Some(to)) => {
                from.own.is_some() && from.own == to.own && from.own_lines.binary_search(&line).is_ok()
            }
            _ => false,
        }
    }

    fn shape(&self, ip: IpAddr) -> Option<&'c ClassTraits> {
        self.devices.get(&ip).map(|placed| &*self.classes.class(placed.class).shape)
    }
}

/// Returns true if a destination includes an address. `shape` is the class of the node with that address.
fn is_at(aim: &Destination, ip: IpAddr, shape: Option<&ClassTraits>) -> bool {
    match &aim.to {
        DestinationMatch::Everything => true,
        DestinationMatch::Range(range) => range.contains(ip),
        DestinationMatch::Internet => INTERNET.iter().any(|range| range.contains(ip)),
        DestinationMatch::Devices => shape.is_some_and(|shape| aim.is_at(&shape.bits)),
    }
}
