//! Transfers leadership to another replica.
//!
//! Once a transfer starts, the leader rejects writes until openraft's own, long timeout, even if the transfer fails. If the
//! chosen replica doesn't take over, the others notice only after their election timeouts, which are longer for a
//! replica that has seen a longer log. That takes seconds. The leader therefore probes the chosen replica first, and
//! moves on to the next one if it hasn't taken over within an election timeout.

use crate::membership::{MembershipOutcome, matched};
use crate::peer_monitor::Prober;
use crate::raft::election_history::ElectionHistory;
use crate::raft::node::RaftNode;
use crate::raft::types::Metrics;
use openraft::ServerState;
use quorumscale_state::ReplicaId;
use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The total timeout for all attempts on a LAN.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for probing a successor on a LAN.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a stopping leader waits for another replica to take over, on a LAN.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Why leadership was not transferred as requested.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    #[error("replica {0} is not a voter")]
    NotVoter(ReplicaId),
    #[error("replica {0} is not responding")]
    Silent(ReplicaId),
    #[error("no other voter is responding")]
    NoSuccessor,
    #[error("all other reachable voters are stopping")]
    AllStopping,
    #[error("replica {to} did not take over, and replica {leader} is now the leader: try again")]
    OtherWon { to: ReplicaId, leader: ReplicaId },
    #[error("replica {to} did not take over within {time_limit:.1?}: try again")]
    Timeout { to: ReplicaId, time_limit: Duration },
    #[error("this replica is stopping")]
    Stopping,
}

/// Transfers leadership away from this replica.
pub struct Handover {
    node: Arc<RaftNode>,
    prober: Arc<Prober>,
    history: Arc<ElectionHistory>,
}

impl Handover {
    pub fn new(node: &Arc<RaftNode>, prober: &Arc<Prober>, history: &Arc<ElectionHistory>) -> Self {
        Self { node: node.clone(), prober: prober.clone(), history: history.clone() }
    }

    /// Transfers leadership before shutdown, if this replica is the leader and another voter can take over.
    pub async fn before_stopping(&self) {
        let metrics = self.node.metrics();
        let voters = metrics.membership_config.membership().voter_ids().count();
        if metrics.state != ServerState::Leader || voters < 2 || !self.node.majority_responds(&metrics) {
            return;
        }
        match tokio::time::timeout(self.node.timing().allow(HANDOVER_TIMEOUT, 2), self.transfer(None)).await {
            Ok(Ok(Ok(to))) => tracing::info!("transferred leadership to replica {to}"),
            Ok(Ok(Err(_))) => {}
            Ok(Err(reason)) => tracing::warn!("stopping without transferring leadership: {reason}"),
            Err(_) => tracing::warn!("stopping without transferring leadership: no replica took over in time"),
        }
    }

    /// Transfers leadership if this replica is the leader. With `None`, the most up-to-date voter takes over.
    pub async fn transfer(&self, to: Option<ReplicaId>) -> MembershipOutcome<TransferError> {
        let metrics = self.node.metrics();
        if metrics.state != ServerState::Leader {
            return Ok(Err(metrics.current_leader.map(ReplicaId)));
        }
        if to == Some(self.node.id()) {
            return Ok(Ok(self.node.id()));
        }
        let mut successors = self.successors(&metrics);
        if let Some(to) = to {
            if !metrics.membership_config.membership().voter_ids().any(|voter| voter == to.0) {
                return Err(TransferError::NotVoter(to));
            }
            if !self.node.is_alive(&metrics, to) || !self.is_responsive(to).await {
                return Err(TransferError::Silent(to));
            }
            successors.retain(|other| *other != to);
            successors.insert(0, to);
        } else {
            // When all replicas stop at once, a voter that is already stopping would not take over.
            let others = successors.len();
            successors.retain(|voter| !self.node.is_leaving(*voter));
            if successors.is_empty() {
                return Err(match others {
                    0 => TransferError::NoSuccessor,
                    _ => TransferError::AllStopping,
                });
            }
            // A voter that froze a moment ago still counts as alive, so probe first. If none responds in time, keep the
            // order.
            for _ in 0..successors.len() {
                if self.is_responsive(successors[0]).await {
                    break;
                }
                successors.rotate_left(1);
            }
        }
        let leader = self.transfer_to_first(&successors).await?;
        match to {
            Some(to) if to != leader => Err(TransferError::OtherWon { to, leader }),
            _ => Ok(Ok(leader)),
        }
    }

    /// Tries these voters in order until one takes over, and returns the new leader.
    pub async fn transfer_to_first(&self, successors: &[ReplicaId]) -> Result<ReplicaId, TransferError> {
        let (started_at, timing) = (Instant::now(), self.node.timing());
        let time_limit = timing.allow(TRANSFER_TIMEOUT, 8);
        self.history.record_transfer(self.node.metrics().current_term + 1);
        for next in successors.iter().cycle() {
            if self.node.raft().trigger().transfer_leader(next.0).await.is_err() {
                return Err(TransferError::Stopping);
            }
            let is_replaced = |m: &Metrics| m.current_leader.is_some_and(|leader| leader != self.node.id().0);
            let wait = self.node.raft().wait(Some(timing.allow(timing.election_delay.start, 4)));
            let replaced = wait.metrics(is_replaced, "another replica leads").await;
            if let Some(leader) = replaced.ok().and_then(|metrics| metrics.current_leader) {
                return Ok(ReplicaId(leader));
            }
            if started_at.elapsed() >= time_limit {
                break;
            }
        }
        match successors.first() {
            Some(first) if self.reports_leadership(*first).await => Ok(*first),
            Some(first) => Err(TransferError::Timeout { to: *first, time_limit }),
            None => Err(TransferError::NoSuccessor),
        }
    }

    /// Returns the other voters that responded recently, most up-to-date first and witnesses last.
    fn successors(&self, metrics: &Metrics) -> Vec<ReplicaId> {
        let voters = metrics.membership_config.membership().voter_ids().map(ReplicaId);
        let mut others: Vec<_> =
            voters.filter(|id| *id != self.node.id() && self.node.is_alive(metrics, *id)).collect();
        others.sort_by_key(|id| (self.node.is_witness(*id), Reverse(matched(metrics, *id))));
        others
    }

    /// Returns true if a replica responds to a probe.
    async fn is_responsive(&self, id: ReplicaId) -> bool {
        let Some(address) = self.node.address(id) else { return false };
        let time_limit = self.node.timing().allow(PROBE_TIMEOUT, 3);
        timeout(time_limit, self.prober.probe_member(id, &address)).await.is_ok_and(|response| response.is_ok())
    }

    /// Asks the new leader directly, because the local Raft instance won't learn of it if it can't reach this replica.
    async fn reports_leadership(&self, id: ReplicaId) -> bool {
        let Some(address) = self.node.address(id) else { return false };
        self.prober.probe_member(id, &address).await.is_ok_and(|response| response.leader == id.0)
    }
}
