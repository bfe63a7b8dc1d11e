//! Periodically reads the records on disk and in memory, and the snapshot. Otherwise, corruption in rarely read data
//! would go unnoticed until the data was needed.

use crate::blocking::blocking;
use crate::fatal::FatalExit;
use crate::raft::node::RaftNode;
use crate::repair::AT_NEXT_START;
use crate::store::{RecordCheck, RecordChecker, Snapshots};
use metrics::{counter, histogram};
use quorumscale_util::boxed;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Leaves the CPU to the rest of the start, and to the clients that reconnect.
const START_DELAY: Duration = Duration::from_secs(2);
/// Bytes read per second, low enough not to slow down other work.
const RATE: u64 = 16 << 20;
/// Bytes read between two checks of the rate.
const RATE_CHECK_BYTES: u64 = 256 << 10;
/// The time between two requests to rebuild a corrupt snapshot.
const REBUILD_RETRY: Duration = Duration::from_millis(250);
/// The pause after a requested check of the snapshot. Transfers can keep failing for other reasons, such as a full disk.
const CHECK_PAUSE: Duration = Duration::from_secs(5);
/// The remedy for corrupt records in memory. Either the disk has the correct records, or the next start reports that it
/// doesn't.
const MEMORY_REMEDY: &str = "check this server's RAM (see the kernel log, or run a memory test)";

/// Checks this replica's data in the background.
pub struct Scrubber {
    node: Arc<RaftNode>,
    fatal: Arc<FatalExit>,
    record_checker: RecordChecker,
    snapshots: Snapshots,
}

impl Scrubber {
    pub fn new(
        node: &Arc<RaftNode>,
        fatal: &Arc<FatalExit>,
        record_checker: &RecordChecker,
        snapshots: &Snapshots,
    ) -> Self {
        Self {
            node: node.clone(),
            fatal: fatal.clone(),
            record_checker: record_checker.clone(),
            snapshots: snapshots.clone(),
        }
    }

    /// Checks the snapshot, which a start doesn't wait for. Then checks all data every `cluster.scrub_interval`, unless
    /// that is 0.
    pub async fn scrub_continuously(self: Arc<Self>) {
        tokio::time::sleep(START_DELAY).await;
        self.check_snapshot().await;
        let pause = self.node.options().scrub_interval;
        if pause.is_zero() {
            return;
        }
        loop {
            tokio::time::sleep(pause).await;
            self.scrub().await;
            self.check_snapshot().await;
        }
    }

    /// Checks the snapshot after each failed transfer, even if `cluster.scrub_interval` is 0.
    pub async fn check_snapshot_on_request(self: Arc<Self>) {
        loop {
            self.snapshots.check_requested().await;
            self.check_snapshot().await;
            tokio::time::sleep(CHECK_PAUSE).await;
        }
    }

    /// Reads all records once, and exits if disk and memory differ.
    pub async fn scrub(&self) {
        let (record_checker, stopping) = (self.record_checker.clone(), self.node.stopping().clone());
        let started_at = Instant::now();
        let result = boxed::spawn_blocking(move || read(&record_checker, &stopping)).await;
        if self.node.stopping().is_cancelled() {
            return;
        }
        let (result, problem) = match result {
            Ok(Ok(audit)) if audit == RecordCheck::default() => ("equal", None),
            Ok(Ok(audit)) => ("different", Some(explain(&audit))),
            Ok(Err(error)) => {
                let summary = "the store cannot be read";
                ("unreadable", Some((summary, error.to_string(), AT_NEXT_START)))
            }
            Err(panic) => return tracing::error!("the comparison of disk and memory failed: {panic}"),
        };
        counter!("quorumscale_scrubs_total", "result" => result).increment(1);
        histogram!("quorumscale_scrub_seconds").record(started_at.elapsed());
        if let Some((summary, reason, remedy)) = problem {
            self.fatal.exit(summary, &reason, remedy);
        }
    }

    #[cfg(test)]
    pub fn record_checker(&self) -> &RecordChecker {
        &self.record_checker
    }

    /// Verifies the snapshot, and builds a new one if it is corrupt.
    pub async fn check_snapshot(&self) {
        let Some(file) = self.snapshots.current() else { return };
        let checked = file.clone();
        let Ok(Err(error)) = blocking(move || Ok(checked.check())).await else { return };
        // If a newer snapshot replaced this one in the meantime, the deleted file stays readable,
        // so that is not the cause.
        tracing::error!("snapshot {} is damaged ({error}): rebuilding it", file.path().display());
        counter!("quorumscale_damaged_snapshots_total").increment(1);
        // Raft ignores the request until it has heard that the previous snapshot is complete.
        // If Raft has failed, this replica exits anyway.
        while self.snapshots.is_current(&file) && self.node.raft().trigger().snapshot().await.is_ok() {
            tokio::time::sleep(REBUILD_RETRY).await;
        }
    }
}

fn read(record_checker: &RecordChecker, stopping: &CancellationToken) -> std::io::Result<RecordCheck> {
    let started_at = Instant::now();
    let (mut read, mut last_checked) = (0u64, 0u64);
    record_checker.audit(|bytes| {
        read += bytes as u64;
        if read - last_checked >= RATE_CHECK_BYTES {
            last_checked = read;
            let due = Duration::from_micros(read.saturating_mul(1_000_000) / RATE);
            std::thread::sleep(due.saturating_sub(started_at.elapsed()));
        }
        !stopping.is_cancelled()
    })
}

/// Describes a failed check, including the reason and the remedy.
fn explain(audit: &RecordCheck) -> (&'static str, String, &'static str) {
    let names = |kinds: &std::collections::BTreeSet<&str>| kinds.iter().copied().collect::<Vec<_>>().join(", ");
    if let Some(reason) = &audit.applied {
        ("the data on disk is corrupt", reason.clone(), AT_NEXT_START)
    } else if audit.memory.is_empty() {
        let reason = format!("records of kind {} on disk differ from those that were written", names(&audit.disk));
        ("the data on disk is corrupt", reason, AT_NEXT_START)
    } else {
        let reason = format!("records of kind {} in memory differ from those that were applied", names(&audit.memory));
        ("the data in memory is corrupt", reason, MEMORY_REMEDY)
    }
}
