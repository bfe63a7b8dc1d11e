//! Bootstraps a cluster by creating its initial membership and the server keys.

use crate::fatal::FatalExit;
use crate::keys::store::KeyStore;
use crate::keys::{self, Keyring};
use crate::peer_monitor::Prober;
use crate::raft::node::RaftNode;
use crate::replica::initial_state::remove_bootstrap_marker;
use crate::wire::{self, ErrorCode};
use crate::write::Writer;
use crate::{InitialState, StartError, WriteContext, WriteError};
use futures::future::join_all;
use openraft::BasicNode;
use openraft::errors::{InitializeError, RaftError};
use quorumscale_state::{Command, Refused, ReplicaId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The timeout for asking a peer whether it belongs to a cluster.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// How often to retry peers that didn't respond.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The number of retries between log messages about waiting for peers.
const PROGRESS_INTERVAL: u32 = 50;

/// A replica's role at startup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartRole {
    /// A member of the cluster, or one of the initial voters.
    Member,
    /// Not a member: an administrator has to add this replica.
    Waiting,
}

/// The responses of the other initial voters.
enum Peers {
    /// None of the responding peers belongs to a cluster. `waiting` lists why the others didn't respond.
    Empty { waiting: Vec<String> },
    /// A peer belongs to a cluster. If `with_us` is true, this replica is a member and the leader will contact it.
    Cluster { with_us: bool },
}

/// Bootstraps a new cluster, or determines this replica's role in an existing one.
pub struct Bootstrap {
    node: Arc<RaftNode>,
    keys: Arc<KeyStore>,
    fatal: Arc<FatalExit>,
    writer: Arc<Writer>,
    prober: Arc<Prober>,
    /// Whether this replica's log is known to have entries.
    has_data: AtomicBool,
}

impl Bootstrap {
    pub fn new(
        node: &Arc<RaftNode>,
        keys: &Arc<KeyStore>,
        fatal: &Arc<FatalExit>,
        writer: &Arc<Writer>,
        prober: &Arc<Prober>,
    ) -> Self {
        Self {
            node: node.clone(),
            keys: keys.clone(),
            fatal: fatal.clone(),
            writer: writer.clone(),
            prober: prober.clone(),
            has_data: AtomicBool::new(false),
        }
    }

    /// Determines the role of a replica with an empty store: sole voter, initial voter, or waiting to be added. Rejects
    /// a replica that lost its data, because it may have acknowledged entries that it no longer has, and its vote could
    /// cause them to be lost.
    pub async fn determine_role(&self) -> Result<StartRole, StartError> {
        if self.is_initialized().await? {
            self.check_same_cluster().await?;
            remove_bootstrap_marker(&self.node.options().data_dir);
            return Ok(StartRole::Member);
        }
        let options = self.node.options();
        if options.is_automatic() && options.initial_state == InitialState::Existing {
            // The server has claimed its ID, so the leader adds it.
            return Ok(StartRole::Waiting);
        }
        let peers = &options.peers;
        if peers.iter().all(|(id, _)| *id == self.node.id()) {
            self.check_may_bootstrap()?;
            self.initialize(&[(self.node.id(), self.node.options().advertise_addr.clone())]).await?;
            return Ok(StartRole::Member);
        }
        if !peers.iter().any(|(id, _)| *id == self.node.id()) {
            return Ok(self.wait_to_be_added());
        }
        let mut attempts = 0u32;
        while !self.is_initialized().await? {
            let waiting = match self.probe_peers().await? {
                Peers::Empty { waiting } => waiting,
                Peers::Cluster { with_us: true } => return Ok(StartRole::Member),
                Peers::Cluster { with_us: false } => return Ok(self.wait_to_be_added()),
            };
            // Every peer must respond, not just a majority. Otherwise two replicas that lost their disks could
            // bootstrap an empty cluster before the third, which has all the data, starts.
            if waiting.is_empty() {
                self.check_may_bootstrap()?;
                tracing::info!("bootstrapping a cluster of {} replicas", peers.len());
                self.initialize(peers).await?;
                return Ok(StartRole::Member);
            }
            if attempts.is_multiple_of(PROGRESS_INTERVAL) {
                tracing::info!(
                    "waiting for all replicas in cluster.peers before bootstrapping a new cluster: {}; if no cluster \
                     existed before, you can remove a dead replica from cluster.peers on all replicas",
                    waiting.join("; ")
                );
            }
            attempts += 1;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(StartRole::Member)
    }

    fn wait_to_be_added(&self) -> StartRole {
        tracing::info!(
            "replica {0} is waiting to be added to the cluster: run \"cluster add {0} {1}\" on a member",
            self.node.id(),
            self.node.options().advertise_addr
        );
        StartRole::Waiting
    }

    /// Asks the other initial voters whether a cluster already exists.
    async fn probe_peers(&self) -> Result<Peers, StartError> {
        let others = self.node.options().peers.iter().filter(|(id, _)| *id != self.node.id());
        let responses = join_all(others.map(|(id, address)| self.prober.probe(*id, address, REQUEST_TIMEOUT))).await;
        let mut waiting = Vec::new();
        for response in responses {
            match response {
                Err(error) => waiting.push(error.text),
                Ok(status) if status.initialized => {
                    if status.knows_caller {
                        return Err(StartError::Config(self.lost_data_message(ReplicaId(status.id))));
                    }
                    let members = status.membership.unwrap_or_default().members;
                    // A peer that is about to start the cluster reports no members.
                    let with_us = members.is_empty() || members.iter().any(|member| member.id == self.node.id().0);
                    if with_us {
                        tracing::info!("replica {} is already in a cluster: waiting for its leader", status.id);
                    }
                    return Ok(Peers::Cluster { with_us });
                }
                Ok(status) => self.check_same_peers(&status)?,
            }
        }
        Ok(Peers::Empty { waiting })
    }

    /// Rejects Raft requests from a replica that lists this one as a member while the local store is empty. The leader
    /// would otherwise refill the store, and this replica would vote despite having lost its vote and log.
    pub async fn admit(&self, caller: ReplicaId, knows_us: bool) -> Result<(), tonic::Status> {
        if !knows_us || self.has_data.load(Ordering::Relaxed) {
            return Ok(());
        }
        if self.node.raft().is_initialized().await.unwrap_or(true) {
            self.has_data.store(true, Ordering::Relaxed);
            return Ok(());
        }
        let reason = self.lost_data_message(caller);
        self.fatal.exit("this replica cannot join the cluster", &reason, "fix the problem");
        Err(tonic::Status::failed_precondition(reason))
    }

    /// Returns an error if `cluster.initial_state` indicates an existing cluster.
    fn check_may_bootstrap(&self) -> Result<(), StartError> {
        let data_dir = &self.node.options().data_dir;
        if super::initial_state::may_bootstrap(self.node.options()) {
            return Ok(());
        }
        Err(StartError::Config(format!(
            "replica {} has lost its data: {} is empty, but cluster.initial_state indicates an existing cluster. If \
             the data is on another disk, mount it. If other replicas are running, run \"quorumscale cluster \
             invite\" on one of them, then run the printed command here with --force. If you have a backup, run \
             \"quorumscale backup restore FILE\" here. To start over with no users or nodes, run \
             \"quorumscale setup --force\"",
            self.node.id(),
            data_dir.display()
        )))
    }

    fn lost_data_message(&self, reported_by: ReplicaId) -> String {
        format!(
            "replica {0} was a member of this cluster before (according to replica {1}), but {2} is empty: a replica \
             that lost its data cannot rejoin under the same ID; run \"cluster remove {0}\" on a member (or, if a \
             majority lost their data, \"cluster recover\" on a replica that still has it), then start this replica \
             with a new cluster.id and add it",
            self.node.id(),
            reported_by,
            self.node.options().data_dir.display()
        )
    }

    fn check_same_peers(&self, status: &wire::StatusResponse) -> Result<(), StartError> {
        let theirs: BTreeMap<u64, &str> = status.configured_peers.iter().map(|m| (m.id, &*m.address)).collect();
        let ours: BTreeMap<u64, &str> = self.node.options().peers.iter().map(|(id, addr)| (id.0, &**addr)).collect();
        if theirs == ours {
            return Ok(());
        }
        Err(StartError::Config(format!(
            "cluster.peers differs: this replica has {ours:?}, but replica {} has {theirs:?}; use the same list on \
             all replicas",
            status.id
        )))
    }

    async fn is_initialized(&self) -> Result<bool, StartError> {
        self.node.raft().is_initialized().await.map_err(|e| self.raft_failed(e))
    }

    async fn initialize(&self, members: &[(ReplicaId, String)]) -> Result<(), StartError> {
        let members: BTreeMap<u64, BasicNode> =
            members.iter().map(|(id, address)| (id.0, BasicNode::new(address))).collect();
        match self.node.raft().initialize(members).await {
            // Another replica bootstrapped the cluster first, and its leader is already replicating to this one.
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                remove_bootstrap_marker(&self.node.options().data_dir);
                Ok(())
            }
            Err(error) => Err(self.raft_failed(error)),
        }
    }

    fn raft_failed(&self, error: impl ToString) -> StartError {
        StartError::Raft(error.to_string(), self.node.options().data_dir.clone())
    }

    /// Waits until the cluster has keys, creating them if this replica is the leader.
    pub async fn provide_keys(self: Arc<Self>) {
        let mut leads = self.node.leadership();
        let mut applied = self.node.feed().applied();
        while self.node.feed().view().server_keys().is_none() {
            if *leads.borrow_and_update() {
                self.create_keys().await;
            }
            tokio::select! {
                () = self.node.stopping().cancelled() => return,
                _ = leads.changed() => {}
                _ = applied.changed() => {}
            }
        }
    }

    async fn create_keys(&self) {
        // The file was read and validated when this replica started.
        let path = self.node.options().noise_key_path.as_deref();
        let noise = path.and_then(|path| keys::import_noise_key(path).ok().flatten());
        let (_, keys) = Keyring::generate(self.keys.secrets().get(self.keys.tls().presented()), noise);
        let command = Command::Bootstrap { settings: self.node.options().settings.clone(), keys };
        match self.writer.write(WriteContext::default(), command).await {
            Ok(_) => tracing::info!("the cluster is initialized"),
            Err(WriteError::Refused(Refused::Bootstrapped)) => {}
            Err(error) => tracing::warn!("cannot initialize the cluster yet: {error}"),
        }
    }

    /// Checks that this replica's data belongs to the cluster in its configuration. With another
    /// cluster's data, it would either serve that cluster's clients at this address, or wait for a
    /// leader forever.
    async fn check_same_cluster(&self) -> Result<(), StartError> {
        let Some(own) = self.node.feed().cluster_id() else { return Ok(()) };
        let removed = self.node.feed().removed();
        // The address of a removed replica may belong to another one now.
        let others = self.node.options().peers.iter().filter(|(id, _)| *id != self.node.id() && !removed.contains(id));
        // The responses also carry clock readings, so those are known before this replica can become leader and
        // timestamp commands.
        let responses = join_all(others.map(|(id, address)| self.prober.probe(*id, address, REQUEST_TIMEOUT))).await;
        let refusal =
            responses.into_iter().filter_map(Result::err).find(|error| error.refusal == Some(ErrorCode::OtherCluster));
        match refusal {
            None => Ok(()),
            Some(refusal) => Err(StartError::Config(format!(
                "the data in {} belongs to cluster {own}, but a replica in cluster.peers belongs to a different \
                 cluster ({})",
                self.node.options().data_dir.display(),
                refusal.text
            ))),
        }
    }
}
