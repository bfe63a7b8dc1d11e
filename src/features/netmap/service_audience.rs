//! Finds the streams that a change to a service affects.
//!
//! The policy's diff covers nodes that gain or lose access to a service. This module covers the changes that the policy
//! doesn't see: failovers, and edits to the details that clients display.

use super::lock;
use super::mailbox::PendingChanges;
use foldhash::HashMap;
use quorumscale_policy::PolicyView;
use quorumscale_state::{NodeId, ServiceChange, ServiceName, State};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// The services that a node may use. Nodes with the same access share one list.
type ServiceList = Arc<[ServiceName]>;

/// The users and hosts of the services that changed between two states.
pub(super) struct ServiceAudience {
    policy: Arc<PolicyView>,
    /// The services whose users need an update.
    services: BTreeSet<ServiceName>,
    /// The hosts whose own node may have changed.
    hosts: BTreeSet<NodeId>,
    /// Whether each list of usable services contains one of `services`, by the list's address.
    is_affected: Mutex<HashMap<usize, (ServiceList, bool)>>,
}

impl ServiceAudience {
    /// Creates the audience of `changes`. `policy` belongs to `after`.
    pub fn new(
        changes: &[(ServiceName, ServiceChange)],
        before: &State,
        after: &State,
        policy: Arc<PolicyView>,
    ) -> Self {
        let (mut services, mut hosts) = (BTreeSet::new(), BTreeSet::new());
        for (name, what) in changes {
            let is_edited = what.record && !looks_the_same(name, before, after);
            if is_edited || what.routing {
                services.insert(name.clone());
            }
            if is_edited || what.hosts {
                let has_changed =
                    |host: &NodeId| before.is_service_host(name, *host) != after.is_service_host(name, *host);
                let all = before.service_hosts(name).chain(after.service_hosts(name));
                hosts.extend(all.filter(|host| is_edited || has_changed(host)));
            }
        }
        Self { policy, services, hosts, is_affected: Mutex::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.services.is_empty() && self.hosts.is_empty()
    }

    /// Adds the audience to `nodes`. Returns `None` if that would list `limit` nodes or more.
    pub fn extend(&self, mut nodes: Vec<NodeId>, limit: usize) -> Option<Vec<NodeId>> {
        if self.is_empty() {
            return Some(nodes);
        }
        nodes.extend(&self.hosts);
        for name in &self.services {
            nodes.extend(self.policy.service_users(name));
            if nodes.len() >= limit {
                return None;
            }
        }
        nodes.sort_unstable();
        nodes.dedup();
        Some(nodes)
    }

    /// Adds the changes that affect one viewer.
    pub fn add_to(&self, pending: &mut PendingChanges, viewer: NodeId) {
        pending.rules |= self.hosts.contains(&viewer);
        pending.services |= !self.services.is_empty() && self.is_user(viewer);
    }

    fn is_user(&self, viewer: NodeId) -> bool {
        let usable = self.policy.usable_services(viewer);
        let mut known = lock(&self.is_affected);
        let (_, is_affected) = known.entry(usable.as_ptr().addr()).or_insert_with(|| {
            let is_affected = self.services.iter().any(|name| usable.binary_search(name).is_ok());
            (usable, is_affected)
        });
        *is_affected
    }
}

/// Returns true if a service exists in both states and differs only in fields that clients don't receive.
fn looks_the_same(name: &ServiceName, before: &State, after: &State) -> bool {
    before.service(name).zip(after.service(name)).is_some_and(|(old, new)| {
        old.addresses().eq(new.addresses())
            && old.spec.ports == new.spec.ports
            && old.spec.display_name == new.spec.display_name
    })
}
