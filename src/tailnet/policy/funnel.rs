//! Decides which nodes may publish services with Funnel, and on which ports.
//!
//! Ingress nodes are not part of the policy's tailnet, so no rule gives them peers, a packet filter or attributes.

use super::attrs::{Attributes, DISABLE_IPV4};
use super::view::PolicyView;
use quorumscale_state::{CertificateDenied, Node, NodeId, State, Time};
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The node attribute that permits Funnel.
pub(super) const FUNNEL: &str = "funnel";
/// The node attribute that lists the permitted ports, when followed by `?ports=` and the list.
pub(super) const PORTS: &str = "https://tailscale.com/cap/funnel-ports";

/// The destination of a public connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FunnelTarget {
    pub node: NodeId,
    /// The node's fully qualified name, in lowercase and without a trailing dot.
    pub name: String,
    pub peer_api: SocketAddr,
}

/// The reason why a node or a name is not public.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FunnelDenied {
    #[error("Funnel is not enabled on this tailnet: an admin can run \"quorumscale funnel enable\"")]
    Disabled,
    #[error("no node has this name")]
    UnknownName,
    #[error("the policy does not allow this node to use Funnel: an admin can add \"funnel\" to its nodeAttrs")]
    NotPermitted,
    #[error(transparent)]
    Certificate(#[from] CertificateDenied),
    #[error("this node needs a tailnet lock signature: run \"tailscale lock status\" on it")]
    LockedOut,
    #[error("this node is not running a Funnel: run \"tailscale funnel\" on it")]
    NotPublishing,
    #[error("the policy does not allow this node to use Funnel on port {0}")]
    Port(u16),
    #[error("this node has not reported the port of its peer API")]
    NoPeerApi,
}

impl PolicyView {
    /// Returns true if any entry of `nodeAttrs` permits Funnel.
    pub fn grants_funnel(&self) -> bool {
        self.policy.attrs.iter().flat_map(|entry| &entry.attributes).any(|name| name == FUNNEL)
    }

    /// Checks that a node may publish. Maps, the name server and the ingress all rely on this check.
    pub fn check_funnel(&self, state: &State, node: &Node) -> Result<(), FunnelDenied> {
        if !state.is_funnel_enabled() {
            return Err(FunnelDenied::Disabled);
        }
        // A public node can answer a CA's TLS challenge for its name. Only applied expiries count, because maps must
        // not change unless the state does.
        state.check_certificate_access(node, Time(i64::MIN))?;
        if !self.has_attribute(node, FUNNEL) {
            return Err(FunnelDenied::NotPermitted);
        }
        if state.is_locked_out(node.id) { Err(FunnelDenied::LockedOut) } else { Ok(()) }
    }

    /// Returns true if a node runs a Funnel and is allowed to.
    pub fn publishes(&self, state: &State, node: &Node) -> bool {
        state.runs_funnel(node.id) && self.check_funnel(state, node).is_ok()
    }

    /// Returns the public nodes, sorted by ID.
    pub fn published<'s>(&self, state: &'s State) -> impl Iterator<Item = &'s Arc<Node>> {
        state.funnel_nodes().filter(move |node| self.check_funnel(state, node).is_ok())
    }

    /// Returns the ports that the policy permits for a node and that an ingress listens on, in ascending order.
    pub fn funnel_ports(&self, state: &State, node: &Node) -> Vec<u16> {
        state.funnel_ports().into_iter().filter(|port| self.permits_port(node, *port)).collect()
    }

    /// Finds the destination of a public connection from its TLS server name and port.
    pub fn funnel_target(&self, state: &State, server_name: &str, port: u16) -> Result<FunnelTarget, FunnelDenied> {
        let name = server_name.strip_suffix('.').unwrap_or(server_name).to_ascii_lowercase();
        let node = name.split_once('.').and_then(|(label, _)| state.node_by_name(label));
        let node = node.filter(|node| state.domain_name(node).is_some_and(|own| own.eq_ignore_ascii_case(&name)));
        let node = node.ok_or(FunnelDenied::UnknownName)?;
        self.check_funnel(state, node)?;
        if !state.runs_funnel(node.id) {
            return Err(FunnelDenied::NotPublishing);
        }
        if !self.permits_port(node, port) {
            return Err(FunnelDenied::Port(port));
        }
        let mut addresses = node.addresses().filter(|ip| ip.is_ipv6() || !self.has_attribute(node, DISABLE_IPV4));
        let peer_api = addresses.find_map(|ip| Some(SocketAddr::new(ip, node.hostinfo.peer_api_port(ip)?)));
        Ok(FunnelTarget { node: node.id, name, peer_api: peer_api.ok_or(FunnelDenied::NoPeerApi)? })
    }

    /// Returns the attributes for a node's own map. They include Funnel only if it has a usable port, because a client
    /// without the attribute asks the server for the reason.
    pub fn client_attributes(&self, state: &State, node: &Node) -> Attributes {
        let mut attributes = self.attributes(node);
        if attributes.contains_key(FUNNEL) {
            // Clients read only one list of ports, and choose it at random if there are several.
            attributes.retain(|name, _| name != FUNNEL && !name.starts_with(PORTS));
            let ports = self.funnel_ports(state, node);
            if !ports.is_empty() {
                attributes.extend([FUNNEL.into(), ports_attribute(&ports)].map(|name| (name, Vec::new())));
            }
        }
        attributes
    }

    fn has_attribute(&self, node: &Node, name: &str) -> bool {
        self.class_attributes(node.id).is_some_and(|attributes| attributes.contains_key(name))
    }

    fn permits_port(&self, node: &Node, port: u16) -> bool {
        let attributes = self.class_attributes(node.id).filter(|attributes| attributes.contains_key(FUNNEL));
        let lists = attributes.into_iter().flatten().filter_map(|(name, _)| parse_ports(name));
        lists.flatten().any(|range| range.contains(&port))
    }
}

/// Returns the attribute that permits these ports.
pub(super) fn ports_attribute(ports: &[u16]) -> String {
    format!("{PORTS}?ports={}", ports.iter().map(u16::to_string).collect::<Vec<_>>().join(","))
}

/// Returns the ports that an attribute permits, or `None` if it is not a valid list of Funnel ports.
pub(super) fn parse_ports(attribute: &str) -> Option<Vec<RangeInclusive<u16>>> {
    let range = |text: &str| {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    attribute.strip_prefix(PORTS)?.strip_prefix("?ports=")?.split(',').map(range).collect()
}
