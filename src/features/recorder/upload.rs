//! Moves finished recordings to S3. The directory is the queue: a file is deleted only after its upload succeeded.

use crate::name::{Progress, RecordingName};
use crate::store::{self, Store};
use bytes::Bytes;
use quorumscale_s3::{S3Client, S3Error, S3Target, S3Url};
use quorumscale_util::backoff::Backoff;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::block_in_place;

const MIN_RETRY: Duration = Duration::from_secs(1);
const MAX_RETRY: Duration = Duration::from_secs(30);
/// An empty object that is written at startup, which reveals a wrong setting before the first session.
const PROBE: &str = ".quorumscale-recorder";

/// A prefix in an S3 bucket.
pub struct Bucket {
    pub(crate) client: S3Client,
    pub(crate) prefix: S3Url,
}

#[derive(Debug, thiserror::Error)]
enum UploadError {
    #[error(transparent)]
    S3(#[from] S3Error),
    #[error("cannot move a recording to S3: {0}; check the permissions of the directory")]
    Io(#[from] io::Error),
}

impl Bucket {
    pub fn new(target: &S3Target) -> Result<Self, S3Error> {
        Ok(Self { client: target.client()?, prefix: target.url.clone() })
    }
}

/// Uploads recordings forever.
pub(crate) async fn run(store: Arc<Store>, bucket: Bucket) {
    let directory = store.directory.display().to_string();
    let warn = |error: UploadError| tracing::warn!("{error}. Recordings stay in {directory} until they are uploaded");
    match bucket.client.put(&bucket.prefix, PROBE, Bytes::new()).await {
        Ok(()) => tracing::info!("uploading recordings to {}", bucket.prefix),
        Err(error) => warn(error.into()),
    }
    let (mut backoff, mut last) = (Backoff::new(MIN_RETRY, MAX_RETRY), None);
    loop {
        match upload_all(&store, &bucket, &mut last).await {
            Ok(()) => {
                backoff.reset();
                store.finished.notified().await;
            }
            Err(error) => {
                warn(error);
                backoff.pause().await;
            }
        }
    }
}

/// Uploads the finished recordings, starting after the `last` attempt so that one bad file cannot block the others.
async fn upload_all(store: &Store, bucket: &Bucket, last: &mut Option<RecordingName>) -> Result<(), UploadError> {
    let mut waiting = block_in_place(|| finished(store))?;
    let attempted = waiting.partition_point(|name| Some(name) <= last.as_ref());
    waiting.rotate_left(attempted);
    for name in waiting {
        let name = last.insert(name);
        let file = tokio::fs::File::open(store.path(name)).await?;
        let size = file.metadata().await?.len();
        bucket.client.upload(&bucket.prefix, &name.path(), file, size).await?;
        tokio::fs::remove_file(store.path(name)).await?;
        tracing::info!(id = %name.id, "recording uploaded");
    }
    Ok(())
}

fn finished(store: &Store) -> io::Result<Vec<RecordingName>> {
    let mut all = Vec::new();
    for day in store::days(&store.directory)? {
        all.extend(store::names(&store.directory, day)?.into_iter().filter(|name| name.progress != Progress::Active));
    }
    Ok(all)
}
