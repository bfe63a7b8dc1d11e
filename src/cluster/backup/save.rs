//! Saves scheduled backups on this replica when the leader asks for one, follows changes of the
//! schedule, and reports the results to the other replicas.

use super::directory::SavedBackup;
use super::keeper::{Keeper, remove_outgoing};
use super::schedule::BackupSchedule;
use crate::replica::Replica;
use crate::{Cluster, wire};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// How often the destinations are scanned.
const SCAN_INTERVAL: Duration = Duration::from_secs(5);
/// The topic of the note in `cluster status` about a backup that failed.
const NOTE: &str = "backup";

/// What this replica knows about its own scheduled backups.
#[derive(Default)]
pub struct ScheduledBackups {
    /// Starts as `Options::backup`.
    schedule: OnceLock<watch::Sender<Option<BackupSchedule>>>,
    asked: AtomicBool,
    wake: Notify,
    /// `None` until the first scan under the current schedule.
    findings: Mutex<Option<Findings>>,
}

#[derive(Clone, Default)]
struct Findings {
    last: Option<SavedBackup>,
    problem: Option<String>,
}

impl ScheduledBackups {
    /// Requests a backup, and returns at once.
    pub fn ask(&self) {
        self.asked.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    fn findings(&self) -> MutexGuard<'_, Option<Findings>> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    /// Replaces the schedule of this replica's backups. `None` turns them off.
    pub fn set_backup_schedule(&self, schedule: Option<BackupSchedule>) {
        self.replica.backup_schedule().send_if_modified(|current| {
            let differs = *current != schedule;
            *current = schedule;
            differs
        });
    }
}

impl Replica {
    pub(super) fn backup_schedule(&self) -> &watch::Sender<Option<BackupSchedule>> {
        self.backups.schedule.get_or_init(|| watch::Sender::new(self.options.backup.clone()))
    }

    /// Returns this replica's report for the others, if it saves scheduled backups.
    pub fn backup_report(&self) -> Option<wire::Backups> {
        let interval = self.backup_schedule().borrow().as_ref()?.interval;
        // Read first: once the request is cleared, the findings include its result.
        let asked = self.backups.asked.load(Ordering::Acquire);
        let findings = self.backups.findings().clone();
        let busy = asked || findings.is_none();
        let Findings { last, problem } = findings.unwrap_or_default();
        Some(wire::Backups {
            interval_ms: u64::try_from(interval.as_millis()).unwrap_or(u64::MAX),
            last: last.as_ref().map(Into::into),
            busy,
            problem: problem.unwrap_or_default(),
        })
    }

    /// Saves scheduled backups until this replica stops. A change of the schedule cancels the work
    /// in progress, so a corrected endpoint takes effect without waiting for a timeout.
    pub async fn keep_backups(self: Arc<Self>) {
        let mut schedules = self.backup_schedule().subscribe();
        loop {
            let schedule = schedules.borrow_and_update().clone();
            tokio::select! {
                _ = schedules.changed() => {}
                () = self.follow_schedule(schedule) => {}
            }
            // If a backup is still due, the leader asks again.
            self.backups.asked.store(false, Ordering::Relaxed);
            self.publish_findings(None);
        }
    }

    /// Never returns.
    async fn follow_schedule(self: &Arc<Self>, schedule: Option<BackupSchedule>) {
        remove_outgoing(&self.options.data_dir).await;
        let Some(schedule) = schedule else { return std::future::pending().await };
        let mut keeper = loop {
            // A cluster has an ID once it has started.
            match self.feed.cluster_id() {
                Some(cluster) => break Keeper::new(self.clone(), schedule, &cluster),
                None => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        };
        loop {
            let asked = self.backups.asked.load(Ordering::Relaxed);
            if asked {
                keeper.save().await;
            }
            keeper.scan().await;
            self.publish_findings(Some(Findings { last: keeper.newest().cloned(), problem: keeper.problem() }));
            if asked {
                self.backups.asked.store(false, Ordering::Release);
            }
            tokio::select! {
                () = tokio::time::sleep(SCAN_INTERVAL) => {}
                () = self.backups.wake.notified() => {}
            }
        }
    }

    fn publish_findings(&self, findings: Option<Findings>) {
        let problem = findings.as_ref().and_then(|findings| findings.problem.as_ref());
        let note = problem.map(|problem| format!("scheduled backups: {problem}"));
        *self.backups.findings() = findings;
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        let before = match &note {
            Some(note) => notes.insert(NOTE, note.clone()),
            None => notes.remove(NOTE),
        };
        drop(notes);
        if let Some(note) = note.filter(|note| before.as_ref() != Some(note)) {
            tracing::error!("{note}");
        }
    }
}
