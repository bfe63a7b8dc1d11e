//! The parts of a peer's netmap entry that depend on the viewer, mainly its routes.
//!
//! A viewer receives a route if packets may flow in either direction between the viewer and the route's addresses. A
//! rule with `via` restricts the route to routers with one of its tags.

use super::attrs::{DISABLE_IPV4, PEER_ATTRIBUTES, SUGGEST_EXIT_NODE};
use super::classes::{ClassId, ClassifiedDevice};
use super::program::{DestinationMatch, RuleEffect};
use super::ranges::{INTERNET, Range};
use super::regional::RegionalRouters;
use super::view::PolicyView;
use ipnet::IpNet;
use quorumscale_state::{Authorized, Denied, Masquerade, Node, NodeId, State, Tag};
use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, PoisonError};

/// The policy-dependent parts of a peer's netmap entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PeerVisibility {
    /// The subnet routes that this viewer reaches through the peer.
    pub routes: Vec<IpNet>,
    /// The exit routes that this viewer may use.
    pub exits: Vec<IpNet>,
    /// Whether the peer's IPv4 address is hidden.
    pub no_ipv4: bool,
    /// The peer's attributes that other nodes read.
    pub attributes: Vec<&'static str>,
    /// Whether the peer is an exit node that the policy excludes from suggestions.
    pub unsuggested: bool,
    /// The viewer's source addresses toward a WireGuard peer, if they override the peer's defaults.
    pub masquerade: Option<Masquerade>,
    /// Whether the peer is an ingress that may connect to the viewer. Clients ignore their filter for a jailed peer.
    pub may_connect: bool,
}

/// How the viewers in a class may reach one route of a router.
#[derive(Clone, Debug, Default)]
pub(super) struct RouteAccess {
    /// Whether a rule without `via` allows the route.
    direct: bool,
    /// The `via` tags of each rule that allows the route only through certain routers.
    via: Vec<Arc<[Tag]>>,
}

/// The parts of the rules that decide which of a router's routes the viewers in a class may use.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct RouteTerms<'v> {
    is_connector: bool,
    /// Each destination that the viewers may send to, its `via` tags, and whether it allows the exit routes.
    outbound: Vec<(&'v DestinationMatch, &'v Arc<[Tag]>, bool)>,
    /// The source ranges that may send to the viewers.
    inbound: Vec<&'v BTreeSet<Range>>,
    /// Whether every subnet may send to the viewers.
    has_any_source: bool,
}

/// The access to each of a router's routes, keyed by viewer class and router.
pub(super) type RouteAccessByClass = HashMap<(ClassId, NodeId), Arc<[RouteAccess]>>;

impl PolicyView {
    /// Returns how `peer` appears to `viewer`, which must be able to see it.
    pub fn visibility(&self, state: &State, viewer: NodeId, peer: &Node) -> PeerVisibility {
        self.regional_visibility(state, &RegionalRouters::default(), viewer, peer)
    }

    /// Like [`Self::visibility`], but prefers the routers in the viewer's region.
    pub fn regional_visibility(
        &self,
        state: &State,
        regional: &RegionalRouters,
        viewer: NodeId,
        peer: &Node,
    ) -> PeerVisibility {
        let masquerade = peer.wireguard.as_ref().and_then(|peer| peer.masquerade_by_node.get(&viewer)).copied();
        if state.ingress_replica(viewer).is_some() {
            let routes = quorumscale_state::apps::routes_through(state, viewer, peer);
            return self
                .with_peer_attributes(peer.id, PeerVisibility { routes, masquerade, ..PeerVisibility::default() });
        }
        if peer.approved_routes.is_empty() {
            return self.with_peer_attributes(peer.id, PeerVisibility { masquerade, ..PeerVisibility::default() });
        }
        let routes = state.effective_routes(peer);
        // An app connector can have tens of thousands of routes, so each router's are listed only once.
        let permitted = RefCell::new(HashMap::new());
        let is_usable = |router: &Authorized, route: IpNet| {
            let mut permitted = permitted.borrow_mut();
            let routes = permitted.entry(router.id).or_insert_with(|| self.permitted_routes(state, viewer, *router));
            routes.binary_search(&route).is_ok()
        };
        let is_chosen_router = |route: IpNet, tags: Option<&[Tag]>| {
            // The nearby router doesn't depend on `tags`, so that several grants agree on it.
            let near = regional.near(state, viewer, route).into_iter().find(|router| is_usable(router, route));
            let usual = || tags.map_or_else(|| state.primary_router(route), |tags| first_router(state, route, tags));
            near.map(|router| router.id).or_else(usual) == Some(peer.id)
        };
        let (exits, routes) = self.visible_routes(viewer, peer.id, &routes, &is_chosen_router);
        self.with_peer_attributes(peer.id, PeerVisibility { routes, exits, masquerade, ..PeerVisibility::default() })
    }

    /// Returns whether `peer` appears the same to every viewer, with no policy-dependent parts.
    pub fn is_same_for_all(&self, peer: &Node) -> bool {
        peer.approved_routes.is_empty() && peer.wireguard.is_none() && !self.has_peer_attributes(peer.id)
    }

    /// Returns whether any rule restricts its routes to certain routers.
    pub fn has_via(&self) -> bool {
        self.classes.program.rules.iter().flat_map(|rule| &rule.targets).any(|target| !target.via.is_empty())
    }

    /// Returns the `via` tags of each rule that covers a part of a router's subnet.
    pub fn via_tags(&self, router: &Node, part: IpNet) -> impl Iterator<Item = &[Tag]> {
        let targets = self.classes.program.rules.iter().flat_map(|rule| &rule.targets);
        let (range, is_connector) = (Range::from(part), self.policy.is_connector(router));
        let covers = move |to: &DestinationMatch| covers_subnet(to, &range, is_connector);
        targets.filter(move |target| !target.via.is_empty() && covers(&target.to)).map(|target| &*target.via)
    }

    /// Returns how a node appears in its own netmap.
    pub fn own_visibility(&self, state: &State, node: &Node) -> PeerVisibility {
        if node.approved_routes.is_empty() {
            return self.with_peer_attributes(node.id, PeerVisibility::default());
        }
        let exits = state.effective_routes(node).into_iter().filter(is_exit).collect();
        self.with_peer_attributes(
            node.id,
            PeerVisibility { routes: state.primary_routes(node.id), exits, ..PeerVisibility::default() },
        )
    }

    /// Returns the nodes whose appearance may depend on the viewer. The list can contain duplicates.
    pub fn special(&self) -> &[NodeId] {
        self.special.get_or_init(|| {
            // All nodes of a class have the same attributes.
            let classes = self.policy.assigns_peer_attributes().then(|| self.classes.classes()).into_iter().flatten();
            let with_peer_attributes = classes
                .map(|(_, class)| &class.nodes)
                .filter(|nodes| nodes.get_min().is_some_and(|id| self.has_peer_attributes(*id)));
            with_peer_attributes.flatten().chain(&self.classes.routers).copied().collect()
        })
    }

    /// Filters the `routes` of `peer` to the exit routes and subnet routes that `viewer` receives. `is_chosen_router`
    /// reports whether the peer is the chosen router for a route, either overall or among the routers with the given
    /// tags.
    pub(super) fn visible_routes(
        &self,
        viewer: NodeId,
        peer: NodeId,
        routes: &[IpNet],
        is_chosen_router: &dyn Fn(IpNet, Option<&[Tag]>) -> bool,
    ) -> (Vec<IpNet>, Vec<IpNet>) {
        if self.is_open() {
            let visible = routes.iter().filter(|route| is_exit(route) || is_chosen_router(**route, None));
            return visible.partition(|route| is_exit(route));
        }
        let access = if routes.is_empty() { Arc::default() } else { self.route_access(viewer, peer, routes) };
        // A standby router for the same route also learns which router is primary.
        let is_standby_for =
            |route: &IpNet| self.classes.classified(viewer).is_some_and(|own| own.device.routes.contains(route));
        let visible = routes.iter().zip(access.iter()).filter(|(route, access)| match is_exit(route) {
            true => access.direct || !access.via.is_empty(),
            false if access.direct || is_standby_for(route) => is_chosen_router(**route, None),
            false => access.via.iter().any(|tags| is_chosen_router(**route, Some(tags))),
        });
        visible.map(|(route, _)| *route).partition(is_exit)
    }

    /// Returns the routes that the policy lets the viewer use through a router, sorted.
    fn permitted_routes(&self, state: &State, viewer: NodeId, router: Authorized) -> Vec<IpNet> {
        if !self.reach_each_other(viewer, router.id) {
            return Vec::new();
        }
        let routes = state.effective_routes(&router);
        if self.is_open() {
            return routes;
        }
        let access = self.route_access(viewer, router.id, &routes);
        let permitted = routes.into_iter().zip(access.iter()).filter(|(_, it)| it.direct || !it.via.is_empty());
        permitted.map(|(route, _)| route).collect()
    }

    fn has_peer_attributes(&self, node: NodeId) -> bool {
        self.with_peer_attributes(node, PeerVisibility::default()) != PeerVisibility::default()
    }

    fn with_peer_attributes(&self, node: NodeId, mut visibility: PeerVisibility) -> PeerVisibility {
        if self.policy.assigns_peer_attributes() {
            let attributes = self.attributes_of(node);
            visibility.no_ipv4 = attributes.contains_key(DISABLE_IPV4);
            visibility.attributes = PEER_ATTRIBUTES.into_iter().filter(|name| attributes.contains_key(*name)).collect();
        }
        if !visibility.exits.is_empty() && self.policy.selects_suggested_exit_nodes() {
            visibility.unsuggested = !self.attributes_of(node).contains_key(SUGGEST_EXIT_NODE);
        }
        visibility
    }

    /// Returns the viewer's access to each of `routes`. The result is cached per viewer class.
    fn route_access(&self, viewer: NodeId, peer: NodeId, routes: &[IpNet]) -> Arc<[RouteAccess]> {
        let (Some(class), Some(classified)) = (self.classes.classified(viewer), self.classes.classified(peer)) else {
            return routes.iter().map(|_| RouteAccess::default()).collect();
        };
        let class = class.class;
        let mut cache = self.route_access.lock().unwrap_or_else(PoisonError::into_inner);
        let make = || {
            let terms = self.route_terms(class, classified);
            routes.iter().map(|route| terms.access(*route)).collect::<Arc<[RouteAccess]>>()
        };
        let access = cache.entry((class, peer)).or_insert_with(make);
        // A reader with an older state may pass different routes than the cached ones.
        if access.len() == routes.len() { access.clone() } else { make() }
    }

    /// Selects the rules that concern a viewer and a router, so that they are not searched again for each route.
    pub(super) fn route_terms(&self, viewer: ClassId, peer: &ClassifiedDevice) -> RouteTerms<'_> {
        let (from, router) = (&self.classes.class(viewer).traits, &self.classes.class(peer.class).traits);
        let program = &self.classes.program;
        let mut terms = RouteTerms { is_connector: peer.device.connector, ..RouteTerms::default() };
        for compiled in router.rules.iter().map(|index| &program.rules[*index]) {
            if !compiled.source().is_some_and(|source| from.is_from(source)) {
                continue;
            }
            let has_packets = matches!(compiled.effect, RuleEffect::Packets(_));
            for target in compiled.targets.iter().filter(|target| target.is_at(&router.bits)) {
                let is_internet = match &target.to {
                    DestinationMatch::Everything | DestinationMatch::Internet => true,
                    DestinationMatch::Range(_) => target.via_exit_node,
                    DestinationMatch::Devices => continue,
                };
                terms.outbound.push((&target.to, &target.via, has_packets && is_internet));
            }
        }
        for compiled in from.rules.iter().map(|index| &program.rules[*index]) {
            let Some(spec) = compiled.source().map(|source| &program.sources[source]) else { continue };
            let is_any = spec.everywhere || spec.any;
            if (is_any || !spec.ranges.is_empty()) && compiled.targets.iter().any(|target| target.is_at(&from.bits)) {
                terms.has_any_source |= is_any;
                terms.inbound.push(&spec.ranges);
            }
        }
        terms
    }
}

impl RouteTerms<'_> {
    /// Returns the number of comparisons for one route.
    pub fn steps(&self) -> usize {
        self.outbound.len() + self.inbound.iter().map(|ranges| ranges.len()).sum::<usize>()
    }

    fn access(&self, route: IpNet) -> RouteAccess {
        let (exit, range) = (is_exit(&route), Range::from(route));
        let mut access = RouteAccess::default();
        for &(to, via, allows_exit) in &self.outbound {
            let covers_route = if exit { allows_exit } else { covers_subnet(to, &range, self.is_connector) };
            match (covers_route, via.is_empty()) {
                (true, true) => access.direct = true,
                (true, false) => access.via.push(Arc::clone(via)),
                (false, _) => {}
            }
        }
        let mut senders = self.inbound.iter().copied().flatten();
        access.direct |= !exit && (self.has_any_source || senders.any(|other| other.overlaps(&range)));
        access
    }
}

fn covers_subnet(to: &DestinationMatch, subnet: &Range, is_connector: bool) -> bool {
    match to {
        DestinationMatch::Everything => true,
        DestinationMatch::Range(to) => to.overlaps(subnet),
        DestinationMatch::Internet => is_connector && INTERNET.iter().any(|part| part.covers(subnet)),
        DestinationMatch::Devices => false,
    }
}

fn is_exit(route: &IpNet) -> bool {
    route.prefix_len() == 0
}

/// Selects the router for a route among those with one of `tags`. Prefers responsive routers, then online ones, then the
/// primary router, then the one whose last failure is the oldest, then the lowest ID. A router that recovers therefore
/// doesn't take the route back. An expired router is the last choice, so that the route's traffic doesn't leave the
/// tailnet.
fn first_router(state: &State, route: IpNet, tags: &[Tag]) -> Option<NodeId> {
    let may_route = |node: &Node| matches!(state.authorize_applied(node), Ok(_) | Err(Denied::Expired));
    let routers = state
        .routers(route)
        .filter_map(|id| state.node(id))
        .filter(|node| node.owner.has_any_tag(tags) && may_route(node));
    let primary = state.primary_router(route);
    let rank = |node: &Arc<Node>| {
        let health = (node.expired, !state.is_reached(node.id), !state.is_shown_online(node));
        (health, primary != Some(node.id), node.last_failure, node.id)
    };
    routers.min_by_key(|node| rank(node)).map(|node| node.id)
}
