//! Diagnoses a connection to a node of another tailnet. The result uses only data from the source's map.

use super::path::Link;
use super::probes::{self, PingOrder};
use super::question::{Question, Traffic};
use super::{DiagnosedEnd, Diagnosis, Finding, FindingCode, FindingStatus, Reachability, Stage};
use crate::Options;
use quorumscale_policy::sharing::{Guest, Reason};
use quorumscale_state::{Node, State};

const TCP: u8 = 6;
const UDP: u8 = 17;

/// Returns `None` unless the destination is the full name or an address of a guest. A member only learns about the
/// source's own guests.
pub async fn diagnose(
    options: &Options,
    view: &State,
    source: &Node,
    question: &Question,
    is_member: bool,
    relay_name: &(dyn Fn(u32) -> String + Sync),
) -> Option<Diagnosis> {
    let (guests, host) = (options.policies.guests(), question.host.trim_end_matches('.'));
    let is_named = |guest: &&Guest| guest.peer.name == host || guest.addresses.iter().any(|ip| host.parse() == Ok(ip));
    let own = guests.of(source.id).and_then(|guests| guests.iter().find(is_named));
    let is_known =
        || guests.iter().any(|(_, guest)| is_named(&guest)) || view.received_shares().any(|share| share.name == host);
    let name = own.map_or(host, |guest| &guest.peer.name);
    let address = own.and_then(|guest| guest.addresses.iter().next());
    let mut findings = vec![Stage::Name.passed(format!("{name} is a node in another tailnet."))];
    match own {
        Some(guest) => findings.extend(check(view, source, guest, &question.traffic)),
        None if !is_member && is_known() => findings.push(not_shared(view, source, name)),
        None => return None,
    }
    let mut path = None;
    let has_failed = findings.iter().any(|finding| finding.status == FindingStatus::Failed);
    let order = address.filter(|_| !has_failed).map(|hop| PingOrder { source: source.id, destination: hop, hop });
    if let Some((guest, pings)) = own.zip(probes::ping(&options.cluster, order).await) {
        let (ipv4, ipv6) = (guest.addresses.ipv4, guest.addresses.ipv6);
        let hop = &Node { given_name: name.into(), ipv4, ipv6, ..Node::clone(&guest.peer.node) };
        let (results, taken) = Link { source, hop, may_inspect_hop: false, peer_relays: &[] }.check(&pings, relay_name);
        if guests.relays().contains(guest.peer.home_relay)
            && results.iter().any(|it| it.status == FindingStatus::Failed)
        {
            let text = format!("{name} doesn't respond, and the two tailnets use different relays.");
            let fix = "Check that each node can reach the other's relay, and that those relays accept the nodes of both tailnets.";
            findings.push(Stage::Path.failed(FindingCode::Other, text).with_fix(fix));
        }
        findings.extend(results);
        path = taken;
    }
    let destination = DiagnosedEnd { name: name.into(), address: address.map(|ip| ip.to_string()), node_id: None };
    let mut diagnosis = Diagnosis::conclude(source, destination, &question.traffic.to_string(), findings, path);
    if diagnosis.verdict != Reachability::Blocked {
        diagnosis.not_checked.push(format!("The settings and warnings of {name}, which only its own tailnet can see."));
    }
    Some(diagnosis)
}

fn not_shared(view: &State, source: &Node, name: &str) -> Finding {
    if let Err(denied) = view.authorize_applied(source) {
        return Stage::Access.failed(FindingCode::Other, format!("{} has no access: {denied}.", source.given_name));
    }
    if view.lock_log().is_some() {
        let text = "Nodes cannot be shared while this tailnet uses tailnet lock.";
        return Stage::Access.failed(FindingCode::LockedOut, text).with_fix("Disable the lock to use the share.");
    }
    Stage::Policy.failed(FindingCode::PolicyDenied, format!("{name} is not shared with {}.", source.given_name)).with_fix(
        "An invitation covers only the untagged nodes of the user who accepted it. Otherwise, ask the other tailnet's \
         admin: it may be suspended or use tailnet lock, or the node may have expired.",
    )
}

fn check(view: &State, source: &Node, guest: &Guest, traffic: &Traffic) -> Vec<Finding> {
    let (from, to) = (&source.given_name, &guest.peer.name);
    let offline =
        [(from, view.is_shown_online(source)), (to, guest.peer.is_online)].into_iter().find(|(_, is_on)| !is_on);
    let online = match offline {
        Some((name, _)) => Stage::Online
            .failed(FindingCode::Offline, format!("{name} is offline."))
            .with_fix(format!("Start Tailscale on {name}.")),
        None => Stage::Online.passed("Both nodes are online."),
    };
    let (protocol, port) = match traffic {
        Traffic::Ping => (1, 0),
        Traffic::Tcp(port) => (TCP, *port),
        Traffic::Udp(port) => (UDP, *port),
        Traffic::Ssh(_) => (TCP, 22),
    };
    let denied = |text: String, fix: &str| Stage::Policy.failed(FindingCode::PolicyDenied, text).with_fix(fix);
    let policy = match guest.outbound.iter().find(|permit| permit.allows(protocol, port)).map(|permit| permit.reason) {
        _ if guest.outbound.is_empty() => denied(
            format!("{to} can connect to {from}, but a shared node cannot open connections back."),
            "Ask the other tailnet's admin to share that node too.",
        ),
        Some(_) if matches!(traffic, Traffic::Ssh(_)) => Stage::Policy
            .failed(FindingCode::SshDenied, "Tailscale SSH rules don't apply to other tailnets.")
            .with_fix(format!("Use a regular SSH server, and diagnose {to}:22.")),
        Some(Reason::Invitation(id)) => Stage::Policy.passed(format!("Share {id} allows the traffic.")),
        Some(Reason::Rule) => Stage::Policy.passed("The other tailnet's policy allows the traffic."),
        None => denied(
            format!("{to} is shared with {from}, but not for this port."),
            "Ask the other tailnet's admin for a share with this port, or to allow it in their policy if the share has no ports.",
        ),
    };
    vec![Stage::Access.passed("Both nodes have access to their tailnets."), online, policy]
}
