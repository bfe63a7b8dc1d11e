//! Saves scheduled backups on this replica when the leader asks for one, and reports which backups
//! its directory has.

use super::directory::{BackupDirectory, SavedBackup};
use super::schedule::BackupSchedule;
use super::{BackupError, BackupWriter, EncryptionKey, archive, serve};
use crate::cluster::blocking::blocking;
use crate::cluster::disk_space::{free, size};
use crate::cluster::replica::Replica;
use crate::cluster::wire;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How often the directory is read: files may be deleted, and other replicas may add some to a
/// shared directory.
const SCAN_INTERVAL: Duration = Duration::from_secs(5);
/// The topic of the note in `cluster status` about a backup that failed.
const NOTE: &str = "backup";

/// What this replica knows about its own scheduled backups.
#[derive(Default)]
pub struct ScheduledBackups {
    asked: AtomicBool,
    wake: Notify,
    known: Mutex<BackupState>,
}

#[derive(Default)]
struct BackupState {
    /// Whether the directory was read since the start.
    looked: bool,
    last: Option<SavedBackup>,
    /// Why the last attempt to save a backup failed.
    failure: Option<String>,
    /// Why the directory cannot be read now.
    unreadable: Option<String>,
}

impl BackupState {
    fn problem(&self) -> Option<&String> {
        self.unreadable.as_ref().or(self.failure.as_ref())
    }
}

impl ScheduledBackups {
    /// Requests a backup, and returns at once.
    pub fn ask(&self) {
        self.asked.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    /// Returns the report for the other replicas.
    pub fn report(&self, schedule: &BackupSchedule) -> wire::Backups {
        let known = self.known();
        wire::Backups {
            interval_ms: u64::try_from(schedule.interval.as_millis()).unwrap_or(u64::MAX),
            last: known.last.as_ref().map(Into::into),
            busy: !known.looked || self.asked.load(Ordering::Relaxed),
            problem: known.problem().cloned().unwrap_or_default(),
        }
    }

    fn known(&self) -> MutexGuard<'_, BackupState> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Replica {
    /// Returns this replica's report for the others, if it saves scheduled backups.
    pub fn backup_report(&self) -> Option<wire::Backups> {
        self.options.backup.as_ref().map(|schedule| self.backups.report(schedule))
    }

    /// Saves scheduled backups and watches their directory until this replica stops.
    pub async fn keep_backups(self: Arc<Self>) {
        let Some(schedule) = &self.options.backup else { return };
        let mut directory = None;
        loop {
            // A cluster has an id once it has started.
            if let Some(cluster) = self.feed.cluster_id() {
                let known = directory.take();
                let known = known.unwrap_or_else(|| BackupDirectory::new(schedule.directory.clone(), &cluster));
                directory = self.run_requested_backup(schedule, known).await;
            }
            tokio::select! {
                () = tokio::time::sleep(SCAN_INTERVAL) => {}
                () = self.backups.wake.notified() => {}
            }
        }
    }

    /// Saves a backup if one was requested, and finds the newest one.
    async fn run_requested_backup(
        self: &Arc<Self>,
        schedule: &BackupSchedule,
        directory: BackupDirectory,
    ) -> Option<BackupDirectory> {
        let asked = self.backups.asked.load(Ordering::Relaxed);
        let saved = if asked { self.save_backup(schedule, &directory).await } else { Ok(()) };
        let (directory, newest) = look(directory, EncryptionKey::from_file(&schedule.key_path)).await;
        let mut known = self.backups.known();
        let before = known.problem().cloned();
        known.looked = true;
        match saved {
            Err(reason) => known.failure = Some(reason),
            Ok(()) if asked => known.failure = None,
            Ok(()) => {}
        }
        match newest {
            Ok(newest) => (known.last, known.unreadable) = (newest, None),
            Err(reason) => (known.last, known.unreadable) = (None, Some(reason)),
        }
        let problem = known.problem().cloned();
        drop(known);
        if let Some(problem) = problem.as_ref().filter(|_| problem != before) {
            tracing::error!("scheduled backups: {problem}");
        }
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        match problem {
            Some(problem) => drop(notes.insert(NOTE, format!("scheduled backups: {problem}"))),
            None => drop(notes.remove(NOTE)),
        }
        drop(notes);
        if asked {
            self.backups.asked.store(false, Ordering::Relaxed);
        }
        directory
    }

    async fn save_backup(
        self: &Arc<Self>,
        schedule: &BackupSchedule,
        directory: &BackupDirectory,
    ) -> Result<(), String> {
        let begun = Instant::now();
        let key = EncryptionKey::from_file(&schedule.key_path).map_err(|error| explain(&error))?;
        let view = self.linearizable().await.map_err(|error| error.to_string())?;
        let keyring = self.keyring().ok_or("the cluster's keys do not open")?;
        let manifest = serve::manifest(&view, &keyring, self.id, self.metrics().current_term);
        let manifest = manifest.ok_or("the cluster is not set up yet")?;
        let file = directory.file(self.clocks.now());
        let last = self.backups.known().last.as_ref().map_or(0, |last| last.size);
        // The data may be on the same disk, and a backup must leave the space that writes need.
        let needed = 2 * last + self.options.disk_reserve;
        let path = directory.path().to_owned();
        let work = move || {
            make(&path)?;
            let free = free(&path).map_err(|source| BackupError::Io { path: path.clone(), source })?;
            if free < needed {
                let reason = format!("{} are free there, and {} are needed: make room", size(free), size(needed));
                return Err(BackupError::Io { path, source: io::Error::other(reason) });
            }
            let mut writer = BackupWriter::begin(&file, key)?;
            archive::write(&mut writer, &manifest, &view)
                .map_err(|source| BackupError::Io { path: file.clone(), source })?;
            writer.finish().map(|contents| (file, contents))
        };
        let (file, contents) =
            blocking(|| Ok(work())).await.map_err(|error| error.to_string())?.map_err(|e| explain(&e))?;
        tracing::info!(
            "saved a backup of {} records, {}, in {:.1} s, and read it back: {}",
            contents.records,
            size(contents.size),
            begun.elapsed().as_secs_f64(),
            file.display()
        );
        directory
            .remove_unfinished()
            .and_then(|()| directory.rotate(schedule.keep))
            .map_err(|error| format!("older ones cannot be deleted: {error}"))
    }
}

/// Returns the newest backup in the directory, or why it is unknown.
async fn look(
    mut directory: BackupDirectory,
    key: Result<EncryptionKey, BackupError>,
) -> (Option<BackupDirectory>, Result<Option<SavedBackup>, String>) {
    let key = match key {
        Ok(key) => key,
        Err(error) => return (Some(directory), Err(explain(&error))),
    };
    let looked = blocking(move || {
        let newest = directory.newest(&key).map_err(|error| format!("{}: {error}", directory.path().display()));
        Ok((Some(directory), newest))
    });
    looked.await.unwrap_or_else(|error| (None, Err(error.to_string())))
}

/// Creates the directory, but not its parents: one of those may be a mount point that is not
/// mounted yet.
fn make(directory: &std::path::Path) -> Result<(), BackupError> {
    match DirBuilder::new().mode(0o700).create(directory) {
        Err(source) if source.kind() != io::ErrorKind::AlreadyExists => {
            Err(BackupError::Io { path: directory.to_owned(), source })
        }
        _ => Ok(()),
    }
}

fn explain(error: &BackupError) -> String {
    let is_closed = |kind| matches!(kind, io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied);
    match error {
        BackupError::Io { source, .. } if is_closed(source.kind()) => format!(
            "{error}: the user who runs the server needs to read cluster.backup.key_path and write to \
             cluster.backup.directory; its systemd unit lets it write elsewhere than below its data with ReadWritePaths="
        ),
        error => error.to_string(),
    }
}
