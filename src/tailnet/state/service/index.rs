//! The indexes of the service tables.

use super::Approvals;
use crate::index::Indexes;
use crate::ordered::{OrdMap, OrdSet};
use crate::{Advertisement, NodeId, Service, ServiceName};
use std::net::IpAddr;
use std::ops::Range;

/// The data derived from the service tables.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceIndex {
    pub by_address: OrdMap<IpAddr, ServiceName>,
    /// The nodes that advertise each name.
    pub advertisers: OrdMap<ServiceName, OrdSet<NodeId>>,
    /// The services for which each node has been approved or rejected.
    pub decided: OrdMap<NodeId, OrdSet<ServiceName>>,
    /// Online nodes, by the log index at which they came online.
    online_since: OrdSet<(u64, NodeId)>,
}

impl ServiceIndex {
    /// Returns true if a node that is still online came online within this range of log indexes.
    pub fn has_client_in(&self, range: Range<u64>) -> bool {
        self.online_since.range((range.start, NodeId(0))..).next().is_some_and(|(since, _)| *since < range.end)
    }
}

pub(crate) fn services(ix: &mut Indexes, name: &ServiceName, old: Option<&Service>, new: Option<&Service>) {
    for address in old.into_iter().flat_map(Service::addresses) {
        ix.services.by_address.remove(&address);
    }
    for address in new.into_iter().flat_map(Service::addresses) {
        ix.services.by_address.insert(address, name.clone());
    }
    if new.is_none() {
        ix.names.release(name.label());
    }
}

pub(crate) fn approvals(ix: &mut Indexes, name: &ServiceName, old: Option<&Approvals>, new: Option<&Approvals>) {
    let lacks = |record: Option<&Approvals>, node: &NodeId| record.is_none_or(|record| !record.contains_key(node));
    for node in old.into_iter().flat_map(Approvals::keys).filter(|node| lacks(new, node)) {
        remove(&mut ix.services.decided, node, name);
    }
    for node in new.into_iter().flat_map(Approvals::keys).filter(|node| lacks(old, node)) {
        ix.services.decided.get_or_default(*node).insert(name.clone());
    }
}

pub(crate) fn advertisements(
    ix: &mut Indexes,
    node: &NodeId,
    old: Option<&Advertisement>,
    new: Option<&Advertisement>,
) {
    let lacks = |record: Option<&Advertisement>, name: &str| record.is_none_or(|one| !one.services.contains_key(name));
    for name in old.into_iter().flat_map(|old| old.services.keys()).filter(|name| lacks(new, name)) {
        remove(&mut ix.services.advertisers, name, node);
    }
    for name in new.into_iter().flat_map(|new| new.services.keys()).filter(|name| lacks(old, name)) {
        ix.services.advertisers.get_or_default(name.clone()).insert(*node);
    }
}

pub(crate) fn online_since(ix: &mut Indexes, node: &NodeId, old: Option<&u64>, new: Option<&u64>) {
    if let Some(since) = old {
        ix.services.online_since.remove(&(*since, *node));
    }
    if let Some(since) = new {
        ix.services.online_since.insert((*since, *node));
    }
}

/// Removes a member from a key's set, and the key if its set becomes empty.
fn remove<K: Ord + Clone, V: Ord + Clone>(map: &mut OrdMap<K, OrdSet<V>>, key: &K, member: &V) {
    let Some(members) = map.get_mut(key) else { return };
    members.remove(member);
    if members.is_empty() {
        map.remove(key);
    }
}
