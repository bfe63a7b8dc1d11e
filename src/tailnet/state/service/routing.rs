//! Chooses the host that each client uses for a service.
//!
//! Moving a client breaks its connections, so a client keeps its host for as long as that host is healthy. This has to
//! hold on every replica, without a record for each pair of client and service.
//!
//! Clients are hashed to [`SLOTS`] slots, and a table assigns a host to each slot by rendezvous hashing. When a host
//! fails, only its slots are reassigned. When a host joins, the existing tables stay as they are, and a new table is
//! added for the clients that come online from then on. Each table and its clients form a *cohort*. The only state per
//! client is the log index at which it came online, which survives a move to another replica.
//!
//! # The number of tables
//!
//! A table is dropped when its clients have gone offline or when it equals the previous table. A service has at most 16
//! tables. At that limit, a host that joins only receives the clients of hosts that fail, until an admin rebalances the
//! service, which replaces all tables with one.

use crate::node::addresses::mix;
use crate::{HostHealth, NodeId, Service, ServiceName, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The number of slots in a table.
const SLOTS: usize = 256;

/// The maximum number of cohorts per service. Cohorts are removed when their clients go offline or their tables become
/// equal. At the limit, a host that joins only receives the clients of hosts that fail.
const MAX_COHORTS: usize = 16;

/// The assignment of a service's clients to its hosts. It is stored because it depends on the order of earlier events.
/// A service without hosts has no record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRouting {
    hosts: BTreeSet<NodeId>,
    targets: BTreeSet<NodeId>,
    /// Oldest first, starting at index 0. Empty if there are no targets.
    cohorts: Vec<Cohort>,
}

/// The facts about a client that determine its hosts. They change only when the client goes online or offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceClient {
    node: NodeId,
    online_since: u64,
}

/// The clients that came online at or after a log index, and before the next cohort's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Cohort {
    since: u64,
    /// The host of each slot.
    slots: Vec<NodeId>,
}

impl ServiceClient {
    /// Returns a value that is equal for clients which use the same hosts, unless they are hosts themselves. `starts`
    /// has the [`ServiceRouting::cohort_starts`] of all their services, sorted.
    pub fn class(self, starts: &[u64]) -> (u64, usize) {
        (self.node.0 % SLOTS as u64, starts.partition_point(|start| *start <= self.online_since))
    }
}

impl ServiceRouting {
    /// Returns the log index at which each cohort starts.
    pub fn cohort_starts(&self) -> impl Iterator<Item = u64> + '_ {
        self.cohorts.iter().map(|cohort| cohort.since)
    }

    /// Returns the host that a client uses, or `None` if there are no targets. A client that is a target uses itself.
    pub fn host_for(&self, client: ServiceClient) -> Option<NodeId> {
        if self.targets.contains(&client.node) {
            return Some(client.node);
        }
        let cohort = self.cohorts.iter().rfind(|cohort| cohort.since <= client.online_since)?;
        // Node IDs are consecutive, so they fill the slots evenly.
        cohort.slots.get(usize::try_from(client.node.0 % SLOTS as u64).ok()?).copied()
    }

    /// Returns the hosts that clients can be assigned to, sorted by ID. These are the healthy hosts. If there are none,
    /// they are the unresponsive hosts, or else the last targets that went offline.
    pub fn targets(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.targets.iter().copied()
    }

    /// See [`State::service_hosts`].
    pub fn hosts(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.hosts.iter().copied()
    }

    pub(super) fn has_host(&self, node: NodeId) -> bool {
        self.hosts.contains(&node)
    }

    /// Returns the routing for the current health of a service's hosts, or `None` if `self` is up to date.
    pub(crate) fn updated(&self, state: &State, service: &Service) -> Option<Self> {
        let approved = state.approved_hosts(&service.name);
        let health: Vec<_> = approved.map(|node| (node, state.host_health(service, node))).collect();
        let select = |matches: &dyn Fn(NodeId, HostHealth) -> bool| -> BTreeSet<NodeId> {
            health.iter().filter(|(node, health)| matches(*node, *health)).map(|(node, _)| *node).collect()
        };
        let hosts = select(&|_, health| health.is_authorized());
        let mut targets = select(&|_, health| health == HostHealth::Healthy);
        // A host that has lost its connection to the cluster may still be serving, so it is better than no host.
        if targets.is_empty() {
            targets = select(&|_, health| health == HostHealth::Unresponsive);
        }
        if targets.is_empty() {
            targets = select(&|node, health| health == HostHealth::Offline && self.targets.contains(&node));
        }
        if targets == self.targets {
            return (hosts != self.hosts).then(|| Self { hosts, targets, cohorts: self.cohorts.clone() });
        }
        let cohorts = match balanced_slots(&service.name, &targets) {
            Some(balanced) => self.reassigned(state, &targets, balanced),
            None => Vec::new(),
        };
        Some(Self { hosts, targets, cohorts })
    }

    /// Returns the cohorts after a change of targets. Only the slots of hosts that are no longer targets change.
    fn reassigned(&self, state: &State, targets: &BTreeSet<NodeId>, balanced: Vec<NodeId>) -> Vec<Cohort> {
        let mut cohorts: Vec<Cohort> = Vec::new();
        for (position, cohort) in self.cohorts.iter().enumerate() {
            let until = self.cohorts.get(position + 1).map_or(u64::MAX, |next| next.since);
            let replace = |(old, new): (&NodeId, &NodeId)| if targets.contains(old) { *old } else { *new };
            let slots: Vec<NodeId> = cohort.slots.iter().zip(&balanced).map(replace).collect();
            // The first cohort is always kept, because it includes the clients that have no recorded index.
            let has_clients = || state.indexes.services.has_client_in(cohort.since..until);
            if cohorts.last().is_none_or(|previous| previous.slots != slots && has_clients()) {
                cohorts.push(Cohort { since: cohort.since, slots });
            }
        }
        match cohorts.last() {
            None => cohorts.push(Cohort { since: 0, slots: balanced }),
            Some(last) if last.slots != balanced && cohorts.len() < MAX_COHORTS => {
                cohorts.push(Cohort { since: state.index(), slots: balanced });
            }
            Some(_) => {}
        }
        cohorts
    }

    /// Returns a routing that spreads all clients over the targets.
    pub(crate) fn rebalanced(&self, name: &ServiceName) -> Self {
        let cohorts = balanced_slots(name, &self.targets).map(|slots| Cohort { since: 0, slots });
        Self { hosts: self.hosts.clone(), targets: self.targets.clone(), cohorts: cohorts.into_iter().collect() }
    }

    /// Returns true if both routings assign every client to the same host.
    pub fn routes_like(&self, other: &Self) -> bool {
        self.targets == other.targets && self.cohorts == other.cohorts
    }
}

/// Assigns each slot to the target with the highest hash. Returns `None` if there are no targets.
///
/// The result is stored, so changing the hash requires a new command format.
fn balanced_slots(name: &ServiceName, targets: &BTreeSet<NodeId>) -> Option<Vec<NodeId>> {
    let seed = name.bytes().fold(0, |hash, byte| mix(hash ^ u64::from(byte)));
    let weights: Vec<(NodeId, u64)> = targets.iter().map(|host| (*host, mix(seed ^ mix(host.0)))).collect();
    let best = |slot: usize| weights.iter().max_by_key(|(_, weight)| mix(weight ^ slot as u64)).map(|(host, _)| *host);
    (0..SLOTS).map(best).collect()
}

impl State {
    /// Returns a service's routing, or `None` if it has no hosts.
    pub fn service_routing(&self, name: &str) -> Option<&Arc<ServiceRouting>> {
        self.tables.service_routings.get(name)
    }

    /// Returns the argument for [`ServiceRouting::host_for`].
    pub fn service_client(&self, node: NodeId) -> ServiceClient {
        let online_since = match self.tables.online_since.get(&node) {
            Some(since) => **since,
            // The index is only recorded while services exist, so this client predates all of them.
            None if self.is_online(node) => 0,
            // An offline client will join the newest cohort.
            None => u64::MAX,
        };
        ServiceClient { node, online_since }
    }

    /// Returns the host that a client uses for a service. This does not check whether the policy allows the client.
    pub fn service_host_for(&self, name: &str, client: NodeId) -> Option<NodeId> {
        self.service_routing(name)?.host_for(self.service_client(client))
    }

    /// See [`ServiceRouting::targets`].
    pub fn service_targets(&self, name: &str) -> impl Iterator<Item = NodeId> + use<'_> {
        self.service_routing(name).into_iter().flat_map(|routing| routing.targets())
    }
}
