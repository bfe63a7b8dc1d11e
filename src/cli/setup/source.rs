//! Reads the backup for `setup --restore` from a file or from S3-compatible storage.

use crate::cli::cluster::encryption::EncryptionArgs;
use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::s3::S3Args;
use quorumscale_cluster::backup::{Backup, BackupError, EncryptionKey, RemoteBackup, S3Location};
use std::path::Path;
use std::time::{Duration, Instant};

/// How often the progress of a download is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(super) struct RestoreArgs {
    /// Restore a backup: a file, an s3://BUCKET/KEY object, or the newest backup under s3://BUCKET/PREFIX
    #[arg(long, value_name = "string")]
    restore: Option<String>,
    #[command(flatten)]
    encryption: EncryptionArgs,
    #[command(flatten)]
    s3: S3Args,
}

/// A verified backup, and the key that decrypted it.
pub(super) struct OpenedBackup {
    pub(super) backup: Backup,
    pub(super) key: EncryptionKey,
}

impl RestoreArgs {
    /// Reads and verifies the backup, if there is one to restore. Writes nothing.
    pub(super) async fn open(&self, context: &mut Context<'_>) -> Result<Option<OpenedBackup>, Error> {
        // Other schemes are reported as invalid S3 URLs rather than as missing files.
        let url = self.restore.as_deref().filter(|source| source.contains("://"));
        let location = self.s3.location(context, "--restore", url)?;
        let Some(source) = &self.restore else {
            return match self.encryption.is_given() {
                true => {
                    Err(Error::message("--key-file and --passphrase-file need --restore with the backup to decrypt"))
                }
                false => Ok(None),
            };
        };
        let key = self.encryption.key(context)?;
        let backup = match location {
            Some(location) => download(context, &location, &key, "--restore ").await?,
            None if Path::new(source).is_dir() => {
                return Err(Error::message(format!("{source} is a directory: specify one of the backup files in it")));
            }
            None => {
                context.eprintln(&format!("Reading {source} ..."));
                Backup::read(Path::new(source), &key).map_err(|error| Error::message(error.to_string()))?
            }
        };
        let contents = backup.contents();
        context.eprintln(&format!(
            "Verified the backup of {} from release {} (users: {}, nodes: {}). Later changes are not in it.",
            contents.time,
            contents.release,
            contents.count("users"),
            contents.count("nodes")
        ));
        Ok(Some(OpenedBackup { backup, key }))
    }
}

/// Downloads and verifies a backup from the storage that the environment names.
pub(in crate::cli) async fn from_s3(
    context: &mut Context<'_>,
    url: &str,
    key: &EncryptionKey,
) -> Result<Backup, Error> {
    let location = S3Args::default().location(context, "FILE", Some(url))?.expect("a URL is given");
    download(context, &location, key, "").await
}

/// Downloads the backup. `flag` precedes its URL on the command line.
async fn download(
    context: &mut Context<'_>,
    location: &S3Location,
    key: &EncryptionKey,
    flag: &str,
) -> Result<Backup, Error> {
    let remote = RemoteBackup::find(location).await.map_err(|error| Error::message(error.to_string()))?;
    if remote.clusters > 1 {
        context.eprintln(&format!(
            "{} has backups of {} clusters, which is normal after an earlier restore. Using the newest one.",
            location.url, remote.clusters
        ));
    }
    context.eprintln(&format!("Downloading {} ...", remote.url));
    let mut printed = Instant::now();
    let progress = |bytes: u64| {
        if printed.elapsed() >= PROGRESS_INTERVAL {
            printed = Instant::now();
            context.eprintln(&format!("Received {} KiB ...", bytes >> 10));
        }
    };
    remote.read(key, progress).await.map_err(|error| match (&error, &remote.previous) {
        // Falling back silently would lose more changes than the user expects.
        (BackupError::Damaged { .. } | BackupError::NotOne(_), Some(previous)) => {
            Error::message(format!("{error}\nTo use the previous backup, run this again with {flag}{previous}"))
        }
        _ => Error::message(error.to_string()),
    })
}
