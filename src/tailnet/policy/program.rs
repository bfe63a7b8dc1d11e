//! Compiles a policy's rules into selectors. The result is independent of the tailnet's users and nodes.

use super::Policy;
use super::alias::{Alias, Names};
use super::bit_set::BitSet;
use super::document_rules::{Ports, Rule, SshRule, SshUser};
use super::posture::Postures;
use super::ranges::{INTERNET, Range};
use super::selector::{Selector, Selectors};
use super::selector_set::SelectorSet;
use foldhash::HashMap;
use quorumscale_state::{Tag, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Pairs of capabilities. Granting the first also grants the second in the opposite direction.
pub(super) const COMPANIONS: [(&str, &str); 2] = [
    ("tailscale.com/cap/drive", "tailscale.com/cap/drive-sharer"),
    ("tailscale.com/cap/relay", "tailscale.com/cap/relay-target"),
];

/// The compiled rules of a policy.
#[derive(Debug, Default)]
pub(super) struct Program {
    pub selectors: Selectors,
    /// The distinct source sets of all rules.
    pub sources: Vec<Arc<SourceSpec>>,
    pub rules: Vec<CompiledRule>,
    /// The position in `sources` for each entry of `acls` and `grants`.
    pub rule_sources: Vec<usize>,
    /// The position in `acls` and `grants` for each entry of `rules`. Empty if the policy has neither.
    pub origins: Vec<usize>,
    /// The SSH rules, with `check` rules first and otherwise in document order.
    pub ssh: Vec<CompiledSshRule>,
    /// Whether clients receive the recorders' IPv6 addresses instead of their IPv4 addresses.
    pub records_over_ipv6: bool,
    index: SelectorIndex,
}

/// The classes seen so far. A class never changes its number.
#[derive(Debug, Default)]
pub(super) struct KnownClasses {
    by_key: HashMap<DeviceKey, (usize, Arc<ClassTraits>)>,
    numbers: BitSet,
}

/// The properties that determine a node's class.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DeviceKey {
    bits: BitSet,
    /// The node's user, if a per-user rule such as `autogroup:self` applies.
    own: Option<UserId>,
    hosting: Hosting,
}

/// The source sets that a node serves as a host of services, apart from those that may reach every node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Hosting {
    /// The source sets that may send packets to one of the services.
    pub users: BitSet,
    /// The source sets in the rules for the services: `users`, plus those that only get capabilities.
    pub filtered: BitSet,
}

/// The properties of a class that do not depend on its members.
#[derive(Debug)]
pub(super) struct ClassTraits {
    pub bits: BitSet,
    pub own: Option<UserId>,
    /// The source sets that include this class.
    pub from: BitSet,
    /// The source sets that may send packets to this class, or to a service that it hosts.
    pub to: BitSet,
    /// The source sets in this class's packet filter: `to`, plus those whose traffic it forwards as an exit node or
    /// that have capabilities at a service that it hosts.
    pub filtered: BitSet,
    /// The source sets whose address lists include this class's addresses.
    pub listed_in: BitSet,
    /// The source sets in this class's SSH rules.
    pub ssh: BitSet,
    /// The rules with a destination in this class, in ascending order.
    pub rules: Vec<usize>,
    /// The rules that allow traffic from the same user's nodes.
    pub self_rules: Vec<usize>,
}

/// Maps selectors to the rules and source sets that use them.
#[derive(Debug, Default)]
struct SelectorIndex {
    /// For each selector, the rules with a destination that uses it.
    rules_by_selector: Vec<Vec<usize>>,
    /// The rules whose destinations include every node.
    rules_for_all_nodes: Vec<usize>,
    /// The rules for traffic between nodes of the same user.
    self_rules: Vec<usize>,
    /// For each selector, the source sets that include the matching nodes.
    sources_of: Vec<Vec<usize>>,
    /// The source sets that include every node.
    sources_of_all: Vec<usize>,
    /// For each selector, the source sets that list the addresses of the matching nodes.
    listing_sources: Vec<Vec<usize>>,
    /// For each selector, the SSH rules that the matching nodes enforce.
    ssh_by_selector: Vec<Vec<usize>>,
    /// The selectors of the nodes that have a per-user rule.
    with_own_rules: BitSet,
    /// Whether all users' nodes have a per-user rule.
    all_have_own_rules: bool,
}

/// The sources of a packet or SSH rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceSpec {
    /// Matches every IP address.
    pub everywhere: bool,
    /// `*`: the tailnet and all routed subnets.
    pub any: bool,
    pub ranges: BTreeSet<Range>,
    /// Selects nodes whose addresses are added to the source list.
    pub owners: SelectorSet,
    /// Selects nodes that have or route to an address in `ranges`.
    pub address_selectors: SelectorSet,
}

/// A compiled rule for packets or capabilities.
#[derive(Debug)]
pub(super) struct CompiledRule {
    pub from: SourceMatch,
    pub effect: RuleEffect,
    pub targets: Vec<Destination>,
    /// Whether the rule is rendered even if its sources currently match no nodes.
    pub keep_if_empty: bool,
}

#[derive(Debug)]
pub(super) enum SourceMatch {
    /// An index into [`Program::sources`].
    Sources(usize),
    /// The nodes of the destination's own user. The selectors limit the rule to certain users, and `None` means all
    /// users. If there are postures, a source must meet one of them.
    Own(Option<SelectorSet>, Postures),
}

#[derive(Debug, PartialEq)]
pub(super) enum RuleEffect {
    /// The IP protocol, or `None` for TCP, UDP and ICMP.
    Packets(Option<u8>),
    /// A JSON object that maps capabilities to their values.
    Capabilities(Arc<str>),
}

/// A destination of a compiled rule.
#[derive(Clone, Debug)]
pub(super) struct Destination {
    pub to: DestinationMatch,
    pub ports: Arc<[Ports]>,
    /// Selects the nodes that are part of the destination. `None` selects all nodes.
    pub node_selectors: Option<SelectorSet>,
    /// The number of [`Selector::Exit`], if exit nodes forward packets to this destination. They are not part of the
    /// destination, so the rule does not make them visible.
    pub exit_selector: Option<usize>,
    /// If not empty, traffic must go through a router with one of these tags.
    pub via: Arc<[Tag]>,
    /// Whether the destination is part of the internet, reached through exit nodes.
    pub via_exit_node: bool,
    /// Whether services are excluded even if they have a selected tag.
    pub nodes_only: bool,
}

impl Destination {
    /// Creates a destination for the nodes that `node_selectors` selects, or for all nodes if it is `None`.
    fn at(to: DestinationMatch, ports: Arc<[Ports]>, node_selectors: Option<SelectorSet>) -> Self {
        let via = Arc::default();
        Self { to, ports, node_selectors, exit_selector: None, via, via_exit_node: false, nodes_only: false }
    }

    /// Returns whether nodes with these selector bits are part of the destination.
    pub fn is_at(&self, bits: &BitSet) -> bool {
        self.node_selectors.as_ref().is_none_or(|node_selectors| node_selectors.intersects(bits))
    }

    /// Returns whether nodes with these selector bits must accept packets for the destination.
    pub fn is_accepted_at(&self, bits: &BitSet) -> bool {
        self.is_at(bits) || self.exit_selector.is_some_and(|exit| bits.has(exit))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum DestinationMatch {
    Everything,
    /// The own addresses of the selected nodes and services.
    Devices,
    Range(Range),
    Internet,
}

impl DestinationMatch {
    /// Returns whether this is a range that contains only internet addresses.
    fn is_on_internet(&self) -> bool {
        matches!(self, Self::Range(range) if INTERNET.iter().any(|part| part.covers(range)))
    }
}

/// A compiled SSH rule.
#[derive(Debug)]
pub(super) struct CompiledSshRule {
    pub source: usize,
    /// The owners in `src`, whether or not their nodes meet the rule's postures.
    source_owners: SelectorSet,
    /// The destinations other than `autogroup:self`.
    pub destinations: SelectorSet,
    /// Whether the rule has a destination other than `autogroup:self`.
    pub to_others: bool,
    /// Whether the rule has `autogroup:self` as a destination.
    pub to_self: bool,
    /// The domains whose users may log in as the local part of their email address.
    pub domains: Vec<String>,
    /// The source set for each tag in `recorder`.
    pub recorders: Vec<usize>,
    pub rule: SshRule,
}

impl Program {
    pub fn new(policy: &Policy) -> Self {
        let mut builder = Builder {
            names: &policy.names,
            program: Self::default(),
            known: BTreeMap::new(),
            shared_sources: HashMap::default(),
            address_selectors: HashMap::default(),
        };
        match &policy.rules {
            _ if policy.closed => {}
            None => builder.everything(),
            Some(rules) => rules.iter().for_each(|rule| builder.rule(rule)),
        }
        for check in [true, false] {
            policy.ssh.iter().filter(|rule| rule.check.is_some() == check).for_each(|rule| builder.ssh(rule));
        }
        let mut program = builder.program;
        program.records_over_ipv6 = policy.restricts_ipv4();
        program.selectors.add_attributes(policy);
        program.index = SelectorIndex::new(&program);
        program
    }

    /// Returns the class of nodes with these selector bits. A new class gets the `preferred` number if that is free.
    pub fn class(
        &self,
        known: &mut KnownClasses,
        bits: BitSet,
        user: Option<UserId>,
        hosting: Hosting,
        preferred: Option<usize>,
    ) -> (usize, Arc<ClassTraits>) {
        let has_own = self.index.all_have_own_rules || self.index.with_own_rules.intersects(&bits);
        let key = DeviceKey { bits, own: user.filter(|_| has_own), hosting };
        let KnownClasses { by_key, numbers } = known;
        let (id, traits) = by_key.entry(key).or_insert_with_key(|key| {
            let id = preferred.filter(|id| !numbers.has(*id)).unwrap_or_else(|| numbers.first_missing());
            numbers.set(id);
            (id, Arc::new(self.traits(key)))
        });
        (*id, traits.clone())
    }

    /// Returns the rules with a destination that is `*` or uses one of these selectors, in ascending order.
    pub fn rules_for(&self, bits: &BitSet) -> Vec<usize> {
        let mut rules: Vec<usize> =
            self.index.rules_for_all_nodes.iter().copied().chain(of(&self.index.rules_by_selector, bits)).collect();
        rules.sort_unstable();
        rules.dedup();
        rules.shrink_to_fit();
        rules
    }

    /// Returns the SSH rules that nodes with these selector bits enforce, in ascending order.
    pub fn ssh_rules_for(&self, bits: &BitSet) -> Vec<usize> {
        let mut rules: Vec<usize> = of(&self.index.ssh_by_selector, bits).collect();
        rules.sort_unstable();
        rules.dedup();
        rules
    }

    /// Like [`Program::ssh_rules_for`], but returns the rules themselves.
    pub fn enforced_ssh_rules(&self, bits: &BitSet) -> impl Iterator<Item = &CompiledSshRule> + use<'_> {
        self.ssh_rules_for(bits).into_iter().map(|number| &self.ssh[number])
    }

    fn traits(&self, key: &DeviceKey) -> ClassTraits {
        let bits = &key.bits;
        let rules = self.rules_for(bits);
        let own = |index: &&usize| match &self.rules[**index].from {
            SourceMatch::Own(of, _) => key.own.is_some() && of.as_ref().is_none_or(|of| of.intersects(bits)),
            SourceMatch::Sources(_) => false,
        };
        let self_rules: Vec<usize> = self.index.self_rules.iter().filter(own).copied().collect();
        let ssh = self.enforced_ssh_rules(bits);
        let is_part = |index: &&usize| self.rules[**index].targets.iter().any(|target| target.is_at(bits));
        let source = |index: &usize| self.rules[*index].source();
        ClassTraits {
            from: self.index.sources_of_all.iter().copied().chain(of(&self.index.sources_of, bits)).collect(),
            to: rules.iter().filter(is_part).filter_map(source).chain(key.hosting.users.iter()).collect(),
            filtered: rules.iter().filter_map(source).chain(key.hosting.filtered.iter()).collect(),
            listed_in: of(&self.index.listing_sources, bits).collect(),
            ssh: ssh.flat_map(|compiled| compiled.recorders.iter().copied().chain([compiled.source])).collect(),
            rules,
            self_rules,
            bits: key.bits.clone(),
            own: key.own,
        }
    }

    /// Returns whether any rendered rule depends on the users' exact email addresses.
    pub fn uses_email_addresses(&self) -> bool {
        self.ssh.iter().any(|compiled| !compiled.domains.is_empty())
    }
}

impl CompiledSshRule {
    /// Returns whether nodes with these selector bits get an entry for sessions from their own user. Postures restrict
    /// only the source of a session, so they don't apply here.
    pub fn is_for_own(&self, bits: &BitSet) -> bool {
        self.has_own_entries() && self.source_owners.intersects(bits)
    }

    fn has_own_entries(&self) -> bool {
        self.to_self || !self.domains.is_empty()
    }

    /// Returns whether the nodes of a class are in `src` and meet the rule's postures.
    pub fn is_from(&self, traits: &ClassTraits) -> bool {
        traits.listed_in.has(self.source)
    }
}

impl CompiledRule {
    /// Returns the number of the rule's source set, or `None` for an `autogroup:self` rule.
    pub fn source(&self) -> Option<usize> {
        match self.from {
            SourceMatch::Sources(source) => Some(source),
            SourceMatch::Own(..) => None,
        }
    }

    /// Returns whether a rule with a source set grants one of the [`COMPANIONS`], in the opposite direction.
    pub fn is_companion(&self) -> bool {
        matches!(self.effect, RuleEffect::Capabilities(_)) && !self.keep_if_empty
    }
}

fn of<'i>(index: &'i [Vec<usize>], bits: &'i BitSet) -> impl Iterator<Item = usize> + 'i {
    bits.iter().filter_map(|bit| index.get(bit)).flatten().copied()
}

impl SelectorIndex {
    fn new(program: &Program) -> Self {
        let mut index = Self::default();
        let add = |list: &mut Vec<Vec<usize>>, selectors: &mut dyn Iterator<Item = usize>, number: usize| {
            for bit in selectors {
                if list.len() <= bit {
                    list.resize_with(bit + 1, Vec::new);
                }
                if list[bit].last() != Some(&number) {
                    list[bit].push(number);
                }
            }
        };
        for (number, compiled) in program.rules.iter().enumerate() {
            if let SourceMatch::Own(users, _) = &compiled.from {
                match users {
                    Some(users) => users.iter().for_each(|selector| index.with_own_rules.set(selector)),
                    None => index.all_have_own_rules = true,
                }
                index.self_rules.push(number);
                continue;
            }
            for target in &compiled.targets {
                match &target.node_selectors {
                    None => index.rules_for_all_nodes.push(number),
                    Some(node_selectors) => add(&mut index.rules_by_selector, &mut node_selectors.iter(), number),
                }
                add(&mut index.rules_by_selector, &mut target.exit_selector.into_iter(), number);
            }
        }
        for (number, compiled) in program.ssh.iter().enumerate() {
            add(&mut index.ssh_by_selector, &mut compiled.destinations.iter(), number);
            if compiled.has_own_entries() {
                add(&mut index.ssh_by_selector, &mut compiled.source_owners.iter(), number);
                add(&mut index.ssh_by_selector, &mut program.sources[compiled.source].owners.iter(), number);
                compiled.source_owners.iter().for_each(|selector| index.with_own_rules.set(selector));
            }
        }
        for (number, source) in program.sources.iter().enumerate() {
            if source.everywhere || source.any {
                index.sources_of_all.push(number);
            }
            add(&mut index.sources_of, &mut source.owners.iter(), number);
            add(&mut index.sources_of, &mut source.address_selectors.iter(), number);
            add(&mut index.listing_sources, &mut source.owners.iter(), number);
        }
        index
    }
}

struct Builder<'p> {
    names: &'p Names,
    program: Program,
    known: BTreeMap<Arc<SourceSpec>, usize>,
    /// The numbers of source lists that rules share, by list and posture list.
    shared_sources: HashMap<(*const [Alias], Option<usize>), usize>,
    /// Caches the results of [`Builder::at`].
    address_selectors: HashMap<Range, SelectorSet>,
}

impl Builder<'_> {
    /// Adds a rule that allows all traffic.
    fn everything(&mut self) {
        let from = SourceMatch::Sources(self.source(&[Alias::Any], None));
        let targets = vec![Destination::at(DestinationMatch::Everything, [Ports::ALL].into(), None)];
        self.program.rules.push(CompiledRule {
            from,
            effect: RuleEffect::Packets(None),
            targets,
            keep_if_empty: false,
        });
    }

    fn rule(&mut self, rule: &Rule) {
        let postures = self.posture_list(&rule.postures);
        let key = (Arc::as_ptr(&rule.sources), postures);
        let source = self.shared_sources.get(&key).copied().unwrap_or_else(|| self.source(&rule.sources, postures));
        self.shared_sources.insert(key, source);
        self.program.rule_sources.push(source);
        for access in &rule.access {
            let destinations = || access.destinations.iter().map(|(alias, ports)| (alias, ports.clone()));
            let mut targets = self.targets(destinations(), &rule.via);
            targets.iter_mut().for_each(|target| target.nodes_only = rule.is_recorder_access());
            self.push_rule(SourceMatch::Sources(source), RuleEffect::Packets(access.protocol), targets, false);
            let own = destinations().filter(|(alias, _)| **alias == Alias::SelfOwned);
            let ports: Arc<[Ports]> = own.flat_map(|(_, ports)| ports.to_vec()).collect();
            if !ports.is_empty() {
                self.own(rule, RuleEffect::Packets(access.protocol), ports);
            }
        }
        if !rule.app.is_empty() {
            self.capabilities(rule, source);
        }
        self.program.origins.resize(self.program.rules.len(), self.program.rule_sources.len() - 1);
    }

    fn capabilities(&mut self, rule: &Rule, source: usize) {
        let map: Arc<str> = json(&rule.app).into();
        let companions = COMPANIONS.iter().filter(|(name, _)| rule.app.contains_key(*name));
        // Tailscale puts each companion capability in a separate rule.
        let reverse_maps: Vec<Arc<str>> =
            companions.map(|(_, companion)| json(&BTreeMap::from([(*companion, ())])).into()).collect();
        if !rule.sources.is_empty() {
            let targets = self.targets(rule.app_destinations.iter().map(|alias| (alias, Arc::default())), &rule.via);
            self.push_rule(SourceMatch::Sources(source), RuleEffect::Capabilities(map.clone()), targets, true);
        }
        if rule.app_destinations.contains(&Alias::SelfOwned) {
            for map in std::iter::once(&map).chain(&reverse_maps) {
                self.own(rule, RuleEffect::Capabilities(map.clone()), Arc::default());
            }
        }
        if reverse_maps.is_empty() {
            return;
        }
        let from = self.source(&rule.app_destinations, None);
        let targets = if rule.postures.is_empty() {
            self.targets(rule.sources.iter().map(|alias| (alias, Arc::default())), &Arc::default())
        } else {
            // Grant the companions only to the sources that meet the postures.
            let node_selectors = self.program.sources[source].owners.clone();
            vec![Destination::at(DestinationMatch::Devices, Arc::default(), Some(node_selectors))]
        };
        for map in reverse_maps {
            self.push_rule(SourceMatch::Sources(from), RuleEffect::Capabilities(map), targets.clone(), false);
        }
    }

    /// Adds a rule for traffic between nodes of the same user.
    fn own(&mut self, rule: &Rule, effect: RuleEffect, ports: Arc<[Ports]>) {
        let sources = &rule.sources;
        let all_users = sources.iter().any(|alias| matches!(alias, Alias::Any | Alias::Member));
        let users = sources.iter().filter(|alias| alias.is_user_owned());
        let of: SelectorSet = users.filter_map(|alias| self.program.selectors.of_owner(alias, self.names)).collect();
        let targets = vec![Destination::at(DestinationMatch::Devices, ports, None)];
        self.push_rule(SourceMatch::Own((!all_users).then_some(of), rule.postures.clone()), effect, targets, false);
    }

    fn push_rule(&mut self, from: SourceMatch, effect: RuleEffect, targets: Vec<Destination>, keep_if_empty: bool) {
        if !targets.is_empty() {
            self.program.rules.push(CompiledRule { from, effect, targets, keep_if_empty });
        }
    }

    fn posture_list(&mut self, postures: &Postures) -> Option<usize> {
        (!postures.is_empty()).then(|| self.program.selectors.posture_list(postures))
    }

    fn source(&mut self, aliases: &[Alias], posture_list: Option<usize>) -> usize {
        let aliases = aliases.iter().flat_map(Alias::members);
        let mut spec = SourceSpec::default();
        if let Some(list) = posture_list {
            // Only nodes report a posture, so other addresses never match.
            spec.owners = aliases.filter_map(|alias| self.postured(alias, list)).collect();
            return self.intern(spec);
        }
        let (mut owners, mut address_selectors) = (Vec::new(), Vec::new());
        for alias in aliases {
            match alias {
                Alias::Any => spec.any = true,
                Alias::DangerAll => spec.everywhere = true,
                Alias::Host(_, net) | Alias::Net(net) | Alias::InternetNet(net) => {
                    let range = Range::from(*net);
                    spec.ranges.insert(range);
                    address_selectors.extend(self.at(range).iter());
                }
                _ => owners.extend(self.owners(alias)),
            }
        }
        self.intern(SourceSpec {
            owners: owners.into_iter().collect(),
            address_selectors: address_selectors.into_iter().collect(),
            ..spec
        })
    }

    fn intern(&mut self, spec: SourceSpec) -> usize {
        let sources = &mut self.program.sources;
        *self.known.entry(Arc::new(spec)).or_insert_with_key(|spec| {
            sources.push(spec.clone());
            sources.len() - 1
        })
    }

    fn owners(&mut self, alias: &Alias) -> Option<usize> {
        self.program.selectors.of_owner(alias, self.names)
    }

    /// Returns the selector for nodes that match an alias by owner or address and meet one of the postures.
    fn postured(&mut self, alias: &Alias, posture_list: usize) -> Option<usize> {
        let inner = match (alias, alias.net()) {
            (Alias::Any | Alias::DangerAll, _) => None,
            (_, Some(net)) => Some(self.selector(Selector::In(Range::from(net)))),
            _ => Some(self.owners(alias)?),
        };
        Some(self.selector(Selector::Postured(inner, posture_list)))
    }

    fn selector(&mut self, selector: Selector) -> usize {
        self.program.selectors.number(selector, self.names)
    }

    /// Returns the selectors for nodes that have or route to an address in the range.
    fn at(&mut self, range: Range) -> SelectorSet {
        let (selectors, names) = (&mut self.program.selectors, self.names);
        let both = [Selector::In(range), Selector::RoutesTo(range)];
        let number = || both.into_iter().map(|selector| selectors.number(selector, names)).collect();
        self.address_selectors.entry(range).or_insert_with(number).clone()
    }

    /// Compiles all destinations except `autogroup:self`, which differs for each user.
    fn targets<'a>(
        &mut self,
        aliases: impl Iterator<Item = (&'a Alias, Arc<[Ports]>)>,
        via: &Arc<[Tag]>,
    ) -> Vec<Destination> {
        let mut targets = Vec::new();
        let members = aliases.flat_map(|(alias, ports)| alias.members().iter().map(move |one| (one, ports.clone())));
        for (alias, ports) in members {
            let via_exit_node = matches!(alias, Alias::InternetNet(_));
            let (to, node_selectors) = match alias {
                Alias::SelfOwned => continue,
                Alias::Any | Alias::DangerAll => (DestinationMatch::Everything, None),
                Alias::Internet => {
                    let exit = self.selector(Selector::Exit);
                    (DestinationMatch::Internet, Some(SelectorSet::from_iter([exit])))
                }
                Alias::Host(_, net) | Alias::Net(net) | Alias::InternetNet(net) => {
                    let range = Range::from(*net);
                    let mut node_selectors = self.at(range);
                    if via_exit_node {
                        node_selectors = node_selectors.iter().chain([self.selector(Selector::Exit)]).collect();
                    }
                    (DestinationMatch::Range(range), Some(node_selectors))
                }
                Alias::Service(name) => {
                    let service = self.selector(Selector::Service(name.clone()));
                    (DestinationMatch::Devices, Some(SelectorSet::from_iter([service])))
                }
                _ => (DestinationMatch::Devices, Some(self.owners(alias).into_iter().collect())),
            };
            let node_selectors =
                if via.is_empty() { node_selectors } else { Some(self.routers(&to, via, via_exit_node)) };
            // Capabilities have no ports and apply only to the nodes themselves, so exit nodes do not forward them.
            let exit_selector =
                (via.is_empty() && !ports.is_empty() && to.is_on_internet()).then(|| self.selector(Selector::Exit));
            let direct = Destination::at(to, ports, node_selectors);
            targets.push(Destination { exit_selector, via: via.clone(), via_exit_node, ..direct });
        }
        targets.shrink_to_fit();
        targets
    }

    /// Returns the selectors for routers that have one of these tags and route to `to`.
    fn routers(&mut self, to: &DestinationMatch, via: &Arc<[Tag]>, via_exit_node: bool) -> SelectorSet {
        let mut routers = Vec::new();
        if let DestinationMatch::Range(range) = to {
            routers.push(self.selector(Selector::Router(via.clone(), Some(*range))));
        }
        if via_exit_node || matches!(to, DestinationMatch::Internet) {
            routers.push(self.selector(Selector::Router(via.clone(), None)));
        }
        routers.into_iter().collect()
    }

    fn ssh(&mut self, rule: &SshRule) {
        let owners = |builder: &mut Self, aliases: &[Alias]| -> SelectorSet {
            aliases.iter().filter_map(|alias| builder.owners(alias)).collect()
        };
        let domain = |user: &SshUser| match user {
            SshUser::LocalPart(domain) => Some(domain.clone()),
            _ => None,
        };
        let postures = self.posture_list(&rule.postures);
        let recorders = rule.recording.iter().flat_map(|recording| &recording.tags);
        let compiled = CompiledSshRule {
            source: self.source(&rule.sources, postures),
            source_owners: owners(self, &rule.sources),
            destinations: owners(self, &rule.destinations),
            to_others: rule.destinations.iter().any(|alias| *alias != Alias::SelfOwned),
            to_self: rule.destinations.contains(&Alias::SelfOwned),
            domains: rule.users.iter().filter_map(domain).collect(),
            recorders: recorders.map(|tag| self.source(&[Alias::Tag(tag.clone())], None)).collect(),
            rule: rule.clone(),
        };
        self.program.ssh.push(compiled);
    }
}

fn json(map: &impl serde::Serialize) -> String {
    serde_json::to_string(map).expect("all keys are strings")
}
