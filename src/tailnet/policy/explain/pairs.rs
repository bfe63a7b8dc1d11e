//! Groups the node pairs of a query, so that one pair is evaluated for each pair of classes.

use super::super::budget::OverBudget;
use super::super::classes::{ClassId, Classes};
use super::super::ranges::INTERNET;
use super::super::tailnet::Device;
use super::Explainer;
use super::subject::Subject;
use foldhash::{HashMap, HashSet};
use quorumscale_state::NodeId;
use std::net::IpAddr;

/// The maximum number of pairs listed in a result. All pairs are counted.
pub(super) const MAX_SHOWN: usize = 50;
/// The memory of a group, and of its entry in [`by_destination`].
const BYTES_PER_GROUP: usize = size_of::<PairGroup>() + size_of::<usize>();

/// The sources and destinations of a query.
pub(super) struct Query<'s> {
    /// Lists of sources that get the same results. The next field has those of the destinations.
    rows: Vec<Vec<Member<'s>>>,
    columns: Vec<Vec<Member<'s>>>,
    /// The nodes in the first pair of each group, and the routers for the queried addresses.
    pub devices: Vec<Device>,
    /// The policy, applied to `devices`.
    pub classes: Classes,
}

/// A subject and its position in the query.
type Member<'s> = (usize, &'s Subject);

/// A source and a destination that has a node.
#[derive(Clone, Copy)]
pub(super) struct NodePair<'s> {
    pub source: &'s Subject,
    pub destination: &'s Subject,
    /// The positions of the source and the destination in the query.
    pub position: (usize, usize),
}

/// Pairs that get the same result.
#[derive(Clone, Copy)]
pub(super) struct PairGroup<'q> {
    sources: &'q [Member<'q>],
    destinations: &'q [Member<'q>],
    pub first: NodePair<'q>,
    pub count: usize,
}

/// The properties of a node that can affect a result: its class, and the [`address_kind`] of each address.
type Likeness = (Class, Vec<(bool, bool)>);

/// A class among those of the active policy, or among those of the query, which are numbered separately.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Class {
    Active(ClassId),
    Queried(ClassId),
}

impl<'s> Query<'s> {
    pub fn new(explainer: &Explainer, sources: &'s [Subject], destinations: &'s [Subject]) -> Result<Self, OverBudget> {
        let mut devices = explainer.devices_of(&[sources, destinations])?;
        let unclassified: Vec<Device> =
            devices.iter().filter(|it| known_class(explainer, it.id).is_none()).cloned().collect();
        let mut classes = explainer.apply_full_policy(&unclassified)?;
        let rows = partition(explainer, &classes, sources);
        let mut columns = partition(explainer, &classes, destinations);
        columns.retain(|members| members[0].1.device.is_some());
        // A filter lists each of its sources, so it is much shorter without the nodes that others represent.
        let examples: HashSet<NodeId> = examples(&rows, destinations).chain(examples(&columns, sources)).collect();
        devices.retain(|device| examples.contains(&device.id) || !device.routes.is_empty());
        if !devices.iter().map(|it| it.id).eq(unclassified.iter().map(|it| it.id)) {
            drop(classes);
            classes = explainer.apply_full_policy(&devices)?;
        }
        Ok(Self { rows, columns, devices, classes })
    }

    /// Returns the groups, ordered by their first pairs. A node is never paired with itself.
    pub fn groups(&self, explainer: &Explainer) -> Result<Vec<PairGroup<'_>>, OverBudget> {
        let (rows, columns) = (self.rows.len(), self.columns.len());
        explainer.budget.keep(BYTES_PER_GROUP.saturating_mul(rows * columns))?;
        let members = |lists: &[Vec<Member>]| lists.iter().map(Vec::len).sum::<usize>();
        explainer.budget.spend(rows * members(&self.columns) + columns * members(&self.rows))?;
        let column_of: HashMap<NodeId, usize> = (0..columns)
            .flat_map(|column| self.columns[column].iter().filter_map(move |(_, it)| Some((own_node(it)?, column))))
            .collect();
        let mut groups = Vec::with_capacity(rows * columns);
        for sources in &self.rows {
            let mut in_both = vec![0; columns];
            sources.iter().filter_map(|(_, it)| column_of.get(&own_node(it)?)).for_each(|column| in_both[*column] += 1);
            for (destinations, in_both) in self.columns.iter().zip(in_both) {
                let count = sources.len() * destinations.len() - in_both;
                let first = pairs(sources, destinations).next();
                groups.extend(first.map(|first| PairGroup { sources, destinations, first, count }));
            }
        }
        groups.sort_unstable_by_key(|group| group.first.position);
        Ok(groups)
    }
}

impl NodePair<'_> {
    /// Returns the node that filters the destination's traffic.
    pub fn node(&self) -> NodeId {
        self.destination.device.as_ref().expect("a destination without a node has no pairs").id
    }
}

impl<'q> PairGroup<'q> {
    /// Returns all pairs, in the order of the query.
    pub fn pairs(&self) -> impl Iterator<Item = NodePair<'q>> + use<'q> {
        pairs(self.sources, self.destinations)
    }
}

/// Returns the first [`MAX_SHOWN`] pairs of ordered groups, each with the value that came with its group.
pub(super) fn first_pairs<'q, T: Copy>(groups: impl Iterator<Item = (PairGroup<'q>, T)>) -> Vec<(NodePair<'q>, T)> {
    let of_each = |(group, value): (PairGroup<'q>, T)| group.pairs().take(MAX_SHOWN).map(move |pair| (pair, value));
    let mut first: Vec<_> = groups.take(MAX_SHOWN).flat_map(of_each).collect();
    first.sort_by_key(|(pair, _)| pair.position);
    first.truncate(MAX_SHOWN);
    first
}

/// Returns the sources and the destinations that are in at least one pair of the groups.
pub(super) fn ends<'q>(groups: impl Iterator<Item = PairGroup<'q>>) -> [Vec<&'q Subject>; 2] {
    let mut found = [Vec::new(), Vec::new()];
    for PairGroup { sources, destinations, .. } in groups {
        for (found, (members, others)) in found.iter_mut().zip([(sources, destinations), (destinations, sources)]) {
            for &(position, subject) in members {
                found.resize(found.len().max(position + 1), None);
                if others.len() > 1 || !is_same_node(subject, others[0].1) {
                    found[position] = Some(subject);
                }
            }
        }
    }
    found.map(|found| found.into_iter().flatten().collect())
}

/// Returns the positions of the pairs for each destination, so that its rules are rendered only once.
pub(super) fn by_destination<'q>(pairs: impl Iterator<Item = NodePair<'q>>) -> Vec<Vec<usize>> {
    let mut lists = Vec::<Vec<usize>>::new();
    for (index, NodePair { position: (_, column), .. }) in pairs.enumerate() {
        lists.resize(lists.len().max(column + 1), Vec::new());
        lists[column].push(index);
    }
    lists.retain(|list| !list.is_empty());
    lists
}

fn pairs<'q>(sources: &'q [Member<'q>], destinations: &'q [Member<'q>]) -> impl Iterator<Item = NodePair<'q>> {
    let all = sources.iter().flat_map(move |&(row, source)| {
        destinations.iter().map(move |&(column, destination)| NodePair { source, destination, position: (row, column) })
    });
    all.filter(|pair| !is_same_node(pair.source, pair.destination))
}

/// Returns the node that has the subject's addresses.
fn own_node(subject: &Subject) -> Option<NodeId> {
    subject.device.as_ref().filter(|_| !subject.routed).map(|device| device.id)
}

fn is_same_node(one: &Subject, other: &Subject) -> bool {
    own_node(one).is_some_and(|node| own_node(other) == Some(node))
}

/// Returns the nodes that can be in the first pair of a group: the first of each list, and the second if the first is
/// also at the other end.
fn examples<'l>(lists: &'l [Vec<Member<'l>>], others: &[Subject]) -> impl Iterator<Item = NodeId> + use<'l> {
    let others: HashSet<NodeId> = others.iter().filter_map(own_node).collect();
    lists.iter().flat_map(move |members| {
        let count = if own_node(members[0].1).is_some_and(|node| others.contains(&node)) { 2 } else { 1 };
        members.iter().take(count).filter_map(|(_, subject)| Some(subject.device.as_ref()?.id))
    })
}

fn partition<'s>(explainer: &Explainer, classes: &Classes, subjects: &'s [Subject]) -> Vec<Vec<Member<'s>>> {
    let (mut lists, mut positions) = (Vec::<Vec<Member>>::new(), HashMap::default());
    for member in subjects.iter().enumerate() {
        let known = likeness(explainer, classes, member.1).map(|key| *positions.entry(key).or_insert(lists.len()));
        match known.and_then(|position| lists.get_mut(position)) {
            Some(list) => list.push(member),
            None => lists.push(vec![member]),
        }
    }
    lists
}

/// Returns `None` for a subject whose results depend on more than its class: a router for a queried address, or a plain
/// WireGuard peer.
fn likeness(explainer: &Explainer, classes: &Classes, subject: &Subject) -> Option<Likeness> {
    let node = own_node(subject).filter(|_| explainer.wireguard_peer(subject).is_none())?;
    let class = known_class(explainer, node).or_else(|| {
        classes.classified(node).filter(|it| it.device.routes.is_empty()).map(|it| Class::Queried(it.class))
    })?;
    Some((class, subject.ips.iter().map(address_kind).collect()))
}

/// Returns a node's class under the active policy, unless it has routes, of which a query keeps only some.
fn known_class(explainer: &Explainer, node: NodeId) -> Option<Class> {
    explainer.active?.classified(node).filter(|it| it.device.routes.is_empty()).map(|it| Class::Active(it.class))
}

/// Returns the family of an address, and whether `autogroup:internet` includes it.
fn address_kind(ip: &IpAddr) -> (bool, bool) {
    (ip.is_ipv4(), INTERNET.iter().any(|range| range.contains(*ip)))
}
