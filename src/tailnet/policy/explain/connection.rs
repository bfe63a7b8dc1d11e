//! Evaluates the policy for one connection whose path is already known.

use super::super::budget::Budget;
use super::super::view::PolicyView;
use super::obstacles::behind;
use super::subject::Subject;
use super::{AccessExplanation, ExplainError, Explainer, PolicyInput, access};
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
    pub fn explain(
        &self,
        state: &State,
        active: &PolicyView,
        budget: &Budget,
    ) -> Result<AccessExplanation, ExplainError> {
        let mut explainer = Explainer::new(PolicyInput::new(state, active, None), state, budget)?;
        let source = Subject::own(&explainer.device(self.source));
        let receiver = match self.receiver {
            Receiver::Node(node) => Subject::own(&explainer.device(node)),
            Receiver::Router(node, route) => behind(explainer.device(node), route, self.address),
            Receiver::Service(name) => explainer.subject_of_service(name.clone()),
        };
        let ends = (&[source], &[Subject { ips: vec![self.address], ..receiver }]);
        access::evaluate(&explainer, ends.0, ends.1, self.protocol, self.port)
    }

    /// Evaluates the active policy for a Tailscale SSH session.
    pub fn explain_ssh(
        state: &State,
        active: &PolicyView,
        source: &Node,
        user: &str,
        destination: &Node,
        budget: &Budget,
    ) -> Result<super::SshExplanation, ExplainError> {
        let explainer = Explainer::new(PolicyInput::new(state, active, None), state, budget)?;
        super::ssh::explain(&explainer, &source.id.to_string(), &format!("{user}@{}", destination.id))
    }
}
