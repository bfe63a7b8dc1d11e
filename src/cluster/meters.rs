//! Cluster metrics: write latency and batch sizes.

use metrics::{
    Counter, Gauge, Histogram, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
};
use std::sync::LazyLock;
use std::time::Instant;

/// The metrics, looked up once. Values recorded before `quorumscale::metrics::install` are lost.
pub(super) static METERS: LazyLock<ClusterMeters> = LazyLock::new(ClusterMeters::new);

/// The metrics of this process.
pub(super) struct ClusterMeters {
    pub propose: Histogram,
    pub commit: Histogram,
    pub apply: Histogram,
    pub apply_entries: Histogram,
    pub append_entries: Histogram,
    pub sync_writes: Histogram,
    pub in_flight: Gauge,
    pub leader_changes: Counter,
}

impl ClusterMeters {
    fn new() -> Self {
        describe_histogram!(
            "quorumscale_propose_seconds",
            "From a command at this replica to its outcome here: to the leader, through the log, applied."
        );
        describe_histogram!(
            "quorumscale_commit_seconds",
            "From a command at the leader until a quorum has it on disk; the replica that leads measures it."
        );
        describe_histogram!(
            "quorumscale_apply_seconds",
            "To apply committed entries that came together, write their records and show them."
        );
        describe_histogram!("quorumscale_apply_batch_entries", "Entries that were applied together.");
        describe_histogram!("quorumscale_append_batch_entries", "Entries that were appended to the log together.");
        describe_histogram!("quorumscale_sync_batch_writes", "Writes to the log that one sync of the disk covered.");
        describe_histogram!("quorumscale_store_sync_seconds", "One sync of the log to the disk.");
        describe_gauge!(
            "quorumscale_writes_in_flight",
            "Commands of this replica that have no outcome yet, or wait for their turn."
        );
        describe_counter!(
            "quorumscale_leader_changes_total",
            "Elections and transfers that gave the cluster a leader, as this replica saw them since its start."
        );
        Self {
            propose: histogram!("quorumscale_propose_seconds"),
            commit: histogram!("quorumscale_commit_seconds"),
            apply: histogram!("quorumscale_apply_seconds"),
            apply_entries: histogram!("quorumscale_apply_batch_entries"),
            append_entries: histogram!("quorumscale_append_batch_entries"),
            sync_writes: histogram!("quorumscale_sync_batch_writes"),
            in_flight: gauge!("quorumscale_writes_in_flight"),
            leader_changes: counter!("quorumscale_leader_changes_total"),
        }
    }

    /// Measures a write until the returned guard is dropped.
    pub fn write(&self) -> MeasuredWrite {
        self.in_flight.increment(1);
        MeasuredWrite(Instant::now())
    }
}

/// Measures one write, whatever its outcome.
pub(super) struct MeasuredWrite(Instant);

impl Drop for MeasuredWrite {
    fn drop(&mut self) {
        METERS.in_flight.decrement(1);
        METERS.propose.record(self.0.elapsed());
    }
}
