//! The part of a running replica that serves other servers and watches for reasons to restart.

use super::client::{CallError, Client};
use super::reconcile::{Reconciler, StepError};
use super::roster::Roster;
use super::size::{MAX_REPLICAS, Size};
use super::survey::Survey;
use super::volume;
use crate::keys::store::KeyStore;
use crate::peer_monitor::{Prober, Quorum, replaced_at, set_removed};
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::replica::Replica;
use crate::status::notes::Notes;
use crate::write::Writer;
use crate::{Concern, StartError, Unavailable, WriteContext, WriteError, wire};
use futures::future::join_all;
use quorumscale_state::restoration::{self, CopyStatus};
use quorumscale_state::{Command, Origin, ReplicaId, generation};
use quorumscale_util::boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a follower relies on a silent leader to call empty servers. It must call them itself before they create a
/// cluster.
const LEADER_SILENCE: Duration = Duration::from_millis(1500);
/// How long a new replica waits for its first leader before the server starts over.
const ADD_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a server did not get an ID.
#[derive(Debug, thiserror::Error)]
pub(super) enum ClaimError {
    #[error(
        "the number of replicas is {size}, which excludes pod {ordinal}: to add pods, raise the number in \
         cluster.stateful_set.replicas_path (with Helm, the value \"replicas\")"
    )]
    BeyondSize { ordinal: u64, size: u64 },
    #[error("replica {id} is still running at {address}")]
    StillRunning { id: ReplicaId, address: String },
    #[error("ID {0} is not the pod's next ID")]
    NotNext(ReplicaId),
    #[error("either all servers or none must be pods of a StatefulSet: correct cluster.stateful_set")]
    OtherKind,
    #[error("the cluster already has {MAX_REPLICAS} members: remove one first")]
    Full,
    #[error("this server's release cannot read all of the cluster's data: upgrade it first")]
    OldRelease,
    #[error("the leader cannot connect to this server: {0}")]
    Unreachable(CallError),
    #[error("the leader changed")]
    NotLeader,
    #[error(transparent)]
    Step(#[from] StepError),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Write(#[from] WriteError),
}

/// A server that has a replica ID.
pub struct Member {
    pub(super) roster: Arc<Roster>,
    pub(super) node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    keys: Arc<KeyStore>,
    pub(super) writer: Arc<Writer>,
    pub(super) reader: Arc<Reader>,
    prober: Arc<Prober>,
    notes: Arc<Notes>,
    restart: CancellationToken,
    pub(super) client: Client,
    pub(super) reconciler: Reconciler,
}

impl Member {
    pub fn new(replica: &Replica) -> Result<Self, StartError> {
        let roster = Arc::new(Roster::new(replica.node.options()).map_err(|e| StartError::Config(e.to_string()))?);
        _ = replica.roster.set(roster.clone());
        let client = Client::new(replica.keys.secrets());
        Ok(Self {
            node: replica.node.clone(),
            quorum: replica.quorum.clone(),
            keys: replica.keys.clone(),
            writer: replica.writer.clone(),
            reader: replica.reader.clone(),
            prober: replica.prober.clone(),
            notes: replica.notes.clone(),
            restart: replica.restart.clone(),
            client: client.map_err(|e| StartError::Config(e.to_string()))?,
            reconciler: Reconciler::new(replica, &roster),
            roster,
        })
    }

    pub(super) fn describe(&self) -> wire::Pod {
        let (view, removed, metrics) = (self.node.feed().view(), self.node.feed().removed(), self.node.metrics());
        let (stored, keys) = (&metrics.membership_config, view.server_keys());
        let members = RaftNode::members_of(&metrics);
        // A recovered cluster has no records of claims, but still knows the IDs of the previous members.
        let assigned = view.pod_replicas().map(|pod| pod.replica);
        let invited = view.invitations().filter_map(|invitation| Some(invitation.admission.as_ref()?.replica));
        let used: BTreeSet<_> =
            assigned.chain(invited).chain(members.keys().copied()).chain(removed.iter().copied()).collect();
        let newest: BTreeMap<_, _> = used.into_iter().map(|id| (id.pod_ordinal(), id.0)).collect();
        wire::Pod {
            replica: self.node.id().0,
            cluster_id: keys.map(|keys| keys.cluster_id.clone()).unwrap_or_default(),
            previous_cluster_ids: keys.map(|keys| keys.previous_cluster_ids.clone()).unwrap_or_default(),
            leads: self.node.is_leader() && self.quorum.is_available() && keys.is_some(),
            applied: view.index(),
            members: members.keys().map(|id| id.0).collect(),
            voters: stored.membership().voter_ids().collect(),
            changing: stored.membership().get_joint_config().len() > 1 || *stored.log_id() > metrics.last_applied,
            removed: removed.iter().map(|id| id.0).collect(),
            newest: newest.into_values().collect(),
            secret: self.keys.secrets().get(self.keys.tls().presented()).fingerprint(),
            obstacle: self.reconciler.obstacle().unwrap_or_default(),
            member_addresses: members.values().map(|(address, _)| address.clone()).collect(),
            unconfirmed: restoration::status(&view) != CopyStatus::Confirmed,
            generation: generation::current(&view).map_or(0, |generation| generation.number),
            ..self.roster.describe()
        }
    }

    /// Assigns an ID to an empty server. The state machine ensures that this succeeds at most once for each ID.
    pub(super) async fn claim(&self, request: &wire::ClaimRequest) -> Result<ReplicaId, ClaimError> {
        let replica = ReplicaId(request.replica);
        match (self.roster.pods().map(|(_, size)| size.get()), request.address.is_empty()) {
            (Some(size), true) => self.assign_to_pod(replica, size).await.map(|()| replica),
            (None, false) => self.admit(request).await,
            _ => Err(ClaimError::OtherKind),
        }
    }

    /// Records a pod's next ID. The pod's address follows from the ID, so the reconciler does the rest.
    async fn assign_to_pod(&self, replica: ReplicaId, size: u64) -> Result<(), ClaimError> {
        let ordinal = replica.pod_ordinal();
        if ordinal >= size {
            return Err(ClaimError::BeyondSize { ordinal, size });
        }
        let view = self.reader.linearizable().await?;
        for (id, (address, _)) in self.node.members() {
            if id.pod_ordinal() == ordinal && self.prober.probe_member(id, &address).await.is_ok() {
                return Err(ClaimError::StillRunning { id, address });
            }
            // The replica that created the cluster never claimed its ID. It cannot be replaced before a second replica
            // has joined, so this is early enough to record it.
            if view.pod_replica(id.pod_ordinal()).is_none() {
                self.writer.write(WriteContext::default(), Command::AssignReplicaId(id)).await?;
            }
        }
        if replica != self.describe().next_id(ordinal) {
            return Err(ClaimError::NotNext(replica));
        }
        let origin = Origin::new(self.reconciler.actor(), format!("pod {ordinal}"));
        self.writer.write(origin.into(), Command::AssignReplicaId(replica)).await?;
        Ok(())
    }

    /// Runs until the replica stops.
    pub async fn run(self: Arc<Self>) {
        match self.roster.pods() {
            Some((_, size)) => {
                tokio::join!(self.reconciler.run(), self.follow_size(size), self.watch());
            }
            None if self.node.options().is_automatic() => {
                tokio::join!(self.reconciler.run(), self.follow_servers(), self.watch());
            }
            // A replica with a configured ID still admits servers that have none.
            None => self.reconciler.run().await,
        }
    }

    async fn follow_size(&self, size: &Arc<Size>) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let size = size.clone();
            // The file may be on a slow disk, and this runtime also runs Raft.
            if let Ok(reloaded) = boxed::spawn_blocking(move || size.reload()).await {
                self.note(Concern::StatefulSetSize, reloaded.err().map(|error| error.to_string()));
            }
        }
    }

    async fn follow_servers(&self) {
        let interval = self.roster.introduction_interval();
        self.resolve().await;
        loop {
            // A follower leaves this to its leader. The loss of the quorum would be noticed too late.
            if self.node.is_leader() || self.quorum.silence() > LEADER_SILENCE {
                self.resolve().await;
                // A silent server must not delay the next round.
                let introductions = tokio::time::timeout(interval, self.introduce());
                let _ = tokio::join!(introductions, self.node.metronome().tick(interval));
            } else {
                self.node.metronome().tick(interval).await;
            }
        }
    }

    async fn resolve(&self) {
        if let Err(error) = self.roster.resolve().await {
            tracing::debug!("{error}");
        }
    }

    /// Calls the listed servers that may be empty. Their list may lack this replica, so they could otherwise create a
    /// second cluster. A copy that is only a rehearsal must not attract them.
    async fn introduce(&self) {
        let own = self.describe();
        if own.unconfirmed || self.quorum.is_removed() {
            return;
        }
        let absent: Vec<&String> = {
            let metrics = self.node.metrics();
            let is_alive = |address: &str| own.member_at(address).is_some_and(|id| self.node.is_alive(&metrics, id));
            own.listed.iter().filter(|address| !is_alive(address.as_str())).collect()
        };
        let mut calls = Vec::new();
        for address in absent {
            calls.push(self.client.introduce(address, &own.address));
        }
        join_all(calls).await;
    }

    /// Requests a restart when this process cannot continue as a member.
    async fn watch(&self) {
        let (started_at, data_dir) = (Instant::now(), &self.node.options().data_dir);
        let reason = loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            let has_to_rejoin = self.check_without_quorum().await;
            // The pod of a replaced cluster keeps its data, unless the other pods belong to the successor.
            let is_removed_pod =
                self.roster.pods().is_some() && self.quorum.is_removed() && replaced_at(data_dir).is_none();
            if has_to_rejoin || is_removed_pod {
                break "its replica was removed";
            }
            if volume::is_recovery_requested(data_dir) {
                break "\"cluster recover\" was run";
            }
            if started_at.elapsed() > ADD_TIMEOUT && self.node.members().is_empty() && self.node.leader().is_none() {
                break "no leader has added its replica";
            }
        };
        tracing::warn!("this server has to restart because {reason}");
        self.restart.cancel();
    }

    /// Asks the other servers why there is no quorum. The members that this replica knows may all have been replaced,
    /// or have moved. Returns true if this replica can never be a member again, and its server should rejoin.
    async fn check_without_quorum(&self) -> bool {
        if !self.quorum.is_lost() && !self.quorum.is_removed() {
            self.note(Concern::StatefulSetQuorum, None);
            return false;
        }
        let survey = self.roster.survey(&self.client, self.describe()).await;
        self.note(Concern::StatefulSetQuorum, survey.majority_lost().map(|lost| lost.to_string()));
        let (id, view) = (self.node.id(), self.node.feed().view());
        let keys = view.server_keys().map(|keys| &**keys);
        if !survey.is_obsolete(id, keys) {
            self.find_moved(&survey);
            return false;
        }
        set_removed(&self.node, &self.quorum);
        // A server that an administrator has removed stays out until it is restarted.
        self.roster.pods().is_some()
            || survey.has_successor(keys)
            || survey.has_other_member_at(&self.node.options().advertise_addr, id)
    }

    /// Calls members at their new addresses, which they can only announce once there is a leader.
    fn find_moved(&self, survey: &Survey) {
        let Some(cluster_id) = self.node.feed().cluster_id() else { return };
        for (id, (known, _)) in self.node.members() {
            if let Some(found) = survey.replica(&cluster_id, id) {
                self.node.links().redirect(id, &known, (found.address != known).then_some(found.address.as_str()));
            }
        }
    }

    fn note(&self, concern: Concern, note: Option<String>) {
        if self.notes.set(concern, note.clone())
            && let Some(note) = note
        {
            tracing::warn!("{note}");
        }
    }
}
