//! Finds the backup or the chain that comes closest to a point in time.

use super::chain::{Chain, Position, ReplayError};
use super::storage::Storage;
use crate::backup::{Backup, BackupError, EncryptionKey, names};
use quorumscale_state::Time;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// Data that is further in the future was saved while the clock was ahead.
const CLOCK_MARGIN: Duration = Duration::from_secs(600);
/// The number of segments between progress reports.
const PROGRESS_SEGMENTS: u64 = 100;

/// Why no state can be recovered. Falling back to older data silently would lose more than the user expects.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    #[error("there is no backup at {}: specify the directory or the full cluster.backup.s3.url, or a backup file", .0.display())]
    Empty(PathBuf),
    #[error("there is no data from {until} or earlier: the oldest is from {oldest}")]
    TooEarly { until: Time, oldest: Time },
    #[error("{problem}\nTo use the data from before it, run this again with --until {intact_until}")]
    Broken { problem: String, intact_until: Time },
    #[error("{error}\nTo use the previous backup, run this again with --until {before}")]
    Damaged { error: Box<BackupError>, before: Time },
    #[error(transparent)]
    Backup(#[from] BackupError),
}

struct Scheduled {
    cluster: String,
    time: Time,
    name: String,
}

/// Returns the latest state in `storage` that has no changes after `until`. Calls `report` with lines of progress.
pub async fn recover(
    storage: &Storage,
    key: &EncryptionKey,
    until: Option<Time>,
    report: &mut dyn FnMut(&str),
) -> Result<Backup, RecoveryError> {
    let (mut backups, mut chains) = (scheduled(storage).await?, Chain::list(&storage.changes()).await?);
    let of_chains = chains.iter().map(|chain| (chain.start.time, chain.cluster.clone()));
    let starts: BTreeSet<_> =
        backups.iter().map(|backup| (backup.time, backup.cluster.clone())).chain(of_chains).collect();
    let &(oldest, _) = starts.first().ok_or_else(|| RecoveryError::Empty(storage.location()))?;
    let now = Some(Time::cluster_now() + CLOCK_MARGIN).filter(|now| *now >= oldest);
    let limit = until.or(now).unwrap_or(Time(i64::MAX));
    let too_early = || RecoveryError::TooEarly { until: limit, oldest };
    let (_, cluster) = starts.iter().rfind(|(time, _)| *time <= limit).ok_or_else(too_early)?;
    if starts.iter().any(|(_, other)| other != cluster) {
        report(&format!(
            "There are backups of several clusters, which is normal after an earlier restore. Using cluster {cluster}."
        ));
    }
    backups.retain(|backup| backup.cluster == *cluster && backup.time <= limit);
    // Chains are ordered by log index, so a wrong clock doesn't affect which one is the latest.
    chains.retain(|chain| chain.cluster == *cluster && until.is_none_or(|until| chain.start.time <= until));
    let longest = longest(&storage.changes(), chains).await?;
    for Scheduled { name, time, .. } in
        backups.iter().filter(|it| longest.as_ref().is_none_or(|(.., end)| it.time > end.time))
    {
        let path = storage.location().join(name).display().to_string();
        report(&format!("Reading {path} ..."));
        let backup = Backup::read_from(&mut storage.read(name).await?.as_slice(), &path, key);
        let backup = backup.map_err(|error| unusable(error, *time, oldest))?;
        // The time in a name is rounded down.
        if until.is_none_or(|until| backup.state().clock() <= until) {
            return Ok(backup);
        }
    }
    let (chain, count, _) = longest.ok_or_else(too_early)?;
    report(&format!("Reading the archive in {}, starting at {} ...", storage.location().display(), chain.start.time));
    let progress = |number: u64| {
        if number.is_multiple_of(PROGRESS_SEGMENTS) {
            report(&format!("Applied {number} of {count} segments ..."));
        }
    };
    match chain.replay(&storage.changes(), key, count, until, progress).await {
        Ok(replay) => Ok(replay.into_backup(storage.location())?),
        Err(ReplayError::Backup(error)) => Err(unusable(error, chain.start.time, oldest)),
        Err(error @ ReplayError::Segment { intact_until, .. }) => {
            Err(RecoveryError::Broken { problem: error.to_string(), intact_until })
        }
    }
}

fn unusable(error: BackupError, time: Time, oldest: Time) -> RecoveryError {
    match error {
        BackupError::Damaged { .. } | BackupError::NotOne(_) if time > oldest => {
            RecoveryError::Damaged { error: Box::new(error), before: Time(time.0 - 1) }
        }
        error => error.into(),
    }
}

/// Returns the scheduled backups, newest first.
async fn scheduled(storage: &Storage) -> Result<Vec<Scheduled>, BackupError> {
    let parse = |name: &String| {
        let (cluster, time) = names::parse(name)?;
        Some(Scheduled { cluster: cluster.into(), time: names::parse_timestamp(time)?, name: name.clone() })
    };
    let mut backups: Vec<_> = storage.list(names::PREFIX).await?.iter().filter_map(parse).collect();
    backups.sort_by_key(|backup| std::cmp::Reverse(backup.time));
    Ok(backups)
}

/// Compares each replica's newest chain. Returns the one that reaches furthest, its number of segments and its end.
async fn longest(storage: &Storage, chains: Vec<Chain>) -> Result<Option<(Chain, u64, Position)>, BackupError> {
    let (mut replicas, mut found) = (BTreeSet::new(), Vec::new());
    for chain in chains.into_iter().filter(|chain| replicas.insert(chain.replica)) {
        let (count, end) = chain.segments(storage).await?.pop_last().unwrap_or((0, chain.start));
        found.push((chain, count, end));
    }
    Ok(found.into_iter().max_by_key(|(.., end)| *end))
}
