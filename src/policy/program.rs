//! A policy's rules in terms of selectors: what is the same whatever users and
//! devices there are.

use super::Policy;
use super::alias::{Alias, Names};
use super::bit_set::BitSet;
use super::document_rules::{Ports, Rule, SshRule, SshUser};
use super::posture::Posture;
use super::ranges::{INTERNET, Range};
use super::selector::{Selector, Selectors};
use crate::state::{Tag, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// Capabilities whose grant gives the destination one on the source in return.
pub(super) const COMPANIONS: [(&str, &str); 2] = [
    ("tailscale.com/cap/drive", "tailscale.com/cap/drive-sharer"),
    ("tailscale.com/cap/relay", "tailscale.com/cap/relay-target"),
];

/// The rules of one policy.
#[derive(Debug, Default)]
pub(super) struct Program {
    pub selectors: Selectors,
    /// Each set of sources that a rule has, once.
    pub sources: Vec<SourceSpec>,
    pub lines: Vec<CompiledRule>,
    /// Those that ask come first, as in the document otherwise.
    pub ssh: Vec<CompiledSshRule>,
    index: SelectorIndex,
    known: Mutex<KnownClasses>,
}

/// The classes that were seen so far: they keep their numbers.
#[derive(Debug, Default)]
struct KnownClasses {
    by_key: BTreeMap<DeviceKey, (usize, Arc<ClassTraits>)>,
    numbers: BitSet,
}

/// What the policy knows of a device.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct DeviceKey {
    bits: BitSet,
    /// The user, where a rule is about each user's own devices.
    own: Option<UserId>,
}

/// What a class of devices is, whichever are in it.
#[derive(Debug)]
pub(super) struct ClassTraits {
    pub bits: BitSet,
    pub own: Option<UserId>,
    /// The sources that its devices are among.
    pub from: BitSet,
    /// The sources whose packets may reach it.
    pub to: BitSet,
    /// The sources that its packet filter names: those, and what it lets through as an exit node.
    pub filtered: BitSet,
    /// The sources whose lists have its addresses.
    pub feeds: BitSet,
    /// The sources that its SSH rules name.
    pub ssh: BitSet,
    /// Lines with a target here, ascending.
    pub lines: Vec<usize>,
    /// Lines from the user's own devices.
    pub own_lines: Vec<usize>,
}

/// What a class is found by: lines and sources that ask for a selector.
#[derive(Debug, Default)]
struct SelectorIndex {
    /// By selector: lines with a target at devices for which it holds.
    lines_at: Vec<Vec<usize>>,
    /// Lines that concern every device.
    lines_at_all: Vec<usize>,
    /// Lines from each user's devices to the user's own.
    own_lines: Vec<usize>,
    /// By selector: sources that such a device is one of.
    sources_of: Vec<Vec<usize>>,
    /// Sources that every device is one of.
    sources_of_all: Vec<usize>,
    /// By selector: sources that have such a device's addresses.
    fed_by: Vec<Vec<usize>>,
}

/// Where packets or sessions come from.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SourceSpec {
    /// All addresses there are.
    pub everywhere: bool,
    /// `*`: the tailnet, and all subnets behind it.
    pub any: bool,
    pub ranges: BTreeSet<Range>,
    /// Devices for which one of these holds, with their addresses.
    pub owners: BitSet,
    /// Devices that have, or route to, an address of `ranges`.
    pub places: BitSet,
}

/// One rule for packets or capabilities.
#[derive(Debug)]
pub(super) struct CompiledRule {
    pub from: SourceMatch,
    pub gives: RuleEffect,
    pub targets: Vec<Destination>,
    /// Whether it is kept where the sources mean nobody at the moment.
    pub kept_empty: bool,
}

#[derive(Debug)]
pub(super) enum SourceMatch {
    /// By number in [`Program::sources`].
    Sources(usize),
    /// Each user's own devices, for users of whose devices one of these holds; `None`: for all;
    /// of those the ones with one of these postures, where there are any.
    Own(Option<BitSet>, Vec<Arc<Posture>>),
}

#[derive(Debug, PartialEq)]
pub(super) enum RuleEffect {
    /// `None`: TCP, UDP and ICMP.
    Packets(Option<u8>),
    /// A JSON object: capabilities and their values.
    Capabilities(Arc<str>),
}

/// A destination.
#[derive(Clone, Debug)]
pub(super) struct Destination {
    pub to: DestinationMatch,
    pub ports: Vec<Ports>,
    /// A device is part of it when one of these holds; `None`: every device is.
    pub here: Option<BitSet>,
    /// [`Selector::Exit`], where exit nodes let packets for it through. They are no part of it: nobody is told of
    /// them for its sake.
    pub passes: Option<usize>,
    /// Only through routers with one of these tags, where it is not empty.
    pub via: Arc<[Tag]>,
    /// Whether it is a part of the internet, behind exit nodes.
    pub beyond: bool,
}

impl Destination {
    /// All devices, or those for which one of `here` holds.
    fn at(to: DestinationMatch, ports: Vec<Ports>, here: Option<BitSet>) -> Self {
        Self { to, ports, here, passes: None, via: Arc::default(), beyond: false }
    }

    /// Whether devices with these bits are part of it.
    pub fn is_at(&self, bits: &BitSet) -> bool {
        self.here.as_ref().is_none_or(|here| here.meets(bits))
    }

    /// Whether devices with these bits have to let packets for it in.
    pub fn is_let_in_at(&self, bits: &BitSet) -> bool {
        self.is_at(bits) || self.passes.is_some_and(|exit| bits.has(exit))
    }
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) enum DestinationMatch {
    Everything,
    /// The devices themselves.
    Devices,
    Range(Range),
    Internet,
}

impl DestinationMatch {
    /// Whether it is a range with nothing but addresses of the internet.
    fn is_on_internet(&self) -> bool {
        matches!(self, Self::Range(range) if INTERNET.iter().any(|part| part.covers(range)))
    }
}

/// One rule for SSH.
#[derive(Debug)]
pub(super) struct CompiledSshRule {
    pub source: usize,
    /// Devices of others; the user's own are in `own`.
    pub destinations: BitSet,
    /// Whether there are destinations but the user's own.
    pub to_others: bool,
    /// `autogroup:self`
    pub to_self: bool,
    /// Where a user may log in as the part of the e-mail address before the `@`.
    pub domains: Vec<String>,
    pub rule: SshRule,
}

impl Program {
    pub fn new(policy: &Policy) -> Self {
        let mut builder = Builder { names: &policy.names, program: Self::default(), known: BTreeMap::new() };
        match &policy.rules {
            _ if policy.closed => {}
            None => builder.everything(),
            Some(rules) => rules.iter().for_each(|rule| builder.rule(rule)),
        }
        for check in [true, false] {
            policy.ssh.iter().filter(|rule| rule.check.is_some() == check).for_each(|rule| builder.ssh(rule));
        }
        let mut program = builder.program;
        program.selectors.add_attributes(policy);
        program.index = SelectorIndex::new(&program);
        program
    }

    /// The class of devices for which these selectors hold. A new class gets the `preferred` number if that is free.
    pub fn class(&self, bits: BitSet, user: Option<UserId>, preferred: Option<usize>) -> (usize, Arc<ClassTraits>) {
        let own = |line: &&usize| match &self.lines[**line].from {
            SourceMatch::Own(of, _) => user.is_some() && of.as_ref().is_none_or(|of| of.meets(&bits)),
            SourceMatch::Sources(_) => false,
        };
        let own_lines: Vec<usize> = self.index.own_lines.iter().filter(own).copied().collect();
        let has_own = !own_lines.is_empty() || self.ssh.iter().any(|line| line.is_for_own(self, &bits));
        let key = DeviceKey { bits, own: user.filter(|_| has_own) };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let KnownClasses { by_key, numbers } = &mut *known;
        let (id, shape) = by_key.entry(key).or_insert_with_key(|key| {
            let id = preferred.filter(|id| !numbers.has(*id)).unwrap_or_else(|| numbers.first_missing());
            numbers.set(id);
            (id, Arc::new(self.shape(key, own_lines)))
        });
        (*id, shape.clone())
    }

    fn shape(&self, key: &DeviceKey, own_lines: Vec<usize>) -> ClassTraits {
        let bits = &key.bits;
        let mut lines: Vec<usize> =
            self.index.lines_at_all.iter().copied().chain(of(&self.index.lines_at, bits)).collect();
        lines.sort_unstable();
        lines.dedup();
        let ssh = self.ssh.iter().filter(|line| line.destinations.meets(bits) || line.is_for_own(self, bits));
        let is_part = |line: &&usize| self.lines[**line].targets.iter().any(|aim| aim.is_at(bits));
        let source = |line: &usize| self.lines[*line].source();
        ClassTraits {
            from: self.index.sources_of_all.iter().copied().chain(of(&self.index.sources_of, bits)).collect(),
            to: lines.iter().filter(is_part).filter_map(source).collect(),
            filtered: lines.iter().filter_map(source).collect(),
            feeds: of(&self.index.fed_by, bits).collect(),
            ssh: ssh.map(|line| line.source).collect(),
            lines,
            own_lines,
            bits: key.bits.clone(),
            own: key.own,
        }
    }

    /// Whether what a node is told hangs on the users' e-mail addresses themselves.
    pub fn names_people(&self) -> bool {
        self.ssh.iter().any(|line| !line.domains.is_empty())
    }
}

impl CompiledSshRule {
    /// Whether a user whose devices have these bits gets a rule for them.
    pub fn is_for_own(&self, program: &Program, bits: &BitSet) -> bool {
        (self.to_self || !self.domains.is_empty()) && program.sources[self.source].owners.meets(bits)
    }
}

impl CompiledRule {
    /// The number of its sources, where they are not the user's own devices.
    pub fn source(&self) -> Option<usize> {
        match self.from {
            SourceMatch::Sources(source) => Some(source),
            SourceMatch::Own(..) => None,
        }
    }
}

fn of<'i>(index: &'i [Vec<usize>], bits: &'i BitSet) -> impl Iterator<Item = usize> + 'i {
    bits.iter().filter_map(|bit| index.get(bit)).flatten().copied()
}

impl SelectorIndex {
    fn new(program: &Program) -> Self {
        let mut index = Self::default();
        let add = |list: &mut Vec<Vec<usize>>, bits: &BitSet, number: usize| {
            for bit in bits.iter() {
                if list.len() <= bit {
                    list.resize_with(bit + 1, Vec::new);
                }
                list[bit].push(number);
            }
        };
        for (number, line) in program.lines.iter().enumerate() {
            if matches!(line.from, SourceMatch::Own(..)) {
                index.own_lines.push(number);
                continue;
            }
            for aim in &line.targets {
                match &aim.here {
                    None => index.lines_at_all.push(number),
                    Some(here) => add(&mut index.lines_at, here, number),
                }
                add(&mut index.lines_at, &aim.passes.into_iter().collect(), number);
            }
        }
        for (number, source) in program.sources.iter().enumerate() {
            if source.everywhere || source.any {
                index.sources_of_all.push(number);
            }
            add(&mut index.sources_of, &source.owners, number);
            add(&mut index.sources_of, &source.places, number);
            add(&mut index.fed_by, &source.owners, number);
        }
        index
    }
}

struct Builder<'p> {
    names: &'p Names,
    program: Program,
    known: BTreeMap<SourceSpec, usize>,
}

impl Builder<'_> {
    /// Everybody may reach everything.
    fn everything(&mut self) {
        let from = SourceMatch::Sources(self.source(&[Alias::Any], &[]));
        let targets = vec![Destination::at(DestinationMatch::Everything, vec![Ports::ALL], None)];
        self.program.lines.push(CompiledRule { from, gives: RuleEffect::Packets(None), targets, kept_empty: false });
    }

    fn rule(&mut self, rule: &Rule) {
        let source = self.source(&rule.sources, &rule.postures);
        for access in &rule.access {
            let destinations = || access.destinations.iter().map(|(alias, ports)| (alias, ports.as_slice()));
            let targets = self.targets(destinations(), &rule.via);
            self.line(SourceMatch::Sources(source), RuleEffect::Packets(access.protocol), targets, false);
            let own = destinations().filter(|(alias, _)| **alias == Alias::SelfOwned);
            let ports: Vec<Ports> = own.flat_map(|(_, ports)| ports.to_vec()).collect();
            if !ports.is_empty() {
                self.own(rule, RuleEffect::Packets(access.protocol), ports);
            }
        }
        if !rule.app.is_empty() {
            self.capabilities(rule, source);
        }
    }

    fn capabilities(&mut self, rule: &Rule, source: usize) {
        let map: Arc<str> = json(&rule.app).into();
        let companions = COMPANIONS.iter().filter(|(name, _)| rule.app.contains_key(*name));
        // Each in a rule of its own, as the service has them.
        let back: Vec<Arc<str>> =
            companions.map(|(_, companion)| json(&BTreeMap::from([(*companion, ())])).into()).collect();
        if !rule.sources.is_empty() {
            let targets = self.targets(rule.app_destinations.iter().map(|alias| (alias, [].as_slice())), &rule.via);
            self.line(SourceMatch::Sources(source), RuleEffect::Capabilities(map.clone()), targets, true);
        }
        if rule.app_destinations.contains(&Alias::SelfOwned) {
            for map in std::iter::once(&map).chain(&back) {
                self.own(rule, RuleEffect::Capabilities(map.clone()), Vec::new());
            }
        }
        if back.is_empty() {
            return;
        }
        let from = self.source(&rule.app_destinations, &[]);
        let targets = if rule.postures.is_empty() {
            self.targets(rule.sources.iter().map(|alias| (alias, [].as_slice())), &[])
        } else {
            // Back to the machines that the rule lets in.
            let here = self.program.sources[source].owners.clone();
            vec![Destination::at(DestinationMatch::Devices, Vec::new(), Some(here))]
        };
        for map in back {
            self.line(SourceMatch::Sources(from), RuleEffect::Capabilities(map), targets.clone(), false);
        }
    }

    /// From each user's devices to the user's own.
    fn own(&mut self, rule: &Rule, gives: RuleEffect, ports: Vec<Ports>) {
        let sources = &rule.sources;
        let everybody = sources.iter().any(|alias| matches!(alias, Alias::Any | Alias::Member));
        let users = sources.iter().filter(|alias| alias.is_personal());
        let of: BitSet = users.filter_map(|alias| self.program.selectors.of_owner(alias, self.names)).collect();
        let targets = vec![Destination::at(DestinationMatch::Devices, ports, None)];
        self.line(SourceMatch::Own((!everybody).then_some(of), rule.postures.clone()), gives, targets, false);
    }

    fn line(&mut self, from: SourceMatch, gives: RuleEffect, targets: Vec<Destination>, kept_empty: bool) {
        if !targets.is_empty() {
            self.program.lines.push(CompiledRule { from, gives, targets, kept_empty });
        }
    }

    fn source(&mut self, aliases: &[Alias], postures: &[Arc<Posture>]) -> usize {
        let mut spec = SourceSpec::default();
        if !postures.is_empty() {
            // Addresses of machines only: of others nothing is known.
            aliases.iter().for_each(|alias| spec.owners.add(&self.postured(alias, postures)));
            return self.intern(spec);
        }
        for alias in aliases {
            match alias {
                Alias::Any => spec.any = true,
                Alias::DangerAll => spec.everywhere = true,
                Alias::Host(_, net) | Alias::Net(net) | Alias::Beyond(net) => {
                    let range = Range::from(*net);
                    spec.ranges.insert(range);
                    spec.places.add(&self.at(range));
                }
                _ => self.owners(alias).into_iter().for_each(|number| spec.owners.set(number)),
            }
        }
        self.intern(spec)
    }

    fn intern(&mut self, spec: SourceSpec) -> usize {
        let next = self.program.sources.len();
        let number = *self.known.entry(spec.clone()).or_insert(next);
        if number == next {
            self.program.sources.push(spec);
        }
        number
    }

    fn owners(&mut self, alias: &Alias) -> Option<usize> {
        self.program.selectors.of_owner(alias, self.names)
    }

    /// Devices that an alias means by their owner or address, as far as their machines
    /// have one of these postures.
    fn postured(&mut self, alias: &Alias, postures: &[Arc<Posture>]) -> BitSet {
        let inner = match (alias, alias.net()) {
            (Alias::Any | Alias::DangerAll, _) => None,
            (_, Some(net)) => Some(self.selector(Selector::In(Range::from(net)))),
            _ => match self.owners(alias) {
                Some(number) => Some(number),
                None => return BitSet::default(),
            },
        };
        BitSet::from_iter([self.selector(Selector::Postured(inner, postures.to_vec()))])
    }

    fn selector(&mut self, selector: Selector) -> usize {
        self.program.selectors.number(selector, self.names)
    }

    /// Devices that have, or route to, an address of the range.
    fn at(&mut self, range: Range) -> BitSet {
        [self.selector(Selector::In(range)), self.selector(Selector::RoutesTo(range))].into_iter().collect()
    }

    /// Destinations but for `autogroup:self`, which is another one for each user.
    fn targets<'a>(
        &mut self,
        aliases: impl Iterator<Item = (&'a Alias, &'a [Ports])>,
        via: &[Tag],
    ) -> Vec<Destination> {
        let mut targets = Vec::new();
        for (alias, ports) in aliases {
            let beyond = matches!(alias, Alias::Beyond(_));
            let (to, here) = match alias {
                Alias::SelfOwned => continue,
                Alias::Any | Alias::DangerAll => (DestinationMatch::Everything, None),
                Alias::Internet => {
                    let exit = self.selector(Selector::Exit);
                    (DestinationMatch::Internet, Some(BitSet::from_iter([exit])))
                }
                Alias::Host(_, net) | Alias::Net(net) | Alias::Beyond(net) => {
                    let range = Range::from(*net);
                    let mut here = self.at(range);
                    if beyond {
                        here.set(self.selector(Selector::Exit));
                    }
                    (DestinationMatch::Range(range), Some(here))
                }
                _ => (DestinationMatch::Devices, Some(self.owners(alias).into_iter().collect())),
            };
            let here = if via.is_empty() { here } else { Some(self.routers(&to, via, beyond)) };
            // Capabilities, which have no ports, are for the devices themselves.
            let passes =
                (via.is_empty() && !ports.is_empty() && to.is_on_internet()).then(|| self.selector(Selector::Exit));
            targets.push(Destination { to, ports: ports.to_vec(), here, passes, via: via.into(), beyond });
        }
        targets
    }

    /// The routers with one of these tags through which packets for `to` go.
    fn routers(&mut self, to: &DestinationMatch, via: &[Tag], beyond: bool) -> BitSet {
        let mut routers = BitSet::default();
        if let DestinationMatch::Range(range) = to {
            routers.set(self.selector(Selector::Router(via.to_vec(), Some(*range))));
        }
        if beyond || matches!(to, DestinationMatch::Internet) {
            routers.set(self.selector(Selector::Router(via.to_vec(), None)));
        }
        routers
    }

    fn ssh(&mut self, rule: &SshRule) {
        let owners = |builder: &mut Self, aliases: &[Alias]| -> BitSet {
            aliases.iter().filter_map(|alias| builder.owners(alias)).collect()
        };
        let domain = |user: &SshUser| match user {
            SshUser::LocalPart(domain) => Some(domain.clone()),
            _ => None,
        };
        let line = CompiledSshRule {
            source: self.source(&rule.sources, &rule.postures),
            destinations: owners(self, &rule.destinations),
            to_others: rule.destinations.iter().any(|alias| *alias != Alias::SelfOwned),
            to_self: rule.destinations.contains(&Alias::SelfOwned),
            domains: rule.users.iter().filter_map(domain).collect(),
            rule: rule.clone(),
        };
        self.program.ssh.push(line);
    }
}

fn json(map: &impl serde::Serialize) -> String {
    serde_json::to_string(map).expect("JSON values have only texts as keys")
}
