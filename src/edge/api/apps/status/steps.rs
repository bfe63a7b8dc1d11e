//! Decides the state of each step that publishing an application takes.

use super::AppStepState::{self, Blocked, Done, Failed, Waiting, Warning};
use quorumscale_apps::TargetHealth;
use quorumscale_dns::public_name::{Entrances, Misdirected};
use quorumscale_state::{CertificateId, IngressHealth, ReplicaId, State as View, Time};
use std::net::IpAddr;

pub type Finding = (AppStepState, String);

/// Returns why a replica's ingress cannot serve applications, and whether it will without help.
fn ingress_problem(view: &View, replica: ReplicaId) -> Option<Finding> {
    let has_port = view.ingress_report(replica).is_some_and(|report| report.ports.contains(&443));
    match view.ingress_health(replica) {
        IngressHealth::Healthy if has_port => None,
        IngressHealth::Healthy => Some((Failed, "port 443 is turned off: set funnel.listen_addr_443".into())),
        health @ (IngressHealth::Starting | IngressHealth::Offline) => Some((Waiting, health.to_string())),
        health => Some((Failed, health.to_string().replace('\n', "; "))),
    }
}

/// For a new application, this waits for every ingress. Later, one is enough.
pub fn ingresses(view: &View, is_new: bool) -> Finding {
    let replicas = Vec::from_iter(view.replicas().map(|replica| replica.id).filter(|id| !view.is_witness(*id)));
    let problems = Vec::from_iter(replicas.iter().filter_map(|id| Some((*id, ingress_problem(view, *id)?))));
    let ready = replicas.len() - problems.len();
    let state = match ready {
        _ if problems.is_empty() => Done,
        _ if (is_new || ready == 0) && problems.iter().any(|(_, (state, _))| *state == Waiting) => Waiting,
        0 => Failed,
        _ => Warning,
    };
    let details =
        problems.iter().map(|(id, (_, problem))| format!(" Replica {id}: {}.", problem.trim_end_matches('.')));
    (state, format!("Ready on {ready} of {} replicas.{}", replicas.len(), String::from_iter(details)))
}

/// `provider` names the DNS provider, if it can create records.
pub fn dns(domain: &str, found: &[IpAddr], entrances: &Entrances, provider: Option<&str>) -> Finding {
    let wanted = list(entrances.healthy.iter());
    let lacks = |ip: &IpAddr| !found.contains(ip) && found.iter().any(|other| other.is_ipv4() == ip.is_ipv4());
    match (entrances.check(found), provider) {
        (Ok(()), _) if entrances.healthy.iter().any(lacks) => {
            (Warning, format!("{domain} points at {}. For failover, point it at {wanted}.", list(found.iter())))
        }
        (Ok(()), _) => (Done, format!("{domain} points at {}.", list(found.iter()))),
        _ if entrances.healthy.is_empty() => (Blocked, "Needs a ready ingress.".into()),
        (Err(Misdirected::Missing), Some(provider)) => (
            Waiting,
            format!(
                "{domain} has no record yet. It is being created if {provider} has its zone, and \"quorumscale cluster \
                 status\" shows any error. Otherwise, give it an address record for each of {wanted}."
            ),
        ),
        (Err(Misdirected::Missing), None) => {
            (Failed, format!("{domain} does not resolve. Give it an address record for each of {wanted}."))
        }
        (Err(Misdirected::Elsewhere(other)), _) => (
            Failed,
            format!(
                "{domain} points at {other}, which is not a replica. Point it at {wanted}. If that is the address of \
                 your NAT or load balancer, set funnel.addresses."
            ),
        ),
    }
}

fn list<'a>(addresses: impl Iterator<Item = &'a IpAddr>) -> String {
    let sorted = std::collections::BTreeSet::from_iter(addresses);
    Vec::from_iter(sorted.into_iter().map(ToString::to_string)).join(", ")
}

/// `is_reachable` is false while an earlier step needs an admin.
pub fn certificate(view: &View, id: &CertificateId, is_reachable: bool, is_production: bool, now: Time) -> Finding {
    let record = view.certificate(id);
    let is_retrying = record.is_some_and(|it| it.trouble.as_ref().is_some_and(|trouble| trouble.next <= now));
    let failure = record.and_then(|it| it.failure(id)).map(|text| crate::funnel::sentence(&text));
    match (view.issued_certificate(id).filter(|issued| now < issued.not_after), failure) {
        (Some(_), Some(failure)) => (Warning, failure),
        (Some(issued), None) => (Done, format!("Valid until {}, and renewed automatically.", issued.not_after)),
        (None, _) if !is_production => {
            (Failed, "A restored cluster orders no certificate until it is confirmed as production.".into())
        }
        (None, Some(failure)) if !is_retrying => (Failed, failure),
        (None, _) if !is_reachable => (Blocked, "Is ordered automatically once the domain leads to an ingress.".into()),
        (None, _) => (Waiting, format!("Ordering it from {}.", id.directory)),
    }
}

/// `has_alternative` is true if another target is healthy.
pub fn target(label: &str, health: &TargetHealth, has_alternative: bool) -> Finding {
    match health {
        TargetHealth::Healthy { status, latency } => {
            (Done, format!("{label} responded with {status} in {} ms.", latency.as_millis()))
        }
        TargetHealth::Unknown => (Waiting, format!("Checking {label}.")),
        TargetHealth::Failing(problem) => {
            (if has_alternative { Warning } else { Failed }, format!("{label}: {problem}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dns_step_names_the_fix() {
        let ips = |text: &str| Vec::from_iter(text.split_whitespace().map(|ip| ip.parse::<IpAddr>().unwrap()));
        let ours = std::collections::BTreeSet::from_iter(ips("203.0.113.1 203.0.113.2"));
        let entrances = Entrances { healthy: ours.clone(), all: ours };
        let cases = [
            ("203.0.113.2 203.0.113.1", None, Done, "points at 203.0.113.1, 203.0.113.2."),
            ("203.0.113.2", None, Warning, "For failover, point it at 203.0.113.1, 203.0.113.2."),
            ("", None, Failed, "an address record for each of 203.0.113.1, 203.0.113.2."),
            ("", Some("powerdns"), Waiting, "being created if powerdns has its zone"),
            ("203.0.113.1 198.51.100.7", Some("powerdns"), Failed, "198.51.100.7, which is not a replica"),
        ];
        for (found, provider, expected, text) in cases {
            let (state, message) = dns("wiki.example.com", &ips(found), &entrances, provider);
            assert!(state == expected && message.contains(text), "{found}: {state:?} {message}");
        }
    }
}
