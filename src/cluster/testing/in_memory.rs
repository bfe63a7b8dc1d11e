//! An in-memory cluster for other crates' tests.

use crate::keys::secret::{Secret, Secrets};
use crate::peer::{PeerConnections, PeerTls};
use crate::replica::runtime::OwnRuntime;
use crate::replica::{Replica, ShutdownHandles, start};
use crate::store::simulated::SimDisk;
use crate::store::{Disk, Store};
use crate::{Autopilot, Cluster, InitialState, Options, RunningReplica, WriteContext, WriteError};
use quorumscale_state::{Command, Done, ReplicaId, Settings};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::Duration;

impl Cluster {
    /// Starts a cluster of one replica with `settings`. It is a complete replica on a simulated
    /// disk, whose syncs take no time. It runs on its own thread, so that tests without a tokio
    /// runtime can start it, too.
    pub fn in_memory(settings: Settings) -> Self {
        let data_dir = tempfile::tempdir().expect("failed to create a temporary directory");
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = OwnRuntime::new(runtime.expect("failed to build a runtime"));
        let (sender, started) = mpsc::channel();
        let options = Options::for_tests(ReplicaId(1), data_dir.path().into(), settings);
        runtime.handle().spawn(async move { sender.send(start_alone(options, runtime).await) });
        let replica = started.recv().expect("the replica failed to start");
        Self {
            replica: Arc::new(RunningReplica {
                replica: crate::Opaque::new(replica),
                startup_hold: Default::default(),
                import_hold: Default::default(),
                requires_record: Default::default(),
                _data_dir: Some(data_dir),
            }),
            scope: None,
            caller: None,
            is_prepaid: false,
        }
    }

    /// Applies a command, and blocks the caller's thread until it is applied.
    pub fn write_now(&self, command: Command) -> Result<Done, WriteError> {
        let cluster = self.clone();
        self.block_on(|_| async move { cluster.submit(WriteContext::default(), command).await })
    }

    /// Adds a member that cannot be reached.
    pub fn add_silent(&self, id: ReplicaId) {
        let nowhere = openraft::BasicNode::new("nowhere");
        self.block_on(|replica| async move { replica.node.raft().add_learner(id.0, nowhere, false).await.map(drop) })
            .expect("failed to add a learner");
    }

    fn block_on<T, F>(&self, work: impl FnOnce(Arc<Replica>) -> F) -> T
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let (sender, done) = mpsc::channel();
        let work = work(Arc::clone(&self.replica.replica));
        self.replica.node.runtime().spawn(async move { sender.send(work.await) });
        done.recv().expect("the replica has stopped")
    }

    /// Sets the replica's clock, which keeps running.
    pub fn set_clock(&self, time: quorumscale_state::Time) {
        let offset = time.0 - quorumscale_state::Time::now().0;
        self.replica.clocks.offset.store(offset, std::sync::atomic::Ordering::Relaxed);
    }

    /// Starts or stops simulating a loss of quorum.
    pub fn set_quorum(&self, is_available: bool) {
        self.replica.quorum.set_simulated_loss(!is_available);
    }
}

impl Options {
    /// The default number of log entries between two snapshots.
    pub const SNAPSHOT_INTERVAL: u64 = 50_000;
    /// The default number of log entries that are kept before a snapshot.
    pub const KEEP_LOG: u64 = 10_000;
    /// The default interval between a leader's heartbeats.
    pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(200);
    /// The default time after which a follower without a leader starts an election, in addition to
    /// the lease that the follower gave its leader. On a LAN, the lease is as long as the upper bound here.
    pub const ELECTION_TIMEOUT: Range<Duration> = Duration::from_millis(300)..Duration::from_millis(450);

    /// Returns the default options for a cluster of one replica, without the checks of its disk.
    pub fn for_tests(id: ReplicaId, data_dir: PathBuf, settings: Settings) -> Self {
        Self {
            id,
            data_dir,
            listen_addr: None,
            advertise_addr: "127.0.0.1:1".into(),
            peers: Vec::new(),
            secret_path: "secret".into(),
            previous_secret_path: None,
            settings,
            noise_key_path: None,
            heartbeat_interval: Self::HEARTBEAT_INTERVAL,
            initial_state: InitialState::New,
            stateful_set: None,
            servers: None,
            autopilot: Autopilot::default(),
            election_timeout: Self::ELECTION_TIMEOUT,
            fixed_election_timeout: false,
            snapshot_every: Self::SNAPSHOT_INTERVAL,
            keep_log: Self::KEEP_LOG,
            compare_every: Self::COMPARE_INTERVAL,
            // Disabled, because it would use separate threads, which a simulation cannot control.
            scrub_interval: Duration::ZERO,
            disk_reserve: 0,
            slow_sync: Duration::ZERO,
            is_witness: false,
            peer_handshakes: 256,
            backup: None,
        }
    }
}

/// Starts the replica on the runtime that it uses.
async fn start_alone(options: Options, runtime: OwnRuntime) -> Arc<Replica> {
    let secrets = Secrets::from(Secret::random_for_tests());
    let tls = PeerTls::new(&secrets, options.id).expect("failed to issue a certificate");
    let disk = Disk::simulated(SimDisk::default());
    let (store, machine, feed) = Store::on(disk, &options.data_dir, options.id).expect("failed to open the store");
    let links = PeerConnections::new(options.id, tls.clone(), options.secret_path.clone(), feed.clone());
    let replica = start::build(options, (secrets, tls), Arc::new(links), (&store, machine, feed)).await;
    let replica = replica.expect("failed to build the replica");
    replica.own(ShutdownHandles { runtime, store });
    start::run(&replica).await.expect("failed to bootstrap the cluster");
    replica
}
