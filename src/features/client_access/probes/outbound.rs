//! Detects that this replica cannot connect to a service that another replica reaches.
//!
//! The leader sends webhooks, updates DNS records and so on, so a replica with this problem transfers leadership. It
//! keeps probing as a follower, which prevents leadership from returning too early. A service that no replica reaches
//! is down, and its own feature reports that.

use futures::future::join_all;
use quorumscale_cluster::calls::Call;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_util::boxed::SpawnBoxed;
use quorumscale_util::outbound::failures::{self, Destination};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(3);
/// How long a service is probed after a failed attempt.
const AFTER_FAILURE: Duration = Duration::from_secs(30);
/// The same while only this replica fails. It has to end, because the service may no longer be configured.
const AFTER_FINDING: Duration = Duration::from_secs(60 * 60);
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
    // The results of the last two rounds, so that one lost packet neither raises nor clears the problem.
    let mut rounds: [Option<String>; 2] = [None, None];
    loop {
        cluster.metronome().tick(INTERVAL).await;
        let max_age = if rounds.iter().any(Option::is_some) { AFTER_FINDING } else { AFTER_FAILURE };
        let checks: Vec<_> = failures::recent(max_age).into_iter().map(|service| compare(cluster, service)).collect();
        let found = join_all(checks).await.into_iter().flatten().next();
        rounds = [rounds[1].take(), found];
        match &rounds {
            [Some(_), Some(text)] => cluster.report(Concern::Outbound, Some(text.clone())),
            [None, None] => cluster.report(Concern::Outbound, None),
            _ => {}
        }
    }
}

/// Returns the problem if another replica reaches a service and this one doesn't.
async fn compare(cluster: &Cluster, service: Destination) -> Option<String> {
    let others: Vec<_> =
        cluster.peer_addresses().into_iter().map(|(id, _)| id).filter(|id| *id != cluster.id()).collect();
    let request = CanConnect(service);
    let calls: Vec<_> = others.iter().map(|id| cluster.call(*id, &request)).collect();
    let position = join_all(calls).await.into_iter().position(|response| response == Ok(true))?;
    // This comes last, in case the service has only just returned.
    (!request.0.probe(OWN_TIMEOUT).await).then(|| {
        format!(
            "it cannot connect to {}, although replica {} can, so it leaves outgoing work to the others: check its \
             routes, name servers, firewall, proxy and MTU",
            request.0, others[position]
        )
    })
}
