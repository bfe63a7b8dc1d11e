//! Renders packet filters in the clients' wire format (docs/contributing/protocol.md, "Packet filter").

use super::compile::{Entry, Grant, ReferenceDevice, Target};
use crate::document_rules::Ports;
use crate::ranges::{INTERNET, Range};
use crate::tailnet::Device;
use crate::wire_filter::prefix;
use quorumscale_state::ServiceName;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::net::IpAddr;

/// Renders the filter of the node at index `index`, keeping only the entries and destinations that apply to it.
pub(super) fn packet_filter(entries: &[Entry], device: &Device, index: usize, hosted: &[&ServiceName]) -> String {
    let rules = entries.iter().flat_map(|entry| [rule(entry, device, index), service_rule(entry, hosted)]).flatten();
    format!("[{}]", rules.collect::<Vec<_>>().join(","))
}

fn rule(entry: &Entry, device: &Device, index: usize) -> Option<String> {
    let matching =
        entry.grant.targets().iter().filter(|target| target.is_at(device, index) || target.is_forwarded_by(device));
    let rest = match &entry.grant {
        Grant::Packets { protocol, .. } => {
            let destinations: Vec<String> = matching.flat_map(|target| destinations(target, device)).collect();
            packets(*protocol, &destinations)?
        }
        Grant::Capabilities { map, separate, .. } => {
            let matching: Vec<&Target> = matching.collect();
            let each = if *separate { matching.chunks(1) } else { matching.chunks(matching.len().max(1)) };
            let grants: Vec<String> = each.filter_map(|targets| capability(targets, device, map)).collect();
            if grants.is_empty() {
                return None;
            }
            format!(r#""CapGrant":[{}]"#, grants.join(","))
        }
    };
    let sources = source_list(entry);
    Some(format!(r#"{{"SrcIPs":[{sources}],{rest}}}"#))
}

/// Renders an entry for the addresses of the `hosted` services.
fn service_rule(entry: &Entry, hosted: &[&ServiceName]) -> Option<String> {
    let addresses = |target: &Target| -> Vec<IpAddr> {
        hosted.iter().filter_map(|name| target.services.get(*name)).flatten().copied().collect()
    };
    let rest = match &entry.grant {
        _ if entry.sources.is_empty() => return None,
        Grant::Packets { protocol, targets } => {
            // The node's own rule for `*` already includes the services.
            let targets = targets.iter().filter(|target| !matches!(target.to, ReferenceDevice::Everything));
            let names = |target| addresses(target).iter().map(IpAddr::to_string).collect::<Vec<_>>();
            let destinations: Vec<String> = targets.flat_map(|target| with_ports(&names(target), target)).collect();
            packets(*protocol, &destinations)?
        }
        Grant::Capabilities { map, targets, .. } => {
            let ips: BTreeSet<IpAddr> = targets.iter().flat_map(addresses).collect();
            if ips.is_empty() {
                return None;
            }
            let prefixes: Vec<String> = ips.into_iter().map(|ip| format!("\"{}\"", prefix(ip.into()))).collect();
            format!(r#""CapGrant":[{{"Dsts":[{}],"CapMap":{map}}}]"#, prefixes.join(","))
        }
    };
    Some(format!(r#"{{"SrcIPs":[{}],{rest}}}"#, source_list(entry)))
}

fn packets(protocol: Option<u8>, destinations: &[String]) -> Option<String> {
    let protocol = protocol.map_or_else(String::new, |number| format!(r#""IPProto":[{number}],"#));
    (!destinations.is_empty()).then(|| format!(r#"{protocol}"DstPorts":[{}]"#, destinations.join(",")))
}

/// Renders one grant for the node's own addresses and its routed subnets.
fn capability(targets: &[&Target], device: &Device, map: &str) -> Option<String> {
    let mut prefixes: Vec<String> = Vec::new();
    for target in targets {
        let own = device.ips.iter().filter(|ip| match &target.to {
            ReferenceDevice::Range(range) => range.contains(**ip),
            ReferenceDevice::Everything | ReferenceDevice::Devices(_) => true,
            ReferenceDevice::Internet => false,
        });
        let subnet = match &target.to {
            ReferenceDevice::Range(range) if target.via.is_empty() && device.routes_to(range) => Some(*range),
            _ => None,
        };
        let new = own.map(|ip| Range::from(*ip)).chain(subnet).map(|range| format!("\"{}\"", prefix(range)));
        prefixes.extend(new.filter(|prefix| !prefixes.contains(prefix)).collect::<Vec<_>>());
    }
    (!prefixes.is_empty()).then(|| format!(r#"{{"Dsts":[{}],"CapMap":{map}}}"#, prefixes.join(",")))
}

/// Renders the elements of `SrcIPs`, which are the same for every node.
fn source_list(entry: &Entry) -> String {
    if entry.sources.everywhere {
        return "\"*\"".into();
    }
    let mut list = String::new();
    for range in &entry.sources.ranges {
        let comma = if list.is_empty() { "" } else { "," };
        // Writing to a `String` cannot fail.
        let _ = write!(list, "{comma}\"{range}\"");
    }
    list
}

fn destinations(target: &Target, device: &Device) -> Vec<String> {
    let names: Vec<String> = match &target.to {
        ReferenceDevice::Everything => vec!["*".into()],
        ReferenceDevice::Devices(_) => device.ips.iter().map(IpAddr::to_string).collect(),
        ReferenceDevice::Range(range) => vec![range.to_string()],
        // Tailscale always writes these as ranges, never as prefixes.
        ReferenceDevice::Internet => INTERNET.iter().map(|Range { first, last }| format!("{first}-{last}")).collect(),
    };
    with_ports(&names, target)
}

fn with_ports(names: &[String], target: &Target) -> Vec<String> {
    let one = |name: &String| {
        let name = name.clone();
        target
            .ports
            .iter()
            .map(move |Ports { first, last }| format!(r#"{{"IP":"{name}","Ports":{{"First":{first},"Last":{last}}}}}"#))
    };
    names.iter().flat_map(one).collect()
}
