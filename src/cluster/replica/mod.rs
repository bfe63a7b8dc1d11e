//! A running replica: creates the components, connects them, and stops them.
//!
//! # Leaving the cluster
//!
//! A replica that shuts down first announces that it is *leaving* and transfers leadership. The replica moves to the
//! end of dial plans and refuses new connections before the protocol upgrade, so a client's first connection attempt
//! goes to another replica. The leaving replica then closes its streams and their connections gradually, and exits
//! within five seconds. Every write that the replica acknowledged is already on disk.
//!
//! A removed replica learns of its removal from the leader or, if it was down, from the first member that it contacts.
//! The removed replica disconnects its clients, fails `/readyz`, reports the removal in `cluster status`, and records
//! the removal in its data directory.

pub mod bootstrap;
pub mod initial_state;
pub mod runtime;
pub mod start;

use crate::WriteContext;
use crate::backup::{BackupScheduler, BackupSource, ScheduledBackups};
use crate::c2n::LocalNodes;
use crate::calls::CallHandlers;
use crate::fatal::FatalExit;
use crate::health::LocalHealth;
use crate::health::clock_correction::ClockKeeper;
use crate::health::clock_skew::PeerClocks;
use crate::health::machine_watch::MachineWatch;
use crate::integrity::Integrity;
use crate::integrity::comparison::Comparison;
use crate::integrity::scrub::Scrubber;
use crate::integrity::verify::Verifier;
use crate::invite::{Admitter, Issuer, Reception};
use crate::keys::rotation::SecretRotation;
use crate::keys::store::KeyStore;
use crate::membership::MembershipChanges;
use crate::membership::autopilot::{Autopilot, DeadReplicaCleanup};
use crate::peer::history_sync::HistorySource;
use crate::peer::relay_link::RelayInbox;
use crate::peer_monitor::{PeerMonitor, Prober, Quorum, QuorumWatch, Reachability};
use crate::raft::divergence::Divergence;
use crate::raft::election::Elections;
use crate::raft::election_history::ElectionHistory;
use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::raft::rollback::RollbackGuard;
use crate::raft::watch::RaftWatch;
use crate::read::Reader;
use crate::replica::bootstrap::Bootstrap;
use crate::replica::runtime::OwnRuntime;
use crate::status::local::LocalStatus;
use crate::status::notes::Notes;
use crate::status::report::StatusReporter;
use crate::store::{RecordChecker, SnapshotReceiver, Store};
use crate::succession::Succession;
use crate::write::Writer;
use crate::write::release_gate::ReleaseGate;
use openraft::ServerState;
use quorumscale_state::{Command, Standing};
use quorumscale_util::boxed;
use quorumscale_util::supervisor::supervised;
use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How long a stopping replica tries to notify the others on a LAN.
const LEAVE_TIMEOUT: Duration = Duration::from_millis(500);

/// The components that [`Cluster`](crate::Cluster) and the peer server call. No component refers back to the replica.
pub struct Replica {
    pub node: Arc<RaftNode>,
    pub quorum: Arc<Quorum>,
    pub clocks: Arc<PeerClocks>,
    pub keys: Arc<KeyStore>,

    pub writer: Arc<Writer>,
    pub reader: Arc<Reader>,

    pub elections: Arc<Elections>,
    pub rollback: Arc<RollbackGuard>,
    pub handover: Arc<Handover>,
    pub snapshots: SnapshotReceiver,

    pub bootstrap: Arc<Bootstrap>,
    pub membership: Arc<MembershipChanges>,
    pub autopilot: watch::Sender<Autopilot>,
    pub issuer: Arc<Issuer>,
    pub reception: Arc<Reception>,
    pub rotation: Arc<SecretRotation>,

    pub health: Arc<LocalHealth>,
    pub notes: Arc<Notes>,
    pub local_status: Arc<LocalStatus>,
    pub prober: Arc<Prober>,
    pub reporter: Arc<StatusReporter>,

    pub integrity: Arc<Integrity>,
    pub comparison: Arc<Comparison>,
    pub verifier: Arc<Verifier>,
    pub scrubber: Arc<Scrubber>,

    pub succession: Arc<Succession>,
    pub backup_source: Arc<BackupSource>,
    pub backups: Arc<ScheduledBackups>,

    pub local_nodes: LocalNodes,
    pub calls: CallHandlers,
    pub history_source: OnceLock<Arc<dyn HistorySource>>,
    pub relay_inbox: RelayInbox,
    /// Unset if the replica has no peer port.
    pub roster: OnceLock<Arc<crate::formation::Roster>>,
    /// Canceled when the server has to restart.
    pub restart: CancellationToken,

    // Only needed to create the background tasks.
    history: Arc<ElectionHistory>,
    reach: Arc<Reachability>,

    /// Canceled when this replica should get no more clients.
    leaving: CancellationToken,
    shutdown_handles: Mutex<Option<ShutdownHandles>>,
}

/// The components to stop at shutdown, in order.
pub struct ShutdownHandles {
    pub runtime: OwnRuntime,
    pub store: Store,
}

impl Replica {
    /// Creates the components in dependency order.
    fn new(node: RaftNode, keys: KeyStore, store: &Store, record_checker: &RecordChecker) -> io::Result<Self> {
        let (node, keys, leaving) = (Arc::new(node), Arc::new(keys), CancellationToken::new());
        let quorum = Arc::new(Quorum::default());
        let clocks = Arc::new(PeerClocks::default());
        let history = Arc::new(ElectionHistory::default());
        let notes = Arc::new(Notes::default());
        let fatal = Arc::new(FatalExit::default());

        let integrity = Arc::new(Integrity::load(node.id(), record_checker, &fatal)?);
        let reach = Arc::new(Reachability::new(&node, &quorum));
        let rollback = Arc::new(RollbackGuard::new(&node, Divergence::load(&node, record_checker, &notes)?));
        let health = Arc::new(LocalHealth::new(&node, &clocks, &reach, &rollback, &integrity, &fatal, store.syncs()));
        let release_gate = Arc::new(ReleaseGate::new(&node));
        let writer = Arc::new(Writer::new(&node, &quorum, &clocks, &health, &release_gate));
        let reader = Arc::new(Reader::new(&node, &quorum));

        let succession = Arc::new(Succession::new(&node, &quorum, &keys));
        let backup_source =
            Arc::new(BackupSource::new(&node, &clocks, &keys, &reader, &succession, &rollback.divergence));
        let backups = Arc::new(ScheduledBackups::new(&backup_source, &notes));
        let local_status = Arc::new(LocalStatus::new(&node, &clocks, &keys, &health, &history, &notes, &backups));
        let prober = Arc::new(Prober::new(&node, &clocks, &local_status));
        let handover = Arc::new(Handover::new(&node, &prober, &history));

        Ok(Self {
            elections: Arc::new(Elections::new(&node, &quorum, &history, &rollback, &leaving)),
            snapshots: SnapshotReceiver::new(&node, store.snapshots(), &notes),
            bootstrap: Arc::new(Bootstrap::new(&node, &keys, &fatal, &writer, &prober)),
            membership: Arc::new(MembershipChanges::new(
                &node,
                &quorum,
                &fatal,
                &writer,
                &prober,
                &handover,
                &release_gate,
            )),
            issuer: Arc::new(Issuer::new(&node, &keys, &writer, &reader, &prober)),
            reception: Arc::new(Reception::new(&node, &clocks, &keys, &writer, &reader)),
            rotation: Arc::new(SecretRotation::new(&node, &keys, &writer, &reader, &prober)),
            reporter: Arc::new(StatusReporter::new(
                &node,
                &quorum,
                &clocks,
                &reach,
                &integrity,
                &prober,
                &local_status,
            )),
            comparison: Arc::new(Comparison::new(&node, &integrity)),
            verifier: Arc::new(Verifier::new(&node, &writer, &reader, record_checker)),
            scrubber: Arc::new(Scrubber::new(&node, &fatal, record_checker, store.snapshots())),
            shutdown_handles: Mutex::new(None),
            autopilot: watch::Sender::new(node.options().autopilot),
            local_nodes: LocalNodes::default(),
            calls: CallHandlers::default(),
            history_source: OnceLock::new(),
            roster: OnceLock::new(),
            relay_inbox: RelayInbox::default(),
            restart: CancellationToken::new(),
            node,
            quorum,
            clocks,
            keys,
            writer,
            reader,
            rollback,
            handover,
            health,
            notes,
            local_status,
            prober,
            integrity,
            succession,
            backup_source,
            backups,
            history,
            reach,
            leaving,
        })
    }

    /// Starts the tasks that every replica runs.
    fn spawn_tasks(self: &Arc<Self>) {
        let Self { node, quorum, clocks, writer, handover, membership, prober, history, reach, .. } = &**self;
        self.spawn(RaftWatch::new(node, quorum, history).run());
        self.spawn(self.elections.clone().send_heartbeats());
        self.spawn(self.elections.clone().run_election_timer());
        self.spawn(QuorumWatch::new(node, quorum, prober).run());
        self.spawn(self.reader.clone().stay_fresh());
        self.spawn(self.bootstrap.clone().provide_keys());
        self.spawn(self.keys.clone().follow_secret());
        let cleanup = DeadReplicaCleanup::new(node, writer, membership, &self.rollback.divergence);
        self.spawn(cleanup.run(self.autopilot.subscribe()));
        self.spawn(Admitter::new(node, writer, prober, membership, &self.notes).run());
        self.spawn(PeerMonitor::new(node, quorum, reach, &self.rollback, prober, handover).run());
        self.spawn(self.comparison.clone().compare_continuously());
        self.spawn(self.scrubber.clone().scrub_continuously());
        self.spawn(self.scrubber.clone().check_snapshot_on_request());
        self.spawn(MachineWatch::new(node, &self.health, prober, handover).run());
        self.spawn(ClockKeeper::new(node, clocks, writer).run());
        self.spawn(self.backups.clone().run());
        self.spawn(crate::archive::Archiver::new(node, quorum, &self.backup_source, &self.backups, &self.notes).run());
        self.spawn(BackupScheduler::new(node, quorum, clocks, prober, &self.backups).run());
    }

    /// Runs a task until this replica stops. The task keeps the replica alive, so the store stays open while it runs.
    fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_until_stopped(supervised(task));
    }

    fn spawn_until_stopped(self: &Arc<Self>, task: futures::future::BoxFuture<'static, ()>) {
        let replica = self.clone();
        boxed::spawn(async move {
            tokio::select! {
                () = replica.node.stopping().cancelled() => {}
                () = task => {}
            }
        });
    }

    /// Returns a token that is canceled when this replica should get no more clients.
    pub fn leaving(&self) -> &CancellationToken {
        &self.leaving
    }

    /// Stores the handles needed at shutdown.
    pub fn own(&self, shutdown_handles: ShutdownHandles) {
        *self.shutdown_handles.lock().unwrap_or_else(PoisonError::into_inner) = Some(shutdown_handles);
    }

    /// Starts a graceful shutdown. See [`Cluster::leave`](crate::Cluster::leave).
    pub async fn leave(&self) {
        self.leaving.cancel();
        let metrics = self.node.metrics();
        let is_alone = metrics.membership_config.membership().voter_ids().count() < 2;
        let lacks_quorum = metrics.state == ServerState::Leader && !self.node.majority_responds(&metrics);
        if is_alone || lacks_quorum || !self.quorum.is_available() {
            return;
        }
        let standing = Standing::Leaving;
        let announcement =
            Command::SetStanding { replica: self.node.id(), incarnation: self.node.incarnation(), standing };
        let time_limit = self.node.timing().allow(LEAVE_TIMEOUT, 3);
        match tokio::time::timeout(time_limit, self.writer.write(WriteContext::default(), announcement)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::info!("stopping without notifying the other replicas: {error}"),
            Err(_) => tracing::info!("stopping without notifying the other replicas: the request timed out"),
        }
        self.handover.before_stopping().await;
        // Otherwise this replica could be reelected just before it exits.
        self.node.raft().runtime_config().elect(false);
    }

    /// Stops this replica: transfers leadership, stops Raft, and closes the store.
    pub async fn shutdown(&self) {
        if self.node.stopping().is_cancelled() {
            return;
        }
        // [`Replica::leave`] has already tried to transfer leadership.
        if !self.leaving.is_cancelled() {
            self.leaving.cancel();
            self.handover.before_stopping().await;
        }
        self.node.stopping().cancel();
        if let Err(error) = self.node.raft().shutdown().await {
            tracing::error!("Raft did not stop cleanly: {error}");
        }
        let shutdown_handles = self.shutdown_handles.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(ShutdownHandles { runtime, store }) = shutdown_handles else { return };
        let stop = move || {
            runtime.stop();
            store.close();
        };
        if boxed::spawn_blocking(stop).await.is_err() {
            tracing::error!("the store did not close cleanly");
        }
    }

    /// Stops without transferring leadership, because the last handle was dropped without a
    /// shutdown.
    pub fn abandon(&self) {
        self.node.stopping().cancel();
        drop(self.shutdown_handles.lock().unwrap_or_else(PoisonError::into_inner).take());
    }
}
