//! Autopilot: the leader removes replicas that have been dead for a long time, if the configuration
//! enables it. The configuration keys have the names that Consul and Vault use.
//!
//! # Rules
//!
//! The leader then removes replicas that have been unreachable for longer than
//! `cluster.autopilot.dead_server_last_contact_threshold` (24 hours by default), one at a time. The timer restarts
//! whenever a new leader is elected or these settings change. A voter is removed only if at least
//! `cluster.autopilot.min_quorum` voters (three or more) remain and a majority of them respond, so a three-replica
//! cluster first needs a fourth voter.

use crate::membership::{MembershipChange, MembershipChanges};
use crate::raft::divergence::Divergence;
use crate::raft::node::RaftNode;
use crate::write::Writer;
use openraft::ServerState;
pub use quorumscale_cluster_types::{Autopilot, LEAST_MIN_QUORUM};
use quorumscale_state::{AdminAction, Command, Origin, ReplicaId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often the leader checks the replicas.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A member that responded within this time counts as alive.
const ALIVE: Duration = Duration::from_secs(10);

/// A member as the leader sees it.
#[derive(Clone, Copy, Debug)]
struct Server {
    id: ReplicaId,
    voter: bool,
    silent_for: Duration,
}

/// The task that removes dead replicas.
pub struct DeadReplicaCleanup {
    node: Arc<RaftNode>,
    writer: Arc<Writer>,
    membership: Arc<MembershipChanges>,
    divergence: Arc<Divergence>,
}

impl DeadReplicaCleanup {
    pub fn new(
        node: &Arc<RaftNode>,
        writer: &Arc<Writer>,
        membership: &Arc<MembershipChanges>,
        divergence: &Arc<Divergence>,
    ) -> Self {
        Self {
            node: node.clone(),
            writer: writer.clone(),
            membership: membership.clone(),
            divergence: divergence.clone(),
        }
    }

    /// Removes dead replicas one at a time while this replica is the leader.
    pub async fn run(self, mut settings: watch::Receiver<Autopilot>) {
        while let Ok(autopilot) = settings.wait_for(|rules| rules.cleanup_dead_servers).await.map(|rules| *rules) {
            self.run_until_changed(autopilot, &settings).await;
        }
    }

    async fn run_until_changed(&self, autopilot: Autopilot, settings: &watch::Receiver<Autopilot>) {
        // When each member last responded to this leader. A new leader starts from the current time, so that every
        // member gets the full threshold.
        let mut last_seen = BTreeMap::new();
        loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            if *settings.borrow() != autopilot {
                return;
            }
            // Removing a diverged replica discards its changes, which only an operator may decide.
            let Some(servers) = self.servers(&mut last_seen).filter(|_| !self.divergence.stops_writes()) else {
                last_seen.clear();
                continue;
            };
            let Some(dead) = to_remove(&servers, &autopilot) else { continue };
            tracing::warn!(
                "autopilot: removing replica {dead}, which has not responded for {:?}",
                autopilot.dead_server_last_contact_threshold
            );
            match self.membership.change_here(MembershipChange::Remove(dead)).await {
                Ok(_) => self.record_autopilot(dead, autopilot.dead_server_last_contact_threshold).await,
                Err(refusal) => tracing::warn!("autopilot: cannot remove replica {dead}: {refusal}"),
            }
        }
    }

    async fn record_autopilot(&self, dead: ReplicaId, silent_for: Duration) {
        let origin = Origin::new("autopilot", format!("replica {}", self.node.id()));
        let action = AdminAction {
            action: "replica.remove".into(),
            subject: format!("replica {dead}"),
            detail: format!("no answer for {silent_for:?}"),
        };
        if let Err(error) = self.writer.write(origin.into(), Command::Note(action)).await {
            tracing::warn!("autopilot: cannot record the removal in the audit log: {error}");
        }
    }

    /// Returns all members, or `None` if this replica is not the leader.
    fn servers(&self, last_seen: &mut BTreeMap<ReplicaId, Instant>) -> Option<Vec<Server>> {
        let metrics = self.node.metrics();
        if metrics.state != ServerState::Leader {
            return None;
        }
        let contact = self.node.peer_contact();
        let members = RaftNode::members_of(&metrics);
        last_seen.retain(|id, _| members.contains_key(id));
        let servers = members.into_iter().map(|(id, (_, voter))| {
            let last = contact.iter().find(|peer| peer.id == id).and_then(|peer| peer.last);
            let entry = last_seen.entry(id).or_insert_with(Instant::now);
            if let Some(last) = last {
                *entry = (*entry).max(last.into());
            }
            let silent_for = if id == self.node.id() { Duration::ZERO } else { entry.elapsed() };
            Server { id, voter, silent_for }
        });
        Some(servers.collect())
    }
}

/// Returns the dead replica to remove next, if one may be removed. A learner may always be removed.
/// A voter may be removed only if enough voters remain and a majority of them is alive.
fn to_remove(servers: &[Server], autopilot: &Autopilot) -> Option<ReplicaId> {
    let is_dead = |server: &&Server| server.silent_for >= autopilot.dead_server_last_contact_threshold;
    let dead: Vec<&Server> = servers.iter().filter(is_dead).collect();
    if let Some(learner) = dead.iter().find(|server| !server.voter) {
        return Some(learner.id);
    }
    let left = servers.iter().filter(|server| server.voter).count().checked_sub(1)?;
    let alive = servers.iter().filter(|server| server.voter && server.silent_for < ALIVE && !is_dead(server)).count();
    let keeps_quorum = left >= autopilot.min_quorum.max(LEAST_MIN_QUORUM) && alive > left / 2;
    dead.first().filter(|_| keeps_quorum).map(|server| server.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn servers(silent: &[Duration]) -> Vec<Server> {
        (1..)
            .zip(silent)
            .map(|(id, silent_for)| Server { id: ReplicaId(id), voter: true, silent_for: *silent_for })
            .collect()
    }

    fn removed(servers: &[Server], min_quorum: usize) -> Option<u64> {
        let autopilot = Autopilot { cleanup_dead_servers: true, min_quorum, ..Autopilot::default() };
        to_remove(servers, &autopilot).map(|id| id.0)
    }

    #[test]
    fn dead_voter_is_removed_only_once_replaced() {
        let z = Duration::ZERO;
        assert_eq!(removed(&servers(&[z, z, DAY]), 3), None, "only two voters would remain");
        assert_eq!(removed(&servers(&[z, z, DAY, z]), 3), Some(3));
        assert_eq!(removed(&servers(&[z, z, DAY, z]), 4), None, "min_quorum");
        assert_eq!(removed(&servers(&[z, z, DAY]), 0), None, "the minimum is always at least three");
        assert_eq!(removed(&servers(&[z, z, DAY / 2, z]), 3), None, "the threshold has not passed");
        assert_eq!(removed(&servers(&[z, z, z, DAY, DAY]), 3), Some(4), "one replica is removed at a time");
    }

    #[test]
    fn no_removal_without_live_majority() {
        let (z, minute) = (Duration::ZERO, Duration::from_secs(60));
        assert_eq!(removed(&servers(&[z, z, minute, minute, DAY]), 3), None);
    }

    #[test]
    fn dead_learner_is_always_removed() {
        let mut three = servers(&[Duration::ZERO, Duration::ZERO, DAY, DAY]);
        three[3].voter = false;
        assert_eq!(removed(&three, 3), Some(4));
    }
}
