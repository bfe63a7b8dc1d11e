//! Scheduled backups in S3-compatible storage: uploads them, finds the newest one, and deletes old
//! ones.

use super::directory::SavedBackup;
use super::file::{self, Decoded};
use super::names::{BackupNames, outdated};
use super::{BackupError, EncryptionKey};
use bytes::{Buf, Bytes};
use quorumscale_s3::{S3Client, S3Target, S3Url};
use quorumscale_util::boxed;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::mpsc;

/// The maximum number of objects to download when searching for a valid backup. After a key change, none of the old
/// ones can be decrypted.
const MAX_CANDIDATES: usize = 3;
/// The number of downloaded chunks buffered ahead of decryption.
const PARTS_AHEAD: usize = 8;

/// The scheduled backups of one cluster under a prefix, which all replicas share.
pub struct BackupBucket {
    client: S3Client,
    prefix: S3Url,
    names: BackupNames,
    /// The result of reading each object, by name; `None` if it is not usable.
    checked: BTreeMap<String, Option<SavedBackup>>,
    /// The key that the cached results were read with.
    key: Option<EncryptionKey>,
}

impl BackupBucket {
    pub fn new(location: &S3Target, names: BackupNames) -> Result<Self, BackupError> {
        let client = location.client()?;
        Ok(Self { client, prefix: location.url.clone(), names, checked: BTreeMap::new(), key: None })
    }

    /// Returns the newest backup that is valid and can be decrypted with `key`. Each object is
    /// downloaded only once.
    pub async fn newest(&mut self, key: &EncryptionKey) -> Result<Option<SavedBackup>, BackupError> {
        let names = self.list().await?;
        self.use_key(key);
        self.checked.retain(|name, _| names.binary_search(name).is_ok());
        for name in names.into_iter().rev().take(MAX_CANDIDATES) {
            if !self.checked.contains_key(&name) {
                let found = match self.check(&name, key).await {
                    Ok(found) => Some(found),
                    Err(BackupError::S3(error)) if !error.is_missing_object() => return Err(error.into()),
                    Err(error) => {
                        tracing::warn!("ignoring a backup: {error}");
                        None
                    }
                };
                self.checked.insert(name.clone(), found);
            }
            if let Some(Some(found)) = self.checked.get(&name) {
                return Ok(Some(found.clone()));
            }
        }
        Ok(None)
    }

    /// Uploads a backup, and downloads it again to verify it.
    pub async fn store(&mut self, name: &str, path: &Path, key: &EncryptionKey) -> Result<SavedBackup, BackupError> {
        let io = |source| BackupError::Io { path: path.to_owned(), source };
        let file = tokio::fs::File::open(path).await.map_err(io)?;
        let size = file.metadata().await.map_err(io)?.len();
        self.client.upload(&self.prefix, name, file, size).await?;
        match self.check(name, key).await {
            Ok(saved) => {
                self.use_key(key);
                self.checked.insert(name.to_owned(), Some(saved.clone()));
                Ok(saved)
            }
            Err(error @ BackupError::S3(_)) => Err(error),
            Err(error) => {
                tracing::warn!("an uploaded backup is invalid: {error}");
                // Otherwise it would count toward `keep` and displace a valid backup.
                if let Err(error) = self.client.delete(&self.prefix, name).await {
                    tracing::warn!("{error}");
                }
                Err(BackupError::Altered(self.prefix.clone()))
            }
        }
    }

    /// Deletes all backups except the newest `keep` and the one that was just `saved`.
    pub async fn rotate(&self, keep: usize, interval: Duration, saved: &str) -> Result<(), BackupError> {
        let names = self.list().await?;
        for name in outdated(&names, keep, interval).iter().filter(|name| *name != saved) {
            self.client.delete(&self.prefix, name).await?;
            tracing::info!("deleted the backup {}: cluster.backup.keep is {keep}", self.prefix.join(name));
        }
        Ok(())
    }

    async fn list(&self) -> Result<Vec<String>, BackupError> {
        Ok(self.names.select(self.client.list(&self.prefix, self.names.prefix()).await?))
    }

    async fn check(&self, name: &str, key: &EncryptionKey) -> Result<SavedBackup, BackupError> {
        let object = self.prefix.join(name);
        let (decoded, Discard) = read_object(&self.client, &object, key, |_| {}).await?;

        SavedBackup::new(object.to_string().into(), &decoded.contents)
    }

    fn use_key(&mut self, key: &EncryptionKey) {
        if self.key.as_ref() != Some(key) {
            self.checked.clear();
            self.key = Some(key.clone());
        }
    }
}

/// Downloads and verifies a backup, and collects its records in `R`. Nothing is written to disk.
pub async fn read_object<R>(
    client: &S3Client,
    object: &S3Url,
    key: &EncryptionKey,
    progress: impl FnMut(u64),
) -> Result<(Decoded, R), BackupError>
where
    R: Default + Extend<(Vec<u8>, Vec<u8>)> + Send + 'static,
{
    let (sender, parts) = mpsc::channel(PARTS_AHEAD);
    let (name, key) = (PathBuf::from(object.to_string()), key.clone());
    let decoder = boxed::spawn_blocking(move || {
        let mut records = R::default();
        let input = Download { parts, current: Bytes::new() };
        let decoded = file::decode(input, &name, &key, |key, value| records.extend([(key.to_vec(), value.to_vec())]))?;
        Ok((decoded, records))
    });
    // The decoder sees a failed download as a truncated file, so report the download error first.
    client.download(object, sender, progress).await?;
    decoder.await.map_err(|error| BackupError::Io { path: object.to_string().into(), source: error.into() })?
}

/// Drops the records of a backup that is only verified.
#[derive(Default)]
struct Discard;

impl<T> Extend<T> for Discard {
    fn extend<I: IntoIterator<Item = T>>(&mut self, _: I) {}
}

/// A blocking reader over a download.
struct Download {
    parts: mpsc::Receiver<Bytes>,
    current: Bytes,
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            let Some(part) = self.parts.blocking_recv() else { return Ok(0) };
            self.current = part;
        }
        let count = buffer.len().min(self.current.len());
        self.current.copy_to_slice(&mut buffer[..count]);
        Ok(count)
    }
}
