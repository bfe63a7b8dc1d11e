//! Chooses the hosts that give way in a service that has the maximum number of them.

use crate::{HostApproval, HostHealth, NodeId, Service, State};
use std::cmp::Reverse;

/// A node's priority in a full service. Greater is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Availability {
    NoAccess,
    Offline,
    Unresponsive,
    /// The node takes no new clients, but may have connections to finish.
    Draining,
    Serving,
}

impl State {
    /// Sorts the nodes that are waiting for approval, with the most available first.
    pub fn rank_waiting_hosts(&self, service: &Service, waiting: &mut [NodeId]) {
        waiting.sort_by_cached_key(|id| Reverse(self.availability_of_waiting(service, *id)));
    }

    /// Returns the host that each of the first [ranked](Self::rank_waiting_hosts) nodes replaces. `is_kept` excludes
    /// the hosts that lose their approval anyway.
    pub fn hosts_replaced_by(
        &self,
        service: &Service,
        waiting: &[NodeId],
        is_kept: &dyn Fn(NodeId) -> bool,
    ) -> Vec<NodeId> {
        let is_served =
            self.approved_hosts(&service.name).any(|id| self.host_health(service, id) == HostHealth::Healthy);
        let gives_way = |(new, old): &(&NodeId, NodeId)| match self.availability(service, *old) {
            Availability::Draining if is_served => false,
            old => old < self.availability_of_waiting(service, **new),
        };
        let hosts = self.automatic_hosts(service).into_iter().filter(|id| is_kept(*id));
        waiting.iter().zip(hosts).take_while(gives_way).map(|(_, old)| old).collect()
    }

    /// Returns the hosts that the policy approved, with the least available first.
    pub(super) fn automatic_hosts(&self, service: &Service) -> Vec<NodeId> {
        let is_automatic = |id: &NodeId| self.host_approval(&service.name, *id) == Some(HostApproval::Auto);
        let mut hosts: Vec<_> = self.approved_hosts(&service.name).filter(is_automatic).collect();
        hosts
            .sort_by_cached_key(|id| (self.availability(service, *id), self.node(*id).and_then(|node| node.last_seen)));
        hosts
    }

    fn availability(&self, service: &Service, node: NodeId) -> Availability {
        match self.authorized(node).map(|host| self.health_of_approved(service, host)) {
            None => Availability::NoAccess,
            Some(HostHealth::Healthy) => Availability::Serving,
            Some(_) if self.is_reached(node) => Availability::Draining,
            Some(_) if self.is_online(node) => Availability::Unresponsive,
            Some(_) => Availability::Offline,
        }
    }

    /// Ranks a waiting node. One that is not ready for clients must not replace an offline host, which may still serve.
    fn availability_of_waiting(&self, service: &Service, node: NodeId) -> Availability {
        match self.availability(service, node) {
            Availability::Serving => Availability::Serving,
            other => other.min(Availability::Offline),
        }
    }
}
