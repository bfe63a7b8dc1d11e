//! Runs the checks that need only the state, and completes them with the nodes' responses.

use super::context::Context;
use super::destination::{self, Destination, Way};
use super::path::Link;
use super::probes::{PingOrder, Pings};
use super::question::{Question, Traffic};
use super::types::{DiagnosedEnd, Diagnosis, Finding, FindingCode, FindingStatus, Reachability, Stage};
use super::{DiagnosedPath, checks, policy, route};
use crate::nodes::health::NodeHealth;
use quorumscale_policy::Budget;
use quorumscale_state::Node;
use std::sync::Arc;

/// A diagnosis before the pings.
pub struct Plan {
    source: Arc<Node>,
    destination: Option<Destination>,
    end: DiagnosedEnd,
    /// The words for the traffic in the summary.
    traffic: String,
    findings: Vec<Finding>,
    not_checked: Vec<String>,
    pings: Option<PingOrder>,
    may_inspect_hop: bool,
    peer_relays: Vec<Arc<Node>>,
}

impl Plan {
    pub fn new(context: &Context, question: &Question, budget: &Budget) -> Self {
        let source = &context.source;
        let (destination, mut findings) = match destination::resolve(context, &question.host) {
            Ok(destination) => {
                let findings = checks::name(context, question, &destination);
                (Some(destination), findings)
            }
            // A member's node without access has no peers, which is not a problem of the name.
            Err(_) if context.member.is_some() && !context.has_access(source) => (None, Vec::new()),
            Err(finding) => (None, vec![finding]),
        };
        findings.extend(checks::dns_profile(context));
        let hop = destination.as_ref().and_then(Destination::hop).filter(|hop| hop.id != source.id);
        let nodes: Vec<&Node> = [Some(source), hop].into_iter().flatten().map(Arc::as_ref).collect();
        findings.extend(checks::access(context, &nodes));
        findings.extend(checks::online(context, &nodes));
        let (mut pings, mut not_checked) = (None, Vec::new());
        if let Some(destination) = &destination {
            findings.extend(policy::check(context, question, destination, budget));
            findings.push(route::check(context, &question.traffic, destination));
            findings.extend(checks::settings(context, question, destination));
            not_checked = unobservable(&question.traffic, destination);
            // Tunnels outlive the connection to the server, so a ping can still reach an offline hop.
            let blocks = |finding: &Finding| finding.status == FindingStatus::Failed && !is_offline(finding, hop);
            if !findings.iter().any(blocks) {
                pings = order_pings(context, destination).map_err(|finding| findings.push(finding)).ok();
            }
        }
        let is_peer_relay = |node: &&Arc<Node>| node.hostinfo.is_peer_relay() && context.may_name(node);
        let unresolved = || DiagnosedEnd { name: question.host.clone(), address: None, node_id: None };
        Self {
            source: source.clone(),
            end: destination.as_ref().map_or_else(unresolved, Destination::end),
            traffic: question.traffic.to_string(),
            may_inspect_hop: hop.is_some_and(|hop| context.may_inspect(hop)),
            peer_relays: pings.iter().flat_map(|_| context.view.nodes().filter(is_peer_relay)).cloned().collect(),
            destination,
            findings,
            not_checked,
            pings,
        }
    }

    /// Returns the peer that the source sends its packets to.
    pub fn hop(&self) -> Option<&Arc<Node>> {
        self.destination.as_ref()?.hop().filter(|hop| hop.id != self.source.id)
    }

    /// Returns the pings to send, unless they are impossible or cannot change the verdict.
    pub fn pings(&self) -> Option<PingOrder> {
        self.pings
    }

    /// Adds the nodes' responses, and derives the verdict.
    pub fn finish(
        mut self,
        source_health: Option<NodeHealth>,
        hop_health: Option<NodeHealth>,
        pings: Option<Pings>,
        relay_name: &dyn Fn(u32) -> String,
    ) -> Diagnosis {
        let mut findings = std::mem::take(&mut self.findings);
        findings.extend(source_health.iter().flat_map(|health| checks::warnings(&self.source, health)));
        if let (Some(hop), Some(health)) = (&self.hop().cloned(), &hop_health) {
            if let Some(Destination { way: Way::Router { .. }, address, .. }) = &self.destination {
                findings.extend(route::forwarding(hop, health, *address));
            }
            match self.may_inspect_hop {
                true => findings.extend(checks::warnings(hop, health)),
                false => {
                    self.not_checked.push(format!("The warnings of {}, which only admins can see.", hop.given_name))
                }
            }
        }
        if self.hop().is_some()
            && findings.iter().all(|finding| finding.stage != Stage::Clients)
            && source_health.is_some()
        {
            findings.push(Stage::Clients.passed("No setting or warning is known to affect the connection."));
        }
        let mut path = None;
        if let (Some(hop), Some(pings)) = (self.hop(), &pings) {
            let (source, may_inspect_hop, peer_relays) = (&*self.source, self.may_inspect_hop, &*self.peer_relays);
            let (results, taken) = Link { source, hop, may_inspect_hop, peer_relays }.check(pings, relay_name);
            findings.extend(results);
            path = taken;
            for offline in findings.iter_mut().filter(|finding| pings.tunnel.is_ok() && is_offline(finding, Some(hop)))
            {
                let text = format!(
                    "{} is not connected to the server, so it gets no updates, but its tunnel works.",
                    hop.given_name
                );
                *offline = Stage::Online.warning(FindingCode::Offline, text).at(hop);
            }
        }
        // An offline hop may still have a working tunnel, which only a ping can rule out.
        if findings.iter().any(|finding| finding.stage == Stage::Path && finding.status == FindingStatus::Unknown) {
            for offline in findings.iter_mut().filter(|finding| is_offline(finding, self.hop())) {
                offline.status = FindingStatus::Unknown;
            }
        }
        self.conclude(findings, path)
    }

    fn conclude(self, findings: Vec<Finding>, path: Option<DiagnosedPath>) -> Diagnosis {
        let diagnosis = Diagnosis::conclude(&self.source, self.end, &self.traffic, findings, path);
        let via = self.destination.as_ref().and_then(|destination| destination.role().zip(destination.hop()));
        Diagnosis {
            via: via.map(|(_, hop)| DiagnosedEnd::of(hop)),
            via_role: via.map(|(role, _)| role),
            not_checked: if diagnosis.verdict == Reachability::Blocked { Vec::new() } else { self.not_checked },
            ..diagnosis
        }
    }
}

impl Diagnosis {
    /// Derives the verdict for a direct connection from the findings.
    pub(super) fn conclude(
        node: &Node,
        end: DiagnosedEnd,
        traffic: &str,
        mut findings: Vec<Finding>,
        path: Option<DiagnosedPath>,
    ) -> Self {
        let missing = Stage::ALL.into_iter().filter(|stage| findings.iter().all(|finding| finding.stage != *stage));
        let skipped: Vec<Finding> = missing.map(Stage::skipped).collect();
        findings.extend(skipped);
        findings.sort_by_key(|finding| finding.stage);
        let failed = findings.iter().find(|finding| finding.status == FindingStatus::Failed);
        // A successful ping makes up for unknown settings and warnings.
        let unknown =
            findings.iter().find(|finding| finding.status == FindingStatus::Unknown && finding.stage != Stage::Clients);
        let (source, destination) = (&node.given_name, format!("{}{traffic}", end.name));
        let (verdict, summary) = match (failed, unknown) {
            (Some(_), _) => (Reachability::Blocked, format!("{source} cannot reach {destination}.")),
            (None, Some(_)) => {
                (Reachability::Unknown, format!("Could not check whether {source} can reach {destination}."))
            }
            (None, None) => (Reachability::Reachable, format!("{source} can reach {destination}.")),
        };
        Self {
            verdict,
            summary,
            cause: failed.or(unknown).cloned(),
            source: DiagnosedEnd::of(node),
            via: None,
            via_role: None,
            destination: end,
            path,
            not_checked: Vec::new(),
            findings,
        }
    }
}

fn is_offline(finding: &Finding, node: Option<&Arc<Node>>) -> bool {
    finding.code == Some(FindingCode::Offline) && finding.node_id == node.map(|node| node.id.to_string())
}

/// Returns the pings that test the path, or the reason why there are none.
fn order_pings(context: &Context, destination: &Destination) -> Result<PingOrder, Finding> {
    let source = &context.source;
    let unknown = |reason: &str| Stage::Path.unknown(format!("Could not check the path: {reason}."));
    let hop = destination.hop().ok_or_else(|| Stage::Path.skipped())?;
    if hop.id == source.id {
        return Err(unknown(&format!("the connection does not leave {}", source.given_name)));
    }
    if let Some(peer) = [source, hop].into_iter().find(|node| node.wireguard.is_some()) {
        return Err(unknown(&format!(
            "{} is a WireGuard peer, which does not support Tailscale's pings",
            peer.given_name
        )));
    }
    let by_hand = format!("Run \"tailscale ping {}\" on {}.", hop.given_name, source.given_name);
    // A ping without a response posts no result. That is only evidence if the source is known to receive such requests.
    context.preferences.as_ref().map_err(|error| unknown(&error.to_string()).with_fix(by_hand))?;
    let address = destination::common_address(context, hop.addresses());
    let hop = address.ok_or_else(|| unknown("the nodes have no address family in common"))?;
    Ok(PingOrder { source: source.id, destination: destination.address, hop })
}

/// Lists the causes that neither the state nor the clients reveal.
fn unobservable(traffic: &Traffic, destination: &Destination) -> Vec<String> {
    let (name, (_, port)) = (&destination.name, traffic.packets());
    let mut causes = Vec::new();
    if let Way::Router { router, .. } = &destination.way {
        causes.push(format!("Whether {} can reach {name}.", router.given_name));
    }
    causes.push(match (traffic, &destination.way) {
        (Traffic::Ping, _) => format!("Individual ports. To check one, add it, as in {name}:443."),
        (Traffic::Ssh(user), _) => format!("Whether {name} has the local user {user}."),
        (Traffic::Tcp(22), Way::Node(node)) if node.hostinfo.runs_ssh() => {
            format!(
                "The SSH rules, which apply because {name} runs Tailscale SSH. To check them, diagnose USER@{name}."
            )
        }
        (_, Way::Service { .. }) => format!("Whether the program behind {name} is running."),
        _ => format!("Whether a program on {name} listens on port {port}, and whether its own firewall allows it."),
    });
    causes
}
