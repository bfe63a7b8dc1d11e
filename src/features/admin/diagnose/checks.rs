//! Checks the two nodes of a connection: their access, their online status, and their clients' settings and warnings.

use super::context::Context;
use super::destination::{Destination, Way};
use super::question::{Question, Traffic};
use super::types::{Finding, FindingCode, HopRole, Stage};
use crate::nodes::health::{NodeHealth, NodeHealthStatus, WarningSeverity};
use quorumscale_state::{Denied, Node, NodeId, Owner};
use std::net::IpAddr;

/// The most warnings of one client that are listed.
const MAX_WARNINGS: usize = 3;

/// Describes the address that the name resolves to.
pub fn name(context: &Context, question: &Question, destination: &Destination) -> Vec<Finding> {
    let (host, source, address) = (&question.host, &context.source, destination.address);
    if host.parse::<IpAddr>().is_ok() || host.parse::<NodeId>().is_ok() {
        return vec![Stage::Name.passed(match destination.way {
            Way::Node(_) | Way::Service { .. } => format!("{address} is {}.", destination.name),
            Way::Router { .. } | Way::Nowhere(_) => format!("{address} needs no lookup."),
        })];
    }
    let dns_off = |text, fix| Stage::Name.warning(FindingCode::DnsOff, text).with_fix(fix);
    let problem = if !context.has_magic_dns {
        let fix = context.admin_fix("enable MagicDNS", "settings set dns.magic_dns true");
        Some(dns_off(format!("MagicDNS is off, so programs may have to use {address} instead of the name."), fix))
    } else {
        context.preferences.as_ref().is_ok_and(|preferences| !preferences.accepts_dns).then(|| {
            let name = &source.given_name;
            let text =
                format!("{name} ignores the tailnet's DNS, so its programs have to use {address} instead of the name.");
            dns_off(text, format!("Run \"tailscale set --accept-dns\" on {name}.")).at(source)
        })
    };
    vec![problem.unwrap_or_else(|| Stage::Name.passed(format!("{host} is {address}.")))]
}

pub fn dns_profile(context: &Context) -> Option<Finding> {
    let profile = context.policy.dns_profile(context.source.id)?;
    Some(Stage::Name.passed(format!("{} uses the DNS profile {:?}.", context.source.given_name, profile.name)))
}

/// Checks key expiry, device approval, users and tailnet lock.
pub fn access(context: &Context, nodes: &[&Node]) -> Vec<Finding> {
    let problems = nodes.iter().filter_map(|node| Some(lack_of_access(context, node)?.at(node)));
    or_passed(problems.collect(), || Stage::Access.passed(subject(nodes, "has", "have") + " access to the tailnet."))
}

fn lack_of_access(context: &Context, node: &Node) -> Option<Finding> {
    let name = &node.given_name;
    let (code, text, fix) = match context.view.authorize(node, context.now) {
        _ if node.ingress => (
            FindingCode::FunnelIngress,
            format!("{name} is a Funnel ingress, which only forwards public connections."),
            context.admin_fix("check Funnel", "funnel status"),
        ),
        Ok(_) => return None,
        Err(Denied::Expired) => (
            FindingCode::KeyExpired,
            format!("The key of {name} has expired."),
            format!("Run \"tailscale up --force-reauth\" on {name}, and log in again."),
        ),
        Err(Denied::AwaitingApproval) if !node.never_approved => (
            FindingCode::AwaitingApproval,
            format!("An admin has {} {name}.", if node.rejected { "rejected" } else { "revoked the approval of" }),
            context.admin_fix("approve it if that was a mistake", &format!("nodes approve -i {}", node.id)),
        ),
        Err(Denied::AwaitingApproval) => (
            FindingCode::AwaitingApproval,
            format!("{name} is waiting for approval."),
            context.admin_fix("approve it", &format!("nodes approve -i {}", node.id)),
        ),
        Err(Denied::UserDisabled) => (
            FindingCode::UserDisabled,
            format!("The user of {name} is disabled."),
            context.admin_fix("enable the user", &format!("users enable -i {}", owner_id(node))),
        ),
        Err(Denied::LockedOut) => (
            FindingCode::LockedOut,
            format!("{name} has no tailnet lock signature."),
            format!("Run \"tailscale lock sign {}\" on a signing node.", node.node_key),
        ),
    };
    Some(Stage::Access.failed(code, text).with_fix(fix))
}

fn owner_id(node: &Node) -> String {
    match &node.owner {
        Owner::User(id) => id.to_string(),
        Owner::Tags(_) => String::new(),
    }
}

/// Checks that the clients are connected to the cluster. A WireGuard peer never is.
pub fn online(context: &Context, nodes: &[&Node]) -> Vec<Finding> {
    let clients: Vec<&Node> = nodes.iter().copied().filter(|node| node.wireguard.is_none()).collect();
    if clients.is_empty() {
        return Vec::new();
    }
    let problems = clients.iter().filter_map(|node| {
        let name = &node.given_name;
        let finding = if !context.view.is_online(node.id) {
            let since = node.last_seen.map(|time| format!(", and was last seen at {:.0}", time.to_jiff()));
            let text = format!("{name} is offline{}.", since.unwrap_or_default());
            let fix = format!("Check that {name} is running and has a network, and run \"tailscale up\" on it.");
            Stage::Online.failed(FindingCode::Offline, text).with_fix(fix)
        } else if context.may_inspect(node) && context.view.has_multiple_connections(node.id) {
            let text = format!("Several clients use the key of {name}, so packets may go to the wrong one.");
            Stage::Online
                .warning(FindingCode::Cloned, text)
                .with_fix("Delete Tailscale's state on each copy, and log in again.")
        } else {
            return None;
        };
        Some(finding.at(node))
    });
    let outdated = clients.iter().filter(|node| context.outdated.contains(&node.id)).map(|node| {
        let name = &node.given_name;
        let text = format!("{name} has not received the current policy, so it still enforces an earlier one.");
        let fix = format!("Wait two minutes for {name} to reconnect, or restart Tailscale on it.");
        Stage::Online.warning(FindingCode::PolicyNotReceived, text).with_fix(fix).at(node)
    });
    or_passed(problems.chain(outdated).collect(), || Stage::Online.passed(subject(&clients, "is", "are") + " online."))
}

/// Checks the clients' settings that block connections.
pub fn settings(context: &Context, question: &Question, destination: &Destination) -> Vec<Finding> {
    let source = &context.source;
    let Some(hop) = destination.hop().filter(|hop| hop.id != source.id) else { return Vec::new() };
    let problem = |code, node: &Node, text: &str, flag: &str| {
        let name = &node.given_name;
        let fix = format!("Run \"tailscale set {flag}\" on {name}.");
        Stage::Clients.failed(code, format!("{name} {text}.")).with_fix(fix).at(node)
    };
    let mut findings = Vec::new();
    match &context.preferences {
        Ok(preferences) if !preferences.accepts_routes && destination.role() == Some(HopRole::SubnetRouter) => {
            findings.push(problem(FindingCode::RoutesNotAccepted, source, "ignores subnet routes", "--accept-routes"));
        }
        Err(error) if context.view.is_online(source.id) => {
            findings.push(
                Stage::Clients.unknown(format!("Could not check the settings of {}: {error}.", source.given_name)),
            );
        }
        Ok(_) | Err(_) => {}
    }
    if hop.hostinfo.has_shields_up() {
        findings.push(problem(FindingCode::ShieldsUp, hop, "blocks all incoming connections", "--shields-up=false"));
    }
    if matches!(question.traffic, Traffic::Ssh(_)) {
        if destination.role().is_some() || hop.wireguard.is_some() {
            let text = format!("{} is not a Tailscale client, so it does not run Tailscale SSH.", destination.name);
            let fix = format!("To check its own SSH server, diagnose {}:22.", question.host);
            findings.push(Stage::Clients.failed(FindingCode::SshOff, text).with_fix(fix));
        } else if !hop.hostinfo.runs_ssh() {
            findings.push(problem(FindingCode::SshOff, hop, "does not run Tailscale SSH", "--ssh"));
        }
    }
    findings
}

/// Lists a client's own warnings that can affect connections.
pub fn warnings(node: &Node, health: &NodeHealth) -> Vec<Finding> {
    let name = &node.given_name;
    match health.status {
        NodeHealthStatus::Offline => Vec::new(),
        NodeHealthStatus::Unsupported | NodeHealthStatus::Unavailable => {
            vec![Stage::Clients.unknown(format!("Could not check the warnings of {name}: {}.", health.message))]
        }
        NodeHealthStatus::Reported => {
            let relevant =
                health.warnings.iter().filter(|one| one.impacts_connectivity || one.severity == WarningSeverity::High);
            let finding =
                |text| Stage::Clients.warning(FindingCode::ClientWarning, format!("{name} reports: {text}")).at(node);
            relevant.take(MAX_WARNINGS).map(|warning| finding(&warning.text)).collect()
        }
    }
}

fn or_passed(problems: Vec<Finding>, passed: impl FnOnce() -> Finding) -> Vec<Finding> {
    if problems.is_empty() { vec![passed()] } else { problems }
}

/// Returns the nodes' names, followed by the matching form of a verb.
pub fn subject(nodes: &[&Node], singular: &str, plural: &str) -> String {
    let names: Vec<&str> = nodes.iter().map(|node| node.given_name.as_str()).collect();
    format!("{} {}", names.join(" and "), if names.len() == 1 { singular } else { plural })
}
