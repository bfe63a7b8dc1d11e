//! Reports the status of this replica.

use crate::backup::ScheduledBackups;
use crate::health::LocalHealth;
use crate::health::clock_skew::PeerClocks;
use crate::keys::store::KeyStore;
use crate::raft::election_history::ElectionHistory;
use crate::raft::node::RaftNode;
use crate::raft::types::{RaftInstant, age};
use crate::status::concern::{Concern, Placement};
use crate::status::counters::ActivityCounters;
use crate::status::notes::Notes;
use crate::status::probes::ProbeReports;
use crate::wire;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use quorumscale_state::{COMMAND_FORMAT, ReplicaId};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// Builds the status that this replica sends to its peers.
pub struct LocalStatus {
    node: Arc<RaftNode>,
    clocks: Arc<PeerClocks>,
    keys: Arc<KeyStore>,
    health: Arc<LocalHealth>,
    history: Arc<ElectionHistory>,
    pub notes: Arc<Notes>,
    backups: Arc<ScheduledBackups>,
    /// The number of streams that this replica serves.
    clients: AtomicU64,
    preferred_leader: Mutex<Option<ReplicaId>>,
    pub counters: ActivityCounters,
    pub probe_reports: ProbeReports,
}

impl LocalStatus {
    pub fn new(
        node: &Arc<RaftNode>,
        clocks: &Arc<PeerClocks>,
        keys: &Arc<KeyStore>,
        health: &Arc<LocalHealth>,
        history: &Arc<ElectionHistory>,
        notes: &Arc<Notes>,
        backups: &Arc<ScheduledBackups>,
    ) -> Self {
        Self {
            node: node.clone(),
            clocks: clocks.clone(),
            keys: keys.clone(),
            health: health.clone(),
            history: history.clone(),
            notes: notes.clone(),
            backups: backups.clone(),
            clients: AtomicU64::new(0),
            preferred_leader: Mutex::default(),
            counters: ActivityCounters::default(),
            probe_reports: ProbeReports::default(),
        }
    }

    /// Returns the status of this replica.
    pub async fn own_status(&self, caller: ReplicaId) -> wire::StatusResponse {
        let metrics = self.node.metrics();
        let view = self.node.feed().view();
        let role = match metrics.state {
            ServerState::Leader => "leader",
            ServerState::Candidate => "candidate",
            ServerState::Follower => "follower",
            ServerState::Learner | ServerState::Shutdown => "learner",
        };
        let last_quorum_contact = self.node.last_quorum_contact(&metrics);
        let heartbeats = metrics.heartbeat.as_ref().filter(|_| metrics.state == ServerState::Leader);
        let caller_age = heartbeats.and_then(|h| h.get(&caller.0).copied().flatten());
        let peers = self.node.options().peers.iter();
        self.notes.set(Concern::OpenFiles, quorumscale_limits::open_files_problem());
        let notes = self.notes.placed(Placement::ReplicaNote).map(|(_, text)| text);
        let reported = self.notes.placed(Placement::ReplicaProblem);
        let reported = reported.map(|(concern, text)| wire::Problem { kind: concern.name().into(), text });
        wire::StatusResponse {
            id: self.node.id().0,
            version: env!("CARGO_PKG_VERSION").into(),
            cluster_id: self.node.feed().cluster_id().unwrap_or_default(),
            role: role.into(),
            term: metrics.current_term,
            leader: metrics.current_leader.unwrap_or(0),
            applied: metrics.last_applied.map(|id| id.index),
            committed: metrics.local_committed.map(|id| id.index),
            clients: self.clients.load(Ordering::Relaxed) + self.node.feed().hosted().clients(),
            initialized: self.node.raft().is_initialized().await.unwrap_or(true),
            command_format: COMMAND_FORMAT,
            caller_removed: self.node.feed().removed().contains(&caller),
            knows_caller: view.replica(caller).is_some() || self.node.feed().removed().contains(&caller),
            quorum_age_ms: last_quorum_contact.map(|at| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)),
            caller_age_ms: caller_age.map(age_ms),
            membership: Some(metrics.membership_config.membership().into()),
            secret: self.keys.secrets().get(self.keys.tls().presented()).fingerprint(),
            secrets: self.keys.secrets().all().map(|(_, secret)| secret.fingerprint()).collect(),
            last_log: self.last_log(),
            notes: notes.chain(self.node.feed().hosted().notes(&view)).collect(),
            configured_peers: peers.map(|(id, a)| wire::membership::Member { id: id.0, address: a.clone() }).collect(),
            problems: self.health.problems().into_iter().map(Into::into).chain(reported).collect(),
            time_ms: self.clocks.own_ms(),
            incarnation: self.node.incarnation(),
            backups: self.backups.report(),
            round_trips: self.node.links().round_trips.report(),
            recent_elections: self.history.recent(),
            fixed_election_timeout: self.node.options().fixed_election_timeout,
            preferred_leader: self.preferred_leader().unwrap_or(0),
            activity: Some(self.counters.report()),
            acknowledged: self.node.links().acknowledged.report(metrics.membership_config.nodes().map(|(id, _)| *id)),
            rolled_back: self.health.is_rolled_back(),
            history: self.health.history(),
            has_room_for_revocations: !self.health.is_disk_full(),
            probes: self.probe_reports.get(self.node.id()).map(|(_, report)| report.into()).unwrap_or_default(),
        }
    }

    /// Returns the replica in `cluster.preferred_leader`, or the one that has taken its place.
    pub fn preferred_leader(&self) -> Option<u64> {
        let configured = (*self.preferred_leader.lock().unwrap_or_else(PoisonError::into_inner))?;
        let feed = self.node.feed();
        let newest = feed.view().pod_replica(configured.pod_ordinal()).map(|claim| claim.replica);
        let successor = newest.filter(|id| *id > configured && feed.removed().contains(&configured));
        Some(successor.unwrap_or(configured).0)
    }

    /// Returns the ID of the last entry in this replica's log.
    fn last_log(&self) -> Option<wire::LogId> {
        wire::to_wire(self.node.raft().data_metrics().borrow_watched().last_log.as_ref())
    }

    pub fn set_preferred_leader(&self, id: Option<ReplicaId>) {
        *self.preferred_leader.lock().unwrap_or_else(PoisonError::into_inner) = id;
    }

    pub fn set_clients(&self, count: u64) {
        self.clients.store(count, Ordering::Relaxed);
    }
}

fn age_ms(moment: RaftInstant) -> u64 {
    u64::try_from(age(moment).as_millis()).unwrap_or(u64::MAX)
}
