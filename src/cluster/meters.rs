//! Cluster metrics: write latency and batch sizes.

use metrics::{
    Counter, Gauge, Histogram, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
};
use std::sync::LazyLock;
use std::time::Instant;

/// The metrics, looked up once. Values recorded before `quorumscale_diagnostics::metrics::install` are lost.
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
            "Time from proposing a command on this replica until it is applied here, including forwarding to the \
             leader."
        );
        describe_histogram!(
            "quorumscale_commit_seconds",
            "Time from the leader receiving a command until a quorum has synced it to disk. Recorded only on the \
             leader."
        );
        describe_histogram!(
            "quorumscale_apply_seconds",
            "Time to apply a batch of committed log entries, write the records and publish the new state."
        );
        describe_histogram!("quorumscale_apply_batch_entries", "Number of log entries applied per batch.");
        describe_histogram!("quorumscale_append_batch_entries", "Number of log entries appended per batch.");
        describe_histogram!("quorumscale_sync_batch_writes", "Number of log writes covered by each disk sync.");
        describe_histogram!("quorumscale_store_sync_seconds", "Time to sync the log to disk.");
        describe_gauge!(
            "quorumscale_writes_in_flight",
            "Number of writes on this replica that are queued or in progress."
        );
        describe_counter!(
            "quorumscale_leader_changes_total",
            "Number of leader changes that this replica has observed since it started, including elections and \
             transfers."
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
