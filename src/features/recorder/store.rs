//! Keeps recordings in a directory, with a subdirectory for each day. All functions block.

use crate::Limits;
use crate::name::{Progress, RecordingId, RecordingName};
use jiff::civil::Date;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::Notify;

/// A recording cannot be stored.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error("cannot store recordings in {}: {}; check its permissions and its disk, or set --dir", .0.display(), .1)]
    Io(PathBuf, io::Error),
    #[error("another recorder is using {}: stop it, or set --dir to another directory", .0.display())]
    Locked(PathBuf),
    #[error("the recorder's disk has less than {0} MiB free: delete old recordings, or lower --min-free-mib")]
    DiskFull(u64),
    #[error("the recording reached the limit of {0} MiB: raise the recorder's --max-recording-mib")]
    TooLarge(u64),
}

pub(crate) struct Store {
    pub directory: PathBuf,
    /// Notified when a recording has ended.
    pub finished: Notify,
    limits: Limits,
    lock: File,
}

/// An active recording.
pub(crate) struct RecordingFile {
    store: Arc<Store>,
    name: RecordingName,
    file: File,
    length: u64,
    synced: u64,
}

impl Store {
    /// Creates and locks the directory, and marks the recordings that a crash interrupted as partial.
    pub fn open(directory: &Path, limits: Limits) -> Result<Self, StoreError> {
        let error = |error| StoreError::Io(directory.into(), error);
        let lock = create_directory(directory).and_then(|()| File::create(directory.join(".lock"))).map_err(error)?;
        lock.try_lock().map_err(|cause| match cause {
            TryLockError::WouldBlock => StoreError::Locked(directory.into()),
            TryLockError::Error(cause) => error(cause),
        })?;
        let store = Self { directory: directory.into(), finished: Notify::new(), limits, lock };
        store.recover().map_err(error)?;
        // Uploading the waiting recordings may free up space, so this is not fatal.
        if let Err(error) = store.check_space(0) {
            tracing::warn!("{error}");
        }
        Ok(store)
    }

    /// Creates the file for a session on the node with this name.
    pub fn create(self: &Arc<Self>, node: &str) -> Result<RecordingFile, StoreError> {
        self.check_space(0)?;
        let name = RecordingName { id: RecordingId::generate(node), progress: Progress::Active };
        let day = self.directory.join(name.id.day().to_string());
        let create = || {
            create_directory(&day)?;
            let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(self.path(&name))?;
            [&day, &self.directory].into_iter().try_for_each(|directory| File::open(directory)?.sync_all())?;
            Ok(file)
        };
        let file = create().map_err(|error| self.error(error))?;
        Ok(RecordingFile { store: self.clone(), name, file, length: 0, synced: 0 })
    }

    pub fn path(&self, name: &RecordingName) -> PathBuf {
        self.directory.join(name.path())
    }

    fn recover(&self) -> io::Result<()> {
        for day in days(&self.directory)? {
            for name in names(&self.directory, day)?.iter().filter(|name| name.progress == Progress::Active) {
                self.seal(&File::options().read(true).write(true).open(self.path(name))?, name, Progress::Partial)?;
                tracing::warn!(id = %name.id, "recovered an interrupted recording");
            }
        }
        Ok(())
    }

    /// Gives an active recording its final name. Removes an incomplete last line, which players would reject.
    fn seal(&self, file: &File, name: &RecordingName, progress: Progress) -> io::Result<()> {
        let length = end_of_last_line(file)?;
        if length == 0 {
            return fs::remove_file(self.path(name));
        }
        file.set_len(length)?;
        file.sync_all()?;
        fs::rename(self.path(name), self.path(&RecordingName { id: name.id.clone(), progress }))?;
        self.finished.notify_one();
        File::open(self.directory.join(name.id.day().to_string()))?.sync_all()
    }

    fn check_space(&self, needed: u64) -> Result<(), StoreError> {
        let disk = rustix::fs::fstatvfs(&self.lock).map_err(|error| self.error(error.into()))?;
        let has_space = disk.f_bavail.saturating_mul(disk.f_frsize) >= self.limits.free_bytes.saturating_add(needed);
        if has_space { Ok(()) } else { Err(StoreError::DiskFull(self.limits.free_bytes >> 20)) }
    }

    fn error(&self, error: io::Error) -> StoreError {
        StoreError::Io(self.directory.clone(), error)
    }
}

impl RecordingFile {
    pub fn id(&self) -> &RecordingId {
        &self.name.id
    }

    /// Writes as much of `data` as the size limit allows.
    pub fn append(&mut self, data: &[u8]) -> Result<(), StoreError> {
        let limit = self.store.limits.recording_bytes;
        let fitting = (data.len() as u64).min(limit - self.length);
        self.store.check_space(fitting)?;
        self.file.write_all(&data[..fitting as usize]).map_err(|error| self.store.error(error))?;
        self.length += fitting;
        if fitting == data.len() as u64 { Ok(()) } else { Err(StoreError::TooLarge(limit >> 20)) }
    }

    pub fn sync(&mut self) -> Result<(), StoreError> {
        if self.synced < self.length {
            self.file.sync_data().map_err(|error| self.store.error(error))?;
            self.synced = self.length;
        }
        Ok(())
    }

    pub fn finish(self, progress: Progress) -> Result<(), StoreError> {
        self.store.seal(&self.file, &self.name, progress).map_err(|error| self.store.error(error))
    }
}

/// Returns the days that have a subdirectory, oldest first.
pub(crate) fn days(directory: &Path) -> io::Result<Vec<Date>> {
    entries(directory, |name| name.parse().ok())
}

/// Returns the recordings that started on a day, oldest first.
pub(crate) fn names(directory: &Path, day: Date) -> io::Result<Vec<RecordingName>> {
    match entries(&directory.join(day.to_string()), |name| RecordingName::parse(&format!("{day}/{name}"))) {
        Err(error) if error.kind() == ErrorKind::NotFound && directory.is_dir() => Ok(Vec::new()),
        names => names,
    }
}

fn entries<T: Ord>(directory: &Path, parse: impl Fn(&str) -> Option<T>) -> io::Result<Vec<T>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        found.extend(entry?.file_name().to_str().and_then(&parse));
    }
    found.sort_unstable();
    Ok(found)
}

fn create_directory(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Returns the length of the file up to and including its last newline.
pub(crate) fn end_of_last_line(file: &File) -> io::Result<u64> {
    let (mut end, mut buffer) = (file.metadata()?.len(), [0; 8192]);
    while end > 0 {
        let start = end.saturating_sub(buffer.len() as u64);
        let block = &mut buffer[..(end - start) as usize];
        file.read_exact_at(block, start)?;
        if let Some(last) = block.iter().rposition(|byte| *byte == b'\n') {
            return Ok(start + last as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}
