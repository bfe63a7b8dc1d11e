//! Carries the replicas' probe reports in their status responses. The `client_access` crate defines their content.

use crate::Cluster;
use crate::peer::ConnectProblem;
use bytes::Bytes;
use quorumscale_state::ReplicaId;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use tokio::time::Instant;

/// The latest report of each replica, and when it arrived.
#[derive(Default)]
pub struct ProbeReports(Mutex<BTreeMap<ReplicaId, (Instant, Bytes)>>);

impl ProbeReports {
    pub fn set(&self, id: ReplicaId, report: Bytes) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(id, (Instant::now(), report));
    }

    pub fn get(&self, id: ReplicaId) -> Option<(Instant, Bytes)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&id).cloned()
    }
}

impl Cluster {
    /// Replaces this replica's report.
    pub fn publish_probe_report(&self, report: Bytes) {
        self.replica.local_status.probe_reports.set(self.id(), report);
    }

    /// Returns when a replica last responded, and its report at that time. Earlier releases send an empty one.
    pub fn probe_report(&self, id: ReplicaId) -> Option<(Instant, Bytes)> {
        self.replica.local_status.probe_reports.get(id)
    }

    /// Returns true if a member's peer port refuses connections, so that its host is up but its process is not.
    pub fn has_exited(&self, id: ReplicaId) -> bool {
        let node = &self.replica.node;
        node.address(id).is_some_and(|address| node.links().problem(id, &address) == Some(ConnectProblem::Refused))
    }
}
