//! Replicates the state with Raft. Other crates read and write it through [`Cluster`]. openraft's types are not used
//! outside this crate, on disk, or in messages.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `replica` | Starts a replica, connects the components below, and stops it |
//! | `raft` | The handle to openraft, timeouts, elections and leadership transfers |
//! | `write`, `read` | Writes through the leader, and linearizable reads |
//! | [`tailnets`] | A handle for each hosted tailnet, with its own view, changes, key and write quota |
//! | [`import_hold`] | Keeps a new cluster empty until Headscale's data is imported |
//! | `feed` | The current view, and subscriptions to changes |
//! | `store` | The log and the state in RocksDB. `store/install.rs` shows how a snapshot is installed |
//! | `peer`, `wire` | gRPC over mutual TLS between replicas, and its messages |
//! | `c2n` | Routes a request to a node through the replica that holds its stream |
//! | [`calls`], [`history_sync`] | Requests between the features of two replicas |
//! | `peer_monitor` | Whether this replica reaches the others and has a quorum |
//! | `membership`, [`invite`] | Adds, promotes and removes replicas |
//! | [`formation`] | Automatic membership for servers that share one configuration |
//! | `keys` | The cluster secret, and the server keys that it encrypts |
//! | `health`, `integrity` | Disk and clock problems, and checks that all replicas have the same records |
//! | `repair` | Replaces a replica whose data is corrupt |
//! | `status` | `cluster status` |
//! | [`backup`], [`recover`] | Backups, and recovery from permanent quorum loss |
//! | `production` | Whether a restored or recovered cluster may act on other systems |
//! | [`journal`] | Events and audit entries that wait for a quorum |
//! | `testing` | Test clusters and the simulation's API, with the `testing` feature |

pub mod archive;
pub mod backup;
mod blocking;
mod c2n;
pub mod calls;
pub mod crashes;
mod durable_file;
mod errors;
mod fatal;
mod feed;
pub mod formation;
mod health;
pub mod import_hold;
mod integrity;
pub mod invite;
pub mod journal;
mod keys;
mod membership;
mod meters;
mod options;
mod peer;
mod peer_monitor;
mod production;
mod raft;
mod read;
pub mod recover;
mod repair;
mod replica;
mod status;
mod store;
pub mod succession;
pub mod tailnets;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod wire;
mod write;

pub use backup::{BackupFailure, BackupStatus, LastBackup};
pub use c2n::{C2nError, C2nRequest, C2nResponse};
pub use errors::{MembershipError, StartError, Unavailable, WriteError};
pub use feed::subscription::{FeedEvent, Subscription};
pub use keys::secret::{SecretError, check_secrets};
pub use keys::{KeysError, import_noise_key};
pub use membership::autopilot::Autopilot;
pub use options::{ConfiguredTiming, Options};
pub use peer::history_sync;
pub use peer::relay_link::{IncomingRelayLink, RelayLink};
pub use quorumscale_util::process::end_process_after;
pub use replica::initial_state::{InitialState, NEW_CLUSTER};
pub use status::client_access::*;
pub use status::concern::Concern;
pub use status::counters::ReplicaTotals;
pub use status::{
    ClusterStatus, MemberStatus, PeerContact, Problem, ProblemKind, Rotation, RoundTrip, Verification, VerifiedReplica,
};
pub use status::{PodStatus, Rejoin};
pub use store::{StoreError, discard_data, has_data};
pub use write::context::WriteContext;

use futures::future::BoxFuture;
use membership::MembershipChange;
use quorumscale_state::{Command, Done, Envelope, ReplicaId, State};
use quorumscale_util::live::Live;
use quorumscale_util::opaque::Opaque;
use quorumscale_util::sensitive::Sensitive;
use replica::Replica;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// A handle to this replica's part of the cluster, for one tailnet. Cloning it is cheap.
#[derive(Clone)]
pub struct Cluster {
    replica: Arc<RunningReplica>,
    /// `None` for the default tailnet.
    scope: Option<Arc<tailnets::Scope>>,
    /// `None` for the replica itself.
    caller: Option<Arc<quorumscale_state::Caller>>,
    /// Whether the tailnet's quota has already been charged for this handle's write.
    is_prepaid: bool,
}

/// Stops the replica when the last handle is dropped, if it was not shut down before.
struct RunningReplica {
    replica: Opaque<Arc<Replica>>,
    /// Set if this replica must not accept clients until its record is in the state.
    requires_record: OnceLock<()>,
    /// Clients are not accepted until this is canceled.
    startup_hold: OnceLock<CancellationToken>,
    import_hold: import_hold::ImportHold,
    /// Deleted after the replica has stopped.
    #[cfg(any(test, feature = "testing"))]
    _data_dir: Option<tempfile::TempDir>,
}

impl RunningReplica {
    fn new(replica: Arc<Replica>) -> Self {
        Self {
            replica: Opaque::new(replica),
            requires_record: OnceLock::new(),
            startup_hold: OnceLock::new(),
            import_hold: Default::default(),
            #[cfg(any(test, feature = "testing"))]
            _data_dir: None,
        }
    }
}

impl std::ops::Deref for RunningReplica {
    type Target = Arc<Replica>;
    fn deref(&self) -> &Arc<Replica> {
        &self.replica
    }
}

impl Drop for RunningReplica {
    fn drop(&mut self) {
        self.replica.abandon();
    }
}

impl From<Cluster> for Live<Arc<State>> {
    fn from(cluster: Cluster) -> Self {
        Self::new(move || cluster.view())
    }
}

// The body of an `async fn` is compiled again in every crate that awaits it, along with everything that it awaits.
// Methods that reach into Raft return boxed futures, so that it is compiled only here.
impl Cluster {
    /// Starts this replica's cluster layer: opens its store and joins its peers, or starts a
    /// new cluster if the store is empty and `options` allow it. Returns when the replica is
    /// connected to its cluster, or after some seconds without a connection.
    pub async fn start(options: Options) -> Result<Self, StartError> {
        let replica = replica::start::start(options).await?;
        Ok(Self { replica: Arc::new(RunningReplica::new(replica)), scope: None, caller: None, is_prepaid: false })
    }

    /// Returns this replica's ID.
    pub fn id(&self) -> ReplicaId {
        self.replica.node.id()
    }

    /// Returns true if this replica is a member of the cluster, and there is no other.
    pub fn is_only_member(&self) -> bool {
        self.replica.node.members().into_keys().eq([self.id()])
    }

    /// Returns a random number that identifies this run of the replica's process.
    pub fn incarnation(&self) -> u64 {
        self.replica.node.incarnation()
    }

    /// Returns the state that this replica has applied. The call is cheap, and successive views never go backward.
    pub fn view(&self) -> Arc<State> {
        self.own_part(self.root_view())
    }

    /// Returns a view that contains every write that any replica acknowledged before the call.
    pub fn linearizable(&self) -> BoxFuture<'_, Result<Arc<State>, Unavailable>> {
        Box::pin(async move { Ok(self.own_part(self.replica.reader.linearizable().await?)) })
    }

    /// Returns this replica's view if it passes `check`, and otherwise a linearizable one. This saves a round trip
    /// before a write that repeats the check, and never rejects a request because this replica is behind.
    pub async fn view_for_write(&self, check: impl FnOnce(&State) -> bool) -> Result<Arc<State>, Unavailable> {
        let view = self.view();
        if check(&view) { Ok(view) } else { self.linearizable().await }
    }

    /// Returns true if [`Cluster::view`] is known to contain every write that was acknowledged more than `max_age` ago.
    pub fn is_fresh(&self, max_age: std::time::Duration) -> bool {
        self.replica.reader.is_fresh(max_age)
    }

    /// Applies a command. When this returns, [`Cluster::view`] on this replica contains the change.
    /// After any failure and retry, the command is applied at most once.
    pub async fn write(&self, command: Command) -> Result<Done, WriteError> {
        self.submit(WriteContext::default(), command).await
    }

    /// Applies a command like [`Cluster::write`], in this handle's tailnet and as its caller. The context may carry an
    /// `Idempotency-Key`, and the command is added to the audit log if the context has an origin.
    pub fn submit(&self, ctx: WriteContext, command: Command) -> BoxFuture<'_, Result<Done, WriteError>> {
        let write = self.send(self.envelope(&ctx, command), ctx);
        let Some(scope) = &self.scope else { return write };
        Box::pin(async move {
            let result = write.await;
            if matches!(result, Err(WriteError::Unavailable(_))) {
                scope.has_failed_write.store(true, Ordering::Relaxed);
            }
            result
        })
    }

    /// Returns true if the cluster did not take a write of this hosted tailnet since the last call. A task may be
    /// waiting to retry that write.
    pub fn take_failed_write(&self) -> bool {
        self.scope.as_ref().is_some_and(|scope| scope.has_failed_write.swap(false, Ordering::Relaxed))
    }

    fn send(&self, envelope: Envelope, ctx: WriteContext) -> BoxFuture<'_, Result<Done, WriteError>> {
        Box::pin(async move {
            let started_at = tokio::time::Instant::now();
            self.check_import_hold(&envelope.command).await?;
            let permit = self.wait_for_quota(&envelope).await?;
            // Registrations are frequent, and cannot revoke a credential.
            let is_registration = matches!(envelope.command, Command::RegisterWithKey { .. });
            let before = (ctx.origin.is_some() && !is_registration).then(|| self.view());
            let done = self.replica.writer.write(ctx, envelope).await.inspect_err(|error| self.count_if_full(error))?;
            self.replica.local_status.counters.count_write(started_at.elapsed());
            drop(permit);
            if before.is_some_and(|before| self.view().has_revoked_since(&before)) {
                self.applied_everywhere(Self::REVOKED_EVERYWHERE).await;
            }
            Ok(done)
        })
    }

    /// Waits until every replica has caught up with this one. Gives up after `time_limit`, because an unresponsive
    /// replica may be down permanently.
    pub fn applied_everywhere(&self, time_limit: std::time::Duration) -> BoxFuture<'_, ()> {
        Box::pin(self.replica.prober.applied_everywhere(self.root_view().index(), time_limit))
    }

    /// Returns a receiver for the log index of [`Cluster::view`]. Unlike [`Cluster::changes`], it reports every write.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.scope.as_ref().map_or_else(|| self.replica.node.feed().applied(), |scope| scope.applied.subscribe())
    }

    /// Subscribes to the changes that this replica applies from now on.
    pub fn changes(&self) -> Subscription {
        self.subscribers().subscribe()
    }

    fn subscribers(&self) -> &feed::subscription::Subscribers {
        self.scope.as_ref().map_or(self.replica.node.feed().subscribers(), |scope| &scope.subscribers)
    }

    /// Returns a receiver that is `true` while this replica is in contact with a quorum and keeps up with its log.
    /// The value changes about 5 s after either stops.
    pub fn quorum(&self) -> watch::Receiver<bool> {
        self.replica.quorum.subscribe()
    }

    /// Returns true if this replica believes that it is the leader.
    pub fn is_leader(&self) -> bool {
        self.replica.node.is_leader()
    }

    /// Returns a receiver for changes of [`Cluster::is_leader`]. It is updated slightly later than
    /// that method.
    pub fn leadership(&self) -> watch::Receiver<bool> {
        self.replica.node.leadership()
    }

    /// Returns cluster time: the local time, clamped to stay near the other replicas' clocks, or the time of the last
    /// command if that is later.
    pub fn now(&self) -> quorumscale_state::Time {
        self.replica.writer.now()
    }

    /// Returns the beat of this replica's periodic tasks. Polling on it keeps an idle replica asleep for longer.
    pub fn metronome(&self) -> quorumscale_util::timer_coalescing::Metronome {
        self.replica.node.metronome()
    }

    /// Returns the runtime of Raft and the peer connections, for the watchdog.
    pub fn runtime(&self) -> tokio::runtime::Handle {
        self.replica.node.runtime().clone()
    }

    /// Makes this replica the source of `Time::cluster_now` for the whole process.
    pub fn install_clock(&self) {
        let clocks = self.replica.clocks.clone();
        quorumscale_util::clock::install(move || clocks.now().0);
    }

    /// Returns the time at which each other member last responded, or an empty list if this replica is not the leader.
    /// A member that is too far behind to serve clients counts as silent, because it cannot close its sessions.
    pub fn peer_contact(&self) -> Vec<PeerContact> {
        let mut contacts = self.replica.node.peer_contact();
        for contact in &mut contacts {
            if let Some(since) = self.replica.prober.progress.stepped_back(contact.id) {
                contact.last = contact.last.min(Some(since));
            }
        }
        contacts
    }

    /// Returns `false` while the state still has an earlier run of this replica on record. Sessions
    /// that this run opened would count as sessions of the earlier one. See also [`Self::require_record`].
    pub fn knows_this_run(&self) -> bool {
        match self.root_view().replica(self.id()) {
            _ if self.replica.startup_hold.get().is_some_and(|hold| !hold.is_cancelled()) => false,
            Some(replica) => replica.incarnation == self.incarnation(),
            None => self.replica.requires_record.get().is_none(),
        }
    }

    /// Makes [`Self::knows_this_run`] wait for this replica's first record, which a new or restored cluster lacks.
    pub fn require_record(&self) {
        let _ = self.replica.requires_record.set(());
    }

    /// Makes [`Self::knows_this_run`] wait until the returned token is canceled.
    pub fn hold_clients(&self) -> CancellationToken {
        self.replica.startup_hold.get_or_init(CancellationToken::new).clone()
    }

    /// Returns the server's Noise key, or `None` before bootstrap.
    pub fn noise_key(&self) -> Option<Arc<quorumscale_tailcfg::PrivateKey>> {
        self.replica.keys.noise_key()
    }

    /// Encrypts the server's private keys, with `noise` as the Noise key, in the form that the
    /// state stores. Returns `None` before bootstrap, or if the keys cannot be decrypted.
    pub fn seal_noise_key(&self, noise: &quorumscale_tailcfg::PrivateKey) -> Option<String> {
        let view = self.view();
        let keys = view.server_keys()?;
        let sealed = self.replica.keys.keyring()?.seal_noise(noise, keys);
        sealed.inspect_err(|error| tracing::error!("{error}")).ok()
    }

    /// Encrypts data that the state stores for one purpose, so that only holders of the cluster's
    /// secret can read it. Returns `None` before bootstrap, or if the cluster's keys cannot be
    /// decrypted.
    pub fn seal(&self, purpose: &str, plain: &[u8]) -> Option<String> {
        Some(keys::seal_data(&*self.data_key()?, purpose, plain))
    }

    /// Decrypts the result of [`Cluster::seal`]. Returns `None` if it was encrypted by another
    /// cluster or for another purpose.
    pub fn unseal(&self, purpose: &'static str, sealed: &str) -> Option<Sensitive<Vec<u8>>> {
        let plain = keys::unseal_data(&*self.data_key()?, purpose, sealed);
        plain.inspect_err(|error| tracing::error!("{error}")).ok()
    }

    /// Derives 32 bytes that only holders of the cluster secret can compute. They are the same on
    /// every replica for the same label and input.
    pub fn derive(&self, label: &str, input: &[u8]) -> [u8; 32] {
        match &self.scope {
            None => self.replica.keys.derive(label, input),
            // Without its key, the tailnet has been purged, and nothing derived for it may be valid.
            Some(_) => self.data_key().map_or_else(rand::random, |key| keys::derive(&key, label, input)),
        }
    }

    /// Polls every replica for its status, and reports the responses that arrive within a second plus three round
    /// trips.
    pub fn status(&self) -> BoxFuture<'_, ClusterStatus> {
        Box::pin(async move { self.replica.reporter.summarize(&self.replica.reporter.poll().await) })
    }

    /// Compares all replicas' records at one log index, and each replica's disk with its memory. This reads every
    /// record.
    pub fn verify(&self) -> BoxFuture<'_, Result<Verification, Unavailable>> {
        Box::pin(self.replica.verifier.verify())
    }

    /// Adds a replica as a learner, and returns when it has caught up.
    pub async fn add(&self, id: ReplicaId, address: String) -> Result<(), MembershipError> {
        self.replica.membership.change(MembershipChange::Add(id, address)).await.map(drop)
    }

    /// Promotes a learner to a voter.
    pub async fn promote(&self, id: ReplicaId) -> Result<(), MembershipError> {
        self.replica.membership.change(MembershipChange::Promote(id)).await.map(drop)
    }

    /// Removes a voter or learner. Its ID is never reused.
    pub async fn remove(&self, id: ReplicaId) -> Result<(), MembershipError> {
        self.replica.membership.change(MembershipChange::Remove(id)).await.map(drop)
    }

    /// Creates an invitation for one new replica. See [`invite`].
    pub fn invite(
        &self,
        ctx: WriteContext,
        request: invite::InvitationRequest,
    ) -> BoxFuture<'_, Result<invite::IssuedInvitation, MembershipError>> {
        Box::pin(self.replica.issuer.invite(self.clone(), ctx, request))
    }

    /// Sets the YAML configuration that invited replicas copy. Only the first call has an effect.
    pub fn share_configuration(&self, shared: impl Into<Live<Sensitive<String>>>) {
        self.replica.reception.share_configuration(shared.into());
    }

    /// Transfers leadership to another voter. With `None`, the most up-to-date one takes over.
    pub async fn transfer_leader(&self, to: Option<ReplicaId>) -> Result<ReplicaId, MembershipError> {
        self.replica.membership.change(MembershipChange::Transfer(to)).await
    }

    /// Sets the replica that should lead whenever it is healthy.
    pub fn set_preferred_leader(&self, id: Option<ReplicaId>) {
        self.replica.local_status.set_preferred_leader(id);
    }

    /// Replaces the rules for removing dead replicas. A change restarts the time that a replica must be unreachable.
    pub fn set_autopilot(&self, autopilot: Autopilot) {
        self.replica.autopilot.send_if_modified(|current| std::mem::replace(current, autopilot) != autopilot);
    }

    /// Switches to the secret in `cluster.secret_path`, if all replicas accept it in addition to
    /// the one in `cluster.previous_secret_path`.
    pub fn rotate_secret(&self) -> BoxFuture<'_, Result<Rotation, MembershipError>> {
        Box::pin(self.replica.rotation.rotate_secret())
    }

    /// Returns a backup of `view` as an archive in parts, or `None` before the cluster has its
    /// keys. The archive contains the server's keys unencrypted, so the caller has to encrypt it.
    pub fn backup(&self, view: Arc<State>) -> Option<tokio::sync::mpsc::Receiver<std::io::Result<bytes::Bytes>>> {
        self.scope.is_none().then(|| self.replica.backup_source.stream(view))?
    }

    /// Saves a backup of at least this replica's state to the scheduled backups' destination. Returns `None` if it is
    /// still running after a while.
    pub fn back_up_now(&self) -> BoxFuture<'_, Result<Option<LastBackup>, MembershipError>> {
        let replica = &self.replica;
        let scheduler = backup::BackupScheduler::new(
            &replica.node,
            &replica.quorum,
            &replica.clocks,
            &replica.prober,
            &replica.backups,
        );
        Box::pin(async move { scheduler.save_now(self.root_view().index()).await })
    }

    /// Replaces the schedule of this replica's backups. `None` turns them off.
    pub fn set_backup_schedule(&self, schedule: Option<backup::BackupSchedule>) {
        self.replica.backups.set_schedule(schedule);
    }

    /// Sets the number of streams that this replica reports in its status.
    pub fn set_clients(&self, count: u64) {
        match &self.scope {
            None => self.replica.local_status.set_clients(count),
            Some(scope) => scope.clients.store(count, Ordering::Relaxed),
        }
    }

    /// Returns true if this replica was removed from its cluster. A removed replica never regains quorum.
    pub fn is_removed(&self) -> bool {
        self.replica.quorum.is_removed()
    }

    /// Returns a token that is canceled when this replica starts shutting down and should accept no more clients.
    pub fn leaving(&self) -> CancellationToken {
        self.replica.leaving().clone()
    }

    /// Starts a graceful shutdown: cancels [`Cluster::leaving`], notifies the other replicas so that clients are
    /// directed to them, and transfers leadership if necessary. Requests in progress continue. This is best effort and
    /// takes about a second.
    pub fn leave(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.replica.leave())
    }

    /// Transfers leadership if necessary, stops the replica, and closes the store.
    pub fn shutdown(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.replica.shutdown().await;
        })
    }
}
