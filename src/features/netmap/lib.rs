//! Network maps: sends changes to the open map streams of this replica.
//!
//! Other crates use [`Hub`]. `distribute` follows the cluster and adds each change to the `mailbox` of every affected
//! stream, and the `update_scheduler` wakes those streams together. When its client is ready to read, each `stream`
//! takes its changes, renders the latest state (`render`), and frames the message (`frame`).
//!
//! | Module | Responsibility |
//! |---|---|
//! | `registry`, `session` | Tracks this replica's streams. A node is online while it has a session |
//! | `service_audience`, `funnel_audience` | Finds the streams that a change to a service or to Funnel affects |
//! | `ping`, `c2n` | Sends pings and requests to clients, and waits for their responses |
//! | `redial` | Tests whether the client of a plain HTTP URL can open another connection |
//! | `held_recorders` | Delays a change of recorders until a client's SSH sessions are over |
//! | `stream_calls` | Passes a client's requests on to the replica that has its stream |
//! | `placement` | Moves a client's stream or its relayed traffic to another replica |
//! | `handover` | Paces a stopping replica's clients, and determines why a client connects |
//! | `policy_delivery` | Tracks whether each client has received the current policy |
//! | `tailnet_lock` | Announces the state of tailnet lock until each client has synced |
//! | `report_batcher` | Batches client reports into commands |
//! | `reconnect_storm`, `priority` | Detects when many clients connect at once, and which changes may then wait |
//! | `arrivals` | Announces nodes to their peers in bulk while a large fleet comes online |
//! | `full_map_limiter`, `round_gate` | Limits the full maps in flight, and lets updates go first |
//! | `propagation_timer`, `meters` | Records metrics |
//! | `derpmap`, `dialplan` | Builds the relay map and the list of addresses that clients dial |
//!
//! # Design
//!
//! A client holds one map stream to one replica. For each applied batch, `netmap` adds the changed nodes to the mailbox
//! of every stream that can see those nodes. A mailbox is a set rather than a queue, so a slow client gets only the
//! latest state when it reads again. A stream renders its message from the current state, which is never older than the
//! changes in its mailbox.
//!
//! Updates are sent in rounds (`src/features/netmap/update_scheduler.rs`), so that all affected streams share the
//! rendering work. Streams are woken 64 at a time, and other tasks run between Noise handshakes
//! (`src/edge/control/admission.rs`), so requests don't wait for a round or a burst of connections to finish.
//!
//! Different nodes' full maps have most of their content in common. The peers that a class of nodes can see are cached
//! as a list of blocks (`src/features/netmap/render/peer_list.rs`), and only changed blocks are rendered again. Each
//! block is compressed once and copied into every map (`src/features/netmap/splice.rs`), as are the long address lists
//! in packet filters. Each stream then only has to encrypt its map. A node that sees a small part of the tailnet gets a
//! *sparse* map, built directly from the classes that it sees. The cost of a sparse map doesn't depend on the rest of
//! the tailnet, and sparse maps are never queued.
//!
//! Nodes that may use the same services share one catalog, which holds the services' attributes and DNS records
//! (`src/features/netmap/render/service_catalog.rs`). Clients that use the same hosts share their choices too. A
//! full map splits the shared blocks at each host, so only the chosen hosts are rendered for the individual client. A
//! change to a service wakes only its users and hosts (`src/features/netmap/service_audience.rs`).
//!
//! In a *reconnect storm*, thousands of clients connect at once, and each connection is a change that all the others
//! must receive (`src/features/netmap/reconnect_storm.rs`). A full map rendered at that time would be outdated
//! immediately. A client therefore gets its session immediately, but receives its full map only after the other clients
//! have connected, or after one millisecond per node in the tailnet. Until then, the client receives keep-alives and
//! uses its previous map. Only a few full maps are in flight at a time (`src/features/netmap/full_map_limiter.rs`): the
//! next map is sent when a client acknowledges the HTTP/2 ping that follows its map, or after a timeout. During a
//! storm, rounds are further apart, and the changes that clients report are added to the mailboxes once per round. A
//! change that may revoke access skips that pause (`src/features/netmap/priority.rs`), or waits up to 500 ms if it
//! follows another such change. Handshakes and queued full maps wait until a round is over. A reconnecting client still
//! learns of the revocation only from its full map, because the protocol cannot resume a stream.
//! Clients that log in or wake up during a failover skip the queue.
//!
//! Each stream is a *session* in the replicated state, so all replicas agree on which nodes are online. A replica
//! batches a few milliseconds of session changes into one command. A node is online while it has a session on any
//! replica. A session closes only after the offline grace period, whether the stream was disconnected or the whole
//! replica was lost, so a client that reconnects in time never appears offline.

#![forbid(unsafe_code)]

mod arrivals;
mod bench;
mod c2n;
mod client_activity;
mod derpmap;
mod dialplan;
mod distribute;
mod duplicates;
mod frame;
mod full_map_limiter;
mod funnel_audience;
mod handover;
mod held_recorders;
mod idset;
mod mailbox;
mod meters;
mod ping;
mod placement;
mod policy_delivery;
mod priority;
mod propagation_timer;
mod reconnect_storm;
mod redial;
mod registry;
mod render;
mod report_batcher;
mod round_gate;
mod router_health;
mod service_audience;
mod session;
mod splice;
mod stream;
mod stream_calls;
mod tailnet_lock;
mod update_scheduler;

// For benchmarks; not a stable interface.
pub use bench::{FanOutBench, FanOutCost, RenderBench, compressed_len};
pub use c2n::{VipService, VipServices};
pub use client_activity::{ClientActivity, Redial};
pub use dialplan::ClientPath;
pub use frame::frame as frame_message;
pub use handover::hand_over;
pub use ping::PingOutcome;
pub use policy_delivery::ListOutdated;
pub use quorumscale_cluster::C2nError;
use quorumscale_util::opaque::Opaque;
use quorumscale_util::work::inherit;
pub use render::{own_profile, profile};
pub use round_gate::RoundGate;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use c2n::PendingRequests;
use full_map_limiter::FullMapLimiter;
use handover::Arrival;
use mailbox::{PendingChanges, StreamEnd};
use meters::METERS;
use ping::PendingPings;
use priority::Priority;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_policy::CompiledPolicies;
use quorumscale_policy::client_messages::MessageSettings;
use quorumscale_state::{ClientReport, NodeId, NodeUpdate};
use quorumscale_tailcfg::{CapVer, DerpMap};
use quorumscale_util::keep_alive::{self, Beat};
use quorumscale_util::supervisor::in_lane;
use reconnect_storm::StormDetector;
use registry::StreamRegistry;
use render::Renderer;
use report_batcher::ReportBatcher;
use session::StreamSession;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use update_scheduler::UpdateScheduler;

/// The first `tailcfg.CapabilityVersion` at which clients can cache their map on disk. The cache lets them reach their
/// peers after a restart even if no replica is available.
pub const MAP_CACHING: CapVer = CapVer(135);

/// How long [`Hub::drain`] waits for the last streams to be dropped.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves the map streams of this replica. Cloning is cheap.
#[derive(Clone)]
pub struct Hub {
    inner: Opaque<Arc<Inner>>,
    /// The tasks that follow the cluster and the environment. They are aborted when the last handle is dropped.
    _tasks: Arc<JoinSet<()>>,
}

struct Inner {
    cluster: Cluster,
    quorum: watch::Receiver<bool>,
    policies: Arc<CompiledPolicies>,
    offline_grace: Duration,
    keep_alive: Duration,
    registry: StreamRegistry,
    renderer: Renderer,
    reports: ReportBatcher,
    full_maps: FullMapLimiter,
    updates: Arc<UpdateScheduler>,
    pings: PendingPings,
    c2n: PendingRequests,
    recorder_holds: held_recorders::RecorderHolds,
    /// The number of live [`MapStream`]s, including those that have ended but have not been dropped.
    bodies: watch::Sender<usize>,
    /// Needed because a stream may be dropped outside the runtime.
    runtime: tokio::runtime::Handle,
}

/// The inputs to network maps other than the cluster's state.
pub struct Environment {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// Loaded from `derp.urls` and `derp.paths`. The replicas' built-in relays are added from the state.
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    pub dns: watch::Receiver<Arc<DnsSettings>>,
    /// The host name of `server_url`, sent as `Domain`.
    pub domain: String,
    pub taildrop: bool,
    pub logtail: bool,
    pub auto_update: bool,
    pub messages: MessageSettings,
    /// How long a node stays online after its stream ends, which gives it time to reconnect.
    pub offline_grace: Duration,
}

/// The settings that every client receives with its map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSettings {
    /// The host name of `server_url`.
    pub domain: String,
    pub taildrop: bool,
    pub logtail: bool,
    pub auto_update: bool,
    pub messages: MessageSettings,
}

/// The options from a client's map request.
#[derive(Clone, Copy, Debug)]
pub struct StreamOptions {
    pub cap_ver: CapVer,
    /// `Compress: "zstd"`.
    pub zstd: bool,
    /// `KeepAlive: true`.
    pub keep_alive: bool,
    pub omit_peers: bool,
    /// How the request arrived, if that is known.
    pub path: Option<ClientPath>,
}

impl StreamOptions {
    /// Returns the options that Tailscale's clients use for their streams.
    pub fn new(cap_ver: CapVer) -> Self {
        Self { cap_ver, zstd: true, keep_alive: true, omit_peers: false, path: None }
    }
}

/// The framed messages of one stream, in order and split into arbitrary chunks. The first message other than a
/// keep-alive is a full map.
pub type MapStream = std::pin::Pin<Box<dyn futures::Stream<Item = Bytes> + Send>>;

impl Hub {
    /// Starts following the cluster's changes. Must be called from within a runtime.
    pub fn start(environment: Environment) -> Self {
        Self::start_with(environment, keep_alive::PERIOD)
    }

    /// Returns the relay map that every client receives.
    pub fn relay_map(&self) -> Arc<serde_json::value::RawValue> {
        self.inner.renderer.relay_map(&self.inner.cluster.view())
    }

    /// Returns how nodes get certificates for their names.
    pub fn certificates(&self) -> Certificates {
        self.inner.renderer.certificates()
    }

    /// Replaces the settings from the [`Environment`], and sends the difference to all clients.
    pub fn configure(&self, settings: ClientSettings) {
        let before = self.inner.renderer.configure(settings.clone());
        if *before == settings {
            return;
        }
        // The domain and the logging flag are sent only in full maps.
        let needs_full_map = (&before.domain, before.logtail) != (&settings.domain, settings.logtail);
        add_to_all(
            &self.inner,
            if needs_full_map { |changes| changes.everything = true } else { |changes| changes.rules = true },
        );
    }

    /// Replaces the nodes of other tailnets that this tailnet's nodes see, and updates the affected clients.
    pub fn set_guests(&self, guests: Arc<quorumscale_policy::sharing::Guests>) {
        let before = self.inner.policies.replace_guests(guests.clone());
        if before.relays() != guests.relays() {
            self.inner.renderer.set_guest_relays(guests.relays());
            add_to_all(&self.inner, |changes| changes.derp_map = true);
        }
        let nodes = self.inner.cluster.view().node_count();
        for (_, mailbox) in self.inner.registry.streams_of(guests.changed_viewers(&before)) {
            mailbox.add(nodes, |changes| changes.guests = true);
        }
        self.inner.updates.request_round(Priority::Urgent);
    }

    /// Replaces the routers that serve their own regions, and moves the affected routes.
    pub fn set_regional_routers(&self, routers: quorumscale_policy::regional::RegionalRouters) {
        if self.inner.policies.set_regional_routers(routers) {
            add_to_all(&self.inner, |changes| changes.routers = true);
            self.inner.updates.request_round(Priority::Urgent);
        }
    }

    /// Returns true while a stream is open, or its session has yet to be closed.
    pub fn is_in_use(&self) -> bool {
        let (replica, incarnation) = (self.inner.cluster.id(), self.inner.cluster.incarnation());
        *self.inner.bodies.borrow() > 0
            || self.inner.cluster.view().runs_with_sessions().any(|run| run == (replica, incarnation))
    }

    fn start_with(environment: Environment, keep_alive: Duration) -> Self {
        let cluster = environment.cluster.clone();
        let storm = Arc::<StormDetector>::default();
        let updates = Arc::new(UpdateScheduler::new(storm.clone()));
        let inner = Arc::new(Inner {
            quorum: cluster.quorum(),
            keep_alive,
            policies: environment.policies.clone(),
            offline_grace: environment.offline_grace,
            registry: StreamRegistry::new(cluster.clone(), updates.clone()),
            renderer: Renderer::new(&environment),
            reports: ReportBatcher::new(cluster.clone()),
            full_maps: FullMapLimiter::new(storm, updates.gate.clone()),
            updates: updates.clone(),
            pings: PendingPings::default(),
            c2n: PendingRequests::default(),
            recorder_holds: Default::default(),
            bodies: watch::Sender::new(0),
            runtime: tokio::runtime::Handle::current(),
            cluster: cluster.clone(),
        });
        c2n::serve(&inner);
        stream_calls::serve(&inner);
        policy_delivery::serve(&inner);
        let mut tasks = JoinSet::new();
        tasks.spawn(in_lane(None, async move { updates.run().await }));
        let (hub, mut is_restart) = (inner.clone(), false);
        let distribute =
            move |it: Cluster| distribute::follow(hub.clone(), it.changes(), std::mem::replace(&mut is_restart, true));
        tasks.spawn(inherit(quorumscale_cluster::crashes::restarting(&cluster, "the delivery of maps", distribute)));
        tasks.spawn(in_lane(None, follow(inner.clone(), environment.derp_map, |changes| changes.derp_map = true)));
        tasks.spawn(in_lane(
            None,
            follow(inner.clone(), environment.dns, |changes| (changes.dns, changes.rules) = (true, true)),
        ));
        tasks.spawn(in_lane(None, end_without_quorum(inner.clone())));
        tasks.spawn(in_lane(None, router_health::follow(inner.clone())));
        tasks.spawn(in_lane(None, trim_caches(inner.clone())));
        Self { inner: Opaque::new(inner), _tasks: Arc::new(tasks) }
    }

    /// Opens a map stream for a node.
    ///
    /// Stores the data from the request, opens a session, and starts the stream with a full map that reflects both.
    /// During a reconnect storm the map may be delayed, preceded by keep-alives if the client requested them. Once the
    /// stream ends or is dropped, the session closes after the offline grace period.
    ///
    /// `activity` tracks data received from the client. `host` is the name that the client uses for this server;
    /// requests to that name arrive on the same connection, unless it is retired.
    pub async fn open(
        &self,
        update: NodeUpdate,
        options: StreamOptions,
        activity: ClientActivity,
        host: Option<&str>,
    ) -> Result<MapStream, WriteError> {
        let express = self.inner.full_maps.admit(Arrival::of(&self.inner.cluster, update.node)).await;
        let beat = Beat::of(&update.node_key.0);
        let session = StreamSession::open(Arc::clone(&self.inner), update, host, activity.clone()).await?;
        self.inner.policies.ready().await;
        Ok(stream::stream(Arc::clone(&self.inner), session, options, activity, beat, express)?)
    }

    /// Stores an update that a client sent outside its stream, and returns once it is applied. Dropping the future
    /// before the command is written cancels the update.
    pub async fn update(&self, update: NodeUpdate) -> Result<(), WriteError> {
        let done = self.inner.reports.report(ClientReport::Update(update)).await;
        let counter = if done.is_ok() { &METERS.updates_ok } else { &METERS.updates_error };
        counter.increment(1);
        done
    }

    /// Returns a framed full map without opening a stream, or `None` if the node doesn't exist.
    pub fn snapshot(&self, node: NodeId, options: StreamOptions) -> Option<Bytes> {
        let (map, _) = self.inner.renderer.full_map(&self.inner.cluster.view(), node, options)?;
        Some(self.inner.renderer.frame(map, options.zstd).concat().into())
    }

    /// Returns the gate that expensive work for connecting clients must pass.
    pub fn round_gate(&self) -> RoundGate {
        self.inner.updates.gate.clone()
    }

    /// Returns the number of open streams.
    pub fn streams(&self) -> usize {
        self.inner.registry.count()
    }

    /// Closes all streams gradually over the duration `over`, and rejects new ones.
    pub async fn drain(&self, over: Duration) {
        self.inner.registry.close();
        let streams = self.inner.registry.all();
        let interval = over / u32::try_from(streams.len().max(1)).unwrap_or(u32::MAX);
        // Use absolute deadlines, because consecutive sleeps would overshoot on a busy host.
        let mut next = tokio::time::Instant::now();
        for (stream, _) in streams {
            self.inner.end(stream, StreamEnd::Stopping);
            next += interval;
            tokio::time::sleep_until(next).await;
        }
        let mut bodies = self.inner.bodies.subscribe();
        let _ = tokio::time::timeout(DRAIN_TIMEOUT, bodies.wait_for(|bodies| *bodies == 0)).await;
    }
}

/// Adds a change to every mailbox whenever `environment` changes.
async fn follow<T>(inner: Arc<Inner>, mut environment: watch::Receiver<T>, add: fn(&mut PendingChanges)) {
    while environment.changed().await.is_ok() {
        add_to_all(&inner, add);
    }
}

fn add_to_all(inner: &Inner, add: fn(&mut PendingChanges)) {
    let nodes = inner.cluster.view().node_count();
    for (_, mailbox) in inner.registry.all() {
        mailbox.add(nodes, add);
    }
    inner.updates.request_round(Priority::Routine);
}

/// Frees cached renderings a while after each change.
async fn trim_caches(inner: Arc<Inner>) {
    const DELAY: Duration = Duration::from_secs(20);
    let mut applied = inner.cluster.applied();
    while applied.changed().await.is_ok() {
        let changed = inner.cluster.now();
        tokio::time::sleep(DELAY).await;
        inner.policies.forget_replaced(changed + DELAY / 2);
        inner.renderer.trim(&inner.cluster.view());
        inner.registry.shrink();
        inner.recorder_holds.trim();
    }
}

/// Closes all streams when quorum is lost. This replica's state may then be stale, so clients must reconnect to
/// another.
async fn end_without_quorum(inner: Arc<Inner>) {
    let mut quorum = inner.quorum.clone();
    while quorum.wait_for(|has_quorum| !has_quorum).await.is_ok() {
        let streams = inner.registry.count();
        if streams > 0 {
            tracing::warn!(streams, "no quorum; closing all map streams on this replica");
            inner.end_all(StreamEnd::Stopping);
        }
        if quorum.wait_for(|has_quorum| *has_quorum).await.is_err() {
            return;
        }
    }
}

/// Locks a mutex, ignoring poisoning. Only for data that stays consistent even if a holder panics.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
