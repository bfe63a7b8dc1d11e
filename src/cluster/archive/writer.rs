//! Writes and verifies chains. Every replica writes to its directory, and the leader also writes to the bucket.

use super::chain::{Chain, Limit, Position, ReplayError};
use super::progress::Destination;
use super::replay::Hashes;
use super::resolution;
use super::segment::{self, Step};
use super::storage::{Storage, access, is_outage};
use crate::Concern;
use crate::backup::envelope::EncryptingWriter;
use crate::backup::keeper::explain;
use crate::backup::names::CLUSTER_DIGITS;
use crate::backup::{BackupError, BackupSchedule, BackupSource, EncryptionKey, ScheduledBackups, archive, space};
use crate::blocking::blocking;
use crate::peer_monitor::Quorum;
use crate::raft::node::RaftNode;
use crate::status::notes::Notes;
use bytes::Bytes;
use quorumscale_state::{CLOCK_TOLERANCE, State, Time};
use quorumscale_util::backoff::Backoff;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

/// The resolution of `--until`.
const STEP_INTERVAL: Duration = Duration::from_millis(200);
const SEGMENT_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_secs(2);
const MAX_RETRY_DELAY: Duration = SEGMENT_INTERVAL.saturating_mul(2);
/// While this many bytes wait for the storage, no steps are added. The next one then covers the whole pause.
const MAX_PENDING: usize = 16 << 20;
/// These limits bound the time of a restore, and the size of a chain.
const MAX_SEGMENTS: u64 = 2000;
const MAX_CHAIN_BYTES: u64 = 256 << 20;
/// By default, the first base waits this long, so that it doesn't compete with the start and the clients that reconnect.
const START_DELAY: Duration = Duration::from_secs(5);
/// The range for the time between verifications, which is otherwise a 24th of the backup interval.
const VERIFY_INTERVAL: (Duration, Duration) = (Duration::from_secs(15), Duration::from_secs(3600));

/// The task that archives this replica's changes.
pub struct Archiver {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    source: Arc<BackupSource>,
    backups: Arc<ScheduledBackups>,
    notes: Arc<Notes>,
}

/// Writes chains to one destination.
struct Writer<'a> {
    archiver: &'a Archiver,
    schedule: &'a BackupSchedule,
    storage: Storage,
}

/// The changes that are not in a segment yet.
struct Pending {
    /// The state after the last step.
    view: Arc<State>,
    steps: Vec<Step>,
    bytes: usize,
}

/// The number of stored segments, and the state hash after them.
type Tip = (u64, String);

impl Archiver {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        source: &Arc<BackupSource>,
        backups: &Arc<ScheduledBackups>,
        notes: &Arc<Notes>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            source: source.clone(),
            backups: backups.clone(),
            notes: notes.clone(),
        }
    }

    pub async fn run(self) {
        let started = Instant::now();
        let (mut schedules, mut switch) = (self.backups.watch_schedule(), self.backups.archive.is_enabled.subscribe());
        loop {
            let is_enabled = *switch.borrow_and_update();
            let schedule = schedules.borrow_and_update().clone().filter(|_| is_enabled);
            let write = async {
                if let Some(schedule) = &schedule {
                    if schedule.uses_cluster_secret() {
                        sleep(START_DELAY.saturating_sub(started.elapsed())).await;
                    }
                    let storages = Storage::of_schedule(schedule).into_iter();
                    futures::future::join_all(
                        storages.map(|storage| Writer { archiver: &self, schedule, storage }.run()),
                    )
                    .await;
                }
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                _ = schedules.changed() => {}
                _ = switch.changed() => {}
                () = write => {}
            }
            [true, false].into_iter().for_each(|is_bucket| self.update(is_bucket, |it| *it = Destination::default()));
        }
    }

    fn update(&self, is_bucket: bool, change: impl FnOnce(&mut Destination)) {
        change(&mut self.backups.archive.of(is_bucket));
        let problem = self.backups.archive.problem();
        if self.notes.set(Concern::Archive, problem.clone())
            && let Some(problem) = problem
        {
            tracing::error!("{problem}");
        }
    }
}

impl Writer<'_> {
    async fn run(self) {
        let mut backoff = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY);
        while !*self.archiver.backups.archive.is_stopping.borrow() {
            if !self.is_responsible() {
                self.update(|it| *it = Destination { report: std::mem::take(&mut it.report), ..Default::default() });
                self.archiver.node.metronome().tick(RETRY_DELAY).await;
                continue;
            }
            match self.write_chain().await {
                Ok(()) | Err(BackupError::Unavailable(_) | BackupError::NotReady) => backoff.reset(),
                Err(error) => {
                    self.update(|it| it.write_failure = Some(explain(&error)));
                    // Each attempt encodes the whole state.
                    backoff.increase();
                }
            }
            sleep(backoff.delay()).await;
        }
    }

    fn is_bucket(&self) -> bool {
        matches!(self.storage, Storage::Bucket(..))
    }

    fn is_responsible(&self) -> bool {
        let may_write = !self.archiver.quorum.is_removed() && !self.archiver.source.divergence.is_unresolved();
        may_write && (!self.is_bucket() || self.archiver.node.is_leader())
    }

    fn update(&self, change: impl FnOnce(&mut Destination)) {
        self.archiver.update(self.is_bucket(), change);
    }

    fn reached(&self, time: Time) {
        self.update(|it| {
            (it.report.recoverable_ms, it.write_failure) = (time.0, None);
            it.report.location = self.storage.location().display().to_string();
        });
    }

    async fn store(&self, name: &str, content: Bytes) -> Result<(), BackupError> {
        // The data directory may be on the same disk, and must not be the one to run out of space.
        self.storage.changes().write(name, content, 2 * self.archiver.source.options().disk_reserve).await
    }

    /// Returns the size in bytes that the archive may have. An error shows again when the next file is stored.
    async fn allowance(&self) -> u64 {
        self.storage.changes().allowance(&self.archiver.source.options().data_dir).await.unwrap_or(u64::MAX)
    }

    /// Deletes older chains if the disk has become too small for them, which may be why a write fails.
    async fn make_room(&self, chain: &Chain) {
        if !self.is_bucket()
            && let Err(error) = chain.rotate(&self.storage.changes(), self.schedule, self.allowance().await).await
        {
            tracing::debug!(%error, "cannot delete older chains");
        }
    }

    /// Writes one chain, and returns when the next one should start.
    async fn write_chain(&self) -> Result<(), BackupError> {
        self.storage.check_owner(&self.archiver.source.succession).await?;
        let (key, started) = (self.schedule.key.load()?, self.archiver.source.now());
        let (view, manifest) = self.archiver.source.current().await?;
        let start = Position { index: view.index(), time: started.max(view.clock()) };
        let resolved_at = self.archiver.source.divergence.resolved_at();
        let chain = Chain {
            cluster: manifest.cluster_id.chars().take(CLUSTER_DIGITS).collect(),
            replica: manifest.replica,
            start,
        };
        let tip = watch::Sender::new((0, segment::digest(view.state_hash())));
        let (pending, own_key) = (Mutex::new(Pending { view: view.clone(), steps: Vec::new(), bytes: 0 }), key.clone());
        let write = async {
            let base = access(&self.storage.location(), move |_| {
                let mut out = EncryptingWriter::new(Vec::new(), &own_key)?;
                archive::write(&mut out, &manifest, &view)?;
                out.finish()
            })
            .await?;
            self.make_room(&chain).await;
            if let Some((cluster_id, side)) = self.archiver.source.divergence.discarded() {
                resolution::record_discarded(&self.storage, &cluster_id, side).await?;
            }
            if let Some(time) = resolved_at {
                resolution::record(&self.storage, &chain.cluster, time).await?;
            }
            self.store(&chain.base_name(), base.into()).await?;
            self.reached(start.time);
            tokio::select! {
                appended = self.append(&chain, &key, &pending, &tip) => appended,
                () = self.verify(&chain, &key, &tip) => Ok(()),
            }
        };
        tokio::select! {
            written = write => written,
            () = self.sample(&pending) => Ok(()),
        }
    }

    /// Turns changes into steps. This continues during uploads, and never delays a write.
    async fn sample(&self, pending: &Mutex<Pending>) {
        let feed = self.archiver.node.feed();
        let mut applied = feed.applied();
        while applied.changed().await.is_ok() {
            let mut pending = pending.lock().await;
            if pending.bytes < MAX_PENDING {
                pending.advance(feed.view()).await;
            }
            drop(pending);
            sleep(STEP_INTERVAL).await;
        }
    }

    /// Stores segments until the chain is complete.
    async fn append(
        &self,
        chain: &Chain,
        key: &EncryptionKey,
        pending: &Mutex<Pending>,
        tip: &watch::Sender<Tip>,
    ) -> Result<(), BackupError> {
        let Archiver { source, node, .. } = self.archiver;
        let (started, mut latest, mut number, mut bytes) = (Instant::now(), chain.start.time, 0, 0);
        let (mut stopping, mut is_last) = (self.archiver.backups.archive.is_stopping.subscribe(), false);
        let format = pending.lock().await.view.command_format();
        // Only whole chains are deleted, so several must fit.
        let max_bytes = MAX_CHAIN_BYTES.min(self.allowance().await / 4);
        // A divergence can be found and resolved between two segments, and a restore needs a chain from after it.
        let resolved_at = source.divergence.resolved_at();
        while !is_last
            && source.divergence.resolved_at() == resolved_at
            && node.feed().view().command_format() == format
            && self.is_responsible()
            && source.now() + CLOCK_TOLERANCE >= latest
            && self.schedule.key.load()? == *key
        {
            is_last = timeout(SEGMENT_INTERVAL, stopping.wait_for(|is_stopping| *is_stopping)).await.is_ok();
            // Only a quorum can confirm that nothing is missing up to now.
            let now = source.now();
            let is_current = !is_last && matches!(timeout(RETRY_DELAY, source.current()).await, Ok(Ok(_)));
            let steps = pending.lock().await.take(node.feed().view()).await;
            let is_current = is_current && node.feed().view().command_format() == format;
            let Some(Step { index, time, hash, .. }) = steps.last() else {
                if is_current {
                    self.reached(now);
                }
                continue;
            };
            (number, latest) = (number + 1, latest.max(*time));
            let (name, hash) = (chain.segment_name(number, Position { index: *index, time: *time }), hash.clone());
            let key = key.clone();
            let content = Bytes::from(access(&self.storage.location(), move |_| segment::seal(&steps, &key)).await?);
            let mut backoff = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY);
            while let Err(error) = self.store(&name, content.clone()).await {
                if !self.is_responsible() {
                    return Ok(());
                }
                self.update(|it| it.write_failure = Some(explain(&error)));
                self.make_room(chain).await;
                backoff.pause().await;
            }
            tip.send_replace((number, hash));
            self.reached(if is_current { now } else { latest });
            bytes += (content.len() as u64).next_multiple_of(space::BLOCK);
            if number == MAX_SEGMENTS || bytes >= max_bytes || started.elapsed() >= self.schedule.interval {
                break;
            }
        }
        Ok(())
    }

    /// Regularly replays the chain, and then deletes old ones. Returns if the chain is damaged.
    async fn verify(&self, chain: &Chain, key: &EncryptionKey, tip: &watch::Sender<Tip>) {
        let (storage, started) = (self.storage.changes(), Instant::now());
        let interval = (self.schedule.interval / 24).clamp(VERIFY_INTERVAL.0, VERIFY_INTERVAL.1);
        let mut backoff = Backoff::new(VERIFY_INTERVAL.0, interval);
        let damage = loop {
            let (count, expected) = tip.borrow().clone();
            let replayed = chain.replay::<Hashes>(&storage, key, count, Limit::default(), |_| {}).await;
            let digest = replayed.map(|replay| segment::digest(&replay.hash));
            quorumscale_util::work::report_long_work();
            let (failure, pause) = match digest {
                Ok(hash) if hash == expected => {
                    backoff.reset();
                    self.update(|it| {
                        it.report.verified_ms = self.archiver.source.now().0;
                        it.damage.take_if(|_| started.elapsed() >= interval);
                    });
                    (chain.rotate(&storage, self.schedule, self.allowance().await).await.err(), interval)
                }
                Ok(_) => break format!("{} restores to the wrong state hash", chain.base_name()),
                Err(ReplayError::Backup(error)) if is_outage(&error) => {
                    (Some(error), backoff.next_delay(Duration::ZERO))
                }
                Err(error) => break error.to_string(),
            };
            self.update(|it| it.check_failure = failure.as_ref().map(explain));
            sleep(pause).await;
        };
        let note = format!(
            "{damage}. Archiving restarts with a full copy, but some times since {} cannot be restored: check the \
             storage and its cleanup rules",
            chain.start.time
        );
        self.update(|it| it.damage = Some(note));
        // A storage that damages everything must not be flooded with bases.
        sleep(VERIFY_INTERVAL.0.saturating_sub(started.elapsed())).await;
    }
}

impl Pending {
    async fn advance(&mut self, view: Arc<State>) {
        // Only a chain's base records the release that can read it, so a later format must wait for the next chain.
        if view.command_format() != self.view.command_format() {
            return;
        }
        let (before, after) = (self.view.clone(), view.clone());
        if let Ok(Some(step)) = blocking(move || Ok(Step::between(&before, &after))).await {
            (self.view, self.bytes) = (view, self.bytes + step.size());
            self.steps.push(step);
        }
    }

    /// Removes and returns the steps that lead to `view`.
    async fn take(&mut self, view: Arc<State>) -> Vec<Step> {
        self.advance(view).await;
        self.bytes = 0;
        std::mem::take(&mut self.steps)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cluster;
    use quorumscale_state::{AdminAction, Command, Origin};

    #[tokio::test]
    async fn chain_has_no_records_of_a_later_format() {
        let cluster = Cluster::in_memory(crate::testing::settings());
        let same_format = cluster.view();
        let note = AdminAction { action: "backup.take".into(), subject: String::new(), detail: String::new() };
        cluster.submit(Origin::new("root", "socket").into(), Command::Note(note)).await.unwrap();
        for (base, steps) in [(same_format, 1), (Arc::default(), 0)] {
            let mut pending = Pending { view: base, steps: Vec::new(), bytes: 0 };
            assert_eq!(pending.take(cluster.view()).await.len(), steps);
        }
    }
}
