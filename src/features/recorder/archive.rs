//! Lists and reads stored recordings. The recorder itself never serves them, because every recorded node can reach it.

use crate::damage::DamageCheck;
use crate::header::{MAX_HEADER, Summary};
use crate::name::{Progress, RecordingId, RecordingName};
use crate::store;
use crate::upload::Bucket;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use jiff::civil::Date;
use quorumscale_s3::{InvalidS3Location, S3Error, S3Url};
use std::io;
use std::path::{Path, PathBuf};
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio_util::io::ReaderStream;

/// The number of bytes that a summary checks for damage. A list has up to 1000 recordings, and each can have gigabytes.
const CHECKED_BYTES: usize = 256 << 10;

/// A place that holds recordings.
pub enum Archive {
    Directory(PathBuf),
    Bucket(Box<Bucket>),
}

/// The recordings could not be read.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("cannot read {}: {}; run this command as root on the recorder, or set --dir or --s3", .0.display(), .1)]
    Io(PathBuf, io::Error),
    #[error(transparent)]
    S3(#[from] S3Error),
    #[error("invalid object name: {0}")]
    Name(#[from] InvalidS3Location),
    #[error("recording {0} was not found: check --dir or --s3, and the ID in \"recordings list\"")]
    NotFound(RecordingId),
}

impl Archive {
    /// Returns the recordings that started on a day in UTC, oldest first.
    pub async fn list(&self, day: Date) -> Result<Vec<RecordingName>, ArchiveError> {
        match self {
            Self::Directory(directory) => {
                let path = directory.clone();
                blocking(move || store::names(&path, day))
                    .await
                    .map_err(|error| ArchiveError::Io(directory.clone(), error))
            }
            Self::Bucket(bucket) => {
                let keys = bucket.client.list(&bucket.prefix, &format!("{day}/")).await?;
                Ok(keys.iter().filter_map(|key| RecordingName::parse(key)).collect())
            }
        }
    }

    /// Returns the current name of a recording.
    pub async fn find(&self, id: &RecordingId) -> Result<RecordingName, ArchiveError> {
        let found = self.list(id.day()).await?.into_iter().find(|name| name.id == *id);
        found.ok_or_else(|| ArchiveError::NotFound(id.clone()))
    }

    /// Returns a recording's header, and checks the start of the file for damage. The fields are empty if the header is
    /// malformed, or if the file has just been moved.
    pub async fn summary(&self, name: &RecordingName) -> Result<Summary, ArchiveError> {
        let (mut start, mut has_header, mut is_whole) = (Vec::new(), false, true);
        let read = self.read(name, |part| {
            start.extend_from_slice(part);
            has_header |= part.contains(&b'\n');
            // The recorder adds fields to the header that it received.
            let limit = if has_header { CHECKED_BYTES } else { 2 * MAX_HEADER };
            is_whole = start.len() <= limit;
            is_whole
        });
        match read.await {
            Err(ArchiveError::Io(_, error)) if error.kind() == io::ErrorKind::NotFound => return Ok(Summary::default()),
            other => other?,
        }
        let mut check = DamageCheck::default();
        check.add(&start);
        // A line that the limit cut off is not damaged, unless it is an oversized header.
        let damaged_lines = if is_whole || !has_header { check.finish(name.progress) } else { check.damaged_lines() };
        let header = start.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let summary: Summary = serde_json::from_slice(header).unwrap_or_default();
        Ok(Summary { is_damaged: damaged_lines > 0, ..summary })
    }

    /// Passes a recording to `consume` in parts, until it returns false.
    pub async fn read(&self, name: &RecordingName, mut consume: impl FnMut(&[u8]) -> bool) -> Result<(), ArchiveError> {
        let (sender, mut parts) = mpsc::channel(1);
        let receive = async move { while parts.recv().await.is_some_and(|part: Bytes| consume(&part)) {} };
        tokio::join!(self.send(name, sender), receive).0
    }

    /// Returns the parts of a recording, which are read only as fast as they are consumed.
    pub fn into_stream(self, name: RecordingName) -> BoxStream<'static, Result<Bytes, ArchiveError>> {
        let (sender, mut parts) = mpsc::channel(1);
        let failure = async move { self.send(&name, sender).await.err().map(Err) };
        let failure = failure.into_stream().filter_map(std::future::ready);
        stream::select(stream::poll_fn(move |cx| parts.poll_recv(cx)).map(Ok), failure).boxed()
    }

    /// Sends the parts of a recording until the receiver is dropped.
    async fn send(&self, name: &RecordingName, sender: mpsc::Sender<Bytes>) -> Result<(), ArchiveError> {
        match self {
            Self::Directory(directory) => {
                let path = directory.join(name.path());
                send_file(&path, name.progress, sender).await.map_err(|error| ArchiveError::Io(path, error))
            }
            Self::Bucket(bucket) => {
                let object: S3Url = format!("{}/{}", bucket.prefix, name.path()).parse()?;
                Ok(bucket.client.download(&object, sender, |_| {}).await?)
            }
        }
    }
}

/// Sends only the complete lines of an active recording, so that it can be played too. Any other recording is sent
/// as it is, because an unfinished line in it is damage that the reader must see.
async fn send_file(path: &Path, progress: Progress, sender: mpsc::Sender<Bytes>) -> io::Result<()> {
    let file = tokio::fs::File::open(path).await?.into_std().await;
    let (file, length) = blocking(move || store::end_of_last_line(&file).map(|length| (file, length))).await?;
    let length = if progress == Progress::Active { length } else { u64::MAX };
    let mut parts = ReaderStream::with_capacity(tokio::fs::File::from_std(file).take(length), 64 << 10);
    while let Some(part) = parts.try_next().await? {
        if sender.send(part).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// Runs file operations on another thread. A replica may read a network file system, which can hang.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
