//! Saves scheduled backups on this replica when the leader asks for one, follows changes of the
//! schedule, and reports the results to the other replicas.

use super::directory::SavedBackup;
use super::keeper::{Keeper, remove_outgoing};
use super::schedule::BackupSchedule;
use crate::Concern;
use crate::backup::BackupSource;
use crate::status::notes::Notes;
use crate::wire;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// How often the destinations are scanned.
const SCAN_INTERVAL: Duration = Duration::from_secs(5);

/// The status of this replica's scheduled backups.
pub struct ScheduledBackups {
    source: Arc<BackupSource>,
    notes: Arc<Notes>,
    schedule: watch::Sender<Option<BackupSchedule>>,
    requested: AtomicBool,
    wake: Notify,
    /// `None` until the first scan under the current schedule.
    findings: Mutex<Option<Findings>>,
    pub archive: Arc<crate::archive::Progress>,
}

#[derive(Clone, Default)]
struct Findings {
    last: Option<SavedBackup>,
    problem: Option<String>,
    shares_disk: bool,
}

impl ScheduledBackups {
    pub fn new(source: &Arc<BackupSource>, notes: &Arc<Notes>) -> Self {
        Self {
            source: source.clone(),
            notes: notes.clone(),
            schedule: watch::Sender::new(source.options().backup.clone()),
            requested: AtomicBool::new(false),
            wake: Notify::new(),
            findings: Mutex::default(),
            archive: Arc::default(),
        }
    }

    /// Requests a backup without waiting for it.
    pub fn request_backup(&self) {
        self.requested.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    fn findings(&self) -> MutexGuard<'_, Option<Findings>> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the schedule. `None` turns scheduled backups off.
    pub fn set_schedule(&self, schedule: Option<BackupSchedule>) {
        self.schedule.send_if_modified(|current| {
            let differs = *current != schedule;
            *current = schedule;
            differs
        });
    }

    pub(crate) fn watch_schedule(&self) -> watch::Receiver<Option<BackupSchedule>> {
        self.schedule.subscribe()
    }

    /// Returns this replica's report for the others, if it saves scheduled backups.
    pub fn report(&self) -> Option<wire::Backups> {
        let schedule = self.schedule.borrow().clone()?;
        let (has_bucket, data_dir) = (schedule.s3.is_some(), &self.source.options().data_dir);
        // Read first: once the request is cleared, the findings include its result.
        let requested = self.requested.load(Ordering::Acquire);
        let findings = self.findings().clone();
        let busy = requested || findings.is_none();
        let Findings { last, problem, shares_disk } = findings.unwrap_or_default();
        let is_inside = schedule.directory.as_ref().is_some_and(|path| busy && path.starts_with(data_dir));
        Some(wire::Backups {
            interval_ms: u64::try_from(schedule.interval.as_millis()).unwrap_or(u64::MAX),
            last: last.as_ref().map(Into::into),
            busy,
            problem: problem.or_else(|| self.archive.problem()).unwrap_or_default(),
            archive: self.archive.report(has_bucket),
            uses_cluster_secret: schedule.uses_cluster_secret(),
            is_local_only: !has_bucket && (shares_disk || is_inside),
        })
    }

    /// Saves scheduled backups until this replica stops. Changing the schedule cancels the work in progress, so a
    /// corrected endpoint takes effect without waiting for a timeout.
    pub async fn run(self: Arc<Self>) {
        let mut schedules = self.schedule.subscribe();
        loop {
            let schedule = schedules.borrow_and_update().clone();
            tokio::select! {
                _ = schedules.changed() => {}
                () = self.follow_schedule(schedule) => {}
            }
            // If a backup is still due, the leader asks again.
            self.requested.store(false, Ordering::Relaxed);
            self.publish_findings(None);
        }
    }

    /// Never returns.
    async fn follow_schedule(&self, schedule: Option<BackupSchedule>) {
        remove_outgoing(&self.source.options().data_dir).await;
        let Some(schedule) = schedule else { return std::future::pending().await };
        let is_confined = schedule == schedule.confined_to(&self.source.options().data_dir);
        let mut keeper = loop {
            // A cluster has an ID once it has started.
            // A copy starts with the schedule in its configuration file, whose destinations may be production's.
            match self.source.cluster_id().filter(|_| is_confined || self.source.is_confirmed()) {
                Some(cluster) => break Keeper::new(self.source.clone(), schedule, &cluster),
                None => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        };
        loop {
            let requested = self.requested.load(Ordering::Relaxed);
            if requested {
                keeper.save().await;
            }
            keeper.scan().await;
            self.publish_findings(Some(Findings {
                last: keeper.newest().cloned(),
                problem: keeper.problem(),
                shares_disk: keeper.shares_disk,
            }));
            if requested {
                self.requested.store(false, Ordering::Release);
            }
            tokio::select! {
                () = tokio::time::sleep(SCAN_INTERVAL) => {}
                () = self.wake.notified() => {}
            }
        }
    }

    fn publish_findings(&self, findings: Option<Findings>) {
        let problem = findings.as_ref().and_then(|findings| findings.problem.as_ref());
        let note = problem.map(|problem| format!("scheduled backups: {problem}"));
        *self.findings() = findings;
        if self.notes.set(Concern::Backup, note.clone())
            && let Some(note) = note
        {
            tracing::error!("{note}");
        }
    }
}
