//! Decides the state of each step that publishing an application takes.

use super::AppStepState::{self, Blocked, Done, Failed, Waiting, Warning};
use quorumscale_dns::public_name::{Entrances, Misdirected};
use quorumscale_state::apps::{self, records::Records};
use quorumscale_state::{CertificateId, IngressHealth, ReplicaId, State as View, Time};
use std::net::IpAddr;

pub type Finding = (AppStepState, String);

/// Returns why a replica's ingress cannot serve applications, and whether it will without help.
fn ingress_problem(view: &View, replica: ReplicaId, is_new: bool) -> Option<Finding> {
    match view.ingress_health(replica) {
        IngressHealth::Healthy if apps::is_served_by(view, replica) => None,
        IngressHealth::Healthy => Some((Failed, "port 443 is turned off: set funnel.listen_addr_443".into())),
        health @ (IngressHealth::Starting | IngressHealth::Offline) if is_new => Some((Waiting, health.to_string())),
        health @ IngressHealth::Starting => {
            Some((Waiting, format!("{health}. If that lasts, check that the replica can reach server_url")))
        }
        health => Some((Failed, health.to_string().replace('\n', "; "))),
    }
}

/// For a new application, this waits for every ingress. Later, one is enough.
pub fn ingresses(view: &View, is_new: bool) -> Finding {
    let replicas = Vec::from_iter(view.replicas().map(|replica| replica.id).filter(|id| !view.is_witness(*id)));
    let problems = Vec::from_iter(replicas.iter().filter_map(|id| Some((*id, ingress_problem(view, *id, is_new)?))));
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

/// Who keeps a domain's records up to date. The variants for managed records name the DNS provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Upkeep<'a> {
    Manual,
    Creating(&'a str),
    Managed(&'a str),
    Failing { provider: &'a str, problem: &'a str },
}

impl<'a> Upkeep<'a> {
    /// Records that were created before `propagated` should be visible by now.
    pub fn of(provider: &'a str, records: Option<&'a Records>, propagated: Time) -> Self {
        match records {
            None => Self::Creating(provider),
            Some(Records { problem: Some(problem), .. }) => Self::Failing { provider, problem },
            Some(Records { managed_since: None, .. }) => Self::Manual,
            Some(Records { managed_since: Some(since), .. }) if *since < propagated => Self::Managed(provider),
            Some(_) => Self::Creating(provider),
        }
    }
}

/// The result of looking a domain up.
#[derive(Clone, Copy)]
pub enum Reading<'a> {
    Addresses(&'a [IpAddr]),
    /// No name server has an answer for `name`. A certificate shows that the domain has worked.
    Unknown {
        name: &'a str,
        has_certificate: bool,
    },
}

pub fn dns(domain: &str, reading: Reading<'_>, entrances: &Entrances, upkeep: Upkeep<'_>) -> Finding {
    let found = if let Reading::Addresses(found) = reading { found } else { &[] };
    let (wanted, current) = (list(entrances.healthy.iter()), format!("{domain} points at {}", list(found.iter())));
    let lacks = |ip: &IpAddr| !found.contains(ip) && found.iter().any(|other| other.is_ipv4() == ip.is_ipv4());
    let (state, finding, fix) = match entrances.check(found) {
        Ok(()) if entrances.healthy.is_empty() => (Done, current, String::new()),
        _ if entrances.healthy.is_empty() => return (Blocked, "Needs a ready ingress.".into()),
        _ if let Reading::Unknown { name, has_certificate } = reading => (
            if has_certificate { Warning } else { Failed },
            format!("{domain} cannot be checked, because no name server has an answer for {name}"),
            format!(" Give it an address record for each of {wanted}, or check this replica's resolver."),
        ),
        Ok(()) if found.iter().all(|ip| entrances.down.contains(ip)) => {
            (Failed, format!("{current}, where no ingress is ready"), format!(" Point it at {wanted}."))
        }
        Ok(()) if entrances.healthy.iter().any(lacks) => {
            (Warning, current, format!(" For failover, point it at {wanted}."))
        }
        Ok(()) => (Done, current, String::new()),
        Err(Misdirected::Missing) => {
            (Failed, format!("{domain} does not resolve"), format!(" Give it an address record for each of {wanted}."))
        }
        Err(Misdirected::Elsewhere(other)) => (
            Failed,
            format!("{domain} points at {other}, which is not a replica"),
            format!(
                " Point it at {wanted}. If that is the address of your NAT or load balancer, set funnel.addresses."
            ),
        ),
    };
    match (upkeep, state) {
        (Upkeep::Failing { provider, problem }, _) => (
            if state == Done { Warning } else { state },
            format!("{finding}. Its records cannot be updated at {provider}: {problem}"),
        ),
        (Upkeep::Manual, _) | (_, Done) => (state, format!("{finding}.{fix}")),
        (Upkeep::Creating(provider), _) => (
            if state == Failed { Waiting } else { state },
            format!("{finding}. Its records are being updated at {provider}."),
        ),
        (Upkeep::Managed(provider), _) => (
            state,
            format!(
                "{finding}. Its records at {provider} follow the ready replicas. If this lasts, check those records, \
                 and that the domain's NS records name that provider."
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn dns_step_names_the_fix() {
        use Upkeep::{Creating, Managed, Manual};
        let ips = |text: &str| Vec::from_iter(text.split_whitespace().map(|ip| ip.parse::<IpAddr>().unwrap()));
        let [healthy, down] = ["203.0.113.1 203.0.113.2", "203.0.113.3"].map(|text| BTreeSet::from_iter(ips(text)));
        let entrances = Entrances { all: &healthy | &down, healthy, down };
        let failing = Upkeep::Failing { provider: "powerdns", problem: "the token was refused" };
        let cases = [
            ("203.0.113.2 203.0.113.1", Manual, Done, "points at 203.0.113.1, 203.0.113.2."),
            ("203.0.113.2", Manual, Warning, "For failover, point it at 203.0.113.1, 203.0.113.2."),
            ("203.0.113.3", Manual, Failed, "203.0.113.3, where no ingress is ready. Point it at 203.0.113.1"),
            ("", Manual, Failed, "an address record for each of 203.0.113.1, 203.0.113.2."),
            ("203.0.113.1 198.51.100.7", Manual, Failed, "198.51.100.7, which is not a replica"),
            ("", Creating("powerdns"), Waiting, "being updated at powerdns"),
            // A wildcard applies until the name has its own records.
            ("198.51.100.7", Creating("powerdns"), Waiting, "being updated at powerdns"),
            ("", Managed("powerdns"), Failed, "the domain's NS records"),
            ("", failing, Failed, "the token was refused"),
            ("203.0.113.1 203.0.113.2", failing, Warning, "the token was refused"),
        ];
        for (found, upkeep, expected, text) in cases {
            let (state, message) = dns("wiki.example.com", Reading::Addresses(&ips(found)), &entrances, upkeep);
            assert!(state == expected && message.contains(text), "{found}: {state:?} {message}");
        }
        let unknown = Reading::Unknown { name: "wiki.example.com", has_certificate: true };
        let (state, message) = dns("wiki.example.com", unknown, &entrances, Manual);
        assert!(state == Warning && message.contains("cannot be checked"), "{state:?} {message}");
    }

    #[test]
    fn only_records_that_are_on_their_way_are_awaited() {
        assert_eq!(Upkeep::of("powerdns", None, Time(5)), Upkeep::Creating("powerdns"));
        let cases =
            [(None, Upkeep::Manual), (Some(6), Upkeep::Creating("powerdns")), (Some(4), Upkeep::Managed("powerdns"))];
        for (since, expected) in cases {
            let records = Records { managed_since: since.map(Time), problem: None };
            assert_eq!(Upkeep::of("powerdns", Some(&records), Time(5)), expected);
        }
    }
}
