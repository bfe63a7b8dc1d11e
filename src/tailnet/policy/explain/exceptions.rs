//! Evaluates traffic that packet filters do not fully control.
//!
//! Only the receiver of a packet applies the policy, and a plain WireGuard peer has no packet filter. A client
//! therefore reaches every port of a peer that it sees, and every address of the routes that it receives.
//!
//! An exit node's filter accepts some packets that never pass through it: those of clients that cannot select it, and
//! those for private addresses.

use super::super::budget::OverBudget;
use super::super::classes::Classes;
use super::super::tailnet::Device;
use super::super::view::PolicyView;
use super::Explainer;
use super::subject::Subject;
use ipnet::IpNet;
use quorumscale_state::{Node, NodeId};
use std::net::IpAddr;

/// The reason that the result for a pair does not follow from the destination's packet filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exception {
    /// The destination is a WireGuard peer that the source can send to.
    Unfiltered(NodeId),
    /// The source is a jailed peer.
    Jailed(NodeId),
    /// Both ends are WireGuard peers, which have only the keys of clients.
    BetweenPeers,
    /// The destination is behind an exit node that the source cannot select.
    ExitNodeNotOffered(NodeId),
    /// The destination is a private address that only an exit node's default route includes.
    PrivateAddress,
}

impl Exception {
    pub fn allows(self) -> bool {
        matches!(self, Self::Unfiltered(_))
    }

    pub fn describe(self, explainer: &Explainer) -> String {
        let name = |id| explainer.state.node(id).map(|node| node.given_name.as_str()).unwrap_or_default();
        match self {
            Self::Unfiltered(peer) => unfiltered(name(peer)),
            Self::Jailed(peer) => {
                format!("{} is a jailed WireGuard peer, so clients reject all its connections", name(peer))
            }
            Self::BetweenPeers => "plain WireGuard peers connect only to Tailscale clients, not to each other".into(),
            Self::ExitNodeNotOffered(exit) => format!(
                "the source cannot select {} as its exit node; that requires a rule for \"autogroup:internet\"",
                name(exit)
            ),
            Self::PrivateAddress => {
                "exit nodes do not forward to private addresses; advertise a subnet route that includes it".into()
            }
        }
    }
}

pub(super) fn unfiltered(peer: &str) -> String {
    format!(
        "{peer} is a plain WireGuard peer, and such a peer has no packet filter: if any rule connects a client with \
         it, the client can use all ports and protocols that the peer's own firewall allows"
    )
}

/// Finds the exceptions among some nodes.
pub(super) struct Exceptions<'e> {
    explainer: &'e Explainer<'e>,
    view: PolicyView,
}

impl<'e> Exceptions<'e> {
    pub fn new(explainer: &'e Explainer<'e>, classes: &Classes) -> Self {
        Self { explainer, view: PolicyView::of(explainer.policy.clone(), classes.clone()) }
    }

    /// Returns why packets that an exit node's filter accepts don't arrive, if the destination is behind one.
    pub fn at_exit_node(&self, source: &Subject, destination: &Subject) -> Result<Option<Exception>, OverBudget> {
        let (Some(from), Some(to)) = (&source.device, &destination.device) else { return Ok(None) };
        let is_default_route = destination.routed && !destination.ips.iter().any(|ip| to.routes.overlap((*ip).into()));
        if !is_default_route || self.explainer.wireguard_peer(destination).is_some() {
            return Ok(None);
        }
        if destination.ips.iter().all(|ip| matches!(ip, IpAddr::V4(ip) if ip.is_private() || ip.is_link_local())) {
            return Ok(Some(Exception::PrivateAddress));
        }
        // Only other Tailscale clients select an exit node.
        if source.routed || from.id == to.id || self.explainer.wireguard_peer(source).is_some() {
            return Ok(None);
        }
        self.explainer.budget.spend(20 + self.view.classes.traits_of(to.id).map_or(0, |it| 4 * it.rules.len()))?;
        let (exits, _) = self.view.visible_routes(from.id, to.id, &[IpNet::default()], &|_, _| true);
        let is_offered = !exits.is_empty() && self.view.reach_each_other(from.id, to.id);
        Ok((!is_offered).then_some(Exception::ExitNodeNotOffered(to.id)))
    }

    pub fn between(&self, source: &Subject, destination: &Subject) -> Result<Option<Exception>, OverBudget> {
        let (Some(from), Some(to)) = (&source.device, &destination.device) else { return Ok(None) };
        // A source address outside the tailnet resolves to every exit node, none of which is its sender.
        if from.id == to.id
            || source.routed && !from.routes.iter().any(|route| source.ips.iter().any(|ip| route.contains(ip)))
        {
            return Ok(None);
        }
        Ok(match (self.explainer.wireguard_peer(source), self.explainer.wireguard_peer(destination)) {
            (Some(_), Some(_)) => Some(Exception::BetweenPeers),
            (Some(peer), None) => {
                peer.wireguard.as_ref().filter(|settings| settings.jailed).map(|_| Exception::Jailed(peer.id))
            }
            // A peer accepts only the clients' own addresses, not those of their subnets.
            (None, Some(peer)) if !source.routed && self.can_send(from, peer, destination)? => {
                Some(Exception::Unfiltered(peer.id))
            }
            (None, _) => None,
        })
    }

    /// Returns true if the client's netmap leads to the destination through the peer.
    fn can_send(&self, client: &Device, peer: &Node, destination: &Subject) -> Result<bool, OverBudget> {
        let (Explainer { policy, state, budget, .. }, view) = (self.explainer, &self.view);
        let sees = view.reach_each_other(client.id, peer.id);
        if !sees || !destination.routed {
            return Ok(sees);
        }
        let routes = state.effective_routes(peer);
        budget.spend(routes.len() * (4 + policy.rules.as_ref().map_or(0, Vec::len)))?;
        let (exits, subnets) = view.visible_routes(client.id, peer.id, &routes, &|_, _| true);
        Ok(exits.iter().chain(&subnets).any(|route| destination.ips.iter().any(|ip| route.contains(ip))))
    }
}

impl Explainer<'_> {
    /// Returns the subject's node if it is a plain WireGuard peer.
    pub(super) fn wireguard_peer(&self, subject: &Subject) -> Option<&Node> {
        let node = self.state.node(subject.device.as_ref()?.id)?;
        node.wireguard.is_some().then_some(node.as_ref())
    }

    /// Describes one example of each kind of exception.
    pub(super) fn exception_notes(&self, exceptions: impl Iterator<Item = Exception>) -> Vec<String> {
        let mut distinct = Vec::new();
        for exception in exceptions {
            if !distinct.iter().any(|known| std::mem::discriminant(known) == std::mem::discriminant(&exception)) {
                distinct.push(exception);
            }
        }
        distinct.into_iter().map(|exception: Exception| exception.describe(self)).collect()
    }
}
