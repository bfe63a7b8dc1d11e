//! Monitors the other replicas.
//!
//! Two tasks ask the other replicas for their status: [`QuorumWatch`] asks the leader, and [`PeerMonitor`] asks all
//! members. Both use the [`Prober`], which also measures the round-trip times.
//!
//! | Module | Decides |
//! |---|---|
//! | [`quorum`] | whether this replica is connected to a quorum |
//! | [`backlog`] | whether this replica keeps up with the leader, and whether the leader commits its entries |
//! | [`reach`] | whether connections work in one direction only: between follower and leader, or leader and most others |
//! | [`progress`] | whether a member has stopped storing or applying the log |
//! | [`relocation`] | whether a member has moved to its address in `cluster.peers` |
//! | [`removal`] | whether this replica was removed |
//! | [`standby`] | when to open the connections that this replica needs if it becomes the leader |

mod backlog;
mod probe;
mod progress;
mod quorum;
mod reach;
mod relocation;
mod removal;
mod standby;

pub use probe::{ProbeError, ProbeResult, ProbeResults, Prober, probe};
pub use quorum::{Quorum, QuorumWatch, TIMEOUT};
pub use reach::Reachability;
pub use removal::{removal_marker, removal_notice, replaced_at, set_removed, set_replaced, was_removed};

use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::raft::placement::Placement;
use crate::raft::rollback::RollbackGuard;
use standby::Standby;
use std::sync::Arc;
use std::time::Duration;

/// How often all members are polled.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The task that polls all members.
pub struct PeerMonitor {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    reach: Arc<Reachability>,
    rollback: Arc<RollbackGuard>,
    prober: Arc<Prober>,
    handover: Arc<Handover>,
}

impl PeerMonitor {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        reach: &Arc<Reachability>,
        rollback: &Arc<RollbackGuard>,
        prober: &Arc<Prober>,
        handover: &Arc<Handover>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            reach: reach.clone(),
            rollback: rollback.clone(),
            prober: prober.clone(),
            handover: handover.clone(),
        }
    }

    /// Polls all members to measure round-trip times. The responses also explain a missing quorum, and show a leader
    /// whether the others can reach it and whether another replica should lead. This is also how a replica detects its
    /// own removal, since the leader stops contacting it.
    pub async fn run(self) {
        let (mut placement, mut standby) = (Placement::default(), Standby::default());
        // The first poll decides whom this replica may vote for, and the members are only known once Raft responds.
        let _ = self.node.current_vote().await;
        while !self.quorum.is_removed() {
            let next = self.node.metronome().next(CHECK_INTERVAL);
            let responses = self.prober.probe_all().await;
            if responses.values().flatten().any(|response| response.caller_removed) {
                set_removed(&self.node, &self.quorum);
            }
            self.rollback.update(&responses).await;
            self.reach.update(&responses).await;
            self.prober.progress.update(&responses, tokio::time::Instant::now());
            relocation::find_moved(&self.node, &self.prober, &responses).await;
            placement.place_leader(&self.node, &self.handover, &responses).await;
            standby.connect(&self.node, &self.prober, &responses).await;
            tokio::time::sleep_until(next).await;
        }
    }
}
