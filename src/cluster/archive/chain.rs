//! Names, replays and deletes chains.
//!
//! A base is named `base-CHAIN`, where `CHAIN` is `CLUSTER-REPLICA-INDEX-TIME`. A segment is named
//! `segment-CHAIN-NUMBER-INDEX-TIME`, after its last step. Times are in milliseconds since the Unix epoch.

use super::replay::{Records, Replay};
use super::segment::Segment;
use super::storage::{Storage, is_missing, is_outage};
use crate::backup::keeper::on_disk;
use crate::backup::{BackupError, BackupSchedule, EncryptionKey, space};
use futures::StreamExt;
use quorumscale_state::Time;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

const PARALLEL_DOWNLOADS: usize = 8;
/// Limits the number of chains to this multiple of `cluster.backup.keep`, however often they restart.
const CHAINS_PER_BACKUP: usize = 10;

/// A point in a cluster's history. The index decides the order, because the clock may have been wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub index: u64,
    pub time: Time,
}

/// Where a replay stops. The default includes every step.
#[derive(Clone, Copy, Default, PartialEq)]
pub struct Limit {
    /// The last time to include.
    pub until: Option<Time>,
    /// The first index to leave out.
    pub fork: Option<u64>,
}

/// Chains are ordered by their start.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Chain {
    pub start: Position,
    pub cluster: String,
    pub replica: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The base is unusable, or the storage is unavailable.
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error("the full copy {} is missing", .0.display())]
    NoBase(PathBuf),
    #[error("segment {number} of {} is {problem}", .base.display())]
    Segment { base: PathBuf, number: u64, problem: &'static str, intact_until: Time },
}

/// Parses `NUMBER-INDEX-TIME`.
fn numbered(text: &str) -> Option<(u64, Position)> {
    let [number, index, time] = text.split('-').collect::<Vec<_>>()[..] else { return None };
    Some((number.parse().ok()?, Position { index: index.parse().ok()?, time: Time(time.parse().ok()?) }))
}

impl Chain {
    /// Returns the chains of all clusters, the newest of each cluster first.
    pub async fn list(storage: &Storage) -> Result<Vec<Self>, BackupError> {
        let parse = |name: &String| Self::parse(name.strip_prefix("base-")?);
        let mut chains: Vec<_> = storage.list("base-").await?.iter().filter_map(parse).collect();
        chains.sort_by_key(|chain| std::cmp::Reverse(chain.start));
        Ok(chains)
    }

    /// Returns the chains that have segments, whether or not their bases still exist.
    pub async fn list_by_segments(storage: &Storage) -> Result<BTreeSet<Self>, BackupError> {
        let parse = |name: &String| Self::parse(name.strip_prefix("segment-")?.rsplitn(4, '-').nth(3)?);
        Ok(storage.list("segment-").await?.iter().filter_map(parse).collect())
    }

    fn parse(id: &str) -> Option<Self> {
        let (cluster, rest) = id.split_once('-')?;
        numbered(rest).map(|(replica, start)| Self { cluster: cluster.into(), replica, start })
    }

    fn id(&self) -> String {
        format!("{}-{}-{}-{}", self.cluster, self.replica, self.start.index, self.start.time.0)
    }

    pub fn base_name(&self) -> String {
        format!("base-{}", self.id())
    }

    fn segment_prefix(&self) -> String {
        format!("segment-{}-", self.id())
    }

    pub fn segment_name(&self, number: u64, end: Position) -> String {
        format!("{}{number:05}-{}-{}", self.segment_prefix(), end.index, end.time.0)
    }

    /// Returns the end of each stored segment, by number. Numbers start at 1.
    pub async fn segments(&self, storage: &Storage) -> Result<BTreeMap<u64, Position>, BackupError> {
        let prefix = self.segment_prefix();
        Ok(storage.list(&prefix).await?.iter().filter_map(|name| numbered(name.strip_prefix(&prefix)?)).collect())
    }

    /// Applies the first `count` segments to the base, leaving out the steps past `limit`. Checks every state hash.
    pub async fn replay<R: Records>(
        &self,
        storage: &Storage,
        key: &EncryptionKey,
        count: u64,
        limit: Limit,
        mut progress: impl FnMut(u64),
    ) -> Result<Replay<R>, ReplayError> {
        let (base, segments) = (storage.location().join(self.base_name()), self.segments(storage).await?);
        let content = match storage.read(&self.base_name()).await {
            Err(error) if is_missing(&error) => return Err(ReplayError::NoBase(base)),
            content => content?,
        };
        let (own_key, start) = (key.clone(), self.start);
        let mut replay = on_disk(&base, move |path| Replay::<R>::start(&content, path, &own_key, start)).await?;
        let download = |number| {
            let name = segments.get(&number).map(|end| self.segment_name(number, *end));
            async move { Some(storage.read(&name?).await) }
        };
        let mut downloads = futures::stream::iter(1..=count).map(download).buffered(PARALLEL_DOWNLOADS);
        for number in 1..=count {
            let intact_until = replay.position.time;
            if limit.until.is_some_and(|until| intact_until >= until) {
                break;
            }
            let broken = |problem| ReplayError::Segment { base: base.clone(), number, problem, intact_until };
            let content = match downloads.next().await.flatten() {
                Some(Ok(content)) => content,
                Some(Err(error)) if is_outage(&error) => return Err(error.into()),
                _ => return Err(broken("missing")),
            };
            let key = key.clone();
            let extend = move |path: &Path| replay.extend(&Segment::open(&content, path, &key)?, limit, path);
            replay = on_disk(&base, extend).await.map_err(|_| broken("damaged"))?;
            progress(number);
            if replay.position.index < segments[&number].index {
                return if limit == Limit::default() { Err(broken("damaged")) } else { Ok(replay) };
            }
        }
        Ok(replay)
    }

    /// Deletes this cluster's older chains that the schedule no longer covers, or that exceed `allowance` bytes.
    pub async fn rotate(
        &self,
        storage: &Storage,
        schedule: &BackupSchedule,
        allowance: u64,
    ) -> Result<(), BackupError> {
        let mut chains = Self::list(storage).await?;
        chains.retain(|chain| chain.cluster == self.cluster);
        let window = schedule.interval.saturating_mul(schedule.keep.try_into().unwrap_or(u32::MAX));
        let files = storage.sizes().await?;
        let size = |chain: &Self| {
            let (base, prefix) = (chain.base_name(), chain.segment_prefix());
            files
                .iter()
                .filter(|(name, _)| *name == base || name.starts_with(&prefix))
                .map(|(_, size)| size)
                .sum::<u64>()
        };
        let fitting = space::fitting(chains.iter().map(size), allowance);
        for (rank, chain) in chains.iter().enumerate().skip(schedule.keep.min(fitting)) {
            // In a shared directory, other replicas are writing too, so only its own successor ends a chain.
            let is_successor = |newer: &&Self| matches!(storage, Storage::Bucket(..)) || newer.replica == chain.replica;
            let ended = chains[..rank].iter().rfind(is_successor).map(|newer| newer.start.time);
            let is_old = ended.is_some_and(|ended| self.start.time.since(ended) > window);
            // Another replica's latest chain may still be growing.
            let is_excess = rank >= fitting && ended.is_some();
            if chain != self
                && (is_old && rank >= schedule.keep || is_excess || rank / CHAINS_PER_BACKUP >= schedule.keep)
            {
                // The base goes last, so that an interrupted deletion is repeated.
                for name in storage.list(&chain.segment_prefix()).await?.into_iter().chain([chain.base_name()]) {
                    storage.delete(&name).await?;
                }
            }
        }
        Ok(())
    }
}
