//! A running replica: Raft on its own tokio runtime, and the tasks that belong to it.

pub mod bootstrap;
pub mod initial_state;
pub mod start;

use crate::RequestContext;
use crate::backup::ScheduledBackups;
use crate::feed::Feed;
use crate::health::clock_skew::PeerClocks;
use crate::health::disk_latency::SyncLatency;
use crate::health::disk_space::DiskSpace;
use crate::integrity::Integrity;
use crate::keys::secret::Secrets;
use crate::keys::{self, Keyring};
use crate::meters::METERS;
use crate::peer::{PeerConnections, PeerTls};
use crate::peer_monitor::PeerMonitor;
use crate::raft::election_history::ElectionHistory;
use crate::raft::types::{Raft, TypeConfig};
use crate::read::confirm_leadership::Confirmations;
use crate::read::freshness::Freshness;
use crate::store::{RecordChecker, Snapshots, Store};
use crate::write::forward::Forwarder;
use crate::write::{ProposalBatcher, RequestIds};
use crate::{Options, ProblemKind};
use arc_swap::ArcSwapOption;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use quorumscale_state::{Command, ReplicaId, Standing, Time};
use quorumscale_tailcfg::PrivateKey;
use quorumscale_util::sensitive::Sensitive;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

/// How long a stopping replica tries to inform the others, on a LAN.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a stopping leader waits for another replica to take over, on a LAN.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the tasks of the runtime may take to end.
const RUNTIME_TIMEOUT: Duration = Duration::from_secs(2);

/// The metrics that Raft publishes.
pub type Metrics = openraft::RaftMetrics<TypeConfig>;

/// Raft has stopped on this replica, or is being stopped.
#[derive(Debug)]
pub struct ReplicaStopped;

/// A running replica, shared by all handles, its tasks and its peer server.
pub struct Replica {
    pub id: ReplicaId,
    pub incarnation: u64,
    /// Set if this replica takes no clients before the state has its record.
    pub requires_record: std::sync::OnceLock<()>,
    pub options: Options,
    pub raft: Raft,
    pub feed: Arc<Feed>,
    pub snapshots: Snapshots,
    pub record_checker: RecordChecker,
    pub links: Arc<PeerConnections>,
    pub requests: RequestIds,
    pub in_flight: Semaphore,
    pub writes: ProposalBatcher,
    pub forwards: Forwarder,
    pub confirmations: Confirmations,
    pub freshness: Freshness,
    pub elections: ElectionHistory,
    pub preferred_leader: Mutex<Option<ReplicaId>>,
    /// The latest time that was set on a proposal, as [`Time`].
    pub clock: AtomicI64,
    /// Whether this replica's log is known to have entries.
    pub has_data: AtomicBool,
    pub clocks: PeerClocks,
    pub space: DiskSpace,
    pub syncs: Arc<SyncLatency>,
    pub integrity: Integrity,
    /// The problems of this machine that were logged and still exist.
    pub said: Mutex<BTreeSet<ProblemKind>>,
    pub peers: PeerMonitor,
    pub leads: watch::Sender<bool>,
    pub clients: AtomicU64,
    /// Notes that `cluster status` shows for this replica, by topic.
    pub notes: Mutex<BTreeMap<&'static str, String>>,
    /// The part of this replica's configuration that invited replicas copy: see
    /// [`Cluster::share_configuration`](crate::Cluster::share_configuration).
    pub shared_configuration: OnceLock<quorumscale_util::live::Live<Sensitive<String>>>,
    pub backups: ScheduledBackups,
    pub client_access: Mutex<Option<crate::ClientAccess>>,
    /// Cancelled when this replica should get no more clients.
    pub leaving: CancellationToken,
    pub stopping: CancellationToken,
    pub handle: Handle,
    pub secrets: Secrets,
    pub tls: PeerTls,
    keyring: ArcSwapOption<Keyring>,
    /// A random key for [`Replica::derive`] before the cluster has a data key.
    stopgap_key: [u8; 32],
    machinery: Mutex<Option<ShutdownHandles>>,
}

/// What has to be stopped, in this order.
pub struct ShutdownHandles {
    pub runtime: OwnRuntime,
    pub store: Store,
}

/// A runtime that may be dropped anywhere, also in an async context.
pub struct OwnRuntime {
    runtime: Option<Runtime>,
    handle: Handle,
}

impl OwnRuntime {
    pub fn new(runtime: Runtime) -> Self {
        Self { handle: runtime.handle().clone(), runtime: Some(runtime) }
    }

    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Stops all tasks, and waits for them for `RUNTIME_TIMEOUT`. Must not be called from an async
    /// context.
    fn stop(mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(RUNTIME_TIMEOUT);
        }
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// The parts from which a replica is built.
pub struct ReplicaParts {
    pub options: Options,
    pub raft: Raft,
    pub feed: Arc<Feed>,
    pub snapshots: Snapshots,
    pub record_checker: RecordChecker,
    pub links: Arc<PeerConnections>,
    pub secrets: Secrets,
    pub tls: PeerTls,
    pub handle: Handle,
    pub syncs: Arc<SyncLatency>,
    pub integrity: Integrity,
}

impl Replica {
    pub fn new(parts: ReplicaParts) -> Self {
        let incarnation = rand::random();
        let space = DiskSpace::new(parts.options.disk_reserve);
        Self {
            id: parts.options.id,
            incarnation,
            options: parts.options,
            raft: parts.raft,
            feed: parts.feed,
            snapshots: parts.snapshots,
            record_checker: parts.record_checker,
            links: parts.links,
            requires_record: Default::default(),
            requests: RequestIds::new(incarnation),
            in_flight: Semaphore::new(crate::write::IN_FLIGHT),
            writes: ProposalBatcher::new(crate::write::BATCHES),
            forwards: Forwarder::default(),
            confirmations: Confirmations::default(),
            freshness: Freshness::default(),
            elections: ElectionHistory::default(),
            preferred_leader: Mutex::default(),
            clock: AtomicI64::new(0),
            has_data: AtomicBool::new(false),
            clocks: PeerClocks::default(),
            space,
            syncs: parts.syncs,
            integrity: parts.integrity,
            said: Mutex::default(),
            peers: PeerMonitor::default(),
            leads: watch::Sender::new(false),
            clients: AtomicU64::new(0),
            notes: Mutex::default(),
            shared_configuration: OnceLock::new(),
            backups: ScheduledBackups::default(),
            client_access: Mutex::default(),
            leaving: CancellationToken::new(),
            stopping: CancellationToken::new(),
            handle: parts.handle,
            secrets: parts.secrets,
            tls: parts.tls,
            keyring: ArcSwapOption::empty(),
            stopgap_key: rand::random(),
            machinery: Mutex::new(None),
        }
    }

    /// Stores what this replica has to stop when it shuts down.
    pub fn own(&self, machinery: ShutdownHandles) {
        *self.machinery.lock().unwrap_or_else(PoisonError::into_inner) = Some(machinery);
    }

    /// Returns Raft's current metrics. They are copied at once, because Raft blocks while they are
    /// borrowed.
    pub fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// Returns whether this replica leads. Reads Raft's own metrics, so that the answer is up to
    /// date when [`Replica::transfer`] has returned.
    pub fn is_leader(&self) -> bool {
        self.raft.metrics().borrow_watched().state == ServerState::Leader
    }

    /// Returns the leader, as far as this replica knows.
    pub fn leader(&self) -> Option<ReplicaId> {
        self.raft.server_metrics().borrow_watched().current_leader.map(ReplicaId)
    }

    /// Returns the address at which peers connect to a member.
    pub fn address(&self, id: ReplicaId) -> Option<String> {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        membership.membership().get_node(&id.0).map(|node| node.addr.clone())
    }

    fn addresses(&self) -> HashMap<ReplicaId, String> {
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let nodes = metrics.membership_config.membership().nodes();
        nodes.map(|(id, node)| (ReplicaId(*id), node.addr.clone())).collect()
    }

    /// Returns the server's keys, or `None` if the state does not have them yet or they cannot be
    /// decrypted.
    pub fn keyring(&self) -> Option<Arc<Keyring>> {
        let view = self.feed.view();
        let keys = view.server_keys()?;
        if let Some(keyring) = self.keyring.load_full().filter(|keyring| keyring.fits(keys)) {
            return Some(keyring);
        }
        match Keyring::open(&self.secrets, keys) {
            Ok((keyring, _)) => {
                let keyring = Arc::new(keyring);
                self.keyring.store(Some(keyring.clone()));
                Some(keyring)
            }
            Err(error) => {
                tracing::error!("{error}");
                None
            }
        }
    }

    pub fn noise_key(&self) -> Option<Arc<PrivateKey>> {
        self.keyring().map(|keyring| keyring.noise())
    }

    pub fn derive(&self, label: &str, input: &[u8]) -> [u8; 32] {
        match self.keyring() {
            Some(keyring) => keyring.derive(label, input),
            None => keys::derive(&self.stopgap_key, label, input),
        }
    }

    /// Returns the time for a new proposal: this machine's time, limited to near the other
    /// replicas' clocks, but never earlier than a time that this replica or an earlier leader has
    /// already used.
    pub fn stamp(&self) -> Time {
        let now = self.clocks.now().max(self.feed.view().clock());
        let before = self.clock.fetch_max(now.0, std::sync::atomic::Ordering::Relaxed);
        now.max(Time(before))
    }

    /// Begins to stop: see [`Cluster::leave`](crate::Cluster::leave).
    pub async fn leave(self: &Arc<Self>) {
        self.leaving.cancel();
        let metrics = self.metrics();
        let is_alone = metrics.membership_config.membership().voter_ids().count() < 2;
        let in_vain = metrics.state == ServerState::Leader && !self.majority_answers(&metrics);
        if is_alone || in_vain || !self.peers.quorum.is_there() {
            return;
        }
        let standing = Standing::Leaving;
        let tell = Command::SetStanding { replica: self.id, incarnation: self.incarnation, standing };
        let time_limit = self.timing().allow(LEAVE_TIMEOUT, 3);
        match tokio::time::timeout(time_limit, self.write(RequestContext::default(), tell)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::info!("stopping without telling the others first: {error}"),
            Err(_) => tracing::info!("stopping without telling the others first: no answer in time"),
        }
        self.hand_over().await;
        // Otherwise this replica could be elected again shortly before it ends.
        self.raft.runtime_config().elect(false);
    }

    /// Stops this replica: transfers leadership, stops Raft, and closes the store.
    pub async fn shutdown(&self) {
        if self.stopping.is_cancelled() {
            return;
        }
        // [`Replica::leave`] has already tried to transfer leadership.
        if !self.leaving.is_cancelled() {
            self.leaving.cancel();
            self.hand_over().await;
        }
        self.stopping.cancel();
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!("raft did not stop cleanly: {error}");
        }
        let machinery = self.machinery.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(ShutdownHandles { runtime, store }) = machinery else { return };
        let stop = move || {
            runtime.stop();
            store.close();
        };
        if tokio::task::spawn_blocking(stop).await.is_err() {
            tracing::error!("the store did not close cleanly");
        }
    }

    /// Stops without transferring leadership, because the last handle was dropped without a
    /// shutdown.
    pub fn abandon(&self) {
        self.stopping.cancel();
        drop(self.machinery.lock().unwrap_or_else(PoisonError::into_inner).take());
    }

    async fn hand_over(&self) {
        let metrics = self.metrics();
        let voters = metrics.membership_config.membership().voter_ids().count();
        if metrics.state != ServerState::Leader || voters < 2 || !self.majority_answers(&metrics) {
            return;
        }
        match tokio::time::timeout(self.timing().allow(HANDOVER_TIMEOUT, 2), self.transfer(None)).await {
            Ok(Ok(Ok(to))) => tracing::info!("replica {to} leads now"),
            Ok(Ok(Err(_))) => {}
            Ok(Err(reason)) => tracing::warn!("stopping without handing leadership over: {reason}"),
            Err(_) => tracing::warn!("stopping without handing leadership over: nobody took it in time"),
        }
    }

    /// Watches Raft: publishes and logs who leads, and ends the process if Raft has failed.
    pub async fn follow_raft(self: Arc<Self>) {
        let mut metrics = self.raft.server_metrics();
        let fatal = self.raft.metrics();
        let mut last = None;
        loop {
            let term_and_leader = term_and_leader(&metrics.borrow_watched());
            if let Some((term, leader)) = term_and_leader.filter(|_| term_and_leader != last) {
                // A restarted replica first reports the leader that it remembers, which may be several terms old.
                if last.is_some() && self.peers.quorum.was_ever_there() {
                    self.elections.record_leader(term);
                }
                last = term_and_leader;
                METERS.leader_changes.increment(1);
                tracing::info!("replica {leader} leads (term {term})");
            }
            let leads = metrics.borrow_watched().state == ServerState::Leader;
            self.leads.send_if_modified(|before| std::mem::replace(before, leads) != leads);
            self.links.set_members(self.addresses());
            let failure = fatal.borrow_watched().running_state.clone().err();
            if self.stopping.is_cancelled() {
                return;
            }
            if let Some(failure) = failure {
                quorumscale_util::process::die(
                    "raft stopped",
                    failure,
                    &format!("see the log above; the data is in {}", self.options.data_dir.display()),
                );
            }
            tokio::select! {
                () = self.stopping.cancelled() => return,
                changed = metrics.changed() => if changed.is_err() { self.core_ended().await; return },
                () = tokio::time::sleep(Duration::from_secs(1)) => {}
            }
        }
    }

    /// Ends the process if Raft closed its channels without a shutdown of this replica.
    async fn core_ended(&self) {
        // A shutdown cancels `stopping` around the same time.
        tokio::time::sleep(Duration::from_millis(100)).await;
        if !self.stopping.is_cancelled() {
            let remedy = format!("see the log above; the data is in {}", self.options.data_dir.display());
            quorumscale_util::process::die("raft stopped", "its core ended", &remedy);
        }
    }
}

/// Returns the term and the leader. The term tells two elections apart that the same replica won.
fn term_and_leader(metrics: &openraft::metrics::RaftServerMetrics<TypeConfig>) -> Option<(u64, u64)> {
    metrics.current_leader.map(|leader| (metrics.vote.leader_id().term, leader))
}
