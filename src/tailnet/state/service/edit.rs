//! The changes that [`Command::EditServices`](crate::Command::EditServices) makes, and the reasons for rejecting them.

use crate::{
    AcmeDigest, Advertisement, MAX_SERVICE_HOSTS, MAX_SERVICES, NodeId, Owner, ServiceError, ServiceName, ServiceSpec,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// A change to a service or its hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceEdit {
    /// Creates a service, or replaces its definition.
    Put {
        name: ServiceName,
        /// The new name of an existing service, which keeps its addresses and its admins' decisions about hosts.
        rename_to: Option<ServiceName>,
        /// The requested addresses, at most one per family. Other families keep their address or get a free one.
        addresses: Vec<IpAddr>,
        spec: Box<ServiceSpec>,
        expect: ServicePrecondition,
    },
    Delete {
        name: ServiceName,
        expect: ServicePrecondition,
    },
    /// Records an admin's decision about a host.
    DecideHost {
        name: ServiceName,
        node: NodeId,
        decision: HostDecision,
    },
    /// Spreads all clients over the healthy hosts again. This breaks the open connections of the clients that move.
    Rebalance {
        name: ServiceName,
    },
    /// Replaces the list of services that a node offers to host.
    Advertise {
        node: NodeId,
        advertisement: Advertisement,
    },
    /// Applies the policy's `autoApprovers`. Rejected as stale if any input to the decision has changed.
    AutoApprove(AutoApprovals),
    /// Publishes a host's response to an ACME DNS challenge for the service's name.
    PutAcmeChallenge {
        name: ServiceName,
        node: NodeId,
        digest: AcmeDigest,
        lifetime: Duration,
    },
}

/// The state that an edit requires of its service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServicePrecondition {
    Any,
    /// The service must not exist.
    Absent,
    /// The edit is rejected as stale unless the service has this [version](super::Service::version). Zero means that
    /// the service does not exist.
    Version(u64),
}

/// An admin's decision about a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostDecision {
    Approve,
    /// Revokes any approval, and prevents the policy from approving the host.
    Reject,
    /// Removes an earlier decision, so that the policy applies again.
    Reset,
}

/// Changes to automatic approvals, and the inputs that they were derived from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutoApprovals {
    pub approve: BTreeSet<(ServiceName, NodeId)>,
    pub revoke: BTreeSet<(ServiceName, NodeId)>,
    pub policy_version: u64,
    pub service_versions: BTreeMap<ServiceName, u64>,
    pub owners: BTreeMap<NodeId, Owner>,
}

/// The reason that a [`ServiceEdit`] was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ServiceConflict {
    #[error(transparent)]
    Invalid(#[from] ServiceError),
    #[error("service {0} not found: see \"quorumscale services list\"")]
    NotFound(ServiceName),
    #[error("service {0} already exists: choose another name")]
    Exists(ServiceName),
    #[error("the limit of {MAX_SERVICES} services has been reached: delete some first")]
    TooMany,
    #[error("{name} would have the same DNS name as node {node}: choose another name, or rename the node")]
    NameOfNode { name: ServiceName, node: NodeId },
    #[error(
        "{name} conflicts with a DNS record that has or points to the name {record}: choose another name, or remove \
         the record"
    )]
    NameOfRecord { name: ServiceName, record: String },
    #[error("the name {0} is reserved, because software on other nodes trusts it: choose another name")]
    NameReserved(ServiceName),
    #[error("the DNS name of {0} would be longer than 255 bytes: choose a shorter name")]
    NameTooLong(ServiceName),
    #[error("{0} and {1} are in the same address family: specify at most one IPv4 and one IPv6 address")]
    SameFamily(IpAddr, IpAddr),
    #[error("node {0} is not tagged, and only tagged nodes can host services: tag the node first")]
    HostNotTagged(NodeId),
    #[error("node {0} is a plain WireGuard peer, which cannot host services: choose a node that runs Tailscale")]
    HostIsWireguardPeer(NodeId),
    #[error("{0} already has the maximum of {MAX_SERVICE_HOSTS} approved hosts: reject or delete some first")]
    TooManyHosts(ServiceName),
    #[error("node {0} advertises too many services or ports: remove some from its configuration")]
    AdvertisementTooLarge(NodeId),
}
