//! Tracks the host through which a client reaches each service (docs/contributing/protocol.md, "Services").

use super::host_choices::{HostChoices, MovedHosts};
use super::peer_blocks::PeerBlock;
use super::sent_state::SentState;
use super::service_catalog::Catalog;
use super::shared_list::SharedList;
use super::{Json, RenderContext, Renderer};
use crate::lock;
use foldhash::HashMap;
use ipnet::IpNet;
use quorumscale_policy::PeerVisibility;
use quorumscale_state::{Node, NodeId, ServiceClient};
use std::sync::Arc;

/// A host with more than this many services is rendered and compressed once per class of clients.
const MANY_SERVICES: usize = 32;
/// The limit for those renderings. 500 services on three hosts need about 7 MiB.
const MAX_HOST_BYTES: usize = 16 << 20;

/// The services in the map of a client that may use at least one.
///
/// Hosts are rendered from this record rather than from the state, which may be newer. A service's addresses therefore
/// belong to at most one peer after every message.
#[derive(Debug)]
pub struct ServiceRoutes {
    /// Fixed for the stream's lifetime, so that reopening its session doesn't move the client.
    client: ServiceClient,
    choices: Arc<HostChoices>,
}

/// The differences between two [`ServiceRoutes`].
#[derive(Debug, Default)]
pub struct RouteChanges {
    /// The peers that gained or lost addresses.
    pub hosts: Option<MovedHosts>,
    /// Whether the list of services or the details of a service changed.
    pub attributes: bool,
}

/// A peer with the addresses of the services that a client reaches through it.
pub enum RenderedPeer {
    Small(Json),
    Shared(Arc<PeerBlock>),
}

/// Caches the hosts with many services, by the ID of the choices and the host. An entry is valid until the host's
/// rendering without services changes.
#[derive(Debug, Default)]
pub struct HostCache {
    blocks: HashMap<(u64, NodeId), (Json, Arc<PeerBlock>)>,
    bytes: usize,
}

impl ServiceRoutes {
    fn new(context: &RenderContext, catalog: Arc<Catalog>) -> Self {
        let client = context.state.service_client(context.viewer.id);
        Self { client, choices: HostChoices::of(catalog, context.viewer.id, client) }
    }

    /// Returns the `services/` attributes of the client's own node.
    pub fn attributes(&self) -> Option<&Arc<SharedList>> {
        self.choices.catalog.attributes.as_ref()
    }

    /// Returns the services' `ExtraRecords`.
    pub fn records(&self) -> Option<&Arc<SharedList>> {
        self.choices.catalog.records.as_ref()
    }

    /// Returns the addresses of the services that the client reaches through a peer.
    fn addresses_via(&self, peer: NodeId) -> Vec<IpNet> {
        let addresses = self.choices.through(peer).flat_map(|entry| self.choices.catalog.addresses(&entry.service));
        addresses.map(IpNet::from).collect()
    }

    /// Switches to another catalog.
    fn update(&mut self, viewer: NodeId, catalog: Arc<Catalog>) -> RouteChanges {
        if Arc::ptr_eq(&self.choices.catalog, &catalog) {
            return RouteChanges::default();
        }
        let fingerprint = |catalog: &Catalog| catalog.attributes.as_ref().map(|list| list.fingerprint);
        let attributes = fingerprint(&self.choices.catalog) != fingerprint(&catalog);
        let old = std::mem::replace(&mut self.choices, HostChoices::of(catalog, viewer, self.client));
        RouteChanges { hosts: Some(self.choices.moved_since(&old)), attributes }
    }
}

impl Renderer {
    /// Returns the routes for a full map, or `None` if the viewer may not use any service.
    pub(super) fn service_routes(&self, context: &RenderContext) -> Option<Box<ServiceRoutes>> {
        Some(Box::new(ServiceRoutes::new(context, self.catalog(context)?)))
    }

    /// Updates a stream's routes to the context's state, and returns the changes to send.
    pub(super) fn update_service_routes(&self, context: &RenderContext, sent: &mut SentState) -> RouteChanges {
        let all = |routes: &ServiceRoutes| RouteChanges { hosts: Some(routes.choices.hosts()), attributes: true };
        match (&mut sent.services, self.catalog(context)) {
            (Some(routes), Some(catalog)) => routes.update(context.viewer.id, catalog),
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
        let (mut targets, mut peers) = (routes.choices.catalog.targets().peekable(), sent.peers.iter().map(NodeId));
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
        routes.choices.through(peer).next()?;
        let peer = context.state.node(peer)?;
        Some(match self.peer_with_services(context, Some(routes), peer, context.visibility(peer))? {
            RenderedPeer::Small(json) => Arc::new(PeerBlock::new(vec![json])),
            RenderedPeer::Shared(block) => block,
        })
    }

    /// Renders a peer with its services' addresses. Returns `None` if clients would reject its name.
    pub(super) fn peer_with_services(
        &self,
        context: &RenderContext,
        routes: Option<&ServiceRoutes>,
        peer: &Arc<Node>,
        visibility: PeerVisibility,
    ) -> Option<RenderedPeer> {
        let render = |visibility| {
            let addresses = routes.map(|routes| routes.addresses_via(peer.id)).unwrap_or_default();
            self.nodes().peer_with_services(context.state, peer, visibility, addresses)
        };
        let Some(routes) = routes.filter(|routes| routes.choices.through(peer.id).nth(MANY_SERVICES).is_some()) else {
            return render(visibility).map(RenderedPeer::Small);
        };
        let (key, plain) = ((routes.choices.id, peer.id), self.nodes().peer(context.state, peer, visibility.clone())?);
        if let Some((_, block)) = lock(&self.hosts).blocks.get(&key).filter(|(known, _)| Arc::ptr_eq(known, &plain)) {
            return Some(RenderedPeer::Shared(block.clone()));
        }
        let json = render(visibility)?;
        let mut cache = lock(&self.hosts);
        if cache.bytes > MAX_HOST_BYTES {
            *cache = HostCache::default();
        }
        cache.bytes += json.get().len();
        let block = Arc::new(PeerBlock::new(vec![json]));
        cache.blocks.insert(key, (plain, block.clone()));
        Some(RenderedPeer::Shared(block))
    }
}
