//! Reads and writes whole files in a directory or under a prefix in a bucket.

use crate::backup::keeper::{on_disk, prepare};
use crate::backup::{BackupError, BackupSchedule, space};
use bytes::Bytes;
use quorumscale_s3::{S3Client, S3Target, S3Url};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};
use tokio::sync::mpsc;

/// The archive's subdirectory, which keeps it apart from the scheduled backups.
const CHANGES: &str = "changes";

/// A destination of backups.
#[derive(Clone)]
pub enum Storage {
    Directory(PathBuf),
    Bucket(Arc<S3Client>, S3Url),
}

impl Storage {
    pub fn bucket(location: &S3Target) -> Result<Self, BackupError> {
        Ok(Self::Bucket(Arc::new(location.client()?), location.url.clone()))
    }

    /// Returns the destinations of a schedule. Scheduled backups report an invalid location.
    pub(crate) fn of_schedule(schedule: &BackupSchedule) -> Vec<Self> {
        let bucket = schedule.s3.as_ref().and_then(|location| Self::bucket(location).ok());
        schedule.directory.clone().map(Self::Directory).into_iter().chain(bucket).collect()
    }

    pub(super) fn changes(&self) -> Self {
        self.subdirectory(CHANGES)
    }

    pub(super) fn subdirectory(&self, name: &str) -> Self {
        match self {
            Self::Directory(path) => Self::Directory(path.join(name)),
            Self::Bucket(client, url) => Self::Bucket(client.clone(), url.join(name)),
        }
    }

    /// Returns the path or URL, for messages.
    pub(super) fn location(&self) -> PathBuf {
        match self {
            Self::Directory(path) => path.clone(),
            Self::Bucket(_, url) => url.to_string().into(),
        }
    }

    /// Returns the names that begin with `start`.
    pub(super) async fn list(&self, start: &str) -> Result<Vec<String>, BackupError> {
        let mut names = match self {
            Self::Bucket(client, url) => client.list(url, start).await?,
            Self::Directory(path) => {
                access(path, |path| match fs::read_dir(path) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
                    entries => entries?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
                })
                .await?
            }
        };
        names.retain(|name| name.starts_with(start));
        Ok(names)
    }

    /// Returns the size in bytes to which the files must shrink: see [`space::allowance`].
    pub(super) async fn allowance(&self, data_dir: &Path) -> Result<u64, BackupError> {
        let Self::Directory(path) = self else { return Ok(u64::MAX) };
        let data_dir = data_dir.to_owned();
        access(path, move |path| space::allowance(path, &data_dir)).await
    }

    /// Returns the name and size of each file on a disk. A bucket's size is not limited.
    pub(super) async fn sizes(&self) -> Result<Vec<(String, u64)>, BackupError> {
        let Self::Directory(path) = self else { return Ok(Vec::new()) };
        access(path, space::sizes).await
    }

    pub(super) async fn read(&self, name: &str) -> Result<Vec<u8>, BackupError> {
        let (client, object) = match self {
            Self::Directory(path) => return access(&path.join(name), |path| fs::read(path)).await,
            Self::Bucket(client, url) => (client, url.join(name)),
        };
        let ((sender, mut parts), mut content) = (mpsc::channel(8), Vec::new());
        let (downloaded, ()) = tokio::join!(client.download(&object, sender, |_| {}), async {
            while let Some(part) = parts.recv().await {
                content.extend_from_slice(&part);
            }
        });
        Ok(downloaded.map(|()| content)?)
    }

    /// Stores a file completely or not at all. A disk must have `reserve` bytes free afterward.
    pub(super) async fn write(&self, name: &str, content: Bytes, reserve: u64) -> Result<(), BackupError> {
        let (directory, name) = match self {
            Self::Bucket(client, url) => return Ok(client.put(url, name, content).await?),
            Self::Directory(path) => (path, name.to_owned()),
        };
        access(directory, move |directory| {
            directory.parent().map_or(Ok(()), |parent| prepare(parent, 0))?;
            prepare(directory, reserve + content.len() as u64)?;
            let temporary = directory.join(format!("{name}.tmp"));
            let mut file =
                fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
            file.write_all(&content).and_then(|()| file.sync_all()).inspect_err(|_| _ = fs::remove_file(&temporary))?;
            fs::rename(temporary, directory.join(name))?;
            fs::File::open(directory)?.sync_all()
        })
        .await
    }

    /// Deletes a file, unless another replica already has.
    pub(super) async fn delete(&self, name: &str) -> Result<(), BackupError> {
        let deleted = match self {
            Self::Bucket(client, url) => client.delete(url, name).await.map_err(Into::into),
            Self::Directory(path) => access(&path.join(name), |path| fs::remove_file(path)).await,
        };
        deleted.or_else(|error| if is_missing(&error) { Ok(()) } else { Err(error) })
    }
}

pub(super) fn is_missing(error: &BackupError) -> bool {
    match error {
        BackupError::S3(error) => error.is_missing_object(),
        BackupError::Io { source, .. } => source.kind() == io::ErrorKind::NotFound,
        _ => false,
    }
}

/// Returns true if an error is about the storage's availability rather than a file.
pub(super) fn is_outage(error: &BackupError) -> bool {
    matches!(error, BackupError::S3(_) | BackupError::Io { .. }) && !is_missing(error)
}

pub(super) async fn access<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T, BackupError> {
    on_disk(path, |path| work(path).map_err(|source| BackupError::Io { path: path.to_owned(), source })).await
}
