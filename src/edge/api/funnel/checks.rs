//! Checks the tailnet-wide requirements of Funnel.

use super::sentence;
use super::types::FunnelCheckState::{self, Missing, Unverified};
use super::types::{FunnelCheck, FunnelCheckKind};
use quorumscale_admin::funnel::is_public;
use quorumscale_dns::Certificates;
use quorumscale_dns::delegation::Problem;
use quorumscale_policy::PolicyView;
use quorumscale_state::{IngressReport, ReplicaId, State as View};
use std::collections::BTreeSet;
use std::net::IpAddr;

type Finding = (FunnelCheckState, String);

/// The DNS configuration of the responding replica.
pub struct LocalDns {
    pub replica: ReplicaId,
    pub certificates: Certificates,
    pub delegation_problem: Option<Problem>,
}

/// Returns the checks in the order in which to fix them.
pub fn all(view: &View, policy: &PolicyView, local: &LocalDns) -> Vec<FunnelCheck> {
    let findings = [
        (FunnelCheckKind::Domain, domain(view)),
        (FunnelCheckKind::Certificates, certificates(view, local)),
        (FunnelCheckKind::Dns, dns(view, local)),
        (FunnelCheckKind::Policy, attribute(policy)),
    ];
    let addresses = private_addresses(view).map(|finding| (FunnelCheckKind::Addresses, finding));
    findings.into_iter().chain(addresses).map(|(kind, (state, message))| FunnelCheck { kind, state, message }).collect()
}

fn domain(view: &View) -> Finding {
    const FIX: &str = r#"Set a subdomain of a domain that you own with "quorumscale funnel enable --domain"."#;
    match view.base_domain() {
        "" => (Missing, format!("The tailnet has no base domain. {FIX}")),
        domain if !is_public(domain) => (Missing, format!("{domain} is not a public domain. {FIX}")),
        domain => (FunnelCheckState::Ok, format!("Public names end in {domain}.")),
    }
}

/// Reports private ingress addresses, which are the default behind NAT. They may be intended, on an internal network.
fn private_addresses(view: &View) -> Option<Finding> {
    let is_private = |address: &IpAddr| match address {
        IpAddr::V4(v4) => v4.is_private() || v4.is_loopback(),
        IpAddr::V6(v6) => v6.is_unique_local() || v6.is_loopback(),
    };
    let replicas = name_replicas(&reporting(view, |report| report.addresses.iter().any(is_private)))?;
    let message = format!(
        "The internet cannot reach the private addresses of {replicas}. Behind NAT or a load balancer, run \
         \"quorumscale funnel enable --address REPLICA=IP\"."
    );
    Some((Unverified, message))
}

/// Checks every replica, because a node gets its certificate through the one that it is connected to. The other
/// replicas report their configuration only while Funnel is enabled.
fn certificates(view: &View, local: &LocalDns) -> Finding {
    let mut lacking = reporting(view, |report| !report.has_certificates);
    lacking.extend((local.certificates == Certificates::Nowhere).then_some(local.replica));
    let Some(replicas) = name_replicas(&lacking) else {
        return (FunnelCheckState::Ok, "Certificates for nodes are configured.".into());
    };
    let message = format!(
        "Nodes cannot get certificates through {replicas}. Run \"quorumscale funnel enable --domain DOMAIN\", or \
         \"quorumscale dns https enable\" to use a DNS provider."
    );
    (Missing, message)
}

fn dns(view: &View, local: &LocalDns) -> Finding {
    let domain = view.base_domain();
    match (&local.certificates, &local.delegation_problem) {
        _ if !is_public(domain) => (Missing, "Set a public base domain first.".into()),
        (Certificates::NameServer, Some(Problem::Broken(problem))) => (Missing, sentence(problem)),
        (Certificates::NameServer, Some(unchecked)) => (Unverified, sentence(&unchecked.to_string())),
        (Certificates::NameServer, None) => (FunnelCheckState::Ok, format!("The replicas serve the zone {domain}.")),
        (Certificates::Nowhere, _) => (
            Missing,
            format!("Run \"quorumscale funnel enable --domain {domain}\", and delegate {domain} to the replicas."),
        ),
        (Certificates::Update(_) | Certificates::Command(..) | Certificates::Provider, _) => {
            let addresses: Vec<_> = view.funnel_addresses().iter().map(ToString::to_string).collect();
            let target = if addresses.is_empty() { "the replicas".into() } else { addresses.join(", ") };
            (Unverified, format!("Your own name servers must resolve each public node's name in {domain} to {target}."))
        }
    }
}

fn attribute(policy: &PolicyView) -> Finding {
    const FIX: &str = r#"Run "quorumscale funnel enable --allow TAG", which adds an entry to nodeAttrs in the policy."#;
    if policy.grants_funnel() {
        (FunnelCheckState::Ok, "The policy grants the funnel attribute.".into())
    } else {
        (Missing, format!("No node may use Funnel. {FIX}"))
    }
}

/// Returns the replicas whose ingress report matches.
fn reporting(view: &View, matches: impl Fn(&IngressReport) -> bool) -> BTreeSet<ReplicaId> {
    view.replicas().map(|replica| replica.id).filter(|id| view.ingress_report(*id).is_some_and(&matches)).collect()
}

fn name_replicas(replicas: &BTreeSet<ReplicaId>) -> Option<String> {
    let ids: Vec<_> = replicas.iter().map(ToString::to_string).collect();
    Some(match ids.split_last()? {
        (only, []) => format!("replica {only}"),
        (last, others) => format!("replicas {} and {last}", others.join(", ")),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn default_domain_is_not_public() {
        let domains = ["tailnet.internal", "tailnet", "", "internal.example.com"];
        assert_eq!(domains.map(super::is_public), [false, false, false, true]);
    }
}
