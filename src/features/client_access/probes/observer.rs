//! Probes the other replicas, and turns the results into findings.

use super::endpoint::{Endpoint, FailureKind, Handshake, ProbeError};
use super::{Finding, Observation, SILENCE, recent_report};
use quorumscale_cluster::Cluster;
use quorumscale_state::{LeasePhase, ReplicaId, Standing};
use quorumscale_util::boxed;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

const INTERVAL: Duration = Duration::from_secs(2);
/// The number of consecutive probes that restore or withdraw a service.
const PASSES: u32 = 2;
const FAILURES: u32 = 3;
/// A replica that accepts connections but responds late is probably busy, and moving its clients would add to the load.
const LATE_RESPONSES: u32 = 15;
/// While a client port passes, only one of this many probes includes the handshake, which costs more.
const PROBES_PER_HANDSHAKE: u32 = 5;

pub struct Observer {
    cluster: Cluster,
    handshake: Handshake,
    targets: BTreeMap<ReplicaId, Target>,
    /// The last lease on the virtual IP whose failure counts against its holder. It is one more than the last lease
    /// that passed, so an address that replicas can never reach doesn't keep moving.
    trusted_epoch: Arc<AtomicU64>,
}

struct Target {
    added: Instant,
    findings: watch::Receiver<Observation>,
    _task: AbortOnDropHandle<()>,
}

impl Observer {
    pub fn new(cluster: Cluster, handshake: Handshake) -> Self {
        Self { cluster, handshake, targets: BTreeMap::new(), trusted_epoch: Arc::default() }
    }

    /// Follows the membership, and returns the current findings.
    pub fn observe(&mut self) -> BTreeMap<u64, Observation> {
        let Self { cluster, handshake, targets, trusted_epoch } = self;
        let view = cluster.view();
        targets.retain(|id, _| view.replica(*id).is_some());
        let observe = |id: ReplicaId| {
            let target = targets.entry(id).or_insert_with(|| {
                let (publish, findings) = watch::channel(Observation::default());
                let task =
                    boxed::spawn(probe_continuously(cluster.clone(), id, *handshake, trusted_epoch.clone(), publish));
                Target { added: Instant::now(), findings, _task: AbortOnDropHandle::new(task) }
            });
            let last_response = cluster.probe_report(id).map_or(target.added, |(received, _)| received);
            let is_silent = last_response.elapsed() >= SILENCE && !cluster.has_exited(id);
            (
                id.0,
                if is_silent {
                    Observation { is_silent, ..Observation::default() }
                } else {
                    target.findings.borrow().clone()
                },
            )
        };
        view.replicas().map(|replica| replica.id).filter(|id| *id != cluster.id()).map(observe).collect()
    }
}

/// The result of a probe, or `None` if there was nothing to learn.
type Outcome = Option<Result<(), ProbeError>>;

async fn probe_continuously(
    cluster: Cluster,
    id: ReplicaId,
    handshake: Handshake,
    trusted_epoch: Arc<AtomicU64>,
    publish: watch::Sender<Observation>,
) {
    let (mut client_port, mut relay, mut stun) = (Streak::default(), Streak::default(), Streak::default());
    loop {
        let next = cluster.metronome().next(INTERVAL);
        let due = client_port.needs_handshake().then_some(handshake);
        let outcomes = tokio::join!(
            probe_client_port(&cluster, id, due, &trusted_epoch),
            probe_relay(&cluster, id),
            probe_stun(&cluster, id)
        );
        // A relay that is down explains a silent STUN port.
        let is_relay_up = matches!(outcomes.1, Some(Ok(())));
        publish.send_replace(Observation {
            is_silent: false,
            client_port: client_port.add(outcomes.0),
            relay: relay.add(outcomes.1),
            stun: stun.add(outcomes.2.filter(|_| is_relay_up)),
        });
        sleep_until(next).await;
    }
}

async fn probe_client_port(
    cluster: &Cluster,
    id: ReplicaId,
    handshake: Option<Handshake>,
    trusted_epoch: &AtomicU64,
) -> Outcome {
    let endpoints = recent_report(cluster, id).filter(|_| is_serving(cluster, id))?.client_port;
    if endpoints.is_empty() {
        // Nothing can be probed anymore, so an earlier withdrawal has to end.
        return cluster.view().withdrawal(id).client_port.is_some().then_some(Ok(()));
    }
    let shared = async {
        let lease = cluster.view().virtual_ip_lease().cloned();
        let Some(lease) = lease.filter(|lease| lease.holder.replica == id && lease.phase == LeasePhase::Held) else {
            return Ok(());
        };
        match endpoints[0].at(lease.address).probe().await {
            Ok(()) => trusted_epoch.store(lease.epoch + 1, Ordering::Relaxed),
            Err(error) if lease.epoch <= trusted_epoch.load(Ordering::Relaxed) => return Err(error),
            Err(_) => {}
        }
        Ok(())
    };
    let own = async {
        Endpoint::probe_any(&endpoints).await?;
        let Some(handshake) = handshake else { return Ok(()) };
        let view = cluster.view();
        Endpoint::shake_hands_with_any(&endpoints, handshake, &view).await
    };
    Some(tokio::try_join!(own, shared).map(drop))
}

async fn probe_relay(cluster: &Cluster, id: ReplicaId) -> Outcome {
    let endpoints = Endpoint::of_relay(cluster.view().replica(id)?.relay.as_ref()?);
    let result = Endpoint::probe_any(&endpoints).await;
    let is_running = is_serving(cluster, id) && recent_report(cluster, id).is_some();
    match result {
        // Clients skip a stopped relay at once, whereas a new map would interrupt all of them. That only works if the
        // connection is refused, and not if a proxy accepts it.
        Err(error) if !is_running && error.kind == FailureKind::Refused => None,
        result => Some(result),
    }
}

async fn probe_stun(cluster: &Cluster, id: ReplicaId) -> Outcome {
    let relay = cluster.view().replica(id)?.relay.clone().filter(|relay| relay.stun_port != 0)?;
    Some(super::stun::probe(&relay).await)
}

fn is_serving(cluster: &Cluster, id: ReplicaId) -> bool {
    !cluster.has_exited(id) && cluster.view().replica(id).is_some_and(|replica| replica.standing != Standing::Leaving)
}

/// Counts consecutive probes with the same result.
#[derive(Default)]
struct Streak {
    passes: bool,
    length: u32,
}

impl Streak {
    /// Returns true if the next probe must include the handshake. After a failure, a probe without it proves nothing.
    fn needs_handshake(&self) -> bool {
        !self.passes || self.length.is_multiple_of(PROBES_PER_HANDSHAKE)
    }

    fn add(&mut self, outcome: Outcome) -> Finding {
        let Some(result) = outcome else {
            self.length = 0;
            return Finding::None;
        };
        let length = if self.passes == result.is_ok() { self.length.saturating_add(1) } else { 1 };
        *self = Self { passes: result.is_ok(), length };
        match result {
            Ok(()) if length >= PASSES => Finding::Passing,
            Err(error) if length >= if error.kind == FailureKind::Late { LATE_RESPONSES } else { FAILURES } => {
                Finding::Failing(error.text)
            }
            _ => Finding::Unsettled,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_that_only_fails_the_handshake_keeps_failing() {
        let mut streak = Streak::default();
        let mut probe = |is_broken: bool| {
            let error = ProbeError { kind: FailureKind::Other, text: "no handshake".into() };
            let fails = is_broken && streak.needs_handshake();
            streak.add(Some(if fails { Err(error) } else { Ok(()) }))
        };
        assert_eq!([false; 2].map(&mut probe), [Finding::Unsettled, Finding::Passing]);
        let findings = [true; 20].map(&mut probe);
        assert!(findings[5..].iter().all(|it| *it == Finding::Failing("no handshake".into())), "{findings:?}");
        assert_eq!([false; 2].map(&mut probe), [Finding::Unsettled, Finding::Passing]);
    }
}
