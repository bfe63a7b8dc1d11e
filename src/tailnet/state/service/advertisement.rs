//! The services that a node offers to host.
//!
//! A node's `Hostinfo` has only a hash of its services. When that hash differs from the stored one, the replica that
//! has the node's stream requests the list (`server/services/collector.rs`).

use crate::{MAX_SERVICES, Node, NodeId, Owner, ServiceName, ServicePort, State};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum number of services in one node's advertisement.
pub const MAX_ADVERTISED_SERVICES: usize = MAX_SERVICES;
/// The maximum number of ports or port ranges that a node advertises for one service.
pub const MAX_ADVERTISED_PORTS: usize = 128;

/// The key of the hash in a node's `Hostinfo`.
const HASH_KEY: &str = "ServicesHash";

/// A node's response to `GET /vip-services`. A node without services has no record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advertisement {
    /// The hash in the response, which may be newer than the one in the node's `Hostinfo`.
    pub hash: String,
    /// May include services that do not exist yet.
    pub services: BTreeMap<ServiceName, AdvertisedService>,
}

/// A node's configuration for one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvertisedService {
    pub ports: Vec<ServicePort>,
    /// False after `tailscale serve drain`.
    pub active: bool,
}

impl Advertisement {
    /// Returns true if the advertisement is small enough to store.
    pub(crate) fn is_within_limits(&self) -> bool {
        self.services.len() <= MAX_ADVERTISED_SERVICES
            && self.services.values().all(|service| service.ports.len() <= MAX_ADVERTISED_PORTS)
    }
}

impl Node {
    /// Returns true if this kind of node can host services: it is tagged and runs a Tailscale client.
    pub fn can_host_services(&self) -> bool {
        matches!(self.owner, Owner::Tags(_)) && self.wireguard.is_none() && !self.ingress
    }

    /// Returns `Hostinfo.ServicesHash`, which is empty if the node has no services.
    pub fn services_hash(&self) -> String {
        #[derive(Deserialize)]
        struct Reported {
            #[serde(rename = "ServicesHash")]
            hash: String,
        }
        // Most nodes have no services, so avoid parsing.
        if !self.hostinfo.json.contains(HASH_KEY) {
            return String::new();
        }
        serde_json::from_str(&self.hostinfo.json).map(|reported: Reported| reported.hash).unwrap_or_default()
    }

    /// Returns true if the `Hostinfo` of two versions of a node differs in the hash of its services and nothing else.
    pub(crate) fn differs_only_in_services_hash(&self, other: &Self) -> bool {
        let rest = |node: &Self| {
            let mut fields: Map<String, Value> = serde_json::from_str(&node.hostinfo.json).ok()?;
            fields.remove(HASH_KEY);
            Some(fields)
        };
        self.services_hash() != other.services_hash() && rest(self).is_some_and(|own| Some(own) == rest(other))
    }
}

impl State {
    /// Returns the services that a node offers to host.
    pub fn advertisement(&self, node: NodeId) -> Option<&Arc<Advertisement>> {
        self.tables.advertisements.get(&node)
    }

    /// Returns a node's configuration for a service, if the node advertises it.
    pub fn advertised_service(&self, node: NodeId, name: &str) -> Option<&AdvertisedService> {
        self.advertisement(node)?.services.get(name)
    }

    /// Returns the nodes that advertise a service, sorted by ID. The service does not have to exist.
    pub fn service_advertisers(&self, name: &str) -> impl Iterator<Item = NodeId> + use<'_> {
        self.indexes.services.advertisers.get(name).into_iter().flatten().copied()
    }

    /// Returns the names that nodes advertise although no service has them, sorted by name.
    pub fn undefined_services(&self) -> impl Iterator<Item = &ServiceName> + '_ {
        self.indexes.services.advertisers.keys().filter(|name| self.service(name).is_none())
    }

    /// Returns true if a node can host services, and its stored advertisement does not match its `Hostinfo`.
    pub fn has_outdated_advertisement(&self, node: &Node) -> bool {
        node.can_host_services()
            && node.services_hash() != self.advertisement(node.id).map_or("", |stored| stored.hash.as_str())
    }
}
