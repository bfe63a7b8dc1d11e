//! Lists the open ports between two nodes, for administrators.

use super::PolicyView;
use super::document_rules::Ports;
use super::program::{DestinationMatch, RuleEffect, SourceMatch};
use quorumscale_state::NodeId;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

impl PolicyView {
    /// Returns the protocols and ports that are open from one node's own addresses to another's. No protocol means TCP,
    /// UDP and ICMP.
    pub fn open_ports(&self, from: NodeId, to: NodeId) -> Vec<(Option<u8>, RangeInclusive<u16>)> {
        let (Some(from), Some(to)) = (self.classes.classified(from), self.classes.classified(to)) else {
            return Vec::new();
        };
        let (program, source, target) =
            (&self.classes.program, &self.classes.class(from.class).traits, &self.classes.class(to.class).traits);
        let mut open = BTreeSet::new();
        for rule in target.rules.iter().chain(&target.self_rules).map(|index| &program.rules[*index]) {
            let is_source = match &rule.from {
                SourceMatch::Own(_, postures) => {
                    from.device.user() == target.own && (postures.is_empty() || from.device.has_posture(postures))
                }
                SourceMatch::Sources(number) => {
                    let spec = &program.sources[*number];
                    spec.everywhere
                        || spec.any
                        || spec.owners.intersects(&source.bits)
                        || spec.ranges.iter().any(|range| from.device.is_in(range))
                }
            };
            let (RuleEffect::Packets(protocol), true) = (&rule.effect, is_source) else { continue };
            let reached = rule.targets.iter().filter(|destination| {
                destination.is_at(&target.bits)
                    && match &destination.to {
                        DestinationMatch::Everything | DestinationMatch::Devices => true,
                        DestinationMatch::Range(range) => to.device.is_in(range),
                        DestinationMatch::Internet => false,
                    }
            });
            open.extend(
                reached
                    .flat_map(|destination| destination.ports.iter())
                    .map(|Ports { first, last }| (*protocol, *first, *last)),
            );
        }
        open.into_iter().map(|(protocol, first, last)| (protocol, first..=last)).collect()
    }
}
