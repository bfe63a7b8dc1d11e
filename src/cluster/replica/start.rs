//! Starts a replica's cluster layer. All validation happens before Raft runs.

use crate::backup::former_secrets;
use crate::fatal::die;
use crate::feed::Feed;
use crate::formation::{self, Member, PodService};
use crate::health::disk_latency::SyncLatency;
use crate::keys::secret::{SecretSlot, Secrets};
use crate::keys::store::KeyStore;
use crate::keys::{self, Keyring};
use crate::peer::{Checker, Listener, PeerConnections, PeerService, PeerTls, RaftNetwork};
use crate::peer_monitor::{set_removed, was_removed};
use crate::raft::node::RaftNode;
use crate::raft::timing::Timing;
use crate::raft::types::Raft;
use crate::replica::bootstrap::StartRole;
use crate::replica::runtime::OwnRuntime;
use crate::replica::{Replica, ShutdownHandles};
use crate::store::{IdleTrim, StateMachine, Store, StoreError, discard_unused};
use crate::{Options, StartError, repair};
use futures::future::BoxFuture;
use openraft::{Config, SnapshotPolicy};
use quorumscale_util::boxed;
use quorumscale_util::supervisor::supervised_until;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The number of threads for Raft, its store and its peers. Work in other parts of the server
/// cannot delay these threads. A single one would wake up less often, but a slow command would delay heartbeats.
const THREADS: usize = 2;
/// How long startup waits for a quorum and the cluster's keys. After that, the replica starts without them and reports
/// this in its status.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

/// Starts a replica.
pub async fn start(options: Options) -> Result<Arc<Replica>, StartError> {
    start_reporting(options, &watch::Sender::new(None)).await
}

/// Starts a replica. A server without a configured ID first determines one, and reports in `waiting` why that takes time.
pub fn start_reporting(
    options: Options,
    waiting: &watch::Sender<Option<String>>,
) -> BoxFuture<'_, Result<Arc<Replica>, StartError>> {
    Box::pin(async move {
        repair::before_start(&options).await?;
        match Box::pin(join_and_start(options.clone(), waiting)).await {
            Ok(replica) => return Ok(replica),
            Err(error) => repair::after_failed_start(&options, error, waiting).await?,
        }
        Box::pin(join_and_start(options, waiting)).await
    })
}

async fn join_and_start(
    mut options: Options,
    waiting: &watch::Sender<Option<String>>,
) -> Result<Arc<Replica>, StartError> {
    let secret = Box::pin(formation::join(&mut options, waiting)).await?;
    let system = |what: &str| {
        let what = what.to_owned();
        move |source| StartError::System { what, source }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(THREADS)
        .thread_name("raft")
        .on_thread_park(quorumscale_util::idle_threads::before_park)
        .enable_all()
        .build()
        .map_err(system("creating the Raft runtime"))?;
    let runtime = OwnRuntime::new(runtime);
    let handle = runtime.handle();
    let started = handle.spawn(assemble(options, secret, runtime)).await;
    match started {
        Ok(replica) => replica,
        Err(panic) => {
            Err(StartError::System { what: "starting its tasks".into(), source: std::io::Error::other(panic) })
        }
    }
}

/// Builds and starts a replica on the runtime that it uses. The replica presents `secret` until it has the cluster's keys.
async fn assemble(options: Options, secret: SecretSlot, runtime: OwnRuntime) -> Result<Arc<Replica>, StartError> {
    let generates_secret = matches!(options.secret_path.try_exists(), Ok(false));
    let secrets = Secrets::load(&options.secret_path, options.previous_secret_path.as_deref())?;
    let tls = PeerTls::new(&secrets, options.id).map_err(|e| StartError::Config(e.to_string()))?;
    tls.present(secret);
    let listener = match options.listen_addr {
        Some(address) => {
            let listener = Listener::bind(address, tls.clone(), options.peer_handshakes).await;
            Some(listener.map_err(|source| StartError::Listen { address, source })?)
        }
        None => None,
    };

    let (data_dir, id) = (options.data_dir.clone(), options.id);
    let slow_sync = options.slow_sync;
    let opened = boxed::spawn_blocking(move || {
        let open = || Store::open_watched(&data_dir, id, SyncLatency::new(slow_sync));
        match open() {
            Err(StoreError::OtherReplica { .. }) if discard_unused(&data_dir) => open(),
            opened => opened,
        }
    })
    .await;
    let (store, machine, feed) = opened
        .map_err(|e| StartError::System { what: "opening its store".into(), source: std::io::Error::other(e) })??;
    match (feed.view().server_keys(), &options.noise_key_path) {
        (Some(sealed), _) => {
            let (_, slot) = Keyring::open(&secrets, sealed).inspect_err(|_| {
                // The generated secret would be mistaken for the cluster's, and be in the way of the right one.
                if generates_secret {
                    let _ = std::fs::remove_file(&options.secret_path);
                }
            })?;
            tls.present(slot);
            // A rotation needs every replica to start like this first.
            if slot == SecretSlot::Previous
                && let Err(error) = former_secrets::keep(&options.data_dir.join("backups"), &secrets)
            {
                tracing::error!(
                    "cannot store the previous secret with the backups in data_dir, so keep a copy: {error}"
                );
            }
        }
        (None, Some(path)) => drop(keys::import_noise_key(path)?),
        (None, None) => {}
    }

    let links = Arc::new(PeerConnections::new(id, tls.clone(), options.secret_path.clone(), feed.clone()));
    let replica = build(options, (secrets, tls), links, (&store, machine, feed)).await?;
    replica.spawn(IdleTrim::new(&store, replica.node.feed()).run(replica.node.metronome()));
    replica.spawn(repair::run(replica.clone()));
    replica.own(ShutdownHandles { runtime, store });
    if let Some(listener) = listener {
        let member = Arc::new(Member::new(&replica).inspect_err(|_| replica.abandon())?);
        // A leader sends the entries that this replica has missed while the rest of the server is still starting.
        replica.node.feed().stall.allow_waiting();
        let pods = PodService::Member(Arc::downgrade(&member));
        let checker = Checker { own: id, feed: replica.node.feed().clone() };
        // Peers can't reach this replica if the task fails, so the process exits.
        let serving = listener.with_relay(replica.relay_inbox.clone()).serve(PeerService::new(&replica), checker, pods);
        replica.spawn(supervised_until(replica.node.stopping().clone(), serving));
        replica.spawn(member.run());
    }
    run(&replica).await?;
    Ok(replica)
}

/// Builds a replica whose Raft does not run yet, on the current runtime.
pub async fn build(
    options: Options,
    (secrets, tls): (Secrets, PeerTls),
    links: Arc<PeerConnections>,
    (store, machine, feed): (&Store, StateMachine, Arc<Feed>),
) -> Result<Arc<Replica>, StartError> {
    let config = Arc::new(raft_config(&options)?);
    let network = RaftNetwork::new(links.clone(), options.id, store.snapshots());
    let record_checker = machine.record_checker();
    let raft = Raft::build(options.id.0, config, network, store.log(), machine).await;
    let raft = raft.map_err(|e| StartError::Raft(e.to_string(), options.data_dir.clone()))?;
    let (data_dir, keys) = (options.data_dir.clone(), KeyStore::new(secrets, tls, &feed));
    let replica = Replica::new(RaftNode::new(options, raft, feed, links), keys, store, &record_checker);
    Ok(Arc::new(replica.map_err(|e| StartError::Raft(e.to_string(), data_dir))?))
}

/// Starts Raft and the replica's tasks, and waits for the replica to become ready.
pub async fn run(replica: &Arc<Replica>) -> Result<(), StartError> {
    replica.node.raft().run();
    replica.spawn_tasks();
    if was_removed(&replica.node.options().data_dir) {
        set_removed(&replica.node, &replica.quorum);
        return Ok(());
    }

    if replica.node.options().listen_addr.is_some() {
        replica.spawn(replica.membership.clone().announce_address());
    }
    let (sender, found) = tokio::sync::oneshot::channel();
    replica.spawn(bootstrap_cluster(replica.clone(), sender));
    let ready = async {
        if found.await.unwrap_or(Ok(StartRole::Waiting))? == StartRole::Waiting {
            return Ok(());
        }
        elect_if_sole_voter(replica).await;
        wait_until_ready(replica).await;
        Ok(())
    };
    match tokio::time::timeout(READY_TIMEOUT, ready).await {
        Ok(result) => result,
        Err(_) => {
            tracing::warn!("replica {} is starting without a connection to its cluster", replica.node.id());
            Ok(())
        }
    }
}

/// Determines this replica's role. This may outlast the startup timeout.
async fn bootstrap_cluster(replica: Arc<Replica>, sender: tokio::sync::oneshot::Sender<Result<StartRole, StartError>>) {
    let result = replica.bootstrap.determine_role().await;
    if let Err(Err(error)) = sender.send(result) {
        die("this replica cannot join the cluster", error, "fix the problem");
    }
}

/// Starts an election immediately if this replica is the only voter, without waiting for the election timeout.
async fn elect_if_sole_voter(replica: &Replica) {
    let metrics = replica.node.metrics();
    let mut voters = metrics.membership_config.membership().voter_ids();
    if voters.next() == Some(replica.node.id().0) && voters.next().is_none() {
        // If Raft has failed, the tasks that wait for it report that.
        let _ = replica.node.raft().trigger().elect(false).await;
    }
}

/// Waits until this replica has a quorum and the cluster has keys.
async fn wait_until_ready(replica: &Replica) {
    let feed = replica.node.feed();
    let (mut quorum, mut applied) = (replica.quorum.subscribe(), feed.applied());
    // These channels close only when the replica stops.
    let _ = quorum.wait_for(|quorum| *quorum).await;
    while feed.view().server_keys().is_none() && applied.changed().await.is_ok() {}
}

/// Returns openraft's configuration. Its timeouts are upper limits: see [`crate::raft::election`].
fn raft_config(options: &Options) -> Result<Config, StartError> {
    let millis = |d: Duration| u64::try_from(d.as_millis()).unwrap_or(u64::MAX);
    if options.election_timeout.is_empty() || options.election_timeout.start <= options.heartbeat_interval {
        let (heartbeat, election) = (options.heartbeat_interval, &options.election_timeout);
        let text =
            format!("the election timeout ({election:?}) must be a range above the heartbeat interval ({heartbeat:?})");
        return Err(StartError::Config(text));
    }
    let longest = Timing::longest(options);
    let config = Config {
        cluster_name: "quorumscale".into(),
        enable_heartbeat: false,
        // Only the deadline for the response to a heartbeat, or for opening a stream.
        heartbeat_interval: millis(longest.follower_lease),
        election_timeout_min: millis(longest.leader_lease),
        election_timeout_max: millis(longest.leader_lease + longest.election_delay.end),
        enable_pre_vote: Some(true),
        // After a restart, this replica would lead with an older state than before, because applied
        // records are not synced to disk.
        enable_leader_restore: Some(false),
        // The leader refills a log that has shrunk. `raft/rollback.rs` keeps its replica out of elections meanwhile.
        allow_log_reversion: Some(true),
        install_snapshot_timeout: 600_000,
        max_payload_entries: 512,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(options.snapshot_every),
        // Larger than the distance between two snapshots. Otherwise followers would be sent
        // snapshots again and again.
        replication_lag_threshold: options.snapshot_every.saturating_mul(2),
        max_in_snapshot_log_to_keep: options.keep_log,
        purge_batch_size: options.keep_log.clamp(1, 1024),
        backoff: Some("50ms 100ms 200ms ...2s".into()),
        ..Config::default()
    };
    config.validate().map_err(|e| StartError::Config(format!("invalid heartbeat interval or election timeout: {e}")))
}
