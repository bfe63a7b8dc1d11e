//! The approval and health of the nodes that host a service.

use crate::{Authorized, NodeId, Service, ServiceName, State};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of approved hosts of one service. Every host is a peer of every client of the service.
pub const MAX_SERVICE_HOSTS: usize = 128;

/// The decisions about a service's hosts. A service without decisions has no record.
pub(crate) type Approvals = BTreeMap<NodeId, HostApproval>;

/// The decision about whether a node may host a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostApproval {
    /// An admin approved the host.
    Manual,
    /// The policy approves the host. This lasts only while the policy does so and the node advertises the service.
    Auto,
    /// An admin rejected the host, which overrides the policy.
    Rejected,
}

/// Whether a node can receive a service's clients and, if not, the first reason in this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostHealth {
    /// The node is waiting for approval as a host, or was rejected.
    NotApproved,
    /// The node's key has expired, or the node is waiting for device approval or a tailnet lock signature.
    NoAccess,
    /// The node does not advertise the service.
    NotAdvertised,
    /// The node advertises the service as inactive (`tailscale serve drain`).
    Draining,
    /// The node does not serve all of the service's ports.
    MissingPorts,
    Offline,
    /// The node has a stream, but failed its last probe or is connected to an unreachable replica.
    Unresponsive,
    Healthy,
}

/// The status of a node that advertises a service, or that has been approved or rejected for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceHost {
    pub node: NodeId,
    /// `None` while the node is waiting for approval.
    pub approval: Option<HostApproval>,
    pub health: HostHealth,
}

impl HostApproval {
    /// Returns true unless the host was rejected.
    pub fn is_approved(self) -> bool {
        self != Self::Rejected
    }
}

impl HostHealth {
    /// Returns true if the host is set up to receive clients, regardless of its connection to the cluster.
    pub fn is_ready(self) -> bool {
        matches!(self, Self::Offline | Self::Unresponsive | Self::Healthy)
    }

    /// Returns true if the node is approved as a host and has access to the tailnet.
    pub fn is_authorized(self) -> bool {
        !matches!(self, Self::NotApproved | Self::NoAccess)
    }
}

impl State {
    /// Returns the nodes that are approved for a service and have access to the tailnet, sorted by ID. This includes
    /// hosts that are draining or offline, which keep the service's addresses, filter rules and certificate.
    pub fn service_hosts(&self, name: &str) -> impl Iterator<Item = NodeId> + use<'_> {
        self.service_routing(name).into_iter().flat_map(|routing| routing.hosts())
    }

    /// Returns true if a node is one of the service's [hosts](Self::service_hosts).
    pub fn is_service_host(&self, name: &str, node: NodeId) -> bool {
        self.service_routing(name).is_some_and(|routing| routing.has_host(node))
    }

    /// Returns the services for which this node is one of the [hosts](Self::service_hosts), sorted by name.
    pub fn services_hosted_by(&self, node: NodeId) -> impl Iterator<Item = &Arc<Service>> + '_ {
        let hosted = self.services_deciding_on(node).filter(move |name| self.is_service_host(name, node));
        hosted.filter_map(|name| self.service(name))
    }

    /// Returns the services for which a node has been approved or rejected, sorted by name.
    pub fn services_deciding_on(&self, node: NodeId) -> impl Iterator<Item = &ServiceName> + '_ {
        self.indexes.services.decided.get(&node).into_iter().flatten()
    }

    /// Returns the decision about a host, or `None` if there is none yet.
    pub fn host_approval(&self, name: &str, node: NodeId) -> Option<HostApproval> {
        self.tables.service_approvals.get(name)?.get(&node).copied()
    }

    /// Returns the nodes that are approved for a service, whether or not they have access to the tailnet.
    pub fn approved_hosts(&self, name: &str) -> impl Iterator<Item = NodeId> + use<'_> {
        let decisions = self.tables.service_approvals.get(name).into_iter().flat_map(|approvals| approvals.iter());
        decisions.filter(|(_, approval)| approval.is_approved()).map(|(node, _)| *node)
    }

    /// Returns whether a node can receive a service's clients.
    pub fn host_health(&self, service: &Service, node: NodeId) -> HostHealth {
        if !self.host_approval(&service.name, node).is_some_and(HostApproval::is_approved) {
            return HostHealth::NotApproved;
        }
        self.authorized(node).map_or(HostHealth::NoAccess, |host| self.health_of_approved(service, host))
    }

    pub(super) fn health_of_approved(&self, service: &Service, host: Authorized) -> HostHealth {
        let node = host.id;
        match self.advertised_service(node, &service.name) {
            None => HostHealth::NotAdvertised,
            Some(advertised) if !advertised.active => HostHealth::Draining,
            Some(advertised) if service.spec.ports.missing_from(&advertised.ports).next().is_some() => {
                HostHealth::MissingPorts
            }
            Some(_) if self.is_reached(node) => HostHealth::Healthy,
            Some(_) if self.is_online(node) => HostHealth::Unresponsive,
            Some(_) => HostHealth::Offline,
        }
    }

    /// Returns the status of each node that advertises a service or has been approved or rejected for it, sorted by ID.
    pub fn service_host_statuses(&self, service: &Service) -> Vec<ServiceHost> {
        let name = &service.name;
        let decided = self.tables.service_approvals.get(name).into_iter().flat_map(|approvals| approvals.keys());
        let nodes: BTreeSet<NodeId> = self.service_advertisers(name).chain(decided.copied()).collect();
        let status = |node| ServiceHost {
            node,
            approval: self.host_approval(name, node),
            health: self.host_health(service, node),
        };
        nodes.into_iter().map(status).collect()
    }

    /// Returns the hosts that need probing: those that share a service with another ready host and can therefore fail
    /// over, and those that are unresponsive and may recover.
    pub fn probed_service_hosts(&self) -> BTreeSet<NodeId> {
        let mut probed = BTreeSet::new();
        for service in self.services() {
            let hosts = self.service_hosts(&service.name).map(|node| (node, self.host_health(service, node)));
            let ready: Vec<_> = hosts.filter(|(_, health)| health.is_ready()).collect();
            if ready.len() > 1 || ready.iter().any(|(_, health)| *health == HostHealth::Unresponsive) {
                probed.extend(ready.into_iter().map(|(node, _)| node));
            }
        }
        probed
    }
}
