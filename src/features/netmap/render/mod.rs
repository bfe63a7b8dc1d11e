//! Renders full maps and incremental updates from the state.

mod address_lists;
mod delta;
mod display_messages;
mod dns;
mod frame_cache;
mod full_map;
mod funnel;
mod groups;
mod guests;
mod host_choices;
mod message;
mod node;
mod node_cache;
mod patch;
mod peer_blocks;
mod peer_list;
mod profile;
mod recorders;
mod sent_state;
mod service_catalog;
mod service_routes;
mod shared_list;
mod sparse_blocks;

pub use profile::{own_profile, profile};

pub(super) use delta::Delta;
pub(super) use frame_cache::MessageDraft;
pub(super) use recorders::{RecorderLists, Recorders};
pub(super) use sent_state::SentState;

use super::derpmap::DerpMapCache;
use super::dialplan::DialPlans;
use super::{ClientSettings, Environment, StreamOptions, lock};
use arc_swap::ArcSwap;
use bytes::Bytes;
use dns::DnsConfigCache;
use frame_cache::FrameCache;
use message::Constants;
use node::{Features, OwnServices};
use node_cache::NodeCache;
use peer_blocks::PeerBlockCache;
use peer_list::PeerListCache;
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_policy::client_messages::MessageSettings;
use quorumscale_policy::regional::RegionalRouters;
use quorumscale_policy::sharing::Guest;
use quorumscale_policy::{
    Attributes, CompiledPolicies, DISABLE_HYBRID, NetworkOptions, PacketFilter, PeerVisibility, PolicyView,
};
use quorumscale_state::{Node, NodeId, ReplicaId, Service, State, Time};
use quorumscale_tailcfg::DerpMap;
use serde::Serialize;
use serde_json::value::RawValue;
use service_catalog::CatalogCache;
use service_routes::{HostCache, ServiceRoutes};
use sparse_blocks::SparseBlockCache;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, OnceLock};
use tokio::sync::watch;

const NO_SSH_RULES: &str = r#"{"rules":[]}"#;

/// A part of a message, rendered once and shared.
pub(super) type Json = Arc<RawValue>;

/// Renders messages for all streams of a replica.
pub(super) struct Renderer {
    policies: Arc<CompiledPolicies>,
    derp_maps: DerpMapCache,
    /// For the clients that avoid this replica's relay.
    detour_maps: DerpMapCache,
    pub dial_plans: DialPlans,
    dns: DnsConfigCache,
    settings: ArcSwap<ClientSettings>,
    /// To hold more than one of these locks, acquire them in this order.
    sparse_blocks: Mutex<SparseBlockCache>,
    peer_lists: Mutex<PeerListCache>,
    nodes: Mutex<NodeCache>,
    blocks: Mutex<PeerBlockCache>,
    catalogs: Mutex<CatalogCache>,
    hosts: Mutex<HostCache>,
    frames: FrameCache,
}

/// The viewer and the inputs for rendering a message.
struct RenderContext<'a> {
    state: &'a State,
    viewer: &'a Arc<Node>,
    policy: Arc<PolicyView>,
    options: StreamOptions,
    /// Most messages don't depend on the time, and reading it compares all replicas' clocks.
    now: LazyLock<Time>,
    /// A viewer without access gets no peers, rules or DNS settings. Expired nodes remain in the policy, because their
    /// peers still list them.
    has_access: bool,
    /// Whether the viewer runs a Funnel and is allowed to, which implies `has_access`.
    publishes: bool,
    /// The targets of applications at the viewer, which also imply `has_access`.
    open_ports: std::collections::BTreeSet<std::net::SocketAddr>,
    /// The viewer's peers in other tailnets.
    guests: Option<Arc<[Guest]>>,
    regional_routers: Arc<RegionalRouters>,
    /// The cached result of [`Self::is_ipv6_only`].
    ipv6_only: OnceLock<bool>,
    avoids_hybrid: OnceLock<bool>,
}

impl Renderer {
    pub fn set_guest_relays(&self, relays: &Arc<quorumscale_policy::sharing::GuestRelays>) {
        [&self.derp_maps, &self.detour_maps].iter().for_each(|maps| maps.set_guest_relays(relays.clone()));
    }

    /// Creates a renderer with the environment's settings.
    pub fn new(environment: &Environment) -> Self {
        let Environment {
            ref policies,
            ref derp_map,
            ref dns,
            ref domain,
            taildrop,
            logtail,
            auto_update,
            messages,
            ..
        } = *environment;
        let renderer = Self {
            detour_maps: DerpMapCache::new(derp_map.clone(), Some(environment.cluster.id())),
            dial_plans: DialPlans::new(environment.cluster.id()),
            ..Self::of(policies.clone(), derp_map.clone(), dns.clone(), domain.clone())
        };
        renderer.configure(ClientSettings { domain: domain.clone(), taildrop, logtail, auto_update, messages });
        renderer
    }

    /// Replaces the settings, and returns the previous ones.
    pub fn configure(&self, settings: ClientSettings) -> Arc<ClientSettings> {
        self.settings.swap(Arc::new(settings))
    }

    fn constants(&self) -> Constants {
        let settings = self.settings.load();
        Constants { domain: settings.domain.clone(), logtail: settings.logtail }
    }

    /// Creates a renderer with default settings.
    pub fn of(
        policies: Arc<CompiledPolicies>,
        derp_map: watch::Receiver<Arc<DerpMap>>,
        dns: watch::Receiver<Arc<DnsSettings>>,
        domain: String,
    ) -> Self {
        Self {
            policies,
            derp_maps: DerpMapCache::new(derp_map.clone(), None),
            detour_maps: DerpMapCache::new(derp_map, None),
            dial_plans: DialPlans::default(),
            dns: DnsConfigCache::new(dns),
            settings: ArcSwap::from_pointee(ClientSettings {
                domain,
                taildrop: true,
                logtail: false,
                auto_update: false,
                messages: MessageSettings::default(),
            }),
            peer_lists: Mutex::default(),
            nodes: Mutex::default(),
            blocks: Mutex::default(),
            sparse_blocks: Mutex::default(),
            catalogs: Mutex::default(),
            hosts: Mutex::default(),
            frames: FrameCache::default(),
        }
    }

    /// Renders a dial plan that sends a client to another replica.
    pub fn redirection(
        &self,
        state: &State,
        node: NodeId,
        options: StreamOptions,
        to: ReplicaId,
    ) -> Option<MessageDraft> {
        let dial_plan = Some(self.dial_plans.starting_with(state, node, options, Some(to))?);
        Some(MessageDraft::of_change(&message::Message { dial_plan, ..Default::default() }))
    }

    /// Renders the final message for a stream whose node was deleted or has moved to another machine.
    pub fn deleted_node(&self, state: &State, sent: &SentState) -> Option<MessageDraft> {
        if !sent.has_lost_node(state) {
            return None;
        }
        let node = node::deleted(&sent.own, self.features(state, &sent.options))?;
        Some(MessageDraft::of_change(&message::Message { node: Some(node), ..Default::default() }))
    }

    /// Frees the caches that only serve a burst of messages, and the others too if the tailnet has shrunk a lot. Caches
    /// otherwise evict entries only when they are used.
    pub fn trim(&self, state: &State) {
        self.frames.clear();
        *lock(&self.hosts) = HostCache::default();
        if self.nodes().is_oversized(state) {
            *lock(&self.sparse_blocks) = SparseBlockCache::default();
            *lock(&self.peer_lists) = PeerListCache::default();
            *lock(&self.nodes) = NodeCache::default();
            *lock(&self.blocks) = PeerBlockCache::default();
            *lock(&self.catalogs) = CatalogCache::default();
        }
    }

    /// Frames a message as a sequence of chunks.
    pub fn frame(&self, draft: MessageDraft, zstd: bool) -> Vec<Bytes> {
        self.frames.frame(draft, zstd)
    }

    fn context<'a>(&self, state: &'a State, viewer: NodeId, options: StreamOptions) -> Option<RenderContext<'a>> {
        let viewer = state.node(viewer)?;
        let has_access = state.applied_node_access(viewer).is_granted();
        let policy = self.policies.in_force(state);
        let publishes = policy.publishes(state, viewer);
        let guests = self.policies.guests_of(viewer.id).filter(|_| has_access && !options.omit_peers);
        Some(RenderContext {
            state,
            viewer,
            policy,
            options,
            now: LazyLock::new(Time::cluster_now),
            has_access,
            publishes,
            open_ports: quorumscale_state::apps::open_ports(state, viewer),
            guests,
            regional_routers: self.policies.regional_routers(),
            ipv6_only: OnceLock::new(),
            avoids_hybrid: OnceLock::new(),
        })
    }

    pub fn relay_map(&self, state: &Arc<State>) -> Json {
        self.derp_maps.get(state, self.policies.in_force(state).options())
    }

    fn features(&self, state: &State, options: &Arc<NetworkOptions>) -> Features {
        let ClientSettings { taildrop, auto_update, .. } = **self.settings.load();
        let certificates = self.certificates() != Certificates::Nowhere;
        Features {
            taildrop,
            auto_update,
            certificates,
            portal_detection: self.derp_maps.detects_portals(state, options),
        }
    }

    /// Returns how nodes get certificates for their names.
    pub fn certificates(&self) -> Certificates {
        self.dns.certificates()
    }

    fn nodes(&self) -> MutexGuard<'_, NodeCache> {
        lock(&self.nodes)
    }
}

impl RenderContext<'_> {
    fn has_peers(&self) -> bool {
        self.has_access && !self.options.omit_peers
    }

    /// Returns true if this node is in the viewer's map.
    fn sees(&self, peer: &Node) -> bool {
        self.has_peers()
            && peer.id != self.viewer.id
            && match self.viewer.ingress || peer.ingress {
                true => self.sees_through_funnel(peer),
                false => self.policy.is_full_mesh(self.state) || self.policy.sees(self.viewer, peer),
            }
    }

    fn filter(&self) -> PacketFilter {
        if self.sees_ingresses() || self.guests.is_some() {
            return self.policy.filter_with_guests(self.viewer.id, &self.ingress_access(), self.guests());
        }
        if self.has_access { self.policy.filter_parts(self.viewer.id) } else { PacketFilter::default() }
    }

    fn filter_fingerprint(&self) -> u64 {
        if self.sees_ingresses() || self.guests.is_some() {
            let (viewer, guests) = (self.viewer, self.guests().iter().map(|guest| (guest.addresses, &guest.inbound)));
            let own = (viewer.ipv4, viewer.ipv6, self.state.effective_routes(viewer));
            let outsiders = (self.ingress_access(), guests.collect::<Vec<_>>());
            return sent_state::fingerprint((self.policy.filter_fingerprint(viewer), own, outsiders));
        }
        if self.has_access { self.policy.filter_fingerprint(self.viewer) } else { 0 }
    }

    fn attributes(&self) -> Attributes {
        let mut attributes =
            if self.has_access { self.policy.client_attributes(self.state, self.viewer) } else { Attributes::new() };
        // `tailscale switch --list` shows this name.
        let name = self.state.tailnet().map(|tailnet| vec![tailnet.display_name.as_str().into()]);
        attributes.extend(name.map(|name| ("tailnet-display-name".into(), name)));
        attributes
    }

    /// Returns the viewer-specific details of a peer.
    fn visibility(&self, peer: &Node) -> PeerVisibility {
        let mut visibility = self.policy.regional_visibility(self.state, &self.regional_routers, self.viewer.id, peer);
        visibility.may_connect = peer.ingress && !self.open_ports.is_empty();
        visibility.no_ipv4 |= peer.ipv6.is_some() && self.is_ipv6_only();
        if self.avoids_hybrid_handshakes() && !visibility.attributes.contains(&DISABLE_HYBRID) {
            visibility.attributes.push(DISABLE_HYBRID);
        }
        visibility
    }

    /// Returns true if the viewer's own attributes change every peer's entry, so that it cannot use shared ones.
    fn changes_all_peers(&self) -> bool {
        self.is_ipv6_only() || self.avoids_hybrid_handshakes()
    }

    /// Both ends must choose the same handshake, and each looks only at the other's entry.
    fn avoids_hybrid_handshakes(&self) -> bool {
        *self.avoids_hybrid.get_or_init(|| self.own_visibility().attributes.contains(&DISABLE_HYBRID))
    }

    /// Returns true if the policy disables the viewer's IPv4 address, and the viewer has no use for those of its peers.
    /// Its client would add routes for them, which conflict with other users of the CGNAT range. Routers and service
    /// hosts still receive packets from these addresses.
    fn is_ipv6_only(&self) -> bool {
        *self.ipv6_only.get_or_init(|| {
            self.viewer.ipv6.is_some()
                && self.own_visibility().no_ipv4
                && self.state.effective_routes(self.viewer).is_empty()
                && self.hosted_services().next().is_none()
        })
    }

    /// Returns the viewer-specific details of the viewer's own node.
    fn own_visibility(&self) -> PeerVisibility {
        self.policy.own_visibility(self.state, self.viewer)
    }

    /// Returns the services that the viewer is approved to host, even if it is draining or on standby.
    fn hosted_services(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.state.services_hosted_by(self.viewer.id).filter(|_| self.has_access)
    }

    /// Returns the services that appear in the viewer's own node.
    fn own_services(&self, routes: Option<&ServiceRoutes>) -> OwnServices {
        OwnServices {
            hosted: self.hosted_services().cloned().collect(),
            usable: routes.and_then(ServiceRoutes::attributes).cloned(),
        }
    }

    fn ssh(&self) -> Arc<str> {
        if self.has_access { self.policy.ssh_policy(self.state, self.viewer, *self.now) } else { NO_SSH_RULES.into() }
    }
}

/// Serializes a protocol type.
pub(super) fn to_json(value: &impl Serialize) -> Json {
    serde_json::value::to_raw_value(value).expect("all keys are strings").into()
}

/// Validates JSON that is stored as text, and returns `fallback` if it is invalid.
fn validated<'a>(text: &'a str, fallback: &'static str) -> &'a RawValue {
    serde_json::from_str(text).unwrap_or_else(|error| {
        tracing::error!(%error, fallback, "invalid JSON in a network map; sending a fallback instead");
        serde_json::from_str(fallback).expect("the fallback is JSON")
    })
}

/// Like [`validated`], but returns a copy that can be shared.
fn checked_json(text: &str, fallback: &'static str) -> Json {
    validated(text, fallback).to_owned().into()
}

/// Validates a packet filter. An invalid one is replaced by a filter that denies everything.
fn filter_json(filter: &str) -> &RawValue {
    validated(filter, "[]")
}

/// Validates an SSH policy. An invalid one is replaced by a policy that denies everything.
fn ssh_json(ssh: &str) -> Json {
    checked_json(ssh, NO_SSH_RULES)
}
