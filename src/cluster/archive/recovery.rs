//! Finds the backup or the chain that comes closest to a point in time.

use super::chain::{Chain, Limit, Position, ReplayError};
use super::lineage::{self, Copies, FullCopy, History};
use super::replay::{Contents, Replay};
use super::resolution;
use super::storage::{Storage, is_outage};
use crate::backup::{Backup, BackupError, EncryptionKey, names};
use crate::raft::divergence::OtherSide;
use crate::succession;
use quorumscale_state::Time;
use std::collections::{BTreeMap, BTreeSet};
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
    #[error("{0}\nThere is no older data here: specify a backup file, or another copy of the backups")]
    OldestLost(String),
    #[error(
        "there are backups of several clusters, and none has clearly replaced the others:{0}\nRun this again with --cluster and the ID of the one to use"
    )]
    Ambiguous(String),
    #[error("there is no backup of cluster {0:?} here: use one of {1}")]
    UnknownCluster(String, String),
    #[error(transparent)]
    Backup(#[from] BackupError),
}

struct Scheduled {
    cluster: String,
    time: Time,
    name: String,
}

/// A chain, and how far its stored segments reach.
struct Candidate {
    chain: Chain,
    segments: u64,
    end: Position,
    /// The index from which the chain follows a discarded side of a divergence.
    fork: Option<u64>,
}

/// Returns the latest state in `storage` that has no changes after `until`. Calls `report` with lines of progress.
pub async fn recover(
    storage: &Storage,
    key: &EncryptionKey,
    until: Option<Time>,
    chosen: Option<&str>,
    report: &mut dyn FnMut(&str),
) -> Result<Backup, RecoveryError> {
    let (mut backups, mut chains) = (scheduled(storage).await?, chains(&storage.changes(), report).await?);
    let mut clusters = BTreeMap::<String, Copies>::new();
    let of_chains = chains.iter().map(|it| (&it.cluster, it.start.time, FullCopy::Base(it.clone())));
    for (cluster, time, copy) in
        backups.iter().map(|it| (&it.cluster, it.time, FullCopy::Backup(it.name.clone()))).chain(of_chains)
    {
        clusters.entry(cluster.clone()).or_default().insert(time, copy);
    }
    let known = Vec::from_iter(clusters.keys().cloned()).join(", ");
    clusters.retain(|id, _| chosen.is_none_or(|chosen| chosen.starts_with(id)));
    let oldest = *clusters.values().flat_map(Copies::keys).min().ok_or_else(|| match chosen {
        Some(chosen) if !known.is_empty() => RecoveryError::UnknownCluster(chosen.into(), known),
        _ => RecoveryError::Empty(storage.location()),
    })?;
    let now = Some(Time::cluster_now() + CLOCK_MARGIN).filter(|now| *now >= oldest);
    let limit = until.or(now).unwrap_or(Time(i64::MAX));
    let too_early = || RecoveryError::TooEarly { until: limit, oldest };
    clusters.values_mut().for_each(|copies| copies.retain(|time, _| *time <= limit));
    clusters.retain(|_, copies| !copies.is_empty());
    let cluster = &choose(storage, key, &clusters, limit, report).await?.ok_or_else(too_early)?;
    backups.retain(|backup| backup.cluster == *cluster && backup.time <= limit);
    // Chains are ordered by log index, so a wrong clock doesn't affect which one is the latest.
    chains.retain(|chain| chain.cluster == *cluster && until.is_none_or(|until| chain.start.time <= until));
    resolution::drop_superseded(storage, cluster, &mut chains).await?;
    let discarded = resolution::discarded(storage, cluster).await?;
    let candidates = candidates(&storage.changes(), key, chains, &discarded).await?;
    let end = candidates.first().map(|best| best.end.time);
    for Scheduled { name, time, .. } in backups.iter().filter(|backup| Some(backup.time) > end) {
        let path = storage.location().join(name).display().to_string();
        report(&format!("Reading {path} ..."));
        let backup = Backup::read_from(&mut storage.read(name).await?.as_slice(), &path, key);
        let backup = backup.map_err(|error| unusable(error, *time, oldest))?;
        let (index, clock) = (backup.contents().index, backup.state().clock());
        // The time in a name is rounded down.
        if until.is_none_or(|until| clock <= until) && !discarded.iter().any(|side| side.contains(index, clock)) {
            return Ok(backup);
        }
    }
    let (best, others) = candidates.split_first().ok_or_else(too_early)?;
    let mut error = match best.replay(storage, key, until, report).await {
        Ok(replay) => return Ok(replay.into_backup(storage.location())?),
        Err(ReplayError::Backup(error)) => unusable(error, best.chain.start.time, oldest),
        Err(error @ ReplayError::NoBase(_)) => lost(&error, best.chain.start.time, oldest),
        Err(error @ ReplayError::Segment { intact_until, .. }) => {
            RecoveryError::Broken { problem: error.to_string(), intact_until }
        }
    };
    // In a shared directory, another replica's chain may have the same changes, or at least more of them.
    for other in others {
        let Ok(replay) = other.replay(storage, key, until, report).await else { continue };
        if other.end.index >= best.end.index || until.is_some_and(|until| other.end.time >= until) {
            let (broken, intact) = (best.chain.replica, other.chain.replica);
            report(&format!("The archive of replica {broken} is unusable, but that of replica {intact} is complete."));
            return Ok(replay.into_backup(storage.location())?);
        }
        if let RecoveryError::Broken { intact_until, .. } = &mut error {
            *intact_until = other.end.time.max(*intact_until);
        }
    }
    Err(error)
}

async fn choose(
    storage: &Storage,
    key: &EncryptionKey,
    clusters: &BTreeMap<String, Copies>,
    limit: Time,
    report: &mut dyn FnMut(&str),
) -> Result<Option<String>, RecoveryError> {
    if clusters.len() < 2 {
        return Ok(clusters.keys().next().cloned());
    }
    report("There are backups of several clusters. Checking which one has replaced the others ...");
    let owners: Vec<_> = storage.owner_records().await?.iter().filter_map(|it| succession::parse_record(it)).collect();
    let mut histories = Vec::new();
    for (id, copies) in clusters {
        histories.push(History::read(storage, key, id, copies, limit, &owners).await?);
    }
    let id = lineage::successor(&histories)?;
    report(&format!("Using cluster {id}, which has replaced the others. To use another, add --cluster."));
    Ok(Some(id.into()))
}

impl Candidate {
    /// Returns the part of a chain that is not on a discarded side, if there is one.
    async fn of(
        storage: &Storage,
        key: &EncryptionKey,
        chain: Chain,
        discarded: &[OtherSide],
    ) -> Result<Option<Self>, BackupError> {
        let stored = chain.segments(storage).await?;
        let (segments, end) = stored.last_key_value().map_or((0, chain.start), |(number, end)| (*number, *end));
        for side in discarded.iter().filter(|side| end.index >= side.fork) {
            // A chain never changes sides. Its last segment may have commands that the side's survivor never applied.
            let first = stored.iter().find(|(_, end)| end.index >= side.fork);
            let clock = match first {
                Some((_, end)) => end.time,
                // A base is named after the time when it was saved, which can be long after its last command.
                None => base_clock(storage, key, &chain).await?.unwrap_or(end.time),
            };
            if side.contains(end.index, clock) {
                let Some((&segments, &end)) = first.filter(|_| chain.start.index < side.fork) else { return Ok(None) };
                let end = Position { index: side.fork - 1, ..end };
                return Ok(Some(Self { chain, segments, end, fork: Some(side.fork) }));
            }
        }
        Ok(Some(Self { chain, segments, end, fork: None }))
    }

    async fn replay(
        &self,
        storage: &Storage,
        key: &EncryptionKey,
        until: Option<Time>,
        report: &mut dyn FnMut(&str),
    ) -> Result<Replay<Contents>, ReplayError> {
        let Self { chain, segments, .. } = self;
        let location = storage.location();
        report(&format!("Reading the archive in {}, starting at {} ...", location.display(), chain.start.time));
        let progress = |number: u64| {
            if number.is_multiple_of(PROGRESS_SEGMENTS) {
                report(&format!("Applied {number} of {segments} segments ..."));
            }
        };
        chain.replay(&storage.changes(), key, *segments, Limit { until, fork: self.fork }, progress).await
    }
}

/// Returns the time of the last command in a chain's base. Returns `None` if it is unusable, which a replay reports.
async fn base_clock(storage: &Storage, key: &EncryptionKey, chain: &Chain) -> Result<Option<Time>, BackupError> {
    let content = storage.read(&chain.base_name()).await;
    match content.and_then(|content| Backup::read_from(&mut content.as_slice(), "its backup", key)) {
        Ok(backup) => Ok(Some(backup.state().clock())),
        Err(error) if is_outage(&error) => Err(error),
        Err(_) => Ok(None),
    }
}

fn unusable(error: BackupError, time: Time, oldest: Time) -> RecoveryError {
    match error {
        BackupError::Damaged { .. } | BackupError::NotOne(_) => lost(&error, time, oldest),
        error => error.into(),
    }
}

/// Returns the error for a backup or a base from `time` that is damaged or missing.
fn lost(problem: &dyn ToString, time: Time, oldest: Time) -> RecoveryError {
    match time > oldest {
        true => RecoveryError::Broken { problem: problem.to_string(), intact_until: Time(time.0 - 1) },
        false => RecoveryError::OldestLost(problem.to_string()),
    }
}

/// Returns all chains, newest first. One that has lost its base is included, so that the loss is reported.
async fn chains(storage: &Storage, report: &mut dyn FnMut(&str)) -> Result<Vec<Chain>, BackupError> {
    let mut chains = BTreeSet::from_iter(Chain::list(storage).await?);
    // A listing that exceeds its limit must not prevent a restore.
    match Chain::list_by_segments(storage).await {
        Ok(found) => chains.extend(found),
        Err(error) => report(&format!("Warning: cannot check whether a full copy is missing: {error}")),
    }
    Ok(chains.into_iter().rev().collect())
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

/// Returns each replica's newest usable chain, starting with the one that reaches furthest.
async fn candidates(
    storage: &Storage,
    key: &EncryptionKey,
    chains: Vec<Chain>,
    discarded: &[OtherSide],
) -> Result<Vec<Candidate>, BackupError> {
    let mut found = Vec::<Candidate>::new();
    for chain in chains {
        if found.iter().all(|it| it.chain.replica != chain.replica) {
            found.extend(Candidate::of(storage, key, chain, discarded).await?);
        }
    }
    found.sort_by_key(|candidate| std::cmp::Reverse(candidate.end));
    Ok(found)
}
