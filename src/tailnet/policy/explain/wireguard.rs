//! Evaluates traffic to and from plain WireGuard peers, which packet filters do not fully control.
//!
//! Only the receiver of a packet applies the policy, and a WireGuard peer has no packet filter. A client therefore
//! reaches every port of a peer that it sees, and every address of the routes that it receives.

use super::super::budget::OverBudget;
use super::super::tailnet::{Device, Tailnet};
use super::super::view::PolicyView;
use super::Explainer;
use super::subject::Subject;
use quorumscale_state::{Node, NodeId};
use std::cell::OnceCell;

/// The reason that the result for a pair does not follow from the destination's packet filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exception {
    /// The destination is a WireGuard peer that the source can send to.
    Unfiltered(NodeId),
    /// The source is a jailed peer.
    Jailed(NodeId),
    /// Both ends are WireGuard peers, which have only the keys of clients.
    BetweenPeers,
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
    devices: &'e [Device],
    /// Most queries don't involve a WireGuard peer, and never need this.
    view: OnceCell<PolicyView>,
}

impl<'e> Exceptions<'e> {
    /// The caller must already have applied the policy to `devices` within the budget, which bounds doing so again.
    pub fn new(explainer: &'e Explainer<'e>, devices: &'e [Device]) -> Self {
        Self { explainer, devices, view: OnceCell::new() }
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
        let Explainer { policy, state, tailnet, budget, .. } = self.explainer;
        let view = self.view.get_or_init(|| {
            let (users, devices) = (tailnet.users.clone(), self.devices.to_vec());
            PolicyView::new(policy.clone(), Tailnet { users, devices, services: Vec::new() })
        });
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
