//! Route approval and the election of primary routers.

use super::super::table::{Nodes, Primaries};
use super::super::view::members;
use super::super::*;
use super::transaction::Transaction;
use ipnet::IpNet;
use quorumscale_tailcfg::MAX_ANNOUNCED;
use std::collections::BTreeSet;

/// The number of a node's rejections above which those of routes that it no longer advertises are dropped.
const MAX_REJECTIONS: usize = 1000;

/// Replaces a node's approved routes, and remembers the exit route that the list only implies.
pub(super) fn replace_approved(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>) -> Outcome {
    match normalize(routes).difference(routes).find(|route| is_exit(route)) {
        Some(implied) => txn.put::<table::ImpliedRoutes>(id, *implied),
        None => txn.delete::<table::ImpliedRoutes>(&id),
    }
    set_approved(txn, id, routes)
}

/// Replaces a node's approved routes, which are then no longer rejected.
pub(super) fn set_approved(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>) -> Outcome {
    let approved = normalize(routes);
    txn.edit_node(id, |node| {
        node.rejected_routes.retain(|route| !approved.contains(route));
        node.approved_routes = approved;
    })?;
    Ok(Done::Node(id))
}

/// Approves or rejects advertised routes. A rejection outlasts the advertisement, so that a client cannot undo it.
pub(super) fn decide(txn: &mut Transaction, id: NodeId, routes: &BTreeSet<IpNet>, approve: bool) -> Outcome {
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

/// Adds routes that the policy approved automatically, except rejected ones. See [`Command::ApproveRoutes`].
pub(super) fn approve(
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
pub(super) fn probed(txn: &mut Transaction, probes: &[Probe]) -> Outcome {
    for &Probe { session, answered } in probes {
        let Some(node) = txn.node(session.node) else { continue };
        let silent_in = match answered {
            false if txn.sessions_of(node.id).any(|open| open == session) => Some(session),
            true if node.silent_in == Some(session) => None,
            _ => continue,
        };
        txn.edit_node(session.node, |node| node.silent_in = silent_in)?;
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
pub(super) fn elect(txn: &mut Transaction) {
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
