//! Evaluates the policy for one connection whose path is already known.

use super::super::budget::Budget;
use super::super::tailnet::Device;
use super::obstacles::behind;
use super::subject::Subject;
use super::{AccessExplanation, ExplainError, Explainer, access};
use ipnet::IpNet;
use quorumscale_state::{Node, ServiceName, State};
use std::net::IpAddr;

/// The receiver of a connection, whose packet filter decides on it.
#[derive(Clone, Copy, Debug)]
pub enum Receiver<'a> {
    Node(&'a Node),
    /// A subnet router or an exit node. The route does not have to be approved.
    Router(&'a Node, IpNet),
    Service(&'a ServiceName),
}

/// A connection from a node to one address.
#[derive(Clone, Copy, Debug)]
pub struct Connection<'a> {
    pub source: &'a Node,
    pub receiver: Receiver<'a>,
    pub address: IpAddr,
    /// The IP protocol number.
    pub protocol: u8,
    pub port: u16,
}

impl Connection<'_> {
    /// Evaluates the active policy, as if both ends had access to the tailnet.
    pub fn explain(&self, state: &State, budget: &Budget) -> Result<AccessExplanation, ExplainError> {
        let mut explainer = Explainer::new(state.policy().map_or("", |policy| &policy.text), state, budget)?;
        let policy = explainer.policy.clone();
        let own = |node| Subject::own(&Device::of(state, node, &policy));
        let receiver = match self.receiver {
            Receiver::Node(node) => own(node),
            Receiver::Router(node, route) => behind(Device::of(state, node, &policy), route, self.address),
            Receiver::Service(name) => explainer.subject_of_service(name.clone()),
        };
        let ends = (&[own(self.source)], &[Subject { ips: vec![self.address], ..receiver }]);
        access::evaluate(&explainer, ends.0, ends.1, self.protocol, self.port)
    }

    /// Evaluates the active policy for a Tailscale SSH session.
    pub fn explain_ssh(
        state: &State,
        source: &Node,
        user: &str,
        destination: &Node,
        budget: &Budget,
    ) -> Result<super::SshExplanation, ExplainError> {
        let explainer = Explainer::new(state.policy().map_or("", |policy| &policy.text), state, budget)?;
        super::ssh::explain(&explainer, &source.id.to_string(), &format!("{user}@{}", destination.id))
    }
}
