//! The `cluster upgrade start` command, which uploads a release if necessary and follows the upgrade.

use super::{describe, get_status};
use crate::cli::client::{CHANGE_TIMEOUT, Client};
use crate::cli::context::Context;
use crate::cli::error::Error;
use clap::Args;
use quorumscale_admin::upgrade::calls::{PART_SIZE, ReleasePart};
use quorumscale_admin::upgrade::{CHECKSUMS, MAX_MANIFEST_SIZE, SIGNATURE};
use quorumscale_api::route::V1;
use quorumscale_api::types::{UpgradePhase, UpgradeProgress, UpgradeStatus};
use quorumscale_util::duration::{self, DurationError};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

const POLL: Duration = Duration::from_secs(1);
/// How long the server may be unreachable. It restarts during the upgrade, and again if that fails.
const PATIENCE: Duration = Duration::from_mins(15);
/// The server may have to download the release's checksums.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// An upload fails if a replica restarts, and then has to start over.
const UPLOAD_ATTEMPTS: u32 = 3;

#[derive(Debug, Args)]
pub(super) struct Start {
    /// A directory on this machine with the release's files, or its URL
    #[arg(value_name = "RELEASE")]
    release: String,
    /// How long all replicas run the release before the upgrade is finished (default: 1h)
    #[arg(long, value_name = "duration", value_parser = seconds)]
    wait: Option<u64>,
    /// Do not save a backup first
    #[arg(long)]
    skip_backup: bool,
}

fn seconds(text: &str) -> Result<u64, DurationError> {
    duration::any(text).map(|wait| wait.as_secs())
}

pub(super) async fn run(context: &mut Context<'_>, args: &Start) -> Result<(), Error> {
    let directory = (!args.release.contains("://")).then(|| Path::new(&args.release));
    let mut body = match directory {
        Some(directory) => json!({"checksums": read(directory, CHECKSUMS)?, "signature": read(directory, SIGNATURE)?}),
        None => json!({"url": args.release}),
    };
    body["skipBackup"] = args.skip_backup.into();
    if let Some(seconds) = args.wait {
        body["waitSeconds"] = seconds.into();
    }
    let starting = context.client()?.with_min_timeout(START_TIMEOUT);
    let started: UpgradeStatus = starting.send("starting the upgrade", V1::startUpgrade, &body).await?;
    let status = follow(context, started, directory).await?;
    let text = describe(context, &status);
    context.show(text, &status)?;
    let has_failed = |it: &UpgradeProgress| matches!(it.phase, UpgradePhase::RolledBack | UpgradePhase::Abandoned);
    if status.upgrade.as_ref().is_some_and(has_failed) { Err(Error::Shown) } else { Ok(()) }
}

fn read(directory: &Path, name: &str) -> Result<String, Error> {
    let (path, mut text) = (directory.join(name), String::new());
    match File::open(&path).and_then(|file| file.take(MAX_MANIFEST_SIZE).read_to_string(&mut text)) {
        Ok(_) => Ok(text),
        Err(error) if error.kind() == io::ErrorKind::NotFound && name == SIGNATURE => Err(Error::message(format!(
            "the release is not signed: {} is missing. Download it from the release's publisher",
            path.display()
        ))),
        Err(error) => Err(Error::message(format!(
            "cannot read {}: {error}. Specify the directory or the URL that contains the release's files",
            path.display()
        ))),
    }
}

/// Prints each step until the waiting period begins or the upgrade ends. Returns the status at that point.
async fn follow(
    context: &mut Context<'_>,
    mut status: UpgradeStatus,
    directory: Option<&Path>,
) -> Result<UpgradeStatus, Error> {
    let client = context.client()?.with_min_timeout(CHANGE_TIMEOUT);
    let (mut printed, mut failed_uploads) = (String::new(), 0);
    while let Some(upgrade) = status.upgrade.as_ref().filter(|it| it.active && it.phase != UpgradePhase::Waiting) {
        if printed != upgrade.summary {
            let note = match upgrade.phase {
                UpgradePhase::BackingUp => ". The upgrade continues if you close this terminal",
                _ => "",
            };
            context.eprintln(&format!("{}{note}", upgrade.summary));
            printed.clone_from(&upgrade.summary);
        }
        let missing = upgrade.replicas.iter().find_map(|replica| replica.missing_file.as_deref());
        if let (Some(directory), Some(file)) = (directory, missing) {
            context.eprintln(&format!("Uploading {file}"));
            if let Err(error) = upload(&client, directory, file).await {
                failed_uploads += 1;
                if failed_uploads == UPLOAD_ATTEMPTS || matches!(error, Error::Message(_)) {
                    let cancel = format!("{} cluster upgrade cancel", context.invocation());
                    return Err(Error::message(format!(
                        "{error}\nRepeat this command to continue, or run \"{cancel}\"."
                    )));
                }
            }
        }
        let started = upgrade.started.clone();
        status = next_status(&client, &started).await?;
    }
    Ok(status)
}

/// Polls until a replica responds that has seen the upgrade, or a later one.
async fn next_status(client: &Client, started: &str) -> Result<UpgradeStatus, Error> {
    let (deadline, time) = (Instant::now() + PATIENCE, |text: &str| text.parse::<jiff::Timestamp>().ok());
    loop {
        tokio::time::sleep(POLL).await;
        let result = get_status(client).await;
        let upgrade = result.as_ref().ok().and_then(|status| status.upgrade.as_ref());
        if upgrade.is_some_and(|it| time(&it.started) >= time(started)) || Instant::now() >= deadline {
            return result;
        }
    }
}

async fn upload(client: &Client, directory: &Path, name: &str) -> Result<(), Error> {
    // The server must not be able to ask for files outside of the release.
    if name.contains('/') || !name.starts_with("quorumscale") {
        return Err(Error::message(format!("the server asked for {name:?}, which is not a package of a release")));
    }
    let path = directory.join(name);
    let unreadable = |error: io::Error| Error::message(format!("cannot read {}: {error}", path.display()));
    let (mut file, mut offset) = (File::open(&path).map_err(unreadable)?, 0_u32);
    loop {
        let mut bytes = Vec::new();
        file.by_ref().take(PART_SIZE as u64).read_to_end(&mut bytes).map_err(unreadable)?;
        let part = ReleasePart::new(name, offset, &bytes);
        let _: Value = client.send("uploading the release", V1::uploadRelease, &part).await?;
        if bytes.is_empty() {
            return Ok(());
        }
        // The server refuses a package long before the offset could overflow.
        offset = offset.saturating_add(bytes.len() as u32);
    }
}
