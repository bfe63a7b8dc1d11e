//! Detects that this replica cannot connect to a service that another replica reaches.
//!
//! The leader sends webhooks, updates DNS records and so on, so a replica with this problem transfers leadership. It
//! keeps probing as a follower until it succeeds, which prevents leadership from returning. A service that no replica
//! reaches is down, and its own feature reports that.

use futures::future::join_all;
use quorumscale_cluster::calls::Call;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::outbound::failures::{self, Destination};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(3);
/// How long a service is probed after a failed attempt.
const AFTER_FAILURE: Duration = Duration::from_secs(30);
/// How often the others probe a service again once the problem is reported.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(60);
/// How long the problem outlasts an outage of the service itself, which would otherwise let leadership return.
const WITHOUT_WITNESS: Duration = Duration::from_secs(60 * 60);
/// Below the timeout of a call between replicas.
const PEER_TIMEOUT: Duration = Duration::from_millis(1500);
/// Much longer than the others', so that a service that is slow for everyone doesn't look like this replica's fault.
const OWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks a replica whether it can connect to a service.
#[derive(Serialize, Deserialize)]
struct CanConnect(Destination);

impl Call for CanConnect {
    const NAME: &str = "can-connect";
    type Response = bool;
}

/// Runs until the future is dropped.
pub async fn run(cluster: &Cluster) {
    let runtime = tokio::runtime::Handle::current();
    cluster.serve_call(move |CanConnect(destination)| {
        // Unlike `block_on`, this doesn't panic if the runtime is shutting down.
        let (sender, receiver) = std::sync::mpsc::channel();
        drop(runtime.spawn_boxed(async move { _ = sender.send(destination.probe(PEER_TIMEOUT).await) }));
        receiver.recv().ok()
    });
    let mut suspects = BTreeMap::<Destination, Suspect>::new();
    loop {
        cluster.metronome().tick(INTERVAL).await;
        let new = failures::recent(AFTER_FAILURE).into_iter().filter(|service| !suspects.contains_key(service));
        let mut services: Vec<_> = new.map(|service| (service, None)).collect();
        services.truncate(failures::MAX_DESTINATIONS.saturating_sub(suspects.len()));
        services.extend(suspects.into_iter().map(|(service, suspect)| (service, Some(suspect))));
        let checks: Vec<_> = services.into_iter().map(|(service, before)| check(cluster, service, before)).collect();
        suspects = join_all(checks).await.into_iter().flatten().collect();
        let text = suspects.iter().find(|(_, suspect)| suspect.is_reported).map(|(service, suspect)| {
            format!(
                "it cannot connect to {service}, although replica {} could, so it leaves outgoing work to the others: \
                 check its routes, name servers, firewall, proxy and MTU, or restart it if that service is no longer used",
                suspect.witness
            )
        });
        cluster.report(Concern::Outbound, text);
    }
}

/// Probes a service, and returns it if it is a suspect afterward.
async fn check(cluster: &Cluster, service: Destination, before: Option<Suspect>) -> Option<(Destination, Suspect)> {
    let request = CanConnect(service);
    let is_settled = before.is_some_and(|it| it.is_reported && it.confirmed.elapsed() < CONFIRM_INTERVAL);
    let witness = if is_settled { None } else { find_witness(cluster, &request).await };
    if witness.is_none() && before.is_none() {
        return None;
    }
    // This comes last, in case the service has only just returned.
    let passes = request.0.probe(OWN_TIMEOUT).await;
    Some((request.0, Suspect::after_round(before, passes, witness, Instant::now())?))
}

/// Returns another replica that reaches the service.
async fn find_witness(cluster: &Cluster, request: &CanConnect) -> Option<ReplicaId> {
    let others: Vec<_> =
        cluster.peer_addresses().into_iter().map(|(id, _)| id).filter(|id| *id != cluster.id()).collect();
    let calls: Vec<_> = others.iter().map(|id| cluster.call(*id, request)).collect();
    let position = join_all(calls).await.into_iter().position(|response| response == Ok(true))?;
    Some(others[position])
}

/// A service that another replica has reached while this one failed.
#[derive(Clone, Copy)]
struct Suspect {
    witness: ReplicaId,
    /// When that last happened.
    confirmed: Instant,
    is_reported: bool,
    /// Whether this replica's last probe passed.
    has_passed: bool,
}

impl Suspect {
    /// Returns the new state, given this replica's result and a replica that passed. Raising and clearing the problem
    /// each take two rounds, so that one lost packet does neither.
    fn after_round(before: Option<Self>, passes: bool, witness: Option<ReplicaId>, now: Instant) -> Option<Self> {
        if let (false, Some(witness)) = (passes, witness) {
            return Some(Self { witness, confirmed: now, is_reported: before.is_some(), has_passed: false });
        }
        let before = before.filter(|it| it.is_reported && now - it.confirmed < WITHOUT_WITNESS)?;
        (!passes || !before.has_passed).then_some(Self { has_passed: passes, ..before })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `!` for each round after which the problem is reported. Rounds are 25 minutes apart. In each, this
    /// replica passes (`+`), only another does (`-`), or none does (`0`).
    fn reported(rounds: &str) -> String {
        let (mut suspect, mut now, mut result) = (None, Instant::now(), String::new());
        for round in rounds.chars() {
            now += Duration::from_secs(25 * 60);
            suspect = Suspect::after_round(suspect, round == '+', (round != '0').then_some(ReplicaId(2)), now);
            result.push(if suspect.is_some_and(|it| it.is_reported) { '!' } else { '.' });
        }
        result
    }

    #[test]
    fn problem_lasts_until_this_replica_reaches_the_service() {
        assert_eq!(reported("---------++"), ".!!!!!!!!!.");
        assert_eq!(reported("--+-+-"), ".!!!!!");
    }

    #[test]
    fn service_that_is_down_for_everyone_moves_nothing() {
        assert_eq!(reported("000-0-+-0"), ".........");
        assert_eq!(reported("--00-00-"), ".!!!!!!!", "leadership must not return during an outage");
        assert_eq!(reported("--000"), ".!!!.", "the service is gone");
    }
}
