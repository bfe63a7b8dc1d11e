//! Transfers leadership to another replica.
//!
//! Once Raft is told to transfer leadership, the leader refuses writes, even if the transfer fails
//! (openraft 0.10.0-alpha.37). If the chosen replica does not take over, the others notice that
//! there is no leader only after their election timeouts, which are longer for a replica that has
//! seen a longer log: this takes seconds. So the leader first asks the chosen replica whether it
//! answers, and if that replica does not lead after an election timeout, tells the next one to take
//! over.

use crate::membership::{MembershipOutcome, matched};
use crate::replica::{Metrics, Replica};
use openraft::ServerState;
use quorumscale_state::{ReplicaId, Standing};
use std::cmp::Reverse;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The timeout for all attempts together, on a LAN.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for a successor to answer that it is alive, on a LAN.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

impl Replica {
    /// Transfers leadership if this replica leads. With `None`, the most up-to-date voter takes
    /// over.
    pub async fn transfer(&self, to: Option<ReplicaId>) -> MembershipOutcome {
        let metrics = self.metrics();
        if metrics.state != ServerState::Leader {
            return Ok(Err(metrics.current_leader.map(ReplicaId)));
        }
        if to == Some(self.id) {
            return Ok(Ok(self.id));
        }
        let mut successors = self.successors(&metrics);
        if let Some(to) = to {
            if !metrics.membership_config.membership().voter_ids().any(|voter| voter == to.0) {
                return Err(format!("replica {to} is no voter"));
            }
            if !self.is_alive(&metrics, to) || !self.is_there(to).await {
                return Err(format!("replica {to} does not answer"));
            }
            successors.retain(|other| *other != to);
            successors.insert(0, to);
        } else {
            // When all replicas stop at once, a voter that is already stopping would not take over.
            let others = successors.len();
            successors.retain(|voter| !self.is_leaving(*voter));
            if successors.is_empty() {
                return Err(match others {
                    0 => "no other voter answers".into(),
                    _ => "every other voter that answers is stopping".into(),
                });
            }
            // A voter that froze a moment ago still counts as alive. If none answers in time, the
            // order does not change.
            for _ in 0..successors.len() {
                if self.is_there(successors[0]).await {
                    break;
                }
                successors.rotate_left(1);
            }
        }
        let leader = self.hand_to(&successors).await?;
        match to {
            Some(to) if to != leader => {
                Err(format!("replica {to} did not take over, and replica {leader} leads now: try again"))
            }
            _ => Ok(Ok(leader)),
        }
    }

    /// Makes the first of these voters the leader, or the next one if it does not take over.
    /// Returns the new leader.
    pub async fn hand_to(&self, successors: &[ReplicaId]) -> Result<ReplicaId, String> {
        let (begun, timing) = (Instant::now(), self.timing());
        let time_limit = timing.allow(TRANSFER_TIMEOUT, 8);
        self.elections.record_transfer(self.metrics().current_term + 1);
        for next in successors.iter().cycle() {
            if self.raft.trigger().transfer_leader(next.0).await.is_err() {
                return Err("this replica is stopping".into());
            }
            let is_replaced = |m: &Metrics| m.current_leader.is_some_and(|leader| leader != self.id.0);
            let wait = self.raft.wait(Some(timing.allow(timing.election_delay.start, 4)));
            let replaced = wait.metrics(is_replaced, "another replica leads").await;
            if let Some(leader) = replaced.ok().and_then(|metrics| metrics.current_leader) {
                return Ok(ReplicaId(leader));
            }
            if begun.elapsed() >= time_limit {
                break;
            }
        }
        match successors.first() {
            Some(first) if self.says_that_it_leads(*first).await => Ok(*first),
            Some(first) => Err(format!("replica {first} did not take over within {time_limit:.1?}: try again")),
            None => Err("no other voter answers".into()),
        }
    }

    /// Returns the other voters that answered this leader recently, the most up-to-date first.
    fn successors(&self, metrics: &Metrics) -> Vec<ReplicaId> {
        let voters = metrics.membership_config.membership().voter_ids().map(ReplicaId);
        let mut others: Vec<_> = voters.filter(|id| *id != self.id && self.is_alive(metrics, *id)).collect();
        others.sort_by_key(|id| Reverse(matched(metrics, *id)));
        others
    }

    /// Returns whether a replica answers now.
    async fn is_there(&self, id: ReplicaId) -> bool {
        let Some(address) = self.address(id) else { return false };
        let time_limit = self.timing().allow(PROBE_TIMEOUT, 3);
        timeout(time_limit, self.ask_member(id, &address)).await.is_ok_and(|answer| answer.is_ok())
    }

    /// Asks the new leader itself: if it cannot reach this replica, Raft here does not learn about
    /// it.
    async fn says_that_it_leads(&self, id: ReplicaId) -> bool {
        let Some(address) = self.address(id) else { return false };
        self.ask_member(id, &address).await.is_ok_and(|answer| answer.leader == id.0)
    }

    /// Returns whether a member reported that it stops, and has not started again since.
    pub fn is_leaving(&self, id: ReplicaId) -> bool {
        self.feed.view().replica(id).is_some_and(|replica| replica.standing == Standing::Leaving)
    }
}
