//! Expands each rule into entries, one per source set and protocol, that list every source and destination node.

use crate::alias::{Alias, Names};
use crate::document_rules::{Ports, Rule};
use crate::program::COMPANIONS;
use crate::ranges::{INTERNET, Range, TAILNET};
use crate::tailnet::{Device, PolicyService, Tailnet};
use quorumscale_state::{ServiceName, Tag, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// A set of sources and the access that they are granted.
#[derive(Debug)]
pub(super) struct Entry {
    pub sources: Sources,
    pub grant: Grant,
}

/// The sources of an entry.
#[derive(Clone, Debug, Default)]
pub(super) struct Sources {
    /// Matches every IP address.
    pub everywhere: bool,
    pub ranges: BTreeSet<Range>,
    /// Indexed like [`Tailnet::devices`].
    pub devices: Vec<bool>,
}

/// The access that an entry grants.
#[derive(Debug)]
pub(super) enum Grant {
    /// A `protocol` of `None` means TCP, UDP and ICMP.
    Packets { protocol: Option<u8>, targets: Vec<Target> },
    /// `map` is a JSON object of capabilities and their values. If `separate` is set, each target gets its own grant.
    Capabilities { map: Arc<str>, targets: Vec<Target>, separate: bool },
}

/// A destination.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub to: ReferenceDevice,
    pub ports: Vec<Ports>,
    /// If not empty, traffic must go through a router with one of these tags.
    pub via: Vec<Tag>,
    /// The addresses of services that the destination includes.
    pub services: BTreeMap<ServiceName, Vec<IpAddr>>,
}

#[derive(Clone, Debug)]
pub(super) enum ReferenceDevice {
    Everything,
    /// Indexed like [`Tailnet::devices`].
    Devices(Vec<bool>),
    Range(Range),
    Internet,
}

/// Expands all rules into entries.
pub(super) fn entries(rules: Option<&[Rule]>, names: &Names, tailnet: &Tailnet) -> Vec<Entry> {
    let mut compiler =
        Compiler { names, tailnet, routes: routes(tailnet), entries: Vec::new(), known: BTreeMap::new() };
    match rules {
        None => {
            let targets = compiler.targets([(&Alias::Any, [Ports::ALL].as_slice())].into_iter(), &[]);
            compiler.packets(compiler.sources(&[Alias::Any]), None, targets);
        }
        Some(rules) => rules.iter().for_each(|rule| compiler.rule(rule)),
    }
    compiler.entries
}

/// Returns the ranges that `*` includes as a source: [`TAILNET`], all routed subnets, and node addresses outside the
/// standard ranges.
fn routes(tailnet: &Tailnet) -> BTreeSet<Range> {
    let mut all: BTreeSet<Range> = TAILNET.into_iter().collect();
    for device in &tailnet.devices {
        all.extend(device.routes.iter().map(|route| Range::from(*route)));
        let outside = device.ips.iter().filter(|ip| !TAILNET.iter().any(|range| range.contains(**ip)));
        all.extend(outside.map(|ip| Range::from(*ip)));
    }
    all
}

/// Entries with equal keys are merged.
type Key = (bool, BTreeSet<Range>, Option<u8>);

struct Compiler<'p> {
    names: &'p Names,
    tailnet: &'p Tailnet,
    routes: BTreeSet<Range>,
    entries: Vec<Entry>,
    /// The indexes of the packet entries, keyed by sources and protocol.
    known: BTreeMap<Key, usize>,
}

impl Compiler<'_> {
    fn rule(&mut self, rule: &Rule) {
        assert!(rule.postures.is_empty(), "the reference implementation does not support postures");
        let sources = self.sources(&rule.sources);
        for access in &rule.access {
            let destinations = || access.destinations.iter().map(|(alias, ports)| (alias, &**ports));
            let targets = self.targets(destinations(), &rule.via);
            self.packets(sources.clone(), access.protocol, targets);
            let own: Vec<Ports> = destinations()
                .filter(|(alias, _)| **alias == Alias::SelfOwned)
                .flat_map(|(_, ports)| ports.to_vec())
                .collect();
            if !own.is_empty() {
                for (sources, to) in self.own_devices(&rule.sources) {
                    let target = Target { to, ports: own.clone(), via: Vec::new(), services: BTreeMap::new() };
                    self.packets(sources, access.protocol, vec![target]);
                }
            }
        }
        if !rule.app.is_empty() {
            self.capabilities(rule, &sources);
        }
    }

    /// Adds packet destinations, merging them into an existing entry with the same sources if there is one.
    fn packets(&mut self, sources: Sources, protocol: Option<u8>, targets: Vec<Target>) {
        if sources.is_empty() || targets.is_empty() {
            return;
        }
        let key = (sources.everywhere, sources.ranges.clone(), protocol);
        if let Some(known) = self.known.get(&key) {
            let entry = &mut self.entries[*known];
            // `known` contains only packet entries, so this always matches.
            if let Grant::Packets { targets: known, .. } = &mut entry.grant {
                known.extend(targets);
            }
            return;
        }
        self.known.insert(key, self.entries.len());
        self.entries.push(Entry { sources, grant: Grant::Packets { protocol, targets } });
    }

    fn capabilities(&mut self, rule: &Rule, sources: &Sources) {
        let destinations = || rule.app_destinations.iter().map(|alias| (alias, [].as_slice()));
        let targets = self.targets(destinations(), &rule.via);
        let map = serde_json::to_string(&rule.app).expect("all keys are strings");
        let companions = COMPANIONS.iter().filter(|(name, _)| rule.app.contains_key(*name));
        let reverse_maps: Vec<String> = companions.map(|(_, companion)| format!("{{\"{companion}\":null}}")).collect();
        if !rule.sources.is_empty() {
            self.grant(sources.clone(), &map, targets);
        }
        let own = if rule.app_destinations.contains(&Alias::SelfOwned) {
            self.own_devices(&rule.sources)
        } else {
            Vec::new()
        };
        for (sources, to) in &own {
            let target = Target { to: to.clone(), ports: Vec::new(), via: Vec::new(), services: BTreeMap::new() };
            self.grant(sources.clone(), &map, vec![target]);
        }
        if reverse_maps.is_empty() {
            return;
        }
        let back_sources = self.sources(&rule.app_destinations);
        let mut back_targets = self.targets(rule.sources.iter().map(|alias| (alias, [].as_slice())), &[]);
        // Services are never sources, so they don't get companions.
        back_targets.iter_mut().for_each(|target| target.services.clear());
        for map in &reverse_maps {
            if !back_sources.is_empty() {
                self.grant(back_sources.clone(), map, back_targets.clone());
            }
            for (sources, to) in &own {
                let target = Target { to: to.clone(), ports: Vec::new(), via: Vec::new(), services: BTreeMap::new() };
                self.grant(sources.clone(), map, vec![target]);
            }
        }
    }

    /// Adds a capability grant. Like Tailscale, keeps it even if its sources currently match no nodes.
    fn grant(&mut self, sources: Sources, map: &str, targets: Vec<Target>) {
        if !targets.is_empty() {
            let separate = !COMPANIONS.iter().any(|(_, companion)| map.contains(companion));
            let grant = Grant::Capabilities { map: map.into(), targets, separate };
            self.entries.push(Entry { sources, grant });
        }
    }

    fn sources(&self, aliases: &[Alias]) -> Sources {
        let devices = &self.tailnet.devices;
        let mut sources = Sources { devices: vec![false; devices.len()], ..Sources::default() };
        for alias in aliases.iter().flat_map(Alias::members) {
            match alias {
                Alias::Any => {
                    sources.ranges.extend(&self.routes);
                    sources.devices.fill(true);
                }
                Alias::DangerAll => {
                    sources.everywhere = true;
                    sources.devices.fill(true);
                }
                Alias::Host(_, net) | Alias::Net(net) | Alias::InternetNet(net) => {
                    let range = Range::from(*net);
                    sources.ranges.insert(range);
                    for (device, is_source) in devices.iter().zip(&mut sources.devices) {
                        *is_source |= device.is_in(&range) || device.routes_to(&range);
                    }
                }
                Alias::SelfOwned | Alias::Internet => {}
                _ => {
                    let users = alias.users(self.names, self.tailnet);
                    for (device, is_source) in devices.iter().zip(&mut sources.devices) {
                        if alias.owns(users.as_ref(), device) {
                            *is_source = true;
                            sources.ranges.extend(device.ips.iter().map(|ip| Range::from(*ip)));
                        }
                    }
                }
            }
        }
        if !aliases.contains(&Alias::Any) {
            let all = sources.ranges.clone();
            sources.ranges.retain(|range| !all.iter().any(|other| other != range && other.covers(range)));
        }
        sources
    }

    /// Expands all destinations except `autogroup:self`, which differs for each user.
    fn targets<'a>(&self, destinations: impl Iterator<Item = (&'a Alias, &'a [Ports])>, via: &[Tag]) -> Vec<Target> {
        let mut targets = Vec::new();
        for (alias, ports) in
            destinations.flat_map(|(alias, ports)| alias.members().iter().map(move |one| (one, ports)))
        {
            let to = match alias {
                Alias::SelfOwned => continue,
                Alias::Any | Alias::DangerAll => ReferenceDevice::Everything,
                Alias::Internet => ReferenceDevice::Internet,
                Alias::Host(_, net) | Alias::Net(net) | Alias::InternetNet(net) => {
                    ReferenceDevice::Range(Range::from(*net))
                }
                _ => {
                    let users = alias.users(self.names, self.tailnet);
                    let devices = self.tailnet.devices.iter();
                    ReferenceDevice::Devices(devices.map(|device| alias.owns(users.as_ref(), device)).collect())
                }
            };
            let services =
                self.tailnet.services.iter().map(|service| (service.name.clone(), addresses(alias, service)));
            let services = services.filter(|(_, ips)| via.is_empty() && !ips.is_empty()).collect();
            targets.push(Target { to, ports: ports.to_vec(), via: via.to_vec(), services });
        }
        targets
    }

    /// Returns each source user's own nodes, as both sources and a destination.
    fn own_devices(&self, aliases: &[Alias]) -> Vec<(Sources, ReferenceDevice)> {
        let of_alias = |alias: &Alias| alias.users(self.names, self.tailnet).unwrap_or_default();
        let users: BTreeSet<UserId> = aliases.iter().flat_map(of_alias).collect();
        let own = |user: UserId| {
            let is_own = |device: &Device| device.user() == Some(user);
            let devices: Vec<bool> = self.tailnet.devices.iter().map(is_own).collect();
            let ips = self.tailnet.devices.iter().filter(|device| is_own(device)).flat_map(|device| &device.ips);
            let ranges: BTreeSet<Range> = ips.map(|ip| Range::from(*ip)).collect();
            (Sources { everywhere: false, ranges, devices: devices.clone() }, ReferenceDevice::Devices(devices))
        };
        users.into_iter().map(own).filter(|(sources, _)| !sources.is_empty()).collect()
    }
}

/// Returns the addresses of a service that a destination includes.
fn addresses(alias: &Alias, service: &PolicyService) -> Vec<IpAddr> {
    let includes = |ip: &IpAddr| match alias {
        Alias::Any => true,
        Alias::Service(name) => service.aliases.contains(name),
        Alias::Tag(tag) => service.tags.contains(tag),
        _ => alias.net().is_some_and(|net| net.contains(ip)),
    };
    service.ips.iter().copied().filter(includes).collect()
}

impl Sources {
    pub fn is_empty(&self) -> bool {
        !self.everywhere && self.ranges.is_empty()
    }
}

impl Grant {
    pub fn targets(&self) -> &[Target] {
        match self {
            Self::Packets { targets, .. } | Self::Capabilities { targets, .. } => targets,
        }
    }
}

impl Target {
    /// Returns whether the node forwards packets for this target as an exit node. That does not make the node visible.
    pub fn is_forwarded_by(&self, device: &Device) -> bool {
        let on_internet = |range: &Range| INTERNET.iter().any(|part| part.covers(range));
        device.exit
            && self.via.is_empty()
            && !self.ports.is_empty()
            && matches!(&self.to, ReferenceDevice::Range(range) if on_internet(range))
    }

    /// Returns whether packets for this target go to the node, whose index in the tailnet is `index`.
    pub fn is_at(&self, device: &Device, index: usize) -> bool {
        if !self.via.is_empty() {
            return self.via.iter().any(|tag| device.has_tag(tag))
                && match &self.to {
                    ReferenceDevice::Range(range) => device.routes_to(range),
                    ReferenceDevice::Internet => device.exit,
                    ReferenceDevice::Everything | ReferenceDevice::Devices(_) => false,
                };
        }
        match &self.to {
            ReferenceDevice::Everything => true,
            ReferenceDevice::Devices(devices) => devices.get(index).copied().unwrap_or(false),
            ReferenceDevice::Range(range) => device.is_in(range) || device.routes_to(range),
            ReferenceDevice::Internet => device.exit,
        }
    }
}
