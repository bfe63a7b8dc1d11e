//! Network maps: sends changes to the open map streams of this replica.
//!
//! Other crates use [`Hub`]. A change takes this path: `distribute` follows the cluster and adds the change to
//! the `mailbox` of each stream whose client sees it; the `update_scheduler` wakes these streams together; each
//! `stream` takes its changes when its client reads, has the newest state rendered (`render`), and frames it (`frame`).
//!
//! | Module | Contents |
//! |---|---|
//! | `registry`, `session` | the streams of this replica; a node is online while it has a session |
//! | `report_batcher` | batches client reports into commands |
//! | `reconnect_storm` | whether many clients connect at about the same time |
//! | `full_map_limiter` | how many full maps are sent at a time, and when |
//! | `propagation_timer`, `meters` | metrics |
//! | `derpmap`, `dialplan` | the relay map, and the addresses at which clients reach the replicas |

#![forbid(unsafe_code)]

mod bench;
mod client_activity;
mod derpmap;
mod dialplan;
mod distribute;
mod frame;
mod full_map_limiter;
mod idset;
mod mailbox;
mod meters;
mod ping;
mod propagation_timer;
mod reconnect_storm;
mod registry;
mod render;
mod report_batcher;
mod session;
mod splice;
mod stream;
mod update_scheduler;

// For benchmarks; not a stable interface.
#[doc(hidden)]
pub use bench::{RenderBench, compressed_len};
pub use client_activity::ClientActivity;
pub use ping::PingOutcome;
pub use quorumscale_util::timer_coalescing::coalesce;
pub use render::profile;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use full_map_limiter::FullMapLimiter;
use mailbox::{PendingChanges, StreamEnd};
use meters::METERS;
use ping::PendingPings;
use quorumscale_client_messages::MessageSettings;
use quorumscale_cluster::{Cluster, WriteError};
use quorumscale_dns::{Certificates, DnsSettings};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{ClientReport, NodeId, NodeUpdate};
use quorumscale_tailcfg::{CapVer, DerpMap};
use quorumscale_util::supervisor::supervised;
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

// Names from release 0.1.0.
#[doc(hidden)]
pub use self::{ClientActivity as Heard, PingOutcome as Pinged, coalesce as shared_moment};

/// How long [`Hub::drain`] waits until the last streams are dropped.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves the map streams of this replica. Cloning is cheap.
#[derive(Clone)]
pub struct Hub {
    inner: Arc<Inner>,
    /// What follows the cluster and the environment; ends with the last handle.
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
    storm: Arc<StormDetector>,
    full_maps: FullMapLimiter,
    updates: Arc<UpdateScheduler>,
    pings: PendingPings,
    /// How many [`MapStream`]s there are, also of streams that have ended.
    bodies: watch::Sender<usize>,
    /// A stream may be dropped by a thread that runs no tasks.
    runtime: tokio::runtime::Handle,
}

/// What maps are made of beside the cluster's state.
pub struct Environment {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// From `derp.urls` and `derp.paths`; the replicas' own relays are added from state.
    pub derp_map: watch::Receiver<Arc<DerpMap>>,
    pub dns: watch::Receiver<Arc<DnsSettings>>,
    /// `Domain`: the host name of `server_url`.
    pub domain: String,
    pub taildrop: bool,
    pub logtail: bool,
    pub auto_update: bool,
    pub messages: MessageSettings,
    /// How long a node whose stream ended counts as online (it may come back).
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

/// What one client asked for.
#[derive(Clone, Copy, Debug)]
pub struct StreamOptions {
    pub cap_ver: CapVer,
    /// `Compress: "zstd"`.
    pub zstd: bool,
    /// `KeepAlive: true`.
    pub keep_alive: bool,
    pub omit_peers: bool,
}

/// The framed messages of one stream, in order, cut anywhere. The first one that is no keep-alive is a full map.
pub type MapStream = std::pin::Pin<Box<dyn futures::Stream<Item = Bytes> + Send>>;

impl Hub {
    /// Starts to follow the cluster's changes. Must be called inside of a runtime.
    pub fn start(environment: Environment) -> Self {
        Self::start_with(environment, stream::KEEP_ALIVE)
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
        // Only full maps have the domain and the switch for logging.
        let needs_full_map = (&before.domain, before.logtail) != (&settings.domain, settings.logtail);
        add_to_all(
            &self.inner,
            if needs_full_map { |changes| changes.everything = true } else { |changes| changes.rules = true },
        );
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
            full_maps: FullMapLimiter::new(storm.clone()),
            storm,
            updates: updates.clone(),
            pings: PendingPings::default(),
            bodies: watch::Sender::new(0),
            runtime: tokio::runtime::Handle::current(),
            cluster: cluster.clone(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(supervised(async move { updates.run().await }));
        tasks.spawn(supervised(distribute::follow(inner.clone(), cluster.changes())));
        tasks.spawn(supervised(follow(inner.clone(), environment.derp_map, |changes| changes.derp_map = true)));
        tasks.spawn(supervised(follow(inner.clone(), environment.dns, |changes| {
            (changes.dns, changes.rules) = (true, true)
        })));
        tasks.spawn(supervised(end_without_quorum(inner.clone())));
        Self { inner, _tasks: Arc::new(tasks) }
    }

    /// Opens a stream for a node: stores what came with the request, opens a session, and starts with a full map made
    /// at or after the index of both. In a reconnect storm the map may come later, after keep-alives if the client
    /// wants them. The session ends with the stream (dropping it is enough), after the offline grace. `activity` counts
    /// what comes from the client, and `host` is what it calls this server: a request to that name comes on the same
    /// connection.
    pub async fn open(
        &self,
        update: NodeUpdate,
        options: StreamOptions,
        activity: ClientActivity,
        host: Option<&str>,
    ) -> Result<MapStream, WriteError> {
        self.inner.storm.connected();
        let session = StreamSession::open(self.inner.clone(), update, host).await?;
        Ok(stream::stream(self.inner.clone(), session, options, activity)?)
    }

    /// Stores what a client reports beside its stream. Returns when it is applied. Dropping the future before the
    /// command is written takes the update back.
    pub async fn update(&self, update: NodeUpdate) -> Result<(), WriteError> {
        let done = self.inner.reports.report(ClientReport::Update(update)).await;
        let counter = if done.is_ok() { &METERS.updates_ok } else { &METERS.updates_error };
        counter.increment(1);
        done
    }

    /// One framed full map, without a stream. `None`: there is no such node.
    pub fn snapshot(&self, node: NodeId, options: StreamOptions) -> Option<Bytes> {
        let (map, _) = self.inner.renderer.full_map(&self.inner.cluster.view(), node, options)?;
        Some(self.inner.renderer.frame(map, options.zstd).concat().into())
    }

    /// How many streams are open.
    pub fn streams(&self) -> usize {
        self.inner.registry.count()
    }

    /// Ends all streams, spread over `over`; new ones are refused from now on.
    pub async fn drain(&self, over: Duration) {
        self.inner.registry.close();
        let streams = self.inner.registry.all();
        let interval = over / u32::try_from(streams.len().max(1)).unwrap_or(u32::MAX);
        // By the clock: on a busy machine, as many sleeps would add up to more.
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

/// Adds a change to all mailboxes when something of the environment changed.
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
    inner.updates.request_round();
}

/// Without a quorum this replica does not know the newest state: its clients have to connect to another one.
async fn end_without_quorum(inner: Arc<Inner>) {
    let mut quorum = inner.quorum.clone();
    while quorum.wait_for(|has_quorum| !has_quorum).await.is_ok() {
        let streams = inner.registry.count();
        if streams > 0 {
            tracing::warn!(streams, "no quorum: all map streams of this replica end");
            inner.end_all(StreamEnd::Stopping);
        }
        if quorum.wait_for(|has_quorum| *has_quorum).await.is_err() {
            return;
        }
    }
}

/// Locks a mutex whose data is consistent even if a holder panicked: each change of it is complete.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
