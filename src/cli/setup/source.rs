//! Reads the backup for `setup --restore` from a file or from S3-compatible storage.

use crate::cli::cluster::encryption::EncryptionArgs;
use crate::cli::context::Context;
use crate::cli::error::Error;
use quorumscale_cluster::backup::{
    Backup, BackupError, EncryptionKey, InvalidS3Location, RemoteBackup, S3Credentials, S3Location,
};
use quorumscale_util::sensitive::Sensitive;
use std::path::Path;
use std::str::FromStr;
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
    /// URL of the S3-compatible storage (default: $AWS_ENDPOINT_URL_S3, $AWS_ENDPOINT_URL, or Amazon S3). The access key is
    /// read from $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY
    #[arg(long, value_name = "string")]
    s3_endpoint: Option<String>,
    /// Region of the bucket (default: $AWS_REGION, $AWS_DEFAULT_REGION, or us-east-1)
    #[arg(long, value_name = "string")]
    s3_region: Option<String>,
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
        if url.is_none() && (self.s3_endpoint.is_some() || self.s3_region.is_some()) {
            return Err(Error::message("--s3-endpoint and --s3-region need --restore s3://BUCKET/PREFIX"));
        }
        let Some(source) = &self.restore else {
            return match self.encryption.is_given() {
                true => {
                    Err(Error::message("--key-file and --passphrase-file need --restore with the backup to decrypt"))
                }
                false => Ok(None),
            };
        };
        let location =
            url.map(|url| location(context, ("--restore", url), &self.s3_endpoint, &self.s3_region)).transpose()?;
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
    let location = location(context, ("FILE", url), &None, &None)?;
    download(context, &location, key, "").await
}

/// Returns an S3 location from a flag and its value, and from the `AWS_*` environment variables.
pub(in crate::cli) fn location(
    context: &Context<'_>,
    (name, url): (&str, &str),
    endpoint: &Option<String>,
    region: &Option<String>,
) -> Result<S3Location, Error> {
    let variable = |name: &str| context.environment.env.get(name).filter(|value| !value.is_empty());
    let first = |flag: (&'static str, &Option<String>), names: [&'static str; 2]| {
        let given = flag.1.clone().map(|value| (flag.0, value));
        given.or_else(|| names.into_iter().find_map(|name| Some((name, variable(name)?.clone()))))
    };
    let endpoint = first(("--s3-endpoint", endpoint), ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
    let region = first(("--s3-region", region), ["AWS_REGION", "AWS_DEFAULT_REGION"]);
    let url = parse(name, url)?;
    let endpoint = endpoint.map(|(name, value)| parse(name, &value)).transpose()?;
    let region = region.map(|(name, value)| parse(name, &value)).transpose()?.unwrap_or_default();
    let (Some(id), Some(secret)) = (variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")) else {
        return Err(Error::message(format!(
            "using {url} needs an access key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (with sudo, add -E to \
             keep them)"
        )));
    };
    let credentials = S3Credentials {
        access_key_id: id.clone(),
        secret_access_key: Sensitive::new(secret.clone()),
        session_token: variable("AWS_SESSION_TOKEN").cloned().map(Sensitive::new),
    };
    Ok(S3Location { url, endpoint, region, credentials })
}

fn parse<T: FromStr<Err = InvalidS3Location>>(name: &str, value: &str) -> Result<T, Error> {
    value.parse().map_err(|error| match error {
        InvalidS3Location::HasCredentials => Error::message(format!("{name} {error}")),
        error => Error::message(format!("{name} {value:?}: {error}")),
    })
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
