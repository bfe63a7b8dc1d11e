//! Renders each class's packet filter in the clients' wire format (docs/contributing/protocol.md, "Packet filter").
//!
//! The filters of nodes in the same class differ only in each node's own addresses and in the rules for the services
//! that it hosts. Source lists make up most of a filter, and are shared by all filters that contain them.

mod services;

use super::classes::{ClassId, Classes, ClassifiedDevice};
use super::document_rules::Ports;
use super::posture::Posture;
use super::program::{Destination, DestinationMatch, RuleEffect, SourceMatch};
use super::ranges::{INTERNET, Range};
use super::sharing::{Guest, Traffic};
use super::source::SourceList;
use super::tailnet::Device;
use services::RenderedRule;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt::Write;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

/// A class's packet filter, without the addresses of any particular node.
#[derive(Debug)]
pub(super) struct ClassFilter {
    rules: Vec<WireRule>,
    /// Equal for filters that render identically for a given node.
    hash: u64,
    /// The rendered filter, if no rule depends on a node's own addresses.
    shared: OnceLock<PacketFilter>,
}

/// Source lists of at least this many bytes are shared instead of being copied into each node's filter.
const LONG_LIST: usize = 2048;

/// The destinations that an app connector looks for in its filter before it answers a peer's DNS query. No packets are
/// sent to them (`offersExitNodeOrAppConnectorAndPeerHasAutogroupInternet` in `ipn/ipnlocal/peerapi.go`).
const CONNECTOR_DNS: &str = concat!(
    r#""IPProto":[6],"DstPorts":[{"IP":"0.0.0.0","Ports":{"First":53,"Last":53}},"#,
    r#"{"IP":"2000::","Ports":{"First":53,"Last":53}}]"#
);

/// Everything that the ingresses may do at one node.
#[derive(Debug, Default, Hash)]
pub struct IngressAccess {
    /// The ingresses in the node's map.
    pub addresses: Vec<IpAddr>,
    /// Whether they may hand it Funnel connections.
    pub has_funnel: bool,
    /// The targets of applications that the node serves or routes to.
    pub ports: BTreeSet<std::net::SocketAddr>,
}

/// The capability that lets a peer hand Funnel connections to a node.
const INGRESS_CAPABILITY: &str = r#"{"https://tailscale.com/cap/ingress":[]}"#;

/// A node's packet filter. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct PacketFilter {
    /// The rules as JSON, with long source lists left empty.
    pub json: Arc<str>,
    /// Each long list and its offset in `json`, in ascending order.
    pub lists: Arc<[(usize, Arc<SourceList>)]>,
}

impl PacketFilter {
    /// Returns the complete JSON.
    pub fn to_json(&self) -> String {
        let (mut json, mut from) = (String::new(), 0);
        for (at, list) in &*self.lists {
            json.push_str(&self.json[std::mem::replace(&mut from, *at)..*at]);
            list.write_to(&mut json);
        }
        json + &self.json[from..]
    }
}

impl Default for PacketFilter {
    /// Returns a filter that blocks all traffic.
    fn default() -> Self {
        Self { json: "[]".into(), lists: Arc::default() }
    }
}

#[derive(Debug)]
struct WireRule {
    sources: Arc<SourceList>,
    rest: RuleTail,
}

#[derive(Debug)]
enum RuleTail {
    Packets {
        protocol: Option<u8>,
        to: Vec<RuleDestinations>,
    },
    /// One grant for each list of destinations.
    Capabilities {
        map: Arc<str>,
        to: Vec<Vec<GrantedCapabilities>>,
    },
}

/// A destination of a capability grant.
#[derive(Debug, Hash)]
struct GrantedCapabilities {
    to: DestinationMatch,
    /// Whether a router's filter also lists the matching subnets. False for grants with `via`.
    subnets: bool,
}

/// Destinations and their ports.
#[derive(Debug, Hash)]
enum RuleDestinations {
    Own(Arc<[Ports]>),
    /// Destinations that are the same for every node, as JSON.
    Named(String),
}

impl ClassFilter {
    pub fn new(classes: &Classes, class: ClassId) -> Self {
        let mut rules = Vec::new();
        // Merge rules that have the same sources and protocol.
        let mut known = HashMap::new();
        let traits = &classes.class(class).traits;
        for (rule_numbers, own) in [(&traits.rules, false), (&traits.self_rules, true)] {
            for compiled in rule_numbers.iter().map(|index| &classes.program.rules[*index]) {
                let sources = match &compiled.from {
                    SourceMatch::Sources(source) => classes.list(*source).clone(),
                    SourceMatch::Own(_, postures) => own_list(classes, class, postures),
                };
                if sources.is_empty() && !compiled.keep_if_empty {
                    continue;
                }
                let destinations = compiled.targets.iter().filter(|target| own || target.is_accepted_at(&traits.bits));
                match &compiled.effect {
                    RuleEffect::Packets(protocol) => {
                        let at = *known.entry((sources.hash, *protocol)).or_insert_with(|| {
                            let rest = RuleTail::Packets { protocol: *protocol, to: Vec::new() };
                            rules.push(WireRule { sources, rest });
                            rules.len() - 1
                        });
                        if let RuleTail::Packets { to, .. } = &mut rules[at].rest {
                            destinations.for_each(|target| add_destination(to, target));
                        }
                    }
                    RuleEffect::Capabilities(map) => {
                        let all = destinations.map(|target| GrantedCapabilities {
                            to: target.to.clone(),
                            subnets: target.via.is_empty(),
                        });
                        // A companion capability uses a single grant for all destinations.
                        let to =
                            if compiled.keep_if_empty { all.map(|to| vec![to]).collect() } else { vec![all.collect()] };
                        rules.push(WireRule { sources, rest: RuleTail::Capabilities { map: map.clone(), to } });
                    }
                }
            }
        }
        let hash = hash(&rules);
        Self { rules, hash, shared: OnceLock::new() }
    }

    /// Renders the filter for one node of the class.
    pub fn of(&self, classes: &Classes, ClassifiedDevice { device, .. }: &ClassifiedDevice) -> PacketFilter {
        let hosted = services::rules(classes, device.id);
        if self.is_shared() && !device.connector && hosted.is_empty() {
            return self.shared.get_or_init(|| self.render(device, hosted, &IngressAccess::default(), &[])).clone();
        }
        self.render(device, hosted, &IngressAccess::default(), &[])
    }

    /// Renders a filter that grants `ingresses` only their listed access, and `guests` only what is shared with them.
    /// Their addresses are removed from the other rules, because clients honor capabilities such as Taildrive even for a
    /// jailed peer.
    pub fn with_outsiders(
        &self,
        classes: &Classes,
        device: &Device,
        ingresses: &IngressAccess,
        guests: &[Guest],
    ) -> PacketFilter {
        self.render(device, services::rules(classes, device.id), ingresses, guests)
    }

    /// Returns a hash that changes whenever the node's filter changes.
    pub fn fingerprint(&self, classes: &Classes, ClassifiedDevice { device, .. }: &ClassifiedDevice) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.hash, device.connector).hash(&mut hasher);
        if !self.is_shared() {
            (&device.ips, &*device.routes).hash(&mut hasher);
        }
        for (sources, rest) in services::rules(classes, device.id) {
            (sources.hash, rest).hash(&mut hasher);
        }
        hasher.finish()
    }

    fn is_shared(&self) -> bool {
        let own = |to: &RuleDestinations| matches!(to, RuleDestinations::Own(_));
        !self.rules.iter().any(|rule| match &rule.rest {
            RuleTail::Packets { to, .. } => to.iter().any(own),
            RuleTail::Capabilities { .. } => true,
        })
    }

    fn render(
        &self,
        device: &Device,
        hosted: Vec<RenderedRule>,
        ingresses: &IngressAccess,
        guests: &[Guest],
    ) -> PacketFilter {
        let (mut text, mut lists) = (String::with_capacity(LONG_LIST), Vec::new());
        text.push('[');
        let ips: Vec<String> = device.ips.iter().map(IpAddr::to_string).collect();
        let rules = self.rules.iter().filter_map(|rule| Some((rule.sources.clone(), rule.rest.render(device, &ips)?)));
        // A connector resolves names for every source that may send packets to it or through it.
        let mut seen = HashSet::new();
        let is_dns_source = |rule: &&WireRule| {
            device.connector && matches!(rule.rest, RuleTail::Packets { .. }) && seen.insert(rule.sources.hash)
        };
        let dns = self.rules.iter().filter(is_dns_source).map(|rule| (rule.sources.clone(), CONNECTOR_DNS.to_owned()));
        let outsiders: Vec<_> =
            ingresses.addresses.iter().copied().chain(guests.iter().flat_map(|it| it.addresses.iter())).collect();
        let rules = rules.chain(dns).chain(hosted).map(|(sources, rest)| (sources.without(&outsiders), rest));
        for (sources, rest) in
            rules.chain(ingress_rules(device, &ips, ingresses)).chain(guest_rules(device, &ips, guests))
        {
            text.push_str(if text.len() > 1 { ",{\"SrcIPs\":[" } else { "{\"SrcIPs\":[" });
            if sources.text_len() < LONG_LIST {
                sources.write_to(&mut text);
            } else {
                lists.push((text.len(), sources));
            }
            text.push_str("],");
            text.push_str(&rest);
            text.push('}');
        }
        text.push(']');
        PacketFilter { json: text.into(), lists: lists.into() }
    }
}

impl RuleTail {
    /// Renders the rule's destinations, or returns `None` if none of them apply to the node. `ips` holds the node's
    /// addresses as text, because formatting them for each rule is slow.
    fn render(&self, device: &Device, ips: &[String]) -> Option<String> {
        match self {
            Self::Packets { protocol, to } => {
                let mut list = String::with_capacity(256);
                for to in to {
                    match to {
                        RuleDestinations::Own(ports) => ips.iter().for_each(|ip| add_name(&mut list, ip, ports)),
                        RuleDestinations::Named(json) => {
                            list.push_str(if list.is_empty() { "" } else { "," });
                            list.push_str(json);
                        }
                    }
                }
                packets(*protocol, &list)
            }
            Self::Capabilities { map, to } => {
                let grants: Vec<String> = to.iter().filter_map(|to| capability(device, to, map)).collect();
                (!grants.is_empty()).then(|| format!(r#""CapGrant":[{}]"#, grants.join(",")))
            }
        }
    }
}

/// Returns the rules for Funnel's capability and for the ports of applications.
fn ingress_rules(device: &Device, ips: &[String], ingresses: &IngressAccess) -> Vec<RenderedRule> {
    const TCP: u8 = 6;
    if ingresses.addresses.is_empty() {
        return Vec::new();
    }
    let to = vec![vec![GrantedCapabilities { to: DestinationMatch::Devices, subnets: false }]];
    let funnel = RuleTail::Capabilities { map: INGRESS_CAPABILITY.into(), to }.render(device, ips);
    let mut targets = String::new();
    for target in &ingresses.ports {
        add_name(&mut targets, &target.ip(), &[Ports { first: target.port(), last: target.port() }]);
    }
    let sources = Arc::new(SourceList::new(false, ingresses.addresses.iter().copied().map(Range::from).collect()));
    let tails = funnel.filter(|_| ingresses.has_funnel).into_iter().chain(packets(Some(TCP), &targets));
    tails.map(|rest| (sources.clone(), rest)).collect()
}

/// Returns one rule for each kind of traffic that guests may send.
fn guest_rules(device: &Device, ips: &[String], guests: &[Guest]) -> Vec<RenderedRule> {
    let (mut rules, mut positions) = (Vec::<(&Traffic, BTreeSet<Range>)>::new(), HashMap::new());
    for (guest, permit) in guests.iter().flat_map(|guest| guest.inbound.iter().map(move |permit| (guest, permit))) {
        let position = *positions.entry(&permit.traffic).or_insert_with(|| {
            rules.push((&permit.traffic, BTreeSet::new()));
            rules.len() - 1
        });
        rules[position].1.extend(guest.addresses.iter().map(Range::from));
    }
    let render = |(traffic, sources): (&Traffic, _)| {
        let tail = match traffic {
            Traffic::Packets { protocol, ports } => {
                RuleTail::Packets { protocol: *protocol, to: vec![RuleDestinations::Own(ports.clone())] }
            }
            Traffic::Capabilities(map) => {
                let to = vec![vec![GrantedCapabilities { to: DestinationMatch::Devices, subnets: false }]];
                RuleTail::Capabilities { map: map.clone(), to }
            }
            Traffic::Internet => {
                let mut named = String::new();
                for Range { first, last } in INTERNET.iter().filter(|_| device.exit) {
                    add_name(&mut named, &format_args!("{first}-{last}"), &[Ports::ALL]);
                }
                RuleTail::Packets { protocol: None, to: vec![RuleDestinations::Named(named)] }
            }
        };
        Some((Arc::new(SourceList::new(false, sources)), tail.render(device, ips)?))
    };
    rules.into_iter().filter_map(render).collect()
}

/// Renders the protocol and the destinations of a packet rule, or returns `None` if the list of destinations is empty.
fn packets(protocol: Option<u8>, list: &str) -> Option<String> {
    let protocol = protocol.map_or_else(String::new, |number| format!(r#""IPProto":[{number}],"#));
    (!list.is_empty()).then(|| format!(r#"{protocol}"DstPorts":[{list}]"#))
}

/// Renders one grant, or returns `None` if it does not apply to the node.
fn capability(device: &Device, to: &[GrantedCapabilities], map: &str) -> Option<String> {
    let (mut own, mut seen) = (Vec::new(), HashSet::new());
    for GrantedCapabilities { to, subnets } in to {
        let addresses = device.ips.iter().filter(|ip| match to {
            DestinationMatch::Range(range) => range.contains(**ip),
            DestinationMatch::Everything | DestinationMatch::Devices => true,
            DestinationMatch::Internet => false,
        });
        let addresses = addresses.map(|ip| Range::from(*ip));
        let routed = match to {
            DestinationMatch::Range(range) if *subnets && device.routes_to(range) => Some(*range),
            _ => None,
        };
        let new = addresses.chain(routed).filter(|range| seen.insert(*range));
        own.extend(new.map(|range| format!("\"{}\"", prefix(range))));
    }
    (!own.is_empty()).then(|| format!(r#"{{"Dsts":[{}],"CapMap":{map}}}"#, own.join(",")))
}

/// Formats a range for a capability grant, where even a single address is written as a prefix.
pub(super) fn prefix(range: Range) -> String {
    if range.first == range.last { ipnet::IpNet::from(range.first).to_string() } else { range.to_string() }
}

/// Returns the addresses of the nodes owned by a class's user. If there are postures, a node must meet one of them.
fn own_list(classes: &Classes, class: ClassId, postures: &[Arc<Posture>]) -> Arc<SourceList> {
    let own = classes.class(class).traits.own.into_iter().flat_map(|user| classes.devices_of(user));
    let own = own.filter(|device| postures.is_empty() || device.has_posture(postures));
    Arc::new(SourceList::new(false, own.flat_map(|device| &device.ips).copied().map(Range::from).collect()))
}

fn add_destination(to: &mut Vec<RuleDestinations>, target: &Destination) {
    let mut named = String::new();
    match &target.to {
        DestinationMatch::Devices => return to.push(RuleDestinations::Own(target.ports.clone())),
        DestinationMatch::Everything => add_name(&mut named, &"*", &target.ports),
        DestinationMatch::Range(range) => add_name(&mut named, range, &target.ports),
        // Tailscale always writes these as ranges, never as prefixes.
        DestinationMatch::Internet => {
            for Range { first, last } in INTERNET {
                add_name(&mut named, &format_args!("{first}-{last}"), &target.ports);
            }
        }
    }
    to.push(RuleDestinations::Named(named));
}

fn add_name(list: &mut String, name: &dyn std::fmt::Display, ports: &[Ports]) {
    for Ports { first, last } in ports {
        let comma = if list.is_empty() { "" } else { "," };
        // Writing to a `String` cannot fail.
        let _ = write!(list, r#"{comma}{{"IP":"{name}","Ports":{{"First":{first},"Last":{last}}}}}"#);
    }
}

fn hash(rules: &[WireRule]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for rule in rules {
        rule.sources.hash.hash(&mut hasher);
        match &rule.rest {
            RuleTail::Packets { protocol, to } => (protocol, to).hash(&mut hasher),
            RuleTail::Capabilities { map, to } => (map, to).hash(&mut hasher),
        }
    }
    hasher.finish()
}
