//! Makes replicas that are restarted at the same time stop one after another, so that the cluster keeps its quorum.
//!
//! A replica first claims its turn, and then asks the others for their claims. It stops if a majority is healthy and
//! has no claim, and otherwise withdraws its own and tries again. Of any replicas that stop together, the one that
//! claimed last has seen all the other claims, so no leader or write is needed, and a crash leaves no lock behind.

use futures::future::join_all;
use quorumscale_cluster::calls::{Call, CallError};
use quorumscale_cluster::{Cluster, ClusterStatus};
use quorumscale_state::ReplicaId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// The longest wait for a turn. It counts toward the time for handing over clients, so the stop timeouts cover it.
const TIME_LIMIT: Duration = Duration::from_secs(100);
/// How long to wait for a replica that doesn't respond, if the signal may also mean that the whole cluster is stopping.
const SHORT_ABSENCE: Duration = Duration::from_secs(10);
/// The time left for handing over clients once another replica wants to stop. Two such turns fit into [`TIME_LIMIT`].
const SHARED_HANDOVER: Duration = Duration::from_secs(30);
/// The pause between attempts in milliseconds. It is random, so that two claims don't keep colliding.
const PAUSE: std::ops::Range<u64> = 100..500;
/// After this many attempts without a response from a majority, no quorum is left to protect. A busy replica can miss one.
const ROUNDS_IN_MINORITY: u32 = 3;

/// Asks a replica whether it has claimed a turn.
#[derive(Serialize, Deserialize)]
struct IsStopping {}

impl Call for IsStopping {
    const NAME: &str = "is-stopping";
    type Response = bool;
}

pub struct Turns {
    cluster: Cluster,
    has_claim: Arc<AtomicBool>,
    asked: Arc<Notify>,
}

/// Returns how long a stop on SIGTERM waits for a replica that doesn't respond. The packaged service receives that
/// signal only for a restart or a reboot, so there the others are expected to return.
pub fn max_absence() -> Duration {
    if quorumscale_release::Installer::of_this_service().is_some() { TIME_LIMIT } else { SHORT_ABSENCE }
}

impl Turns {
    pub fn new(cluster: &Cluster) -> Self {
        let turns = Self { cluster: cluster.clone(), has_claim: Arc::default(), asked: Arc::default() };
        let (has_claim, asked) = (turns.has_claim.clone(), turns.asked.clone());
        cluster.serve_call(move |IsStopping {}| {
            asked.notify_waiters();
            Some(has_claim.load(Ordering::SeqCst))
        });
        turns
    }

    /// Makes the other replicas wait for this one, which stops whether or not it is its turn.
    pub fn claim(&self) {
        self.has_claim.store(true, Ordering::SeqCst);
    }

    /// Waits until this replica can stop without costing the quorum. Returns false if it has given up.
    pub async fn wait(&self, max_absence: Duration) -> bool {
        let has_turn = timeout(TIME_LIMIT, self.keep_trying(max_absence)).await.unwrap_or(false);
        if !has_turn {
            tracing::warn!("too few replicas became healthy in time, so the cluster loses its quorum until one starts");
        }
        has_turn
    }

    /// Runs a handover, and starts it again with a shorter limit if another replica wants to stop. That replica would
    /// otherwise give up waiting before this one is back.
    pub async fn hand_over<F: Future<Output = ()>>(&self, time_limit: Duration, hand_over: impl Fn(Duration) -> F) {
        let started_at = Instant::now();
        tokio::select! {
            () = hand_over(time_limit) => return,
            () = self.asked.notified() => {}
        }
        hand_over(time_limit.saturating_sub(started_at.elapsed()).min(SHARED_HANDOVER)).await;
    }

    async fn keep_trying(&self, max_absence: Duration) -> bool {
        let (own, mut all_seen_at, mut is_logged) = (self.cluster.id().0, Instant::now(), false);
        let mut rounds_in_minority = 0;
        loop {
            self.claim();
            let status = self.status_without_claimants().await;
            let responding = status.voters().filter(|voter| voter.term.is_some()).count();
            // With one or two voters, every stop costs the quorum.
            let has_no_spare = status.voters().count() <= status.majority();
            rounds_in_minority = if responding < status.majority() { rounds_in_minority + 1 } else { 0 };
            let is_lost = !status.has_quorum || rounds_in_minority >= ROUNDS_IN_MINORITY;
            if status.can_stop(own) || has_no_spare || is_lost {
                return true;
            }
            self.has_claim.store(false, Ordering::SeqCst);
            if responding > status.majority() {
                all_seen_at = Instant::now();
            } else if all_seen_at.elapsed() >= max_absence {
                return false;
            }
            if !std::mem::replace(&mut is_logged, true) {
                tracing::info!(
                    "stopping now would cost the quorum, so this replica keeps serving until enough others are \
                     healthy, for up to {TIME_LIMIT:?}. To stop it at once, send SIGINT"
                );
            }
            sleep(Duration::from_millis(rand::random_range(PAUSE))).await;
        }
    }

    /// Returns the status, in which a replica that may be stopping is not healthy.
    async fn status_without_claimants(&self) -> ClusterStatus {
        let ask = |(id, _): (ReplicaId, String)| async move { (id.0, self.cluster.call(id, &IsStopping {}).await) };
        // Ask for the claims first. Otherwise, a replica could restart between a healthy status and its response.
        let claims = join_all(self.cluster.peer_addresses().into_iter().map(ask)).await;
        // The previous release doesn't serve the call, and only announces its stop in the status.
        let stays = |id| claims.iter().any(|it| it.0 == id && matches!(it.1, Ok(false) | Err(CallError::NotServed)));
        let mut status = self.cluster.status().await;
        for member in &mut status.members {
            member.healthy &= stays(member.id);
        }
        status
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::select_all;
    use quorumscale_cluster::testing::{TIMEOUT, TestReplicas};

    async fn three() -> (TestReplicas, Vec<Turns>) {
        let replicas = TestReplicas::three().await;
        for id in 1..=3 {
            replicas.status_when(id, |status| status.failures_tolerated == 1).await;
        }
        let turns = (1..=3).map(|id| Turns::new(replicas.at(id))).collect();
        (replicas, turns)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn one_of_three_stops_at_a_time() {
        let (replicas, turns) = three().await;
        let mut waiting: Vec<_> =
            turns.iter().map(|it| Box::pin(async move { (it.wait(TIMEOUT).await, it) })).collect();
        while !waiting.is_empty() {
            let ((has_turn, first), _, mut rest) = select_all(waiting).await;
            assert!(has_turn);
            if !rest.is_empty() {
                let second = timeout(Duration::from_secs(1), select_all(rest.iter_mut())).await;
                assert!(second.is_err(), "two replicas had a turn at the same time");
            }
            // As after a restart.
            first.has_claim.store(false, Ordering::SeqCst);
            waiting = rest;
        }
        replicas.stop_all().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn wait_for_an_absent_replica_is_bounded() {
        let (mut replicas, turns) = three().await;
        replicas.stop(3).await;
        replicas.status_when(1, |status| status.has_quorum && status.leader != Some(3)).await;
        let (started_at, max_absence) = (Instant::now(), Duration::from_millis(500));
        assert!(!turns[0].wait(max_absence).await);
        assert!((max_absence..TIMEOUT).contains(&started_at.elapsed()));

        replicas.stop(2).await;
        assert!(turns[0].wait(TIMEOUT).await, "the last replica has no quorum to protect");
        replicas.stop_all().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn handover_speeds_up_for_a_waiting_replica() {
        let (replicas, turns) = three().await;
        turns[0].claim();
        let handover = turns[0].hand_over(TIME_LIMIT, |time_limit| async move {
            if time_limit > SHARED_HANDOVER {
                std::future::pending::<()>().await;
            }
        });
        let mut handover = Box::pin(handover);
        assert!(timeout(Duration::from_millis(200), &mut handover).await.is_err(), "no replica is waiting yet");
        tokio::select! {
            () = handover => {}
            _ = turns[1].wait(TIMEOUT) => panic!("the second replica stopped waiting during the handover"),
        }
        replicas.stop_all().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn single_replica_does_not_wait() {
        let mut replicas = TestReplicas::new(1, 1);
        replicas.start_all(&[1]).await;
        assert!(Turns::new(replicas.at(1)).wait(Duration::ZERO).await);
        replicas.stop_all().await;
    }
}
