//! Funnel: the cluster-wide switch, and each replica's ingress node and its health.

use super::{AuthId, Node, NodeId, ReplicaId, Standing, State, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The public ports on which a node can publish, unless the policy restricts them.
pub const FUNNEL_PORTS: [u16; 3] = [443, 8443, 10000];

/// When Funnel was enabled, and by whom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunnelActivation {
    pub time: Time,
    pub by: String,
}

/// A replica's report about its own ingress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IngressReport {
    /// The run of the replica that wrote the report.
    pub incarnation: u64,
    /// The addresses at which the internet reaches the ingress.
    pub addresses: Vec<IpAddr>,
    /// The public ports on which the ingress accepts connections.
    pub ports: Vec<u16>,
    /// Whether the replica is configured to help its clients get HTTPS certificates. This does not affect health.
    pub has_certificates: bool,
    /// Why the ingress cannot forward connections, and how to fix that.
    pub problem: Option<String>,
}

/// A change to Funnel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FunnelEdit {
    /// Turns Funnel on, unless it already is.
    Enable { by: String },
    /// Turns Funnel off. The ingress nodes are kept, so that tailnet lock doesn't require signing them again.
    Disable,
    /// Registers the client of a pending login as a replica's ingress node, and deletes the previous one. The replica
    /// reads the login's ID from its own `tailscaled`, so there is no credential that another client could use.
    Join { replica: ReplicaId, login: AuthId, seed: u64 },
    /// Stores a report. It is ignored if Funnel is off, or if the replica has since been restarted or removed.
    Report { replica: ReplicaId, report: IngressReport },
}

/// Whether a replica's ingress can forward connections and, if not, why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IngressHealth {
    Healthy,
    Disabled,
    ReplicaDown,
    Starting,
    /// The replica reported this problem.
    Problem(String),
    /// Nodes ignore the ingress, because it has no valid tailnet lock signature.
    Unsigned,
    /// The ingress node has no map stream, so it would not learn about new Funnels.
    Offline,
    NoAddress,
}

impl IngressHealth {
    /// Returns true if public DNS should list the ingress.
    pub fn is_healthy(&self) -> bool {
        *self == Self::Healthy
    }
}

impl std::fmt::Display for IngressHealth {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Healthy => "healthy",
            Self::Disabled => "Funnel is disabled",
            Self::ReplicaDown => "the replica is stopped or unreachable",
            Self::Starting => "the ingress is starting",
            Self::Problem(problem) => problem,
            Self::Unsigned => "the ingress node needs a tailnet lock signature: see \"quorumscale lock status\"",
            Self::Offline => "the ingress node is offline: check that the replica can reach server_url",
            Self::NoAddress => "the replica has no public address: set funnel.public_addresses",
        })
    }
}

impl State {
    /// Returns when Funnel was enabled, or `None` if it is off.
    pub fn funnel(&self) -> Option<&FunnelActivation> {
        self.tables.funnel.get(&()).map(|activation| &**activation)
    }

    pub fn is_funnel_enabled(&self) -> bool {
        self.funnel().is_some()
    }

    /// Returns a replica's ingress node, even while Funnel is off.
    pub fn ingress_node(&self, replica: ReplicaId) -> Option<&Arc<Node>> {
        self.node(**self.tables.ingress_nodes.get(&replica)?)
    }

    /// Returns all ingress nodes, sorted by replica.
    pub fn ingress_nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.tables.ingress_nodes.values().filter_map(|id| self.node(**id))
    }

    pub fn ingress_count(&self) -> usize {
        self.tables.ingress_nodes.len()
    }

    /// Returns the replica that manages an ingress node.
    pub fn ingress_replica(&self, node: NodeId) -> Option<ReplicaId> {
        self.tables.ingress_nodes.iter().find_map(|(replica, id)| (**id == node).then_some(*replica))
    }

    /// Returns a replica's latest report, which may be from an earlier run.
    pub fn ingress_report(&self, replica: ReplicaId) -> Option<&IngressReport> {
        self.tables.ingress_reports.get(&replica).map(|report| &**report)
    }

    /// Returns the health of a replica's ingress.
    pub fn ingress_health(&self, id: ReplicaId) -> IngressHealth {
        if !self.is_funnel_enabled() {
            return IngressHealth::Disabled;
        }
        let Some(replica) = self.replica(id).filter(|replica| replica.standing == Standing::Serving) else {
            return IngressHealth::ReplicaDown;
        };
        let Some(report) = self.ingress_report(id).filter(|report| report.incarnation == replica.incarnation) else {
            return IngressHealth::Starting;
        };
        match (&report.problem, self.ingress_node(id)) {
            (Some(problem), _) => IngressHealth::Problem(problem.clone()),
            (None, _) if report.addresses.is_empty() => IngressHealth::NoAddress,
            (None, None) => IngressHealth::Starting,
            (None, Some(node)) if self.is_locked_out(node.id) => IngressHealth::Unsigned,
            (None, Some(node)) if !self.is_online(node.id) => IngressHealth::Offline,
            (None, Some(_)) => IngressHealth::Healthy,
        }
    }

    /// Returns the public addresses of the healthy ingresses, sorted and without duplicates.
    pub fn funnel_addresses(&self) -> Vec<IpAddr> {
        let healthy = self.tables.ingress_reports.iter().filter(|(id, _)| self.ingress_health(**id).is_healthy());
        let addresses: BTreeSet<IpAddr> = healthy.flat_map(|(_, report)| report.addresses.iter().copied()).collect();
        addresses.into_iter().collect()
    }

    /// Returns the ports that any ingress has reported. Health is ignored, so an outage doesn't change clients' maps.
    pub fn funnel_ports(&self) -> BTreeSet<u16> {
        self.tables.ingress_reports.values().flat_map(|report| report.ports.iter().copied()).collect()
    }

    /// Returns the nodes whose clients report a running Funnel, permitted or not, sorted by ID.
    pub fn funnel_nodes(&self) -> impl Iterator<Item = &Arc<Node>> + '_ {
        self.indexes.funnel_node.iter().filter_map(|id| self.node(*id))
    }

    /// Returns true if the node is one of [`Self::funnel_nodes`].
    pub fn runs_funnel(&self, node: NodeId) -> bool {
        self.indexes.funnel_node.contains(&node)
    }
}
