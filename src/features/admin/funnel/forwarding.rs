//! Checks whether the ingresses forward connections to a node, and whether the node accepts them.

use crate::Options;
use quorumscale_policy::{FunnelDenied, PolicyView};
use quorumscale_state::{IngressHealth, Node, ReplicaId, State as View};

/// The reason that no connections are forwarded to a node.
#[derive(Debug, thiserror::Error)]
pub enum NotForwarded {
    #[error(transparent)]
    Denied(#[from] FunnelDenied),
    #[error("no ingress listens on a port that the policy allows for the node")]
    NoPort,
    #[error("no ingress is ready to forward connections: see the ingresses in Funnel's status")]
    NoIngress,
}

/// Tests a node through this replica's ingress. Returns whether it accepts any of the names on a forwarded port, or
/// `None` if that is unknown.
pub async fn accepts(
    options: &Options,
    view: &View,
    node: &Node,
    names: &[&str],
) -> Result<Option<bool>, NotForwarded> {
    let policy = options.policies.in_force(view);
    let ports = ports(view, &policy, node)?;
    if !view.is_online(node.id) {
        return Ok(None);
    }
    let host = policy.funnel_target(view, &view.domain_name(node).unwrap_or_default(), ports[0])?;
    let Some(probe) = &options.funnel_probe else { return Ok(None) };
    let sites: Vec<(String, u16)> =
        ports.iter().flat_map(|port| names.iter().map(move |name| ((*name).to_owned(), *port))).collect();
    Ok(probe(host, sites).await)
}

/// Returns the ports that the policy permits for a node and that an ingress forwards. There is at least one.
pub fn ports(view: &View, policy: &PolicyView, node: &Node) -> Result<Vec<u16>, NotForwarded> {
    policy.check_funnel(view, node)?;
    let mut ports = policy.funnel_ports(view, node);
    if ports.is_empty() {
        return Err(NotForwarded::NoPort);
    }
    ports.retain(|port| view.replicas().any(|replica| is_forwarding(view, replica.id, *port)));
    if ports.is_empty() { Err(NotForwarded::NoIngress) } else { Ok(ports) }
}

/// Returns true if a replica's ingress forwards the connections that reach a port, even if public DNS doesn't list it.
fn is_forwarding(view: &View, replica: ReplicaId, port: u16) -> bool {
    let is_running = matches!(
        view.ingress_health(replica),
        IngressHealth::Healthy | IngressHealth::NoAddress | IngressHealth::Problem(_)
    );
    is_running
        && view.ingress_report(replica).is_some_and(|report| report.ports.contains(&port))
        && view.ingress_node(replica).is_some_and(|node| view.is_online(node.id) && !view.is_locked_out(node.id))
}
