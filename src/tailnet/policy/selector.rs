//! Selectors: the yes-or-no properties of a node that a policy can test. Each is one bit of the node's class.

use super::Policy;
use super::alias::is_requested;
use super::alias::{Alias, Names, domain_of};
use super::bit_set::BitSet;
use super::posture::{self, Postures};
use super::prefix_map::PrefixMap;
use super::ranges::Range;
use super::tailnet::{Device, PolicyService, PolicyUser};
use super::users::UserToken;
use foldhash::HashMap;
use quorumscale_state::{Owner, ServiceName, Tag};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A property of a node that a rule tests.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Selector {
    /// The node belongs to the user with this name, if the name is unambiguous.
    User(String),
    /// The node's user is in this group.
    Group(String),
    /// The node's user is in this identity provider group.
    ProviderGroup(String),
    /// The node's user has an email address in this domain.
    Domain(String),
    /// The node's user has this role.
    Role(String),
    /// The node belongs to a user.
    Member,
    /// The node is tagged.
    Tagged,
    Tag(Tag),
    /// Matches the service with this name, and never a node.
    Service(ServiceName),
    /// One of the node's addresses is in the range.
    In(Range),
    /// The node routes to part of the range.
    RoutesTo(Range),
    /// The node is an exit node or an app connector.
    Exit,
    /// The node matches the inner selector, if there is one, and meets a posture in this [`Selectors::posture_list`].
    Postured(Option<usize>, usize),
    /// The node has one of the tags and routes to part of the range. Without a range, it must be an exit node or an app
    /// connector.
    Router(Arc<[Tag]>, Option<Range>),
}

/// A policy's numbered selectors, with indexes for finding those that match a node.
#[derive(Clone, Debug, Default)]
pub(super) struct Selectors {
    numbers: HashMap<Selector, usize>,
    /// The user and group selectors, keyed by user name as spelled in the policy.
    by_name: HashMap<String, Vec<usize>>,
    /// The keys of `by_name`, indexed by their lowercase form, because email addresses are case-insensitive.
    names: HashMap<String, BTreeSet<String>>,
    by_tag: HashMap<Tag, usize>,
    by_address: PrefixMap<usize>,
    /// The selectors that only match nodes that forward traffic.
    of_routers: Vec<(usize, Selector)>,
    /// The number and the posture list of each [`Selector::Postured`], keyed by its inner selector.
    postured: HashMap<Option<usize>, Vec<(usize, usize)>>,
    posture_numbers: BTreeMap<Postures, usize>,
    posture_lists: Vec<Postures>,
    /// The number of steps spent numbering the selectors.
    pub steps: usize,
}

/// The cost of inserting into or searching one of the maps.
const LOOKUP_STEPS: usize = 50;

impl Selectors {
    /// Returns the address ranges that select nodes.
    pub fn ranges(&self) -> impl Iterator<Item = Range> {
        self.numbers.keys().filter_map(|selector| match selector {
            Selector::In(range) => Some(*range),
            _ => None,
        })
    }

    /// Returns the number of a list of postures. Each list is evaluated once per node.
    pub fn posture_list(&mut self, postures: &Postures) -> usize {
        self.steps += posture::weight(postures);
        *self.posture_numbers.entry(postures.clone()).or_insert_with(|| {
            self.posture_lists.push(postures.clone());
            self.posture_lists.len() - 1
        })
    }

    /// Returns true if a user's nodes that match the same selectors in `other` are certain to do so in `self` too.
    pub fn groups_nodes_like(&self, other: &Self) -> bool {
        // A posture is only evaluated for the users that it applies to, so with other members it can split a class.
        let same_postures = || self.posture_lists == other.posture_lists && self.by_name == other.by_name;
        self.numbers == other.numbers && (self.posture_lists.is_empty() || same_postures())
    }

    /// Returns the number of steps that [`Selectors::of_device`] takes for any node, apart from evaluating postures.
    pub fn steps_per_device(&self) -> usize {
        self.by_address.steps() + self.postured.values().map(Vec::len).sum::<usize>() / 2
    }

    /// Returns the additional steps for a node that forwards traffic, for each comparison in a search of its routes.
    pub fn steps_per_router(&self) -> usize {
        let tags = |selector: &Selector| if let Selector::Router(tags, _) = selector { tags.len() } else { 0 };
        self.of_routers.iter().map(|(_, selector)| 1 + tags(selector)).sum()
    }

    /// Returns the number of comparisons needed to evaluate all postures for one node.
    pub fn posture_weight(&self) -> usize {
        self.posture_lists.iter().map(|list| posture::weight(list)).sum()
    }

    /// Returns a selector's number, assigning one if necessary.
    pub fn number(&mut self, selector: Selector, names: &Names) -> usize {
        self.steps += LOOKUP_STEPS;
        if let Some(known) = self.numbers.get(&selector) {
            return *known;
        }
        let number = self.numbers.len();
        match &selector {
            Selector::User(name) => self.name_user(name, number),
            Selector::Group(group) => {
                for token in names.groups.get(group).into_iter().flatten() {
                    self.name_user(name_of(token), number);
                }
            }
            Selector::Tag(tag) => drop(self.by_tag.insert(tag.clone(), number)),
            Selector::In(range) => self.by_address.add(*range, number),
            Selector::RoutesTo(_) | Selector::Exit | Selector::Router(..) => {
                self.of_routers.push((number, selector.clone()));
            }
            Selector::Postured(inner, list) => self.postured.entry(*inner).or_default().push((number, *list)),
            Selector::ProviderGroup(_)
            | Selector::Domain(_)
            | Selector::Role(_)
            | Selector::Service(_)
            | Selector::Member
            | Selector::Tagged => {}
        }
        self.numbers.insert(selector, number);
        number
    }

    fn name_user(&mut self, name: &str, number: usize) {
        self.steps += 2 * LOOKUP_STEPS + name.len();
        self.names.entry(name.to_ascii_lowercase()).or_default().insert(name.into());
        let numbers = self.by_name.entry(name.into()).or_default();
        // Numbers are assigned in ascending order, so a duplicate can only be the last entry.
        if numbers.last() != Some(&number) {
            numbers.push(number);
        }
    }

    /// Returns the user names in the policy whose lowercase form is `text`.
    pub fn names_like(&self, text: &str) -> impl Iterator<Item = &str> {
        self.names.get(text).into_iter().flatten().map(String::as_str)
    }

    /// Returns the selector for an alias that matches nodes by owner or tag.
    pub fn of_owner(&mut self, alias: &Alias, names: &Names) -> Option<usize> {
        self.steps += alias.name_len();
        Some(self.number(owner_selector(alias, names)?, names))
    }

    /// Assigns a number to the selector for an alias that matches nodes by owner, tag or address.
    pub fn add_name(&mut self, alias: &Alias, names: &Names) {
        self.steps += alias.name_len();
        if let Some(selector) = name_selector(alias, names) {
            self.number(selector, names);
        }
    }

    /// Returns a test for whether an alias includes a node with the given bits. The alias must have been passed to
    /// [`Selectors::add_name`].
    pub fn includes(&self, alias: &Alias, names: &Names) -> impl Fn(&BitSet) -> bool + use<> {
        let is_any = *alias == Alias::Any;
        let number = self.of_name(alias, names);
        move |bits| is_any || number.is_some_and(|number| bits.has(number))
    }

    /// Returns the number that [`Selectors::add_name`] assigned to an alias.
    pub fn of_name(&self, alias: &Alias, names: &Names) -> Option<usize> {
        self.numbers.get(&name_selector(alias, names)?).copied()
    }

    /// Returns the selectors that match a user's nodes. `named` yields the names that resolve to this user.
    pub fn for_user<'t>(&self, user: &PolicyUser, named: impl Iterator<Item = &'t str>) -> BitSet {
        let mut bits: BitSet = named.filter_map(|name| self.by_name.get(name)).flatten().copied().collect();
        let domain = domain_of(&user.email).map(Selector::Domain);
        let roles = user.roles.iter().map(|role| Selector::Role(role.clone()));
        let groups =
            user.groups.iter().cloned().map(|group| {
                if is_requested(&group) { Selector::Group(group) } else { Selector::ProviderGroup(group) }
            });
        roles
            .chain(groups)
            .chain(domain)
            .filter_map(|selector| self.numbers.get(&selector))
            .for_each(|number| bits.set(*number));
        bits
    }

    /// Adds the selectors that match a node to `bits`, which already holds those of its user.
    pub fn of_device(&self, device: &Device, bits: &mut BitSet) {
        let kind = match &device.owner {
            Owner::User(_) => Selector::Member,
            Owner::Tags(tags) => {
                tags.iter().filter_map(|tag| self.by_tag.get(tag)).for_each(|number| bits.set(*number));
                Selector::Tagged
            }
        };
        self.numbers.get(&kind).into_iter().for_each(|number| bits.set(*number));
        device.ranges().flat_map(|ip| self.by_address.covering(ip)).for_each(|number| bits.set(*number));
        if device.forwards() {
            self.of_router(device, bits);
        }
        if !self.postured.is_empty() {
            self.of_postures(device, bits);
        }
    }

    fn of_router(&self, device: &Device, bits: &mut BitSet) {
        for (number, selector) in &self.of_routers {
            let holds = match selector {
                Selector::RoutesTo(range) => device.routes_to(range),
                Selector::Exit => device.exit || device.connector,
                Selector::Router(tags, to) => {
                    tags.iter().any(|tag| device.has_tag(tag))
                        && to.as_ref().map_or(device.exit || device.connector, |range| device.routes_to(range))
                }
                _ => false,
            };
            if holds {
                bits.set(*number);
            }
        }
    }

    /// Adds the selectors with postures to `bits`, which already holds their inner selectors.
    fn of_postures(&self, device: &Device, bits: &mut BitSet) {
        let mut has_posture = vec![None; self.posture_lists.len()];
        let candidates: Vec<_> = bits.iter().map(Some).chain([None]).filter_map(|it| self.postured.get(&it)).collect();
        for &(number, list) in candidates.into_iter().flatten() {
            if *has_posture[list].get_or_insert_with(|| device.has_posture(&self.posture_lists[list])) {
                bits.set(number);
            }
        }
    }

    /// Returns the selectors that match a service by its name, tags or addresses.
    pub fn of_service(&self, service: &PolicyService) -> BitSet {
        let names = service.aliases.iter().filter_map(|name| self.numbers.get(&Selector::Service(name.clone())));
        let tags = service.tags.iter().filter_map(|tag| self.by_tag.get(tag));
        let addresses = service.ips.iter().flat_map(|ip| self.by_address.covering((*ip).into()));
        names.chain(tags).chain(addresses).copied().collect()
    }

    /// Assigns numbers to the selectors for the targets of `nodeAttrs`.
    pub fn add_attributes(&mut self, policy: &Policy) {
        policy.options.dns.targets.iter().for_each(|(alias, _)| self.add_name(alias, &policy.names));
        policy.attrs.iter().flat_map(|entry| &entry.targets).for_each(|alias| self.add_name(alias, &policy.names));
    }
}

fn name_selector(alias: &Alias, names: &Names) -> Option<Selector> {
    alias.net().map(|net| Selector::In(net.into())).or_else(|| owner_selector(alias, names))
}

fn owner_selector(alias: &Alias, names: &Names) -> Option<Selector> {
    let selector = match alias {
        Alias::User(token) => Selector::User(name_of(token).into()),
        Alias::Group(group) if !names.groups.contains_key(group) => Selector::ProviderGroup(group.clone()),
        Alias::Group(group) => Selector::Group(group.clone()),
        Alias::UsersOf(domain) => Selector::Domain(domain.clone()),
        Alias::Role(role) => Selector::Role(role.clone()),
        Alias::Member => Selector::Member,
        Alias::Tagged => Selector::Tagged,
        Alias::Tag(tag) => Selector::Tag(tag.clone()),
        _ => return None,
    };
    Some(selector)
}

/// Returns a token without its trailing `@`, for comparison with user names.
fn name_of(token: &UserToken) -> &str {
    token.as_str().strip_suffix('@').unwrap_or(token.as_str())
}
