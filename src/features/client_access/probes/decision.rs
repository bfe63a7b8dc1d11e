//! Decides from the replicas' reports which services to withdraw.

use super::{Finding, Observation, Report};
use quorumscale_state::{Replica, ReplicaId, Withdrawal};
use std::collections::BTreeMap;

type Service = fn(&Observation) -> &Finding;
const CLIENT_PORT: Service = |seen| &seen.client_port;
const RELAY: Service = |seen| &seen.relay;

pub fn withdrawal(reports: &[Report], replica: &Replica, current: &Withdrawal, leader: ReplicaId) -> Withdrawal {
    let seen: Vec<_> = reports.iter().filter_map(|report| report.observations.get(&replica.id.0)).collect();
    let decide = |service: Service, current: &Option<String>| {
        let findings: Vec<_> = seen.iter().map(|seen| service(seen)).collect();
        if reports.len() == 1 || findings.contains(&&Finding::Passing) || general_failure(reports, service).is_some() {
            return None;
        }
        let is_confirmed =
            !findings.contains(&&Finding::Unsettled) && all(reports, service).any(|found| *found == Finding::Passing);
        current.clone().or_else(|| findings.into_iter().find_map(reason).filter(|_| is_confirmed).cloned())
    };
    // Even if its relay works, a replica that is cut off cannot forward packets to the others.
    // The leader has just received these reports, so it is not cut off. After an overload, all replicas look silent.
    let is_silent = replica.id != leader && !seen.is_empty() && seen.iter().all(|seen| seen.is_silent);
    let relay = match is_silent {
        true => current.relay.clone().or_else(|| Some("the replica did not respond".into())),
        false => decide(RELAY, &current.relay),
    };
    Withdrawal {
        client_port: decide(CLIENT_PORT, &current.client_port),
        relay: relay.filter(|_| replica.relay.is_some()),
    }
}

/// Returns a warning if all probes of a service fail, which usually means that the replicas cannot reach their own
/// public addresses.
pub fn warning(reports: &[Report]) -> Option<String> {
    let services = [("client port", CLIENT_PORT), ("relay", RELAY)].into_iter();
    let failed =
        services.filter_map(|(name, service)| Some(format!("{name} ({})", general_failure(reports, service)?)));
    let failed = failed.reduce(|one, other| format!("{one} or {other}"))?;
    Some(format!(
        "no replica can reach another's {failed}, so failures there are not detected and nothing is withdrawn. If \
         clients can connect, allow the replicas to connect too (behind NAT, this requires hairpinning)"
    ))
}

/// Returns a warning about the STUN ports that fail every probe.
pub fn stun_warning(reports: &[Report]) -> Option<String> {
    let mut findings = BTreeMap::<u64, Vec<&Finding>>::new();
    for (id, seen) in reports.iter().flat_map(|report| &report.observations) {
        findings.entry(*id).or_default().extend(Some(&seen.stun).filter(|found| **found != Finding::None));
    }
    let failing = findings.iter().filter(|(_, found)| found.iter().all(|found| reason(found).is_some()));
    let failed = failing.filter_map(|(id, found)| Some(format!("replica {id} ({})", reason(found.first()?)?)));
    let failed = failed.reduce(|one, other| format!("{one} and {other}"))?;
    Some(format!(
        "STUN fails at {failed}, so clients may be unable to connect directly: open that port to clients and to the \
         other replicas"
    ))
}

/// Returns one of the reasons if every probe of a service fails.
fn general_failure(reports: &[Report], service: Service) -> Option<&String> {
    let mut probed = all(reports, service).filter(|found| **found != Finding::None);
    reason(probed.next()?).filter(|_| probed.all(|found| reason(found).is_some()))
}

fn all(reports: &[Report], service: Service) -> impl Iterator<Item = &Finding> {
    reports.iter().flat_map(|report| report.observations.values()).map(service)
}

fn reason(finding: &Finding) -> Option<&String> {
    if let Finding::Failing(reason) = finding { Some(reason) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses one row for each observer and one column for each target: `+` passes, `-` fails and `?` is unsettled.
    fn reports(rows: [&str; 3]) -> [Report; 3] {
        let observation = |(id, symbol)| {
            let client_port = match symbol {
                '+' => Finding::Passing,
                '-' => Finding::Failing("timed out".into()),
                '?' => Finding::Unsettled,
                _ => return None,
            };
            Some((id, Observation { client_port, ..Observation::default() }))
        };
        rows.map(|row| Report {
            observations: (1..).zip(row.chars()).filter_map(observation).collect(),
            ..Report::default()
        })
    }

    fn withdraws_third(rows: [&str; 3], was_withdrawn: bool) -> bool {
        let current = Withdrawal { client_port: was_withdrawn.then(String::new), relay: None };
        withdrawal(&reports(rows), &quorumscale_state::testing::replica(3, 1), &current, ReplicaId(1))
            .client_port
            .is_some()
    }

    #[test]
    fn withdraws_a_replica_only_if_no_other_reaches_it() {
        assert!(withdraws_third([".+-", "+.-", "++."], false));
        assert!(!withdraws_third([".--", "+.+", "++."], true));
    }

    #[test]
    fn warns_about_a_stun_port_only_if_no_replica_reaches_it() {
        let warning = |rows| {
            let mut reports = reports(rows);
            for seen in reports.iter_mut().flat_map(|report| report.observations.values_mut()) {
                seen.stun = std::mem::take(&mut seen.client_port);
            }
            stun_warning(&reports)
        };
        assert!(warning([".+-", "+.-", "++."]).unwrap().starts_with("STUN fails at replica 3 (timed out), so"));
        assert_eq!(warning([".+-", "+.+", "?-."]), None);
        assert_eq!(stun_warning(&reports([".+-", "+.-", "++."])), None, "the previous release doesn't probe STUN");
    }

    #[test]
    fn unsettled_findings_change_nothing() {
        for was_withdrawn in [false, true] {
            assert_eq!(withdraws_third([".+-", "+.?", "++."], was_withdrawn), was_withdrawn);
            assert_eq!(withdraws_third([".?-", "?.-", "??."], was_withdrawn), was_withdrawn);
        }
    }

    #[test]
    fn warns_and_withdraws_nothing_if_all_probes_fail() {
        let rows = [".--", "-.-", "--."];
        assert!(!withdraws_third(rows, true));
        assert!(warning(&reports(rows)).unwrap().contains("another's client port (timed out), so"));
        assert_eq!(warning(&reports([".+-", "+.-", "++."])), None);
    }
}
