//! Replaces a replica whose data is corrupt, without an operator.
//!
//! A running replica that finds corruption, or differs from the majority, exits. Every repair therefore happens at
//! startup, while the store is closed. The server moves the data aside, and joins again like one with an empty disk,
//! under a new ID, so Raft never has a voter that has forgotten a vote or an entry.
//!
//! The data is given up only if all of these hold:
//!
//! 1. A leader has a quorum, and a majority of its voters have the same records without this replica (`survey`).
//! 2. That majority has committed the last entry that this replica knew to be committed. Otherwise this replica may
//!    hold the only copy of a write, as after a [divergence](crate::raft::divergence). Corrupt data may not open, so
//!    the entry is also kept in a separate file (`checkpoint`).
//! 3. The server has not been repaired within a day, which would indicate bad hardware or a bug (`evidence`).
//!
//! With automatic membership, an administrator overrides the first two by removing the replica or recovering the cluster.

mod checkpoint;
mod evidence;
mod survey;

#[cfg(test)]
pub use evidence::pretend_recent_repair;

use crate::blocking::blocking;
use crate::health::disk_space::size;
use crate::replica::Replica;
use crate::{Options, StartError, formation, store};
use checkpoint::Checkpoint;
use evidence::Evidence;
use quorumscale_state::Time;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use survey::Survey;
use tokio::sync::watch;

/// The remedy for a running replica that exits because of its data.
pub const AT_NEXT_START: &str = "leave its data in place for an automatic repair";

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Why the data has not been set aside.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("the other replicas have no leader{0}: start or reconnect them, or restore a backup if they are lost")]
    NoLeader(String),
    #[error(
        "fewer than a majority of the voters are up to date and have the same records: run \"cluster status\" on one"
    )]
    NoAgreement,
    #[error("the other replicas have diverged: run \"cluster status\" on one")]
    OthersDiverged,
    #[error(
        "the other replicas have not confirmed that they have log entry {0}, so this may be its only copy: if that \
         lasts, keep a copy of data_dir, and replace this replica with \"cluster remove\""
    )]
    Unconfirmed(u64),
    #[error("keeping the corrupt data next to a new copy needs {}: free up disk space", size(*.0))]
    NoRoom(u64),
    #[error(
        "its log differs from the other replicas' from entry {0} on, so it may hold the only copy of acknowledged \
         changes. Keep a copy of data_dir, and repeat the last changes before the outage, especially revocations"
    )]
    OnlyCopy(u64),
    #[error("it was removed from the cluster")]
    Removed,
    #[error(
        "this server was already repaired at {time}. Check its disk and memory, and delete {} to allow another repair",
        .path.display()
    )]
    TooSoon { time: Time, path: PathBuf },
    #[error("its data cannot be moved aside ({0})")]
    Io(#[from] io::Error),
}

impl Obstacle {
    /// Returns true if waiting cannot help.
    fn is_final(&self) -> bool {
        matches!(self, Self::OnlyCopy(_) | Self::Removed | Self::TooSoon { .. } | Self::Io(_))
    }
}

/// Sets the data aside if `error` is caused by corruption, and otherwise returns the error. Waits until that is safe,
/// and reports the reason in `waiting`.
pub async fn after_failed_start(
    options: &Options,
    error: StartError,
    waiting: &watch::Sender<Option<String>>,
) -> Result<(), StartError> {
    let StartError::Store(cause) = &error else { return Err(error) };
    let Some(reason) = cause.corruption() else { return Err(error) };
    let Some(mut repair) = Repair::new(options, reason).await? else { return Err(error) };
    let result = loop {
        match repair.attempt().await {
            Err(obstacle) if !obstacle.is_final() => {
                let text = format!(
                    "this replica's data is corrupt ({}), and its repair is waiting: {obstacle}",
                    repair.reason
                );
                if waiting.send_replace(Some(text.clone())).as_ref() != Some(&text) {
                    tracing::warn!("{text}");
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            result => break result,
        }
    };
    waiting.send_replace(None);
    result.map_err(|obstacle| StartError::NotRepaired { reason: obstacle.to_string(), error: Box::new(error) })
}

/// Sets the data aside if the previous run exited because RocksDB found corruption. That may be in obsolete data,
/// which only a compaction reads, so the store would open and then fail again. If a repair is not safe at once, the
/// replica starts with its data.
pub async fn before_start(options: &Options) -> Result<(), StartError> {
    let Some(reason) = store::take_suspicion(&options.data_dir) else { return Ok(()) };
    if let Some(mut repair) = Repair::new(options, reason).await?
        && let Err(obstacle) = repair.attempt().await
    {
        tracing::warn!("starting with data that may be corrupt ({}), because {obstacle}", repair.reason);
    }
    Ok(())
}

/// Keeps a running replica ready for a repair, and reports the one that created it.
pub async fn run(replica: Arc<Replica>) {
    tokio::join!(checkpoint::keep(&replica), evidence::report(&replica));
}

struct Repair<'a> {
    options: &'a Options,
    reason: String,
    checkpoint: Checkpoint,
    survey: Survey,
}

impl<'a> Repair<'a> {
    /// Returns `None` if the replica has left no checkpoint, because its cluster cannot repair it.
    async fn new(options: &'a Options, reason: String) -> Result<Option<Self>, StartError> {
        let data_dir = options.data_dir.clone();
        let Ok(checkpoint) = blocking(move || Checkpoint::read(&data_dir)).await else { return Ok(None) };
        let survey = Survey::new(options, &checkpoint)?;
        Ok(Some(Self { options, reason, checkpoint, survey }))
    }

    async fn attempt(&mut self) -> Result<(), Obstacle> {
        let (evidence, id) = (Evidence::of(&self.options.data_dir), self.checkpoint.id);
        evidence.check_interval(id)?;
        if let Err(obstacle) = self.survey.check(&self.checkpoint).await
            && !formation::is_given_up(self.options, id, &self.checkpoint.cluster_id).await
        {
            return Err(obstacle);
        }
        evidence.check_room(self.options.disk_reserve)?;
        tracing::error!(
            "the data of replica {id} is corrupt ({}). The cluster doesn't depend on it, so it is moving to \
             {}, and this server is joining again as a new replica",
            self.reason,
            evidence.directory().display()
        );
        let (cluster_id, reason, members) =
            (self.checkpoint.cluster_id.clone(), self.reason.clone(), self.survey.addresses());
        Ok(blocking(move || evidence.set_aside(id, cluster_id, &reason, &members)).await?)
    }
}
