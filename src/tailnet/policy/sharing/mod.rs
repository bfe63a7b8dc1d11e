//! Decides which nodes of one tailnet may reach nodes of another.
//!
//! A [`Link`] follows from an accepted invitation, or from a rule whose source is a group or tag that the other
//! tailnet's policy exposes. Nothing else creates one: foreign nodes are not part of the policy's tailnet, and their
//! addresses are removed from all other rules, so `*` never includes them. [`Guests`] has the result for each node's map.

pub(crate) mod comparison;
mod guests;
mod relays;

pub use guests::{Guest, GuestNode, Guests};
pub use relays::GuestRelays;

use super::Policy;
use super::alias::{Alias, SHARED, autogroups_of, domain_of, is_requested};
use super::document_rules::{Ports, Rule};
use quorumscale_state::{Node, NodeId, Owner, State, TailnetId, UserId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of pairs of nodes in each direction between two tailnets.
pub const MAX_LINKS: usize = 10_000;

/// Bounds the comparisons of names with nodes for one direction, so that one policy cannot delay other tailnets' shares.
const MAX_STEPS: usize = 2_000_000;

/// An entry of `externalTailnets`.
#[derive(Clone, Debug)]
pub(crate) struct ExternalTailnet {
    pub id: Option<TailnetId>,
    pub allows_incoming: bool,
    /// The groups and tags that the other tailnet's rules may name.
    pub exposed: Vec<String>,
}

/// A group or tag in another tailnet.
#[derive(Clone, Debug)]
pub(crate) struct ExternalSource {
    pub tailnet: TailnetId,
    pub name: String,
}

/// A tailnet and its policy.
#[derive(Clone, Copy)]
pub struct Side<'a> {
    pub state: &'a State,
    pub policy: &'a Policy,
}

/// The traffic that a node may send to a node in another tailnet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub source: NodeId,
    pub destination: NodeId,
    pub permits: Vec<Permit>,
}

/// The links in one direction between two tailnets.
#[derive(Debug, Default)]
pub struct Links {
    pub links: Vec<Link>,
    /// Whether some links were left out because of a limit.
    pub is_truncated: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Permit {
    pub reason: Reason,
    pub(crate) traffic: Traffic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    Invitation(u64),
    /// A rule in the policy of the destination's tailnet.
    Rule,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Traffic {
    Packets {
        protocol: Option<u8>,
        ports: Arc<[Ports]>,
    },
    /// Application capabilities, as JSON.
    Capabilities(Arc<str>),
    /// The destination is an exit node for the source.
    Internet,
}

impl Traffic {
    /// Returns the part that is for these ranges of ports, or everything if there are none.
    fn within(self, ranges: &[(u16, u16)]) -> Option<Self> {
        let (Self::Packets { protocol, ports }, false) = (&self, ranges.is_empty()) else { return Some(self) };
        let common = ports.iter().flat_map(|it| {
            ranges.iter().map(|(first, last)| Ports { first: it.first.max(*first), last: it.last.min(*last) })
        });
        let ports: Arc<[_]> = common.filter(|it| it.first <= it.last).collect();
        (!ports.is_empty() && protocol.is_none_or(super::parse::has_ports))
            .then_some(Self::Packets { protocol: *protocol, ports })
    }
}

impl Permit {
    /// Returns true if packets of this IP protocol may reach a port. Any port also allows pings.
    pub fn allows(&self, number: u8, port: u16) -> bool {
        let Traffic::Packets { protocol, ports } = &self.traffic else { return false };
        let has_port = ports.iter().any(|ports| (ports.first..=ports.last).contains(&port));
        number == 1 || has_port && protocol.map_or(matches!(number, 6 | 17), |protocol| protocol == number)
    }

    pub fn is_exit_node(&self) -> bool {
        self.traffic == Traffic::Internet
    }
}

impl Rule {
    /// Returns true if `autogroup:shared` is among the sources.
    pub(crate) fn admits_invited(&self) -> bool {
        self.sources.iter().any(|alias| matches!(alias, Alias::Role(role) if role == SHARED))
    }

    pub(crate) fn destinations(&self) -> impl Iterator<Item = &Alias> {
        let of_packets = self.access.iter().flat_map(|access| &access.destinations).map(|(alias, _)| alias);
        of_packets.chain(&self.app_destinations)
    }

    /// Returns the traffic that the rule allows to each of its destinations, for sources in other tailnets.
    fn shared_traffic(&self) -> Vec<(&Alias, Traffic)> {
        if !self.postures.is_empty() || !self.via.is_empty() {
            return Vec::new();
        }
        let packets = self.access.iter().flat_map(|access| {
            let protocol = access.protocol;
            access.destinations.iter().map(move |(to, ports)| (to, Traffic::Packets { protocol, ports: ports.clone() }))
        });
        let app: Arc<str> = serde_json::json!(self.app).to_string().into();
        packets.chain(self.app_destinations.iter().map(|to| (to, Traffic::Capabilities(app.clone())))).collect()
    }
}

impl Alias {
    /// Returns true if the alias can select nodes as the destination of another tailnet's traffic.
    pub(crate) fn is_shareable(&self) -> bool {
        !matches!(self, Self::Service(_) | Self::SelfOwned | Self::Internet | Self::InternetNet(_))
    }
}

impl Policy {
    /// Returns the tailnets whose groups or tags the rules name.
    pub fn external_sources(&self) -> BTreeSet<TailnetId> {
        self.rules.iter().flatten().flat_map(|rule| &rule.external).map(|source| source.tailnet).collect()
    }

    /// Returns the groups and tags that another tailnet may name.
    fn exposed_to(&self, to: TailnetId) -> BTreeSet<&str> {
        let entries = self.names.external.values().filter(|external| external.id == Some(to));
        entries.flat_map(|external| &external.exposed).map(String::as_str).collect()
    }
}

/// Returns the links from the nodes of `from` to those of `to`, including nodes that currently have no access.
pub fn links(from: Side, to: Side) -> Links {
    let mut found = Search { pairs: BTreeMap::new(), steps: 0, is_truncated: false };
    if !from.policy.closed && !to.policy.closed {
        found.add_invitations(from, to);
        found.add_rules(from, to);
    }
    let link = |((source, destination), permits)| Link { source, destination, permits };
    Links { links: found.pairs.into_iter().map(link).collect(), is_truncated: found.is_truncated }
}

struct Search {
    pairs: BTreeMap<(NodeId, NodeId), Vec<Permit>>,
    steps: usize,
    is_truncated: bool,
}

impl Search {
    fn spend(&mut self, steps: usize) -> bool {
        self.steps = self.steps.saturating_add(steps);
        self.is_truncated |= self.steps > MAX_STEPS;
        self.steps <= MAX_STEPS
    }

    fn add(&mut self, sources: &[NodeId], destination: NodeId, permit: &Permit) {
        for pair in sources.iter().map(|source| (*source, destination)) {
            let known = self.pairs.get(&pair).map(Vec::len);
            if !self.spend(1 + known.unwrap_or(0)) || known.is_none() && self.pairs.len() >= MAX_LINKS {
                self.is_truncated = true;
                return;
            }
            let permits = self.pairs.entry(pair).or_default();
            if !permits.contains(permit) {
                permits.push(permit.clone());
            }
        }
    }

    /// An invitation opens its own ports, or else what the rules for `autogroup:shared` allow.
    fn add_invitations(&mut self, from: Side, to: Side) {
        if from.state.received_shares().all(|received| to.state.share(received.share).is_none()) {
            return;
        }
        let rules: Vec<_> = to.policy.rules.iter().flatten().filter(|rule| rule.admits_invited()).collect();
        let mut allowed: Vec<(BTreeSet<NodeId>, Traffic)> = Vec::new();
        for (alias, traffic) in rules.iter().flat_map(|rule| rule.shared_traffic()) {
            allowed.push((self.select(to, alias).into_iter().collect(), traffic));
        }
        for share in to.state.shares() {
            let users =
                share.recipients.iter().map(|(user, _)| *user).filter(|user| from.state.has_received(share.id, *user));
            let nodes = users.flat_map(|user| from.state.nodes_of_user(user)).filter(|node| is_client(node));
            let (sources, node): (Vec<_>, _) = (nodes.map(|node| node.id).collect(), share.terms.node);
            if sources.is_empty() || !self.spend(allowed.len() + sources.len()) {
                continue;
            }
            let everything = share
                .is_self_contained(to.state, !rules.is_empty())
                .then(|| Traffic::Packets { protocol: None, ports: [Ports::ALL].into() });
            let by_rules =
                allowed.iter().filter(|(nodes, _)| nodes.contains(&node)).map(|(_, traffic)| traffic.clone());
            let internet = share.terms.allows_exit_node.then_some(Traffic::Internet);
            for traffic in
                everything.into_iter().chain(by_rules).filter_map(|it| it.within(&share.terms.ports)).chain(internet)
            {
                self.add(&sources, node, &Permit { reason: Reason::Invitation(share.id), traffic });
            }
        }
    }

    fn add_rules(&mut self, from: Side, to: Side) {
        let (source_tailnet, destination_tailnet) = (from.state.tailnet_id(), to.state.tailnet_id());
        let exposed = from.policy.exposed_to(destination_tailnet);
        for rule in to.policy.rules.iter().flatten().filter(|_| !exposed.is_empty()) {
            let mut sources = BTreeSet::new();
            for source in rule.external.iter().filter(|source| source.tailnet == source_tailnet) {
                if exposed.contains(source.name.as_str())
                    && let Ok(alias) = from.policy.names.alias(&source.name)
                {
                    sources.extend(self.select(from, &alias));
                }
            }
            let sources: Vec<_> = sources.into_iter().collect();
            for (alias, traffic) in if sources.is_empty() { Vec::new() } else { rule.shared_traffic() } {
                let permit = Permit { reason: Reason::Rule, traffic };
                self.select(to, alias).into_iter().for_each(|node| self.add(&sources, node, &permit));
            }
        }
    }

    /// Returns the Tailscale clients that an alias includes.
    fn select(&mut self, Side { state, policy }: Side, alias: &Alias) -> Vec<NodeId> {
        let listed = if let Alias::Group(name) = alias { policy.names.groups.get(name) } else { None };
        let lookups = listed.map_or(1, Vec::len) * state.users().count();
        if !self.spend(lookups + state.node_count()) {
            return Vec::new();
        }
        let named = if let Alias::User(token) = alias {
            std::slice::from_ref(token)
        } else {
            listed.map_or(&[][..], Vec::as_slice)
        };
        let named: BTreeSet<UserId> = named.iter().filter_map(|token| Some(token.resolve(state)?.id)).collect();
        let includes = |node: &Node| match (alias, &node.owner) {
            (Alias::Any, _) | (Alias::Member, Owner::User(_)) | (Alias::Tagged, Owner::Tags(_)) => true,
            (Alias::Tag(tag), Owner::Tags(tags)) => tags.contains(tag),
            (Alias::Host(_, net) | Alias::Net(net), _) => node.addresses().any(|address| net.contains(&address)),
            (Alias::Set(set), _) => node.addresses().any(|address| set.plain.contains(address)),
            (_, Owner::User(user)) if named.contains(user) => true,
            (_, Owner::User(user)) => state.user(*user).is_some_and(|user| match alias {
                Alias::Group(name) => (listed.is_none() || is_requested(name)) && user.access.groups.contains(name),
                Alias::UsersOf(domain) => domain_of(&user.email).as_ref() == Some(domain),
                Alias::Role(role) => autogroups_of(user.access.role).contains(&role.as_str()),
                _ => false,
            }),
            (_, Owner::Tags(_)) => false,
        };
        state.nodes().filter(|node| is_client(node) && includes(node)).map(|node| node.id).collect()
    }
}

fn is_client(node: &Node) -> bool {
    node.wireguard.is_none() && !node.ingress
}
