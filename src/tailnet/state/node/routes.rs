//! Route approval and the election of primary routers.

use super::addresses;
use crate::apply::Transaction;
use crate::table::{Nodes, Primaries};
use crate::view::members;
use crate::{Authorized, Done, Node, NodeId, Outcome, Owner, Probe, Refused, State, table};
use ipnet::IpNet;
use quorumscale_tailcfg::MAX_ANNOUNCED;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::num::NonZeroU64;
use std::sync::Arc;

impl State {
    /// Returns the node's routes that are both advertised and approved, including exit routes.
    pub fn effective_routes(&self, node: &Node) -> Vec<IpNet> {
        let mut routes = effective_routes(node);
        routes.retain(|route| !self.is_node_address(route));
        routes
    }

    /// Returns true for a single address in the nodes' ranges. Serving it as a route would divert a node's traffic.
    fn is_node_address(&self, route: &IpNet) -> bool {
        route.prefix_len() == route.max_prefix_len()
            && self.settings().is_some_and(|settings| match route.addr().to_canonical() {
                IpAddr::V4(ip) => settings.prefix_v4.is_some_and(|prefix| prefix.contains(&ip)),
                IpAddr::V6(ip) => {
                    settings.prefix_v6.is_some_and(|prefix| prefix.contains(&ip)) && !addresses::is_4via6(ip)
                }
            })
    }

    /// Returns the exit route that was approved only because the other one was listed.
    pub fn implied_route(&self, node: NodeId) -> Option<IpNet> {
        self.tables.implied_routes.get(&node).map(|route| **route)
    }

    /// Returns the nodes that advertise this subnet route and are approved for it, sorted by ID.
    pub fn routers(&self, route: IpNet) -> impl Iterator<Item = NodeId> + '_ {
        members(&self.indexes.router, route)
    }

    /// Returns the approved subnet routes for which no router is working. Plain WireGuard peers are assumed to work.
    pub fn unavailable_routes(&self) -> BTreeSet<IpNet> {
        let works = |id| {
            let has_access = |node: &&Arc<Node>| self.authorize_applied(node).is_ok();
            self.node(id).filter(has_access).is_some_and(|node| node.wireguard.is_some() || self.is_reached(id))
        };
        // An app connector has thousands of routes, so each router is checked only once.
        let mut checked = BTreeMap::new();
        let entries = Vec::from_iter(self.indexes.router.iter().copied());
        let of_routes = entries.chunk_by(|(one, _), (other, _)| one == other);
        let mut is_served =
            |all: &[(IpNet, NodeId)]| all.iter().any(|(_, id)| *checked.entry(*id).or_insert_with(|| works(*id)));
        of_routes.filter(|all| !is_served(all)).map(|all| all[0].0).collect()
    }

    /// Returns the nodes that share an approved subnet route with another node, and can therefore fail over.
    pub fn redundant_routers(&self) -> BTreeSet<NodeId> {
        let routers = &self.indexes.router;
        let pairs = routers.iter().zip(routers.iter().skip(1));
        pairs.filter(|((one, _), (other, _))| one == other).flat_map(|((_, a), (_, b))| [*a, *b]).collect()
    }

    /// Returns the subnet routers and service hosts whose health decides where traffic goes.
    pub fn failover_candidates(&self) -> BTreeSet<NodeId> {
        self.redundant_routers().into_iter().chain(self.probed_service_hosts()).collect()
    }

    /// Returns the subnet routes for which this node is the primary router. Each route has at most one primary, and
    /// exit routes have none.
    pub fn primary_routes(&self, node: NodeId) -> Vec<IpNet> {
        let first = IpNet::V4(Default::default());
        let from_first = self.indexes.primary_of_node.range((node, first)..);
        from_first.take_while(|(n, _)| *n == node).map(|(_, route)| *route).collect()
    }

    /// Returns a subnet route's primary router.
    pub fn primary_router(&self, route: IpNet) -> Option<NodeId> {
        self.tables.primaries.get(&route).map(|node| **node)
    }
}

/// The number of a node's rejections above which those of routes that it no longer advertises are dropped.
const MAX_REJECTIONS: usize = 1000;

/// Replaces a node's approved routes, and remembers the exit route that the list only implies.
pub(crate) fn replace_approved(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>) -> Outcome {
    match normalize(routes).difference(routes).find(|route| is_exit(route)) {
        Some(implied) => txn.put::<table::ImpliedRoutes>(id, *implied),
        None => txn.delete::<table::ImpliedRoutes>(&id),
    }
    set_approved(txn, id, routes)
}

/// Replaces a node's approved routes, which are then no longer rejected.
pub(crate) fn set_approved(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>) -> Outcome {
    let approved = normalize(routes);
    txn.edit_node(id, |node| {
        node.rejected_routes.retain(|route| !approved.contains(route));
        node.approved_routes = approved;
    })?;
    Ok(Done::Node(id))
}

/// Approves or rejects advertised routes. A rejection outlasts the advertisement, so that a client cannot undo it.
pub(crate) fn decide(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>, approve: bool) -> Outcome {
    let (node, routes) = (txn.node(id).cloned().ok_or(Refused::NodeNotFound)?, normalize(routes));
    node.check_advertised(&routes)?;
    if approve {
        return set_approved(txn, id, &with_approved(&node, &routes));
    }
    txn.edit_node(id, |node| {
        node.approved_routes.retain(|route| !routes.contains(route));
        node.rejected_routes.extend(routes);
        if node.rejected_routes.len() > MAX_REJECTIONS {
            node.rejected_routes = &node.rejected_routes & &normalize(&node.hostinfo.routable_ips);
        }
    })?;
    Ok(Done::Node(id))
}

/// Clears the routes' host bits. As in Headscale, either exit route implies the other.
pub(crate) fn normalize<'r>(routes: impl IntoIterator<Item = &'r IpNet>) -> BTreeSet<IpNet> {
    let mut routes: BTreeSet<IpNet> = routes.into_iter().map(IpNet::trunc).collect();
    if routes.iter().any(is_exit) {
        routes.extend([IpNet::V4(Default::default()), IpNet::V6(Default::default())]);
    }
    routes
}

/// Adds routes that the policy approved automatically, except rejected ones. See
/// [`Command::ApproveRoutes`](crate::Command::ApproveRoutes).
pub(crate) fn approve(
    txn: &mut Transaction,
    id: NodeId,
    owner: &Owner,
    routes: &BTreeSet<IpNet>,
    policy_version: u64,
) -> Outcome {
    let node = txn.node(id).ok_or(Refused::NodeNotFound)?;
    if policy_version != txn.policy_version() || node.owner != *owner {
        return Err(Refused::Stale);
    }
    let mut added = &normalize(routes) - &node.rejected_routes;
    added.retain(|route| !node.overlaps_rejected_route(route));
    set_approved(txn, id, &with_approved(node, &added))
}

/// Returns a node's approved routes and `added`. Approvals outlast the advertisement until there are too many.
fn with_approved(node: &Node, added: &BTreeSet<IpNet>) -> BTreeSet<IpNet> {
    let all = &node.approved_routes | added;
    if all.len() > MAX_ANNOUNCED { &all & &normalize(&node.hostinfo.routable_ips) } else { all }
}

/// Records probe results. Failures in sessions that have since closed are ignored.
pub(crate) fn probed(txn: &mut Transaction, probes: &[Probe]) -> Outcome {
    for &Probe { session, answered } in probes {
        let Some(node) = txn.node(session.node) else { continue };
        let silent_in = match answered {
            false if txn.sessions_of(node.id).any(|open| open == session) => Some(session),
            true if node.silent_in == Some(session) => None,
            _ => continue,
        };
        let is_new_failure = !answered && node.silent_in != silent_in && txn.has_current_rules();
        let last_failure = if is_new_failure { NonZeroU64::new(txn.serial()) } else { node.last_failure };
        txn.edit_node(session.node, |node| (node.silent_in, node.last_failure) = (silent_in, last_failure))?;
    }
    Ok(Done::Nothing)
}

/// Returns the node's routes that are both advertised and approved, sorted and including exit routes.
pub(crate) fn effective_routes(node: &Node) -> Vec<IpNet> {
    let announced: BTreeSet<IpNet> = node.hostinfo.routable_ips.iter().map(IpNet::trunc).collect();
    announced.intersection(&node.approved_routes).copied().collect()
}

pub(crate) fn have_same_routes(one: &Node, other: &Node) -> bool {
    one.hostinfo.routable_ips == other.hostinfo.routable_ips && one.approved_routes == other.approved_routes
}

/// Returns the [`effective_routes`] without exit routes.
pub(crate) fn subnet_routes(node: &Node) -> Vec<IpNet> {
    let mut routes = effective_routes(node);
    routes.retain(|route| !is_exit(route));
    routes
}

fn is_exit(route: &IpNet) -> bool {
    route.prefix_len() == 0
}

/// Re-elects the primary router for each route of the nodes that this command touched.
///
/// To avoid flapping, the current primary keeps a route as long as it can serve it. Otherwise the online router with
/// the lowest ID takes over. A router whose replica is unreachable, or whose client fails probes, is the last choice.
/// If no router is online, the current primary keeps the route as long as it is advertised and approved.
pub(crate) fn elect(txn: &mut Transaction) {
    let mut routes = Vec::new();
    for id in txn.touched_nodes() {
        let (old, new) = (txn.record_before::<Nodes>(&id), txn.node(id));
        let old = old.filter(|old| new.is_none_or(|new| !have_same_routes(old, new)));
        routes.extend(old.iter().chain(new).flat_map(|node| subnet_routes(node)));
        routes.extend(txn.primary_routes(id));
    }
    routes.sort();
    routes.dedup();
    for route in routes {
        let old = txn.tables.primaries.get(&route).map(|node| **node);
        let new = choose(txn, route, old);
        if new == old {
            continue;
        }
        match new {
            Some(node) => txn.put::<Primaries>(route, node),
            None => txn.delete::<Primaries>(&route),
        }
        [old, new].into_iter().flatten().for_each(|node| txn.touch_node(node));
    }
}

fn choose(txn: &Transaction, route: IpNet, old: Option<NodeId>) -> Option<NodeId> {
    let old = old.filter(|old| members(&txn.indexes.router, route).any(|router| router == *old));
    let routers = members(&txn.indexes.router, route).filter_map(|id| txn.authorize(txn.node(id)?, txn.now()).ok());
    best_router(txn, routers, old).or(old)
}

fn best_router<'n>(
    state: &State,
    routers: impl Iterator<Item = Authorized<'n>>,
    old: Option<NodeId>,
) -> Option<NodeId> {
    // The online status of a plain WireGuard peer is unknown.
    let usable = routers.filter(|router| state.is_online(router.id) || router.wireguard.is_some());
    usable.map(|router| router.id).min_by_key(|id| (!state.is_reached(*id), Some(*id) != old, *id))
}
