//! The handle to this replica's Raft instance, on which the other components are built.

use crate::feed::Feed;
use crate::peer::{ConnectProblem, PeerConnections};
use crate::raft::backoff::Backoff;
use crate::raft::timing::Timing;
use crate::raft::types::{self, Metrics, Raft, Vote};
use crate::{Options, PeerContact};
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use quorumscale_state::{ReplicaId, Standing};
use quorumscale_util::opaque::Opaque;
use quorumscale_util::timer_coalescing::Metronome;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A member counts as alive if it responded to the leader within this time plus four round trips.
const ALIVE: Duration = Duration::from_secs(2);

/// Raft has stopped on this replica, or is being stopped.
#[derive(Debug)]
pub struct ReplicaStopped;

/// This replica's Raft instance, with its network and the output of its state machine. Every query is local.
pub struct RaftNode {
    id: ReplicaId,
    incarnation: u64,
    options: Options,
    raft: Opaque<Raft>,
    feed: Arc<Feed>,
    links: Arc<PeerConnections>,
    runtime: Handle,
    stopping: CancellationToken,
    leads: watch::Sender<bool>,
    metronome: Metronome,
}

impl RaftNode {
    /// Wraps a Raft instance that was built on the current runtime.
    pub fn new(options: Options, raft: Raft, feed: Arc<Feed>, links: Arc<PeerConnections>) -> Self {
        Self {
            id: options.id,
            incarnation: rand::random(),
            options,
            raft: Opaque::new(raft),
            feed,
            links,
            runtime: Handle::current(),
            stopping: CancellationToken::new(),
            leads: watch::Sender::new(false),
            metronome: Metronome::start(),
        }
    }

    pub fn id(&self) -> ReplicaId {
        self.id
    }

    /// Returns a random number that identifies this run of the process.
    pub fn incarnation(&self) -> u64 {
        self.incarnation
    }

    /// Returns the beat of this replica's periodic tasks.
    pub fn metronome(&self) -> Metronome {
        self.metronome
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    pub fn feed(&self) -> &Arc<Feed> {
        &self.feed
    }

    pub fn links(&self) -> &Arc<PeerConnections> {
        &self.links
    }

    /// Returns the runtime of Raft and the peer connections.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Returns a token that is canceled when Raft starts shutting down.
    pub fn stopping(&self) -> &CancellationToken {
        &self.stopping
    }

    /// Returns a receiver for changes of [`Self::is_leader`]. It is updated slightly later than that method.
    pub fn leadership(&self) -> watch::Receiver<bool> {
        self.leads.subscribe()
    }

    /// Passes Raft's current role on to [`Self::leadership`], and the members' addresses to the connections.
    pub fn publish_server_state(&self) {
        let metrics = self.raft.server_metrics().borrow_watched().clone();
        let leads = metrics.state == ServerState::Leader;
        self.leads.send_if_modified(|before| std::mem::replace(before, leads) != leads);
        let nodes = metrics.membership_config.membership().nodes();
        self.links.set_members(nodes.map(|(id, node)| (ReplicaId(*id), node.addr.clone())).collect());
    }

    /// Returns the members with their addresses, and whether each is a voter.
    pub fn members(&self) -> BTreeMap<ReplicaId, (String, bool)> {
        Self::members_of(&self.raft.metrics().borrow_watched())
    }

    /// Returns the members that count toward a majority. A learner may have been dead since its join failed.
    pub fn voters(&self) -> BTreeSet<ReplicaId> {
        self.members().into_iter().filter_map(|(id, (_, votes))| votes.then_some(id)).collect()
    }

    /// Returns the members in a copy of the metrics, for callers that need a consistent picture.
    pub fn members_of(metrics: &Metrics) -> BTreeMap<ReplicaId, (String, bool)> {
        let stored = &metrics.membership_config;
        let voters: BTreeSet<u64> = stored.membership().voter_ids().collect();
        let nodes = stored.membership().nodes();
        nodes.map(|(id, node)| (ReplicaId(*id), (node.addr.clone(), voters.contains(id)))).collect()
    }

    /// Reads the vote from Raft itself, because its metrics can lag behind.
    pub async fn current_vote(&self) -> Result<Vote, ReplicaStopped> {
        self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(|_| ReplicaStopped)
    }

    /// Returns a copy of Raft's current metrics, because Raft blocks while they are borrowed.
    pub fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// Returns true if this replica is the leader. Reads Raft's own metrics, so the result is current as soon as a
    /// leadership transfer finishes.
    pub fn is_leader(&self) -> bool {
        self.raft.metrics().borrow_watched().state == ServerState::Leader
    }

    /// Returns the leader, as far as this replica knows.
    pub fn leader(&self) -> Option<ReplicaId> {
        self.raft.server_metrics().borrow_watched().current_leader.map(ReplicaId)
    }

    /// Waits until this replica learns of a leader other than `leader`.
    pub async fn replaced(&self, leader: ReplicaId) {
        let before = self.leader();
        let mut changes = self.raft.server_metrics();
        loop {
            let now = self.leader();
            if now.is_some_and(|now| now != leader) && now != before {
                return;
            }
            if changes.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Waits before the next attempt, but only until there is a leader other than `tried`.
    pub async fn pause_before_retry(&self, backoff: &mut Backoff, tried: Option<ReplicaId>) {
        let mut changes = self.raft.server_metrics();
        let new_leader = async {
            while self.leader().is_none_or(|leader| Some(leader) == tried) {
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        };
        tokio::select! {
            () = backoff.pause() => {}
            () = new_leader => {}
        }
    }

    /// Returns the address at which peers connect to a member.
    pub fn address(&self, id: ReplicaId) -> Option<String> {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        membership.membership().get_node(&id.0).map(|node| node.addr.clone())
    }

    pub fn timing(&self) -> Timing {
        let membership = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let voters = membership.membership().voter_ids().map(ReplicaId);
        Timing::new(&self.options, self.links.round_trips.farthest(voters))
    }

    /// Waits until this replica has applied the log up to `index`.
    pub async fn applied_here(&self, index: u64, deadline: Instant) -> Result<(), ()> {
        let mut applied = self.feed.applied();
        let wait = applied.wait_for(|applied| *applied >= index);
        match tokio::time::timeout_at(deadline, wait).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(()),
        }
    }

    /// Returns true if this replica is the leader but has probably been cut off from its quorum.
    pub fn has_lease_expired(&self) -> bool {
        self.quorum_silence().is_some_and(|silence| silence >= self.timing().leader_lease)
    }

    /// Returns the time since a quorum acknowledged this leader, or `None` if none has yet.
    pub fn quorum_silence(&self) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.membership_config.membership().voter_ids().eq([self.id.0]) {
            return Some(Duration::ZERO);
        }
        metrics.last_quorum_acked.filter(|_| metrics.state == ServerState::Leader).map(types::age)
    }

    /// Returns the time at which a quorum last responded to this leader, or `None` if this replica is not the leader.
    pub fn last_quorum_contact(&self, metrics: &Metrics) -> Option<std::time::Instant> {
        if metrics.state != ServerState::Leader {
            return None;
        }
        // A sole voter is its own quorum, and Raft records no responses for it.
        if metrics.membership_config.membership().voter_ids().all(|voter| voter == self.id.0) {
            return Some(std::time::Instant::now());
        }
        metrics.last_quorum_acked.map(types::instant)
    }

    /// Returns the time at which each other member last responded, if this replica is the leader.
    pub fn peer_contact(&self) -> Vec<PeerContact> {
        let metrics = self.metrics();
        let Some(heartbeats) = metrics.heartbeat.filter(|_| metrics.state == ServerState::Leader) else {
            return Vec::new();
        };
        let membership = metrics.membership_config.membership().clone();
        let others = membership.nodes().filter(|(id, _)| **id != self.id.0);
        let contact = others.map(|(id, node)| PeerContact {
            id: ReplicaId(*id),
            last: heartbeats.get(id).copied().flatten().map(types::instant),
            refused: self.links.problem(ReplicaId(*id), &node.addr) == Some(ConnectProblem::Refused),
        });
        contact.collect()
    }

    /// Returns true if enough voters are responding to elect another leader.
    pub fn majority_responds(&self, metrics: &Metrics) -> bool {
        let voters: Vec<u64> = metrics.membership_config.membership().voter_ids().collect();
        voters.iter().filter(|voter| self.is_alive(metrics, ReplicaId(**voter))).count() * 2 > voters.len()
    }

    /// Returns true if a member responded recently and its port hasn't refused a connection since.
    pub fn is_alive(&self, metrics: &Metrics, id: ReplicaId) -> bool {
        let heartbeat = metrics.heartbeat.as_ref().and_then(|h| h.get(&id.0).copied().flatten());
        let node = metrics.membership_config.membership().get_node(&id.0);
        let refuses = node.is_some_and(|node| self.links.problem(id, &node.addr) == Some(ConnectProblem::Refused));
        let max_age = ALIVE + 4 * self.links.round_trips.to(id);
        id == self.id || (!refuses && heartbeat.is_some_and(|at| types::age(at) < max_age))
    }

    /// Returns true if a member announced its shutdown and hasn't restarted since.
    pub fn is_leaving(&self, id: ReplicaId) -> bool {
        self.feed.view().replica(id).is_some_and(|replica| replica.standing == Standing::Leaving)
    }

    /// Returns true if a replica serves no clients, and leads only while no other replica can.
    pub fn is_witness(&self, id: ReplicaId) -> bool {
        if id == self.id() { self.options().is_witness } else { self.feed.view().is_witness(id) }
    }
}
