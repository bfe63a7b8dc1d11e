//! The part of a running replica that serves other pods and watches for reasons to restart.

use super::client::PodClient;
use super::reconcile::Reconciler;
use super::size::Size;
use super::{StatefulSet, volume};
use crate::keys::store::KeyStore;
use crate::peer_monitor::{Prober, Quorum, replaced_at, set_removed};
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::replica::Replica;
use crate::status::notes::Notes;
use crate::write::Writer;
use crate::{Concern, StartError, Unavailable, WriteContext, WriteError, wire};
use quorumscale_state::{Command, Origin, ReplicaId};
use quorumscale_util::boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a new replica waits for its first leader before the pod starts over.
const ADD_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a pod did not get the ID that it claimed.
#[derive(Debug, thiserror::Error)]
pub enum ClaimError {
    #[error(
        "the number of replicas is {size}, which excludes pod {ordinal}: to add pods, raise the number in \
         cluster.stateful_set.replicas_path (with Helm, the value \"replicas\")"
    )]
    BeyondSize { ordinal: u64, size: u64 },
    #[error("replica {id} is still running at {address}")]
    StillRunning { id: ReplicaId, address: String },
    #[error("ID {0} is not the pod's next ID")]
    NotNext(ReplicaId),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Write(#[from] WriteError),
}

/// A pod that has a replica ID.
pub struct Member {
    pub(super) size: Arc<Size>,
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    keys: Arc<KeyStore>,
    writer: Arc<Writer>,
    reader: Arc<Reader>,
    prober: Arc<Prober>,
    notes: Arc<Notes>,
    restart: CancellationToken,
    client: PodClient,
    reconciler: Reconciler,
}

impl Member {
    pub fn new(replica: &Replica, set: &StatefulSet) -> Result<Self, StartError> {
        let size = Arc::new(Size::open(&set.replicas_path).map_err(|e| StartError::Config(e.to_string()))?);
        let client = PodClient::new(&set.peer_address, replica.keys.secrets());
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
            reconciler: Reconciler::new(replica, &set.peer_address, &size),
            size,
        })
    }

    pub(super) fn describe(&self) -> wire::Pod {
        let (view, removed, metrics) = (self.node.feed().view(), self.node.feed().removed(), self.node.metrics());
        let (stored, keys) = (&metrics.membership_config, view.server_keys());
        let members = RaftNode::members_of(&metrics);
        // A recovered cluster has no records for the pods, but still knows the IDs of the previous members.
        let assigned = view.pod_replicas().map(|pod| pod.replica);
        let used: BTreeSet<_> = assigned.chain(members.keys().copied()).chain(removed.iter().copied()).collect();
        let newest: BTreeMap<_, _> = used.into_iter().map(|id| (id.pod_ordinal(), id.0)).collect();
        wire::Pod {
            ordinal: self.node.id().pod_ordinal(),
            replicas: self.size.get(),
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
        }
    }

    /// Assigns an ID to an empty pod. The state machine ensures that this succeeds at most once for each ID.
    pub(super) async fn claim(&self, replica: ReplicaId) -> Result<(), ClaimError> {
        let (ordinal, size) = (replica.pod_ordinal(), self.size.get());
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
        let origin = Origin::new("stateful set", format!("pod {ordinal}"));
        self.writer.write(origin.into(), Command::AssignReplicaId(replica)).await?;
        Ok(())
    }

    /// Runs until the replica stops.
    pub async fn run(self: Arc<Self>) {
        tokio::join!(self.reconciler.run(), self.follow_size(), self.watch());
    }

    async fn follow_size(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let size = self.size.clone();
            // The file may be on a slow disk, and this runtime also runs Raft.
            if let Ok(reloaded) = boxed::spawn_blocking(move || size.reload()).await {
                self.note(Concern::StatefulSetSize, reloaded.err().map(|error| error.to_string()));
            }
        }
    }

    /// Requests a restart when this process cannot continue as a member.
    async fn watch(&self) {
        let started_at = Instant::now();
        let reason = loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let is_obsolete = self.check_without_quorum().await;
            // The pod of a replaced cluster keeps its data, unless the other pods belong to the successor.
            if is_obsolete || self.quorum.is_removed() && replaced_at(&self.node.options().data_dir).is_none() {
                break "its replica was removed";
            }
            if volume::is_recovery_requested(&self.node.options().data_dir) {
                break "\"cluster recover\" was run";
            }
            if started_at.elapsed() > ADD_TIMEOUT && self.node.members().is_empty() && self.node.leader().is_none() {
                break "no leader has added its replica";
            }
        };
        tracing::warn!("this pod has to restart because {reason}");
        self.restart.cancel();
    }

    /// Asks the other pods why there is no quorum. The members that this replica knows may all have been replaced.
    /// Returns true if this replica can never be a member again.
    async fn check_without_quorum(&self) -> bool {
        if !self.quorum.is_lost() && !self.quorum.is_removed() {
            self.note(Concern::StatefulSetQuorum, None);
            return false;
        }
        let survey = self.client.survey(self.describe()).await;
        let view = self.node.feed().view();
        let is_obsolete = survey.is_obsolete(self.node.id(), view.server_keys().map(|keys| &**keys));
        if is_obsolete {
            set_removed(&self.node, &self.quorum);
        }
        self.note(Concern::StatefulSetQuorum, survey.majority_lost().map(|lost| lost.to_string()));
        is_obsolete
    }

    fn note(&self, concern: Concern, note: Option<String>) {
        if self.notes.set(concern, note.clone())
            && let Some(note) = note
        {
            tracing::warn!("{note}");
        }
    }
}
