//! Tracks the host through which a client reaches each service (docs/contributing/protocol.md, "Services").

use super::peer_blocks::PeerBlock;
use super::sent_state::SentState;
use super::service_catalog::{Catalog, CatalogEntry};
use super::shared_list::SharedList;
use super::{RenderContext, Renderer};
use crate::lock;
use ipnet::IpNet;
use quorumscale_state::{MAX_SERVICE_HOSTS, NodeId, ServiceClient};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A position in [`CatalogEntry::targets`]. A replica stores one for each pair of stream and service, so it is a byte.
#[derive(Clone, Copy, Debug)]
struct Choice(u8);

const _: () = assert!(MAX_SERVICE_HOSTS <= Choice::NONE.0 as usize);

impl Choice {
    const NONE: Self = Self(u8::MAX);

    fn host(self, entry: &CatalogEntry) -> Option<NodeId> {
        entry.targets.get(usize::from(self.0)).copied()
    }
}

/// The inputs to the choice of a host.
#[derive(Clone, Copy, Debug)]
struct Chooser {
    viewer: NodeId,
    /// Fixed for the stream's lifetime, so that reopening its session doesn't move the client.
    client: ServiceClient,
}

impl Chooser {
    /// Chooses the peer that receives a service's traffic. A host that serves itself needs none.
    fn choose(self, entry: &CatalogEntry) -> Choice {
        let host = entry.routing.as_ref().and_then(|routing| routing.host_for(self.client));
        let at = host.filter(|host| *host != self.viewer).and_then(|host| entry.targets.binary_search(&host).ok());
        at.and_then(|at| u8::try_from(at).ok()).map_or(Choice::NONE, Choice)
    }
}

/// The services in the map of a client that may use at least one.
///
/// Hosts are rendered from this record rather than from the state, which may be newer. A service's addresses therefore
/// belong to at most one peer after every message.
#[derive(Debug)]
pub struct ServiceRoutes {
    chooser: Chooser,
    catalog: Arc<Catalog>,
    /// The chosen host of each entry in the catalog.
    choices: Box<[Choice]>,
}

/// The differences between two [`ServiceRoutes`].
#[derive(Debug, Default)]
pub struct RouteChanges {
    /// The peers that gained or lost addresses.
    pub hosts: BTreeSet<NodeId>,
    /// Whether the list of services or the details of a service changed.
    pub attributes: bool,
}

impl ServiceRoutes {
    fn new(context: &RenderContext, catalog: Arc<Catalog>) -> Self {
        let chooser = Chooser { viewer: context.viewer.id, client: context.state.service_client(context.viewer.id) };
        Self { chooser, choices: catalog.entries.iter().map(|entry| chooser.choose(entry)).collect(), catalog }
    }

    /// Returns the `services/` attributes of the client's own node.
    pub fn attributes(&self) -> Option<&Arc<SharedList>> {
        self.catalog.attributes.as_ref()
    }

    /// Returns the services' `ExtraRecords`.
    pub fn records(&self) -> Option<&Arc<SharedList>> {
        self.catalog.records.as_ref()
    }

    /// Returns the addresses of the services that the client reaches through a peer.
    pub fn addresses_via(&self, peer: NodeId) -> Vec<IpNet> {
        let Self { catalog, choices, .. } = self;
        let chosen = catalog.positions_of(peer).filter(|at| choices[*at].host(&catalog.entries[*at]) == Some(peer));
        chosen.flat_map(|at| catalog.addresses(&catalog.entries[at].service)).map(IpNet::from).collect()
    }

    fn entries(&self) -> impl Iterator<Item = (&Arc<CatalogEntry>, Choice)> {
        self.catalog.entries.iter().zip(self.choices.iter().copied())
    }

    /// Switches to another catalog, choosing a host only for the services that changed.
    fn update(&mut self, catalog: Arc<Catalog>) -> RouteChanges {
        if Arc::ptr_eq(&self.catalog, &catalog) {
            return RouteChanges::default();
        }
        let fingerprint = |catalog: &Catalog| catalog.attributes.as_ref().map(|list| list.fingerprint);
        let attributes = fingerprint(&self.catalog) != fingerprint(&catalog);
        let (choices, hosts) = self.carry_over(&catalog);
        (self.catalog, self.choices) = (catalog, choices);
        RouteChanges { hosts, attributes }
    }

    /// Returns the choices for a new catalog, and the peers whose addresses change.
    fn carry_over(&self, new: &Catalog) -> (Box<[Choice]>, BTreeSet<NodeId>) {
        let (old, mut hosts) = (&self.catalog, BTreeSet::new());
        let mut choices = Vec::with_capacity(new.entries.len());
        // Both catalogs are sorted by name.
        let mut known = self.entries().peekable();
        for entry in &new.entries {
            let is_same = |other| Arc::ptr_eq(other, entry) && old.has_ipv4 == new.has_ipv4;
            if let Some((_, choice)) = known.next_if(|(other, _)| is_same(*other)) {
                choices.push(choice);
                continue;
            }
            let name = &entry.service.name;
            while let Some((gone, choice)) = known.next_if(|(other, _)| other.service.name < *name) {
                hosts.extend(choice.host(gone));
            }
            let before = known.next_if(|(other, _)| other.service.name == *name);
            let choice = self.chooser.choose(entry);
            let (from, to) = (before.and_then(|(other, choice)| choice.host(other)), choice.host(entry));
            let has_other_addresses =
                |other: &CatalogEntry| old.addresses(&other.service).ne(new.addresses(&entry.service));
            if from != to || before.is_some_and(|(other, _)| has_other_addresses(other)) {
                hosts.extend(from.into_iter().chain(to));
            }
            choices.push(choice);
        }
        hosts.extend(known.filter_map(|(gone, choice)| choice.host(gone)));
        (choices.into(), hosts)
    }
}

impl Renderer {
    /// Returns the routes for a full map, or `None` if the viewer may not use any service.
    pub(super) fn service_routes(&self, context: &RenderContext) -> Option<Box<ServiceRoutes>> {
        Some(Box::new(ServiceRoutes::new(context, self.catalog(context)?)))
    }

    /// Updates a stream's routes to the context's state, and returns the changes to send.
    pub(super) fn update_service_routes(&self, context: &RenderContext, sent: &mut SentState) -> RouteChanges {
        let all = |routes: &ServiceRoutes| RouteChanges {
            hosts: routes.entries().filter_map(|(entry, choice)| choice.host(entry)).collect(),
            attributes: true,
        };
        match (&mut sent.services, self.catalog(context)) {
            (Some(routes), Some(catalog)) => routes.update(catalog),
            (routes, Some(catalog)) => all(routes.insert(Box::new(ServiceRoutes::new(context, catalog)))),
            (routes, None) => routes.take().as_deref().map(all).unwrap_or_default(),
        }
    }

    fn catalog(&self, context: &RenderContext) -> Option<Arc<Catalog>> {
        if !context.has_access || !context.state.has_services() {
            return None;
        }
        let names = Some(context.policy.usable_services(context.viewer.id)).filter(|names| !names.is_empty())?;
        let has_ipv4 = context.viewer.ipv4.is_some() && !context.own_visibility().no_ipv4;
        Some(lock(&self.catalogs).get(context.state, names, has_ipv4))
    }

    /// Adds the services' addresses to the chosen hosts in `blocks`, which contain exactly the peers in `sent`.
    ///
    /// Blocks are split at every possible host, not only at the chosen ones, so that viewers with different choices
    /// share the compressed runs of other peers.
    pub(super) fn with_service_routes(
        &self,
        context: &RenderContext,
        sent: &SentState,
        blocks: Vec<Arc<PeerBlock>>,
    ) -> Vec<Arc<PeerBlock>> {
        let Some(routes) = &sent.services else { return blocks };
        let (mut targets, mut peers) = (routes.catalog.targets().peekable(), sent.peers.iter().map(NodeId));
        let mut parts = Vec::with_capacity(blocks.len());
        for block in blocks {
            if targets.peek().is_none() {
                parts.push(block);
                continue;
            }
            let mut start = 0;
            for (at, peer) in peers.by_ref().take(block.len()).enumerate() {
                while targets.next_if(|target| *target < peer).is_some() {}
                if targets.peek() == Some(&peer) {
                    parts.extend(block.slice(start..at));
                    parts.extend(self.chosen_host(context, routes, peer).or_else(|| block.slice(at..at + 1)));
                    start = at + 1;
                }
            }
            parts.extend(block.slice(start..block.len()));
        }
        parts
    }

    /// Renders a peer with its services' addresses. Returns `None` if the client reaches no service through it.
    fn chosen_host(&self, context: &RenderContext, routes: &ServiceRoutes, peer: NodeId) -> Option<Arc<PeerBlock>> {
        let addresses = Some(routes.addresses_via(peer)).filter(|addresses| !addresses.is_empty())?;
        let peer = context.state.node(peer)?;
        let visibility = context.visibility(peer);
        let json = self.nodes().peer_with_services(context.state, peer, visibility, addresses)?;
        Some(Arc::new(PeerBlock::new(vec![json])))
    }
}
