//! Gets the replicas past a log entry whose application panics.
//!
//! The state machine waits before that entry, and the rest of the replica keeps running. The decision to skip it cannot
//! go through the log. Instead, skipping leaves a record in the state, and a waiting replica follows any other that has
//! that record. An operator only has to start the first one.

use crate::calls::{Call, CallError};
use crate::{Cluster, Concern, Unavailable};
use futures::future::{BoxFuture, join_all};
use quorumscale_state::ReplicaId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The time in which a replica follows another that skips an entry without waiting for an operator.
const GRACE: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct FailedEntry {
    pub index: u64,
    pub kind: &'static str,
    pub since: Instant,
}

#[derive(Default)]
pub(crate) struct Stall {
    state: watch::Sender<Waiting>,
    pub(super) wake: Notify,
}

#[derive(Default)]
struct Waiting {
    entry: Option<FailedEntry>,
    /// The kinds of commands that are skipped whenever they panic.
    kinds: BTreeSet<&'static str>,
    can_wait: bool,
    /// A skipped entry that is still in the log.
    released: Option<u64>,
}

#[derive(Debug, thiserror::Error)]
pub enum SkipError {
    #[error(
        "this replica is not waiting at log entry {0}: \"quorumscale cluster status\" names the entry, if there is one"
    )]
    NotWaiting(u64),
    #[error(
        "replica {by} has applied this entry, so skipping it would lose a write: run that replica's release everywhere"
    )]
    Applied { by: ReplicaId, is_majority: bool },
    #[error("replica {0} runs a release that cannot skip entries: upgrade it first")]
    OldRelease(ReplicaId),
    #[error("only {0} of {1} replicas are waiting at this entry: start the others, and try again")]
    TooFew(usize, usize),
}

#[derive(Serialize, Deserialize)]
struct FateOf(u64);

#[derive(PartialEq, Serialize, Deserialize)]
enum Fate {
    NotReached,
    Waiting,
    Skipped,
    Applied,
}

impl Call for FateOf {
    const NAME: &str = "fate of an entry";
    type Response = Fate;
}

impl FailedEntry {
    fn explain(&self) -> String {
        let Self { index, kind, .. } = self;
        format!(
            "a bug crashes log entry {index} ({kind}), so writes are blocked: to skip it, run \"quorumscale cluster skip-entry {index}\" on a server"
        )
    }
}

impl Stall {
    /// Returns true once waiting at an entry no longer keeps this replica from starting.
    pub fn can_wait(&self) -> bool {
        self.state.borrow().can_wait
    }

    pub fn allow_waiting(&self) {
        self.state.send_modify(|state| state.can_wait = true);
    }

    /// Returns when the entry is to be skipped.
    pub async fn wait(&self, entry: FailedEntry) {
        tracing::error!("{}", entry.explain());
        self.state.send_modify(|state| state.entry = Some(entry));
        self.wake.notify_one();
        _ = self.state.subscribe().wait_for(|state| state.entry.is_none()).await;
    }

    /// Fails while reads and writes could only time out.
    pub fn check(&self) -> Result<(), Unavailable> {
        self.problem().map_or(Ok(()), |text| Err(Unavailable::Refused(text)))
    }

    fn problem(&self) -> Option<String> {
        self.entry().filter(|entry| entry.since.elapsed() > GRACE).map(|entry| entry.explain())
    }

    fn entry(&self) -> Option<FailedEntry> {
        self.state.borrow().entry.clone()
    }

    fn skips(&self, entry: &FailedEntry) -> bool {
        self.state.borrow().kinds.contains(entry.kind)
    }

    fn release(&self, index: u64) {
        self.state.send_modify(|state| {
            if state.entry.take_if(|entry| entry.index == index).is_some() {
                state.released = Some(index);
            }
        });
        // `watch` may have just looked for a released entry, and stops polling when it finds none waiting.
        self.wake.notify_one();
    }
}

/// Asks all replicas about an entry. Returns true if one has skipped it, and false if this one could be the first.
async fn survey(cluster: &Cluster, index: u64) -> Result<bool, SkipError> {
    let known = cluster.replica.node.members();
    let members: Vec<_> = known.keys().copied().collect();
    let votes = |id: &ReplicaId| matches!(known[id], (_, true));
    let voters = members.iter().copied().filter(votes).count();
    let fates = join_all(members.iter().map(async |id| cluster.call(*id, &FateOf(index)).await)).await;
    let with = |fate| members.iter().zip(&fates).filter(move |(_, it)| **it == fate).map(|(id, _)| *id);
    if with(Ok(Fate::Skipped)).next().is_some() {
        return Ok(true);
    }
    let waiting = with(Ok(Fate::Waiting)).filter(votes).count();
    let is_majority = 2 * with(Ok(Fate::Applied)).filter(votes).count() > voters;
    let obstacle = with(Ok(Fate::Applied))
        .map(|by| SkipError::Applied { by, is_majority })
        .chain(with(Err(CallError::NotServed)).map(SkipError::OldRelease))
        .next();
    obstacle.or((2 * waiting <= voters).then_some(SkipError::TooFew(waiting, voters))).map_or(Ok(false), Err)
}

/// Skips the entry that the replicas are waiting at. With `same_kind`, this replica also decides that for later commands of
/// its kind that panic, until it restarts.
pub fn skip_entry(cluster: &Cluster, index: u64, same_kind: bool) -> BoxFuture<'_, Result<(), SkipError>> {
    Box::pin(async move {
        let stall = &cluster.replica.node.feed().stall;
        let entry = stall.entry().filter(|entry| entry.index == index).ok_or(SkipError::NotWaiting(index))?;
        survey(cluster, index).await?;
        stall.state.send_modify(|state| state.kinds.extend(same_kind.then_some(entry.kind)));
        stall.release(index);
        _ = cluster.applied().wait_for(|applied| *applied >= index).await;
        cluster.applied_everywhere(8 * POLL_INTERVAL).await;
        Ok(())
    })
}

/// Takes the next step to replace a skipped entry with a snapshot, and returns true once that is done. A replica with a
/// fixed release would otherwise receive the entry and apply it.
async fn purge_through(cluster: &Cluster, index: u64) -> bool {
    let (metrics, raft) = (cluster.replica.node.metrics(), cluster.replica.node.raft());
    // These requests only fail if Raft has stopped.
    match [metrics.purged, metrics.snapshot, metrics.last_applied].map(|id| id.is_some_and(|id| id.index >= index)) {
        [true, ..] => return true,
        [_, true, _] => _ = raft.trigger().purge_log(index).await,
        [.., true] => _ = raft.trigger().snapshot().await,
        _ => {}
    }
    false
}

/// Reports crashes, and follows the other replicas past an entry. Runs until the future is dropped.
pub fn watch(cluster: Cluster) -> BoxFuture<'static, ()> {
    let feed = Arc::downgrade(cluster.replica.node.feed());
    cluster.serve_call(move |FateOf(index)| {
        let feed = feed.upgrade()?;
        Some(match feed.view() {
            view if view.has_skipped(index) => Fate::Skipped,
            view if view.index() >= index => Fate::Applied,
            _ if feed.stall.entry().is_some_and(|entry| entry.index == index) => Fate::Waiting,
            _ => Fate::NotReached,
        })
    });
    Box::pin(async move {
        let stall = &cluster.replica.node.feed().stall;
        stall.allow_waiting();
        let mut skipped = cluster.view().last_skipped();
        loop {
            if let Some(entry) = stall.entry() {
                match survey(&cluster, entry.index).await {
                    Ok(is_skipped) if is_skipped || stall.skips(&entry) => stall.release(entry.index),
                    // The others can continue, but not with this replica as their leader.
                    Err(SkipError::Applied { by, is_majority: true }) => crate::fatal::die(
                        &format!("cannot apply log entry {}", entry.index),
                        format!("replica {by} has applied it"),
                        "install that replica's release here, or replace this replica",
                    ),
                    _ => {}
                }
            }
            cluster.report(Concern::Stalled, stall.problem());
            stall.state.send_modify(|state| skipped = skipped.max(state.released.take()));
            if let Some(index) = skipped
                && purge_through(&cluster, index).await
            {
                tracing::info!("the skipped entry {index} is no longer in the log");
                skipped = None;
            }
            match super::show_recent(&cluster) || skipped.is_some() || stall.entry().is_some() {
                true => _ = tokio::time::timeout(POLL_INTERVAL, stall.wake.notified()).await,
                false => stall.wake.notified().await,
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn release_wakes_the_task_that_purges() {
        let stall = Stall::default();
        let entry = FailedEntry { index: 14, kind: "CreateUser", since: Instant::now() };
        stall.state.send_modify(|state| state.entry = Some(entry));
        stall.release(14);
        assert!(stall.wake.notified().now_or_never().is_some());
    }
}
