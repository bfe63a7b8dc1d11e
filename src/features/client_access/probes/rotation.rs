//! Decides whether a withdrawn replica may fail `/readyz`, which takes it out of a load balancer's rotation.
//!
//! The replica only leaves while another one is seen to serve clients. It decides that from current reports, so it
//! returns within seconds of losing its last substitute, even if no leader can lift the withdrawal.

use super::{Finding, Report};
use quorumscale_config::{Config, ServerUrl};
use quorumscale_state::ReplicaId;

/// Returns true if one of the `candidates` is ready, and its client port passes some replica's probes.
pub fn has_substitute(reports: &[(ReplicaId, Report)], candidates: &[ReplicaId]) -> bool {
    let passes = |id: ReplicaId| {
        let mut seen = reports.iter().filter_map(|(_, report)| report.observations.get(&id.0));
        seen.any(|seen| seen.client_port == Finding::Passing)
    };
    reports.iter().any(|(id, report)| candidates.contains(id) && report.is_ready && passes(*id))
}

/// Returns true if a client address may belong to a proxy or a Kubernetes Service. Those forward only to a ready
/// replica, so one that left the rotation would never pass its probes again. Without client addresses, the probes use
/// the peer address, which already has to work before the replica is ready.
pub fn probes_may_need_readiness(file: &Config, url: &ServerUrl) -> bool {
    let is_proxied = file.listen_addr.port() != url.port() || file.listen_addr.ip().is_loopback();
    !file.cluster.client_addresses.is_empty() && (is_proxied || std::env::var_os("KUBERNETES_SERVICE_HOST").is_some())
}

#[cfg(test)]
mod tests {
    use super::super::Observation;
    use super::*;

    #[test]
    fn substitute_must_be_ready_reachable_and_not_withdrawn() {
        let check = |is_ready, client_port, candidate| {
            let observations = [(2, Observation { client_port, ..Observation::default() })].into();
            let reports = [
                (ReplicaId(1), Report { observations, is_ready: true, ..Report::default() }),
                (ReplicaId(2), Report { is_ready, ..Report::default() }),
            ];
            has_substitute(&reports, &[ReplicaId(candidate)])
        };
        assert!(check(true, Finding::Passing, 2));
        assert!(!check(false, Finding::Passing, 2), "it is stopping, for example");
        assert!(!check(true, Finding::Failing("timed out".into()), 2), "it has the same fault");
        assert!(!check(true, Finding::None, 2), "it is not probed");
        assert!(!check(true, Finding::Passing, 3), "it is withdrawn, and the candidate is silent");
    }
}
