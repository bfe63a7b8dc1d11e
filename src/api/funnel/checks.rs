//! Checks the tailnet-wide requirements of Funnel.

use super::sentence;
use super::types::FunnelCheckState::{self, Missing, Unverified};
use super::types::{FunnelCheck, FunnelCheckKind};
use quorumscale_dns::Certificates;
use quorumscale_policy::PolicyView;
use quorumscale_state::{ReplicaId, State as View};
use std::collections::BTreeSet;

type Finding = (FunnelCheckState, String);

/// The DNS configuration of the responding replica.
pub struct LocalDns {
    pub replica: ReplicaId,
    pub certificates: Certificates,
    pub delegation_problem: Option<String>,
}

/// Returns the checks in the order in which to fix them.
pub fn all(view: &View, policy: &PolicyView, local: &LocalDns) -> Vec<FunnelCheck> {
    let findings = [
        (FunnelCheckKind::Domain, domain(view)),
        (FunnelCheckKind::Certificates, certificates(view, local)),
        (FunnelCheckKind::Dns, dns(view, local)),
        (FunnelCheckKind::Policy, attribute(policy)),
    ];
    findings.into_iter().map(|(kind, (state, message))| FunnelCheck { kind, state, message }).collect()
}

fn domain(view: &View) -> Finding {
    match view.base_domain() {
        "" => (Missing, "The tailnet has no base domain. Set it to a subdomain of a domain that you own.".into()),
        domain => (FunnelCheckState::Ok, format!("Public names end in {domain}.")),
    }
}

/// Checks every replica, because a node gets its certificate through the one that it is connected to. The other
/// replicas report their configuration only while Funnel is enabled.
fn certificates(view: &View, local: &LocalDns) -> Finding {
    let is_lacking = |id: &ReplicaId| view.ingress_report(*id).is_some_and(|report| !report.has_certificates);
    let mut lacking: BTreeSet<_> = view.replicas().map(|replica| replica.id).filter(is_lacking).collect();
    lacking.extend((local.certificates == Certificates::Nowhere).then_some(local.replica));
    let ids: Vec<_> = lacking.iter().map(ToString::to_string).collect();
    let replicas = match ids.as_slice() {
        [] => return (FunnelCheckState::Ok, "Certificates for nodes are configured.".into()),
        [only] => format!("replica {only}"),
        [others @ .., last] => format!("replicas {} and {last}", others.join(", ")),
    };
    let message = format!(
        "Nodes cannot get certificates through {replicas}. Set dns.authoritative.listen_addr, dns.rfc2136.server or \
         dns.challenge_command on every replica."
    );
    (Missing, message)
}

fn dns(view: &View, local: &LocalDns) -> Finding {
    let domain = view.base_domain();
    match (&local.certificates, &local.delegation_problem) {
        _ if domain.is_empty() => (Missing, "Set a base domain first.".into()),
        (Certificates::NameServer, Some(problem)) => (Missing, sentence(problem)),
        (Certificates::NameServer, None) => (FunnelCheckState::Ok, format!("The replicas serve the zone {domain}.")),
        (Certificates::Nowhere, _) => {
            (Missing, format!("Set dns.authoritative.listen_addr, and delegate {domain} to the replicas."))
        }
        (Certificates::Update(_) | Certificates::Command(_), _) => {
            let addresses: Vec<_> = view.funnel_addresses().iter().map(ToString::to_string).collect();
            let target = if addresses.is_empty() { "the replicas".into() } else { addresses.join(", ") };
            (Unverified, format!("Your own name servers must resolve each public node's name in {domain} to {target}."))
        }
    }
}

fn attribute(policy: &PolicyView) -> Finding {
    const EXAMPLE: &str = r#"{"target": ["tag:web"], "attr": ["funnel"]}"#;
    if policy.grants_funnel() {
        (FunnelCheckState::Ok, "The policy grants the funnel attribute.".into())
    } else {
        (Missing, format!("No node may use Funnel. Add an entry to nodeAttrs in the policy, such as {EXAMPLE}."))
    }
}
