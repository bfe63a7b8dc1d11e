//! Parses and evaluates rendered rules the way a client does
//! (docs/contributing/protocol.md, "Packet filter" and "SSH policy").

use super::super::ipset::AddressSet;
use super::super::ranges::Range;
use foldhash::HashMap;
use ipnet::IpNet;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The protocols that a rule allows by default: TCP, UDP and ICMP.
const DEFAULT_PROTOCOLS: [u8; 4] = [6, 17, 1, 58];
/// Clients accept ICMP between two addresses that any rule connects, whatever its protocol and ports.
const WITHOUT_PORTS: [u8; 2] = [1, 58];

/// The fields of a packet that a filter examines.
#[derive(Clone, Copy, Debug)]
pub(super) struct FilterPacket {
    pub from: IpAddr,
    pub to: IpAddr,
    pub protocol: u8,
    pub port: u16,
}

/// One rule of a packet filter.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct FilterRule {
    #[serde(default, rename = "SrcIPs", deserialize_with = "read_sources")]
    sources: AddressSet,
    #[serde(default)]
    dst_ports: Vec<DstPort>,
    #[serde(default, rename = "IPProto")]
    protocols: Vec<u8>,
}

#[derive(Debug, Deserialize)]
struct DstPort {
    /// `None` represents `*`.
    #[serde(rename = "IP", deserialize_with = "read_destination")]
    ip: Option<Range>,
    #[serde(rename = "Ports")]
    ports: PortRange,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct PortRange {
    first: u16,
    last: u16,
}

/// Parses a packet filter from JSON.
pub(super) fn filter(json: &str) -> Vec<FilterRule> {
    serde_json::from_str(json).unwrap_or_default()
}

impl FilterRule {
    pub fn allows_packet(&self, packet: &FilterPacket) -> bool {
        self.is_from(packet.from) && self.opens(packet.to, packet.protocol, packet.port)
    }

    pub fn is_from(&self, ip: IpAddr) -> bool {
        self.sources.contains(ip)
    }

    /// Returns the number of steps needed to test a packet.
    pub fn steps(&self) -> usize {
        8 + self.dst_ports.len()
    }

    pub fn has_protocol(&self, protocol: u8) -> bool {
        let known: &[u8] = if self.protocols.is_empty() { &DEFAULT_PROTOCOLS } else { &self.protocols };
        known.contains(&protocol) || WITHOUT_PORTS.contains(&protocol)
    }

    /// Returns whether the rule lets its sources reach this port.
    pub fn opens(&self, to: IpAddr, protocol: u8, port: u16) -> bool {
        let any = WITHOUT_PORTS.contains(&protocol);
        let mut matching = self.dst_ports.iter().filter(|dst| dst.contains(to));
        self.has_protocol(protocol) && matching.any(|dst| any || (dst.ports.first..=dst.ports.last).contains(&port))
    }

    pub fn is_to(&self, ip: IpAddr) -> bool {
        self.dst_ports.iter().any(|dst| dst.contains(ip))
    }

    /// Formats the ports that are open at an address.
    pub fn ports_at(&self, ip: IpAddr) -> Vec<String> {
        let matching = self.dst_ports.iter().filter(|dst| dst.contains(ip));
        matching.map(|dst| ports(dst.ports)).collect()
    }

    /// Formats the ports that are open in a prefix. The result is empty if no destination overlaps it.
    pub fn ports_in(&self, net: IpNet) -> Vec<String> {
        let range = Range::from(net);
        let is_present = |dst: &&DstPort| dst.ip.is_none_or(|ips| ips.overlaps(&range));
        self.dst_ports.iter().filter(is_present).map(|dst| ports(dst.ports)).collect()
    }

    /// Formats the rule's protocols.
    pub fn protocols(&self) -> String {
        if self.protocols.is_empty() {
            return "TCP, UDP and ICMP".into();
        }
        self.protocols.iter().map(|number| protocol_name(*number)).collect::<Vec<_>>().join(", ")
    }
}

/// Returns a protocol's name, or its number if it has no name.
pub(super) fn protocol_name(number: u8) -> String {
    match number {
        1 => "icmp".into(),
        6 => "tcp".into(),
        17 => "udp".into(),
        58 => "ipv6-icmp".into(),
        132 => "sctp".into(),
        other => format!("protocol {other}"),
    }
}

fn ports(range: PortRange) -> String {
    match (range.first, range.last) {
        (0, u16::MAX) => "*".into(),
        (first, last) if first == last => first.to_string(),
        (first, last) => format!("{first}-{last}"),
    }
}

impl DstPort {
    fn contains(&self, ip: IpAddr) -> bool {
        self.ip.is_none_or(|range| range.contains(ip))
    }
}

fn read_sources<'de, D: Deserializer<'de>>(deserializer: D) -> Result<AddressSet, D::Error> {
    let texts = Vec::<&str>::deserialize(deserializer)?;
    let texts = if texts.contains(&"*") { vec!["0.0.0.0/0", "::/0"] } else { texts };
    Ok(texts.into_iter().filter_map(read).collect())
}

fn read_destination<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Range>, D::Error> {
    match <&str>::deserialize(deserializer)? {
        "*" => Ok(None),
        text => read(text).map(Some).ok_or_else(|| serde::de::Error::custom("invalid address range")),
    }
}

/// Parses an address, a prefix or `first-last`.
fn read(text: &str) -> Option<Range> {
    if let Some((first, last)) = text.split_once('-') {
        return Some(Range { first: first.parse().ok()?, last: last.parse().ok()? });
    }
    match text.parse::<IpNet>() {
        Ok(net) => Some(Range::from(net)),
        Err(_) => text.parse::<IpAddr>().ok().map(Range::from),
    }
}

/// One SSH rule.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClientSshRule {
    principals: Vec<Principal>,
    ssh_users: BTreeMap<String, String>,
    action: serde_json::Value,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Principal {
    #[serde(rename = "nodeIP")]
    node_ip: IpAddr,
}

#[derive(Deserialize)]
struct SshRules {
    rules: Vec<ClientSshRule>,
}

/// Parses the rules of an `SSHPolicy` from JSON.
pub(super) fn ssh(json: &str) -> Vec<ClientSshRule> {
    serde_json::from_str::<SshRules>(json).map(|policy| policy.rules).unwrap_or_default()
}

/// A node's SSH rules for one requested user name.
pub(super) struct Logins {
    /// The local user of each rule that allows the name, and whether the rule requires approval.
    decisions: Vec<(String, bool)>,
    /// The first of those rules for each source.
    by_source: HashMap<IpAddr, usize>,
}

impl Logins {
    pub fn new(rules: &[ClientSshRule], user: &str) -> Self {
        let (mut decisions, mut by_source) = (Vec::new(), HashMap::default());
        for rule in rules {
            let Some(local) = rule.local_user_for(user) else { continue };
            let known = by_source.len();
            rule.principals.iter().for_each(|it| _ = by_source.entry(it.node_ip).or_insert(decisions.len()));
            if by_source.len() > known {
                decisions.push((local, rule.requires_check()));
            }
        }
        Self { decisions, by_source }
    }

    /// Returns the local user and whether the session requires approval, or `None` if it is denied.
    pub fn decide(&self, from: &[IpAddr]) -> Option<(String, bool)> {
        from.iter().filter_map(|ip| self.by_source.get(ip)).min().map(|first| self.decisions[*first].clone())
    }
}

impl ClientSshRule {
    /// Returns the local user for a session that requests `user`, or `None` if the rule does not allow it.
    fn local_user_for(&self, user: &str) -> Option<String> {
        match self.ssh_users.get(user).or_else(|| self.ssh_users.get("*")).map(String::as_str) {
            None | Some("") => None,
            Some("=") => Some(user.into()),
            Some(other) => Some(other.into()),
        }
    }

    /// Returns whether sessions require approval.
    fn requires_check(&self) -> bool {
        self.action["holdAndDelegate"] == crate::ssh::ACTION
    }
}
