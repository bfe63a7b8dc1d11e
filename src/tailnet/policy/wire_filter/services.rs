//! Renders the rules that a node gets as a host of services. Their only destinations are the services' addresses.

use super::super::classes::Classes;
use super::super::program::{DestinationMatch, RuleEffect};
use super::super::services::needs_host_rule;
use super::super::source::SourceList;
use super::{add_name, packets, prefix};
use quorumscale_state::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// A rule's sources, and the JSON of its other fields.
pub(super) type RenderedRule = (Arc<SourceList>, String);

/// Returns the rules for the services that a node hosts. They are not cached with the node's class, because the hosts
/// of different services can share a class.
pub(super) fn rules(classes: &Classes, node: NodeId) -> Vec<RenderedRule> {
    // Packet rules with the same sources and protocol are merged.
    let mut destinations = BTreeMap::<(u128, Option<u8>), RenderedRule>::new();
    // A client gets a capability's values once for each matching destination, so each address may appear only once.
    let mut grants = BTreeMap::<usize, (Arc<SourceList>, &str, BTreeSet<IpAddr>)>::new();
    for compiled in classes.services.hosted_by(node) {
        for (number, rule, target) in compiled.targets(&classes.program) {
            let Some(source) = rule.source().filter(|_| needs_host_rule(rule, target)) else { continue };
            let sources = classes.list(source);
            if sources.is_empty() {
                continue;
            }
            let ips = compiled.service.ips.iter().filter(|ip| match &target.to {
                DestinationMatch::Range(range) => range.contains(**ip),
                _ => true,
            });
            match &rule.effect {
                RuleEffect::Packets(protocol) => {
                    let new = || (sources.clone(), String::new());
                    let (_, list) = destinations.entry((sources.hash, *protocol)).or_insert_with(new);
                    ips.for_each(|ip| add_name(list, ip, &target.ports));
                }
                RuleEffect::Capabilities(map) => {
                    let new = || (sources.clone(), &**map, BTreeSet::new());
                    grants.entry(number).or_insert_with(new).2.extend(ips);
                }
            }
        }
    }
    let packet_rules = destinations
        .into_iter()
        .filter_map(|((_, protocol), (sources, list))| Some((sources, packets(protocol, &list)?)));
    let grant_rules = grants.into_values().map(|(sources, map, ips)| {
        let prefixes: Vec<String> = ips.into_iter().map(|ip| format!("\"{}\"", prefix(ip.into()))).collect();
        (sources, format!(r#""CapGrant":[{{"Dsts":[{}],"CapMap":{map}}}]"#, prefixes.join(",")))
    });
    packet_rules.chain(grant_rules).collect()
}
