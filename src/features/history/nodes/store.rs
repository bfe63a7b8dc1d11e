//! The histories of all nodes, and the order in which they changed.

use super::record::{NodeRecord, TrafficBytes};
use quorumscale_cluster::history_sync as wire;
use quorumscale_state::{NodeId, ReplicaId, Time};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most nodes that have a history. Each needs about 1 KiB.
const MAX_NODES: usize = 100_000;
const PAGE_SIZE: usize = 1000;
/// The number of pages in a complete copy.
pub(super) const MAX_PAGES: usize = MAX_NODES / PAGE_SIZE + 1;

pub struct NodeHistory {
    /// Distinguishes this process's change numbers from those of an earlier one.
    run: u64,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// Each node's record, and the number of its last change.
    records: BTreeMap<NodeId, (NodeRecord, u64)>,
    changes: BTreeMap<u64, NodeId>,
    last_change: u64,
    /// How far each peer's changes have been copied.
    copied: BTreeMap<ReplicaId, wire::NodeHistoryRequest>,
}

impl NodeHistory {
    pub(crate) fn new(run: u64) -> Self {
        Self { run, inner: Mutex::default() }
    }

    /// Returns a node's history, which is empty if the node is unknown.
    pub fn record(&self, node: NodeId) -> NodeRecord {
        self.lock().records.get(&node).map(|(record, _)| record.clone()).unwrap_or_default()
    }

    /// Returns the latest reading of a node's traffic counters.
    pub fn counters(&self, node: NodeId) -> Option<TrafficBytes> {
        Some(self.lock().records.get(&node)?.0.latest_sample()?.1)
    }

    /// Returns when a node's traffic counters were last read, through any replica.
    pub fn sampled(&self, node: NodeId) -> Option<Time> {
        Some(self.lock().records.get(&node)?.0.latest_sample()?.0)
    }

    /// Returns the traffic of each node that had any in the last 24 hours, in all tailnets.
    pub fn totals(&self, now: Time) -> Vec<(NodeId, TrafficBytes)> {
        let inner = self.lock();
        let totals = inner.records.iter().map(|(node, (record, _))| (*node, record.total(now)));
        totals.filter(|(_, total)| *total != TrafficBytes::default()).collect()
    }

    pub(super) fn add_sample(&self, node: NodeId, counters: TrafficBytes, asked: Time, now: Time) {
        self.lock().update(node, |record| {
            record.add_sample(counters, asked, now);
            true
        });
    }

    /// Adds the bytes that this replica has relayed.
    pub(super) fn add_relayed(&self, node: NodeId, bytes: u64, now: Time) {
        self.lock().update(node, |record| {
            record.add_relayed(self.run, bytes, now);
            true
        });
    }

    /// Records the online status of all nodes, which are sorted by ID. Peers observe the same, so this is not a change
    /// that they copy.
    pub(super) fn observe(&self, nodes: &[(NodeId, bool)], now: Time) {
        let inner = &mut *self.lock();
        let changes = &mut inner.changes;
        inner.records.retain(|node, (_, change)| {
            let exists = nodes.binary_search_by_key(node, |(id, _)| *id).is_ok();
            if !exists {
                changes.remove(change);
            }
            exists
        });
        for (node, is_online) in nodes {
            inner.update(*node, |record| {
                record.observe(*is_online, now);
                false
            });
        }
    }

    /// Returns the records that changed after the position in a peer's request.
    pub(crate) fn page(&self, request: &wire::NodeHistoryRequest) -> wire::NodeHistoryResponse {
        let (inner, after) = (self.lock(), if request.run == self.run { request.after } else { 0 });
        let mut changes = inner.changes.range((Bound::Excluded(after), Bound::Unbounded));
        let page: Vec<_> = changes.by_ref().take(PAGE_SIZE).collect();
        wire::NodeHistoryResponse {
            next: Some(wire::NodeHistoryRequest {
                run: self.run,
                after: page.last().map_or(after, |(change, _)| **change),
            }),
            records: page.iter().filter_map(|(_, node)| Some(inner.records.get(*node)?.0.encode(node.0))).collect(),
            has_more: changes.next().is_some(),
        }
    }

    pub(super) fn next_request(&self, peer: ReplicaId) -> wire::NodeHistoryRequest {
        self.lock().copied.get(&peer).copied().unwrap_or_default()
    }

    /// Merges a page from a peer. Returns true if it has more.
    pub(super) fn merge(&self, peer: ReplicaId, page: wire::NodeHistoryResponse, now: Time) -> bool {
        let mut inner = self.lock();
        for theirs in &page.records {
            inner.update(NodeId(theirs.node), |record| record.merge(&NodeRecord::decode(theirs), now));
        }
        inner.copied.insert(peer, page.next.unwrap_or_default());
        page.has_more
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    /// Edits a node's record. `edit` returns whether peers should copy it again.
    fn update(&mut self, node: NodeId, edit: impl FnOnce(&mut NodeRecord) -> bool) {
        if self.records.len() >= MAX_NODES && !self.records.contains_key(&node) {
            return;
        }
        let (record, change) = self.records.entry(node).or_default();
        if edit(record) || *change == 0 {
            self.changes.remove(change);
            self.last_change += 1;
            *change = self.last_change;
            self.changes.insert(self.last_change, node);
        }
    }
}
