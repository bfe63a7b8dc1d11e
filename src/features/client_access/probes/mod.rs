//! Measures whether clients can reach each replica, and withdraws those that they cannot.
//!
//! Every replica connects to the others' client ports and relays as a client would (`endpoint`), and reports its
//! findings in its status (`observer`). The leader combines the reports (`decision`) and writes the result to the
//! state, from which the virtual IP, the dial plans and the relay map are derived.
//!
//! # Results
//!
//! Every two seconds, each replica connects to the others' client ports and relays at the addresses that clients use,
//! including the virtual IP. A replica without `cluster.client_addresses` is probed at its peer address if it listens
//! on all addresses, and otherwise only its relay is probed. Probes check only the dates of certificates. Every fifth
//! probe of a client port includes the Noise handshake, and so does each one after a failure.
//!
//! | Result | Response |
//! |---|---|
//! | A client port fails three consecutive probes from every other replica | The replica loses the virtual IP and is left out of the addresses that clients dial. It fails `/readyz` while it has a substitute (`rotation`). The status is `DEGRADED`. |
//! | A relay fails in the same way | The relay is removed from the relay map. The status is `DEGRADED`. |
//! | A STUN port fails in the same way | The status shows a warning. The relay stays, because it still forwards packets. |
//! | A replica accepts connections but responds late | It is probably busy, so it is withdrawn only after 15 probes. |
//! | Two consecutive probes from any replica succeed | The client port or relay is restored. |
//! | Every replica fails its probes, as behind NAT without hairpinning | The status shows a warning, and nothing is withdrawn. |

mod decision;
pub(crate) mod endpoint;
mod observer;
mod outbound;
mod rotation;
mod stun;

use endpoint::{Endpoint, Handshake};
use observer::Observer;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_state::{Command, ReplicaId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// How often reports are published and evaluated.
const ROUND: Duration = Duration::from_millis(500);
/// A replica is polled every second, and counts as silent after this long without a response.
const SILENCE: Duration = Duration::from_secs(3);

/// One replica's findings. Other releases read this, so new fields need a default.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Report {
    /// The addresses at which the others should probe this replica's client port.
    client_port: Vec<Endpoint>,
    observations: BTreeMap<u64, Observation>,
    /// Whether the replica would pass `/readyz`, apart from a withdrawal.
    #[serde(default)]
    is_ready: bool,
}

/// The state of one replica, as seen by another.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Observation {
    /// The peer port neither responds nor refuses connections.
    is_silent: bool,
    client_port: Finding,
    relay: Finding,
    #[serde(default)]
    stun: Finding,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Finding {
    /// The service is not being probed.
    #[default]
    None,
    /// The results have changed too recently to act on them.
    Unsettled,
    Passing,
    Failing(String),
}

/// Runs until the future is dropped.
pub(super) async fn run(cluster: &Cluster, file: &Config, config: &LiveConfig, handshake: Handshake) {
    let observe = async {
        let mut observer = Observer::new(cluster.clone(), handshake);
        loop {
            let client_port = Endpoint::of_client_port(file, &config.borrow().server_url);
            let is_ready = cluster.unready_reason().is_none();
            let report = Report { client_port, observations: observer.observe(), is_ready };
            cluster.publish_probe_report(serde_json::to_vec(&report).expect("a report serializes to JSON").into());
            let may_leave = !rotation::probes_may_need_readiness(file, &config.borrow().server_url);
            cluster.set_out_of_rotation(may_leave && is_replaced(cluster));
            cluster.metronome().tick(ROUND).await;
        }
    };
    let decide = async {
        loop {
            cluster.report(Concern::Probes, withdraw_failing(cluster).await);
            cluster.metronome().tick(ROUND).await;
        }
    };
    tokio::join!(observe, decide, outbound::run(cluster));
}

/// Returns the other replicas whose client ports pass this replica's probes.
pub fn reachable_replicas(cluster: &Cluster) -> Vec<ReplicaId> {
    let observations = recent_report(cluster, cluster.id()).unwrap_or_default().observations.into_iter();
    observations.filter(|(_, seen)| seen.client_port == Finding::Passing).map(|(id, _)| ReplicaId(id)).collect()
}

/// Returns true if this replica is withdrawn, and another one can serve its clients.
fn is_replaced(cluster: &Cluster) -> bool {
    let view = cluster.view();
    let is_withdrawn = |id: ReplicaId| view.withdrawal(id).client_port.is_some();
    if !is_withdrawn(cluster.id()) {
        return false;
    }
    let ids = || view.replicas().map(|replica| replica.id);
    let reports: Vec<_> = ids().filter_map(|id| Some((id, recent_report(cluster, id)?))).collect();
    let candidates: Vec<_> = ids().filter(|id| !is_withdrawn(*id)).collect();
    rotation::has_substitute(&reports, &candidates)
}

fn recent_report(cluster: &Cluster, id: ReplicaId) -> Option<Report> {
    let (_, json) = cluster.probe_report(id).filter(|(received, _)| received.elapsed() < SILENCE)?;
    serde_json::from_slice(&json).ok()
}

/// Updates the withdrawals if this replica is the leader. Returns a warning for failures that withdraw nothing.
async fn withdraw_failing(cluster: &Cluster) -> Option<String> {
    let view = cluster.view();
    let own = view.withdrawal(cluster.id());
    for (service, reason) in [("client_port", &own.client_port), ("relay", &own.relay)] {
        metrics::gauge!("quorumscale_replica_withdrawn", "service" => service).set(u8::from(reason.is_some()));
    }
    if !cluster.is_leader() {
        return None;
    }
    let members = cluster.peer_addresses();
    let (reporters, reports): (Vec<_>, Vec<_>) =
        members.iter().filter_map(|(id, _)| Some((*id, recent_report(cluster, *id)?))).unzip();
    // To a leader that was paused or cut off, every other replica looks silent.
    if !cluster.is_majority(&reporters) {
        return None;
    }
    for record in view.replicas() {
        let (replica, current) = (record.id, view.withdrawal(record.id));
        let withdrawal = decision::withdrawal(&reports, record, current, cluster.id());
        if withdrawal != *current {
            let (client_port, relay) = (withdrawal.client_port.as_deref(), withdrawal.relay.as_deref());
            match client_port.or(relay) {
                Some(_) => tracing::warn!(client_port, relay, "withdrawing replica {replica}: it failed its probes"),
                None => tracing::info!("replica {replica} is no longer withdrawn"),
            }
            if let Err(error) = cluster.submit(Default::default(), Command::SetWithdrawal { replica, withdrawal }).await
            {
                tracing::debug!(%error, "cannot record the withdrawal yet");
            }
            // The write may have taken so long that the reports are out of date.
            break;
        }
    }
    // A single voter's failed probes only show that its learners are down.
    decision::warning(&reports).or_else(|| decision::stun_warning(&reports)).filter(|_| reports.len() > 1)
}
