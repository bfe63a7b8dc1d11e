//! Compares the evaluations that use an index with scans of all rules and nodes.

use super::seeded::{ADDRESSES, OWNERS, PORTS, Seeded};
use crate::alias::{Alias, network};
use crate::explain::{PreviewSubject, preview, trials};
use crate::posture::MachineAttributes;
use crate::prefix_map::PrefixMap;
use crate::program::{CompiledRule, Destination, DestinationMatch, RuleEffect};
use crate::ranges::{INTERNET, Range};
use crate::reachability::Reachability;
use crate::routes::Routes;
use crate::tailnet::{Device, Tailnet};
use crate::{Budget, Policy, PolicyView};
use ipnet::IpNet;
use serde_json::json;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

#[test]
fn prefix_searches_match_a_scan() {
    let random = &mut Seeded(1);
    let mut prefix = || {
        let (n, length) = (random.below(256), random.below(9));
        let text = [format!("10.0.0.{n}/{}", 24 + length), format!("::a00:{n:x}/{}", 120 + length)];
        network(&text[random.below(2)]).expect("valid prefix")
    };
    for count in 0..200 {
        let (all, asked): (Vec<IpNet>, _) = ((0..count % 8).map(|_| prefix()).collect(), prefix());
        let mut map = PrefixMap::default();
        all.iter().for_each(|net| map.add((*net).into(), *net));
        let covering: BTreeSet<_> = all.iter().filter(|net| net.contains(&asked)).collect();
        assert_eq!(BTreeSet::from_iter(map.covering(asked.into())), covering);
        let overlaps = all.iter().any(|net| Range::from(*net).overlaps(&asked.into()));
        assert_eq!(Routes::from_iter(all).overlap(asked.into()), overlaps);
    }
}

/// Returns whether a TCP packet is allowed, by trying each destination of each rule.
fn reaches(view: &PolicyView, reachability: &Reachability, from: IpAddr, to: IpAddr, port: u16) -> bool {
    let classes = &view.classes;
    let mut nodes = classes.nodes().filter_map(|(node, _)| classes.classified(node));
    let bits = nodes.find(|it| it.device.ips.contains(&to)).map(|it| &classes.class(it.class).traits.bits);
    let is_open = |target: &Destination| {
        let is_at = match &target.to {
            DestinationMatch::Everything => true,
            DestinationMatch::Range(range) => range.contains(to),
            DestinationMatch::Internet => INTERNET.iter().any(|range| range.contains(to)),
            DestinationMatch::Devices => bits.is_some_and(|bits| target.is_at(bits)),
        };
        is_at && target.ports.iter().any(|ports| (ports.first..=ports.last).contains(&port))
    };
    let allows = |rule: &CompiledRule| {
        matches!(rule.effect, RuleEffect::Packets(None | Some(6))) && rule.targets.iter().any(is_open)
    };
    let rules: Vec<usize> = (0..classes.program.rules.len()).filter(|n| allows(&classes.program.rules[*n])).collect();
    reachability.reaches(from, to, &rules, &Budget::with_limits(usize::MAX, 0)).expect("no limit")
}

fn includes(policy: &Policy, tailnet: &Tailnet, alias: &Alias, device: &Device) -> bool {
    alias.owns(alias.users(&policy.names, tailnet).as_ref(), device)
}

#[test]
fn packet_tests_match_every_pair_of_addresses() {
    for seed in 0..30 {
        let random = &mut Seeded(seed);
        let (state, mut document) = (random.state(), random.policy());
        let mut case = || {
            let (source, destination) = (random.pick(&[&OWNERS, &ADDRESSES]), random.pick(&[&OWNERS, &ADDRESSES]));
            let is_self = OWNERS[..4].contains(&source) && random.below(4) == 0;
            (source, if is_self { "autogroup:self" } else { destination }, random.pick(&[&PORTS]))
        };
        let cases: Vec<_> = (0..25).map(|_| case()).collect();
        let tests = cases.iter().map(|(source, destination, port)| {
            let to = [format!("{destination}:{port}")];
            json!({"src": source, "proto": "tcp", "accept": to, "deny": to})
        });
        document["tests"] = tests.collect();
        let text = document.to_string();
        let results = trials(&text, &state).expect("a valid policy").tests;

        let policy = Arc::new(Policy::parse(&text).expect("a valid policy"));
        let mut tailnet = Tailnet::of(&state, &policy).with_placeholders(policy.tag_owners.keys());
        tailnet.devices.iter_mut().for_each(|device| device.posture_attrs = MachineAttributes::default());
        let view = PolicyView::new(policy.clone(), tailnet.clone());
        let reachability = Reachability::new(&view.classes);
        let addresses = |name: &str| -> Vec<IpAddr> {
            let alias = policy.names.alias(name).expect("a valid name");
            let devices = tailnet.devices.iter().filter(|device| includes(&policy, &tailnet, &alias, device));
            devices.flat_map(|device| device.ips.clone()).chain(alias.net().map(|net| net.addr())).collect()
        };
        for ((source, destination, port), results) in cases.into_iter().zip(results.chunks(2)) {
            let from = addresses(source);
            let to = if destination == "autogroup:self" { from.clone() } else { addresses(destination) };
            let pairs = from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to)));
            let verdicts: BTreeSet<bool> = pairs
                .filter(|(from, to)| from.is_ipv4() == to.is_ipv4())
                .map(|(from, to)| reaches(&view, &reachability, from, to, port.parse().expect("valid port")))
                .collect();
            let expected = [verdicts == [true].into(), !verdicts.contains(&true)];
            assert_eq!([results[0].passed, results[1].passed], expected, "seed {seed}: {results:?}");
        }
    }
}

#[test]
fn preview_of_several_nodes_lists_the_rules_of_each() {
    for seed in 0..10 {
        let random = &mut Seeded(seed);
        let (state, text) = (random.state(), format!("{:#}", random.policy()));
        let policy = Arc::new(Policy::parse(&text).expect("a valid policy"));
        let tailnet = Tailnet::of(&state, &policy);
        let lines = |subject: String| -> BTreeSet<usize> {
            let found = preview(&text, &state, &PreviewSubject::Named(subject), &Budget::of(&state));
            found.expect("a valid subject").iter().map(|found| found.line_number).collect()
        };
        for (name, port) in [("autogroup:member", ":22"), ("group:g", ""), ("autogroup:tagged", ":80"), ("tag:x", "")] {
            let alias = policy.names.alias(name).expect("a valid name");
            let devices = tailnet.devices.iter().filter(|device| includes(&policy, &tailnet, &alias, device));
            let nodes: Vec<_> = devices.filter_map(|device| state.node(device.id)).collect();
            let expected: BTreeSet<_> = nodes.iter().flat_map(|it| lines(format!("{}{port}", it.given_name))).collect();
            assert!(nodes.is_empty() || lines(format!("{name}{port}")) == expected, "seed {seed}: {name}{port}");
        }
    }
}
