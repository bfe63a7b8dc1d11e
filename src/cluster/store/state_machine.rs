//! The state machine, which applies log commands, writes the records to disk, publishes views, and responds to callers.

use super::disk::{Batch, ColumnFamily, Disk, DiskSnapshot};
use super::loader::Loader;
use super::log_cache::LogCache;
use super::record_check::RecordChecker;
use super::snapshot::{SnapshotFile, Snapshots};
use super::{checksum, install};
use crate::blocking::blocking;
use crate::crashes::{self, FailedEntry};
use crate::feed::Feed;
use crate::meters::METERS;
use crate::raft::types::{ApplyResponse, Entry, LogId, LoggedProposal, SnapshotMeta, StoredMembership, TypeConfig};
use crate::tailnets::quota::Source;
use crate::wire;
use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use prost::Message;
use quorumscale_state::{
    COMMAND_FORMAT, Change, Command, Loaded, PREVIOUS_FORMAT, Proposal, ReplicaId, Row, State, StateHash, TailnetId,
    Time,
};
use quorumscale_util::work::steps::{Kind, Step};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How many entries are written to disk and published together.
const MAX_BATCH_ENTRIES: usize = 1024;
/// The total record size in bytes at which a batch is written early.
const MAX_BATCH_BYTES: usize = 4 << 20;

pub const APPLIED: &[u8] = b"applied";
/// Present while the next entry is known to panic.
pub const STALLED: &[u8] = b"stalled";

/// The applied position: which log entry, membership and removed replicas belong to the state.
#[derive(Clone, Debug, Default)]
pub struct AppliedPosition {
    pub last: Option<LogId>,
    pub membership: StoredMembership,
    /// The IDs of removed replicas, which are never reused.
    pub removed: BTreeSet<ReplicaId>,
}

/// The state machine. Only Raft writes to it. Everything else reads its [`Feed`].
pub struct StateMachine {
    disk: Arc<Disk>,
    state: State,
    applied: AppliedPosition,
    feed: Arc<Feed>,
    snapshots: Snapshots,
    record_checker: RecordChecker,
    recent: Arc<LogCache>,
    is_stalled: bool,
}

/// Entries that are applied, but not yet written to disk and published.
#[derive(Default)]
struct ApplyBatch {
    /// The records that the entries changed, by stored key; `None` if they were deleted. Each
    /// command writes the clock and the counters, so most of the records of a batch are replaced by
    /// later entries, and only the last version is written.
    rows: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The size of all changed records, including versions that later entries replaced.
    bytes: usize,
    entries: usize,
    /// The commands, by index.
    commands: Vec<(u64, LoggedProposal)>,
    changes: Vec<Change>,
    hosted_changes: BTreeMap<TailnetId, Vec<Change>>,
    responses: Vec<(ApplyResponder<TypeConfig>, ApplyResponse)>,
    /// The time spent applying so far.
    took: Duration,
}

impl StateMachine {
    /// Reads the state from the disk. If the installation of a snapshot was interrupted, it is
    /// finished first.
    pub fn open(disk: Arc<Disk>, snapshots: Snapshots, recent: Arc<LogCache>) -> io::Result<(Self, Arc<Feed>)> {
        install::finish_interrupted(&disk, &snapshots)?;
        let record = disk.get(ColumnFamily::StateMeta, APPLIED)?.map(|bytes| read_applied(&bytes)).transpose()?;
        let record = record.unwrap_or_default();
        let written = stored_hash(&record)?;
        let applied: AppliedPosition = record.try_into()?;
        let state = load(&disk, written.as_ref())?;
        // The state's hash covers the records in this release's format. A migration rewrites all of them.
        if written.as_ref() != Some(state.state_hash()) && !state.needs_migration() {
            rewrite_older_forms(&disk, &state, &applied)?;
        }
        let feed = Arc::new(Feed::new(state.clone(), applied.index(), applied.removed.clone()));
        let record_checker = RecordChecker::new(&disk, &feed);
        let is_stalled = disk.get(ColumnFamily::LogMeta, STALLED)?.is_some();
        Ok((Self { is_stalled, disk, state, applied, feed: feed.clone(), snapshots, record_checker, recent }, feed))
    }

    /// Returns the checker that compares disk and memory.
    pub fn record_checker(&self) -> RecordChecker {
        self.record_checker.clone()
    }

    /// Returns the applied state, before Raft runs.
    pub fn contents(&self) -> (State, AppliedPosition) {
        (self.state.clone(), self.applied.clone())
    }

    /// Returns the state after these entries, in at least the previous release's format. Changes nothing on disk.
    pub fn replay(&self, entries: impl Iterator<Item = io::Result<Entry>>) -> io::Result<(State, AppliedPosition)> {
        let (mut state, mut applied) = self.contents();
        state.migrate();
        let has_old_rules = self.state.command_format() < PREVIOUS_FORMAT;
        for entry in entries {
            let (entry, before, mut batch) = (entry?, state.clone(), ApplyBatch::default());
            let result = catch_unwind(AssertUnwindSafe(|| batch.take(&mut state, &mut applied, entry, None)));
            match (result, batch.commands.pop()) {
                (Ok(Ok(ApplyResponse(Some(Err(refused))))), Some((index, logged))) if has_old_rules => {
                    let proposal = decode(index, &logged)?;
                    tracing::warn!(
                        "log entry {index} ({}) of an earlier release was refused ({refused}): repeat that change if it \
                         is still needed",
                        proposal.envelope.command.name()
                    );
                    state.record_lost_command(&proposal, &refused);
                }
                (Ok(response), _) => _ = response?,
                (Err(_), Some((index, logged))) => {
                    tracing::warn!("skipping log entry {index}, which a bug crashes");
                    state = before;
                    state.skip(index, &decode(index, &logged)?);
                }
                (Err(panic), None) => resume_unwind(panic),
            }
        }
        Ok((state, applied))
    }

    /// Replaces all records on disk. Raft must not be running.
    pub fn reset(&self, state: &State, applied: &AppliedPosition) -> io::Result<()> {
        install::write_records(&self.disk, &self.snapshots.write(state, applied)?, state)
    }

    /// Like [`Self::reset`], but faster, for a store that is discarded after an interruption.
    pub fn fill(&self, state: &State, applied: &AppliedPosition) -> io::Result<()> {
        install::write_both(&self.disk, &self.snapshots, state, applied)
    }

    /// Undoes the command at the end of `batch`, which has panicked, and waits for the decision to skip it.
    async fn stall(
        &mut self,
        batch: &mut ApplyBatch,
        log_id: LogId,
        panic: Box<dyn Any + Send>,
    ) -> io::Result<ApplyResponse> {
        let Some((index, logged)) = batch.commands.pop().filter(|(index, _)| *index == log_id.index) else {
            resume_unwind(panic)
        };
        // Keeping a copy of the state before each command would make every write slower.
        self.state = State::clone(&self.feed.view());
        for (index, earlier) in &batch.commands {
            self.state.apply(*index, &decode(*index, earlier)?);
        }
        std::mem::take(batch).finish(self);
        let can_wait = self.is_stalled || self.feed.stall.can_wait();
        self.set_stalled(true);
        if !can_wait {
            tracing::error!(
                "a bug crashes log entry {index}: start this replica again, and it will wait before that entry"
            );
            resume_unwind(panic);
        }
        let proposal = decode(index, &logged)?;
        self.feed
            .stall
            .wait(FailedEntry { index, kind: proposal.envelope.command.name(), since: tokio::time::Instant::now() })
            .await;
        tracing::warn!("skipping log entry {index}");
        (self.applied.last, batch.entries) = (Some(log_id), 1);
        Ok(batch.add(self.state.skip(index, &proposal)))
    }

    fn set_stalled(&mut self, is_stalled: bool) {
        if std::mem::replace(&mut self.is_stalled, is_stalled) != is_stalled {
            let mut batch = self.disk.batch();
            match is_stalled {
                true => batch.put(ColumnFamily::LogMeta, STALLED, &[]),
                false => batch.delete(ColumnFamily::LogMeta, STALLED),
            }
            batch.write();
            self.disk.sync();
        }
    }

    fn builder(&self) -> SnapshotBuilder {
        SnapshotBuilder { state: self.state.clone(), applied: self.applied.clone(), snapshots: self.snapshots.clone() }
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied.last, self.applied.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batch = ApplyBatch::default();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            // Only the leader has callers waiting for a response.
            if let Some(age) = responder.as_ref().and_then(|_| self.recent.age(entry.log_id.index)) {
                METERS.commit.record(age);
            }
            #[cfg(test)]
            let entry = super::tests::inject_fault(&self.feed, &mut self.state, entry);
            let started_at = Instant::now();
            let (last, log_id) = (self.applied.last, entry.log_id);
            let take = || batch.take(&mut self.state, &mut self.applied, entry, Some(&self.feed));
            let response = match catch_unwind(AssertUnwindSafe(take)) {
                Ok(response) => response?,
                Err(panic) => {
                    self.applied.last = last;
                    Box::pin(self.stall(&mut batch, log_id, panic)).await?
                }
            };
            batch.took += started_at.elapsed();
            self.feed.reached(self.applied.index(), &self.state);
            batch.responses.extend(responder.map(|responder| (responder, response)));
            if batch.is_full() || self.is_stalled {
                std::mem::take(&mut batch).finish(self);
                self.set_stalled(false);
            }
        }
        batch.finish(self);
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<SnapshotBuilder> {
        Some(self.builder())
    }

    #[allow(deprecated)]
    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        self.builder()
    }

    async fn install_snapshot(&mut self, _meta: &SnapshotMeta, snapshot: SnapshotFile) -> io::Result<()> {
        let disk = self.disk.clone();
        let (snapshots, feed, record_checker) =
            (self.snapshots.clone(), self.feed.clone(), self.record_checker.clone());
        let (state, applied) =
            blocking(move || install::replace_state(&disk, &snapshots, &feed, &record_checker, snapshot)).await?;
        self.state = state;
        self.applied = applied;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf>> {
        Ok(self.snapshots.current().map(SnapshotOf::from))
    }
}

type SnapshotOf = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;

impl From<SnapshotFile> for SnapshotOf {
    fn from(file: SnapshotFile) -> Self {
        Snapshot { meta: file.applied().meta(), snapshot: file }
    }
}

/// A copy of the state that is written to a file while further entries are applied.
pub struct SnapshotBuilder {
    state: State,
    applied: AppliedPosition,
    snapshots: Snapshots,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf> {
        let (state, applied, snapshots) = (self.state.clone(), self.applied.clone(), self.snapshots.clone());
        let file = blocking(move || snapshots.write(&state, &applied)).await?;
        Ok(file.into())
    }
}

impl ApplyBatch {
    fn is_full(&self) -> bool {
        self.entries >= MAX_BATCH_ENTRIES || self.bytes >= MAX_BATCH_BYTES
    }

    /// Applies one entry, and collects its changes in the batch. With a `feed`, a hosted tailnet is charged for the
    /// work.
    fn take(
        &mut self,
        state: &mut State,
        applied: &mut AppliedPosition,
        entry: Entry,
        feed: Option<&Feed>,
    ) -> io::Result<ApplyResponse> {
        self.entries += 1;
        applied.last = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Ok(ApplyResponse(None)),
            EntryPayload::Membership(membership) => {
                applied.membership = StoredMembership::new(Some(entry.log_id), membership);
                Ok(ApplyResponse(None))
            }
            EntryPayload::Normal(logged) => {
                let (index, step) = (entry.log_id.index, Step::start());
                let proposal = decode(index, &logged)?;
                self.commands.push((index, logged.clone()));
                let removed =
                    if let Some(&Command::ReplicaRemoved(id)) = proposal.envelope.at_root() { Some(id) } else { None };
                let (tailnet, name) = (proposal.envelope.tailnet, proposal.envelope.command.name());
                // A replica that is catching up must not charge hours of work at once.
                let source = Source::of(&proposal.envelope).filter(|_| Time::cluster_now() <= proposal.deadline);
                let (result, hosted) = state.apply_with_hosted(index, &proposal);
                crashes::inject("apply", |text| {
                    result.outcome.is_ok() && String::from_utf8_lossy(&logged.0).contains(text)
                });
                applied.removed.extend(removed);
                let time = step.finish(Kind::Apply, name);
                if let Some((feed, source)) = feed.zip(source) {
                    feed.hosted().charge(state, tailnet, source, name, (&logged.0, &result.rows), time);
                }
                hosted.into_iter().for_each(|(id, changes)| self.hosted_changes.entry(id).or_default().extend(changes));
                Ok(self.add(result))
            }
        }
    }

    fn add(&mut self, result: quorumscale_state::Applied) -> ApplyResponse {
        for Row { key, value } in result.rows {
            self.bytes += key.len() + value.as_ref().map_or(0, Vec::len);
            self.rows.insert(key, value);
        }
        self.changes.extend(result.changes);
        ApplyResponse(Some(result.outcome))
    }

    /// Writes the records and the applied index in one batch, publishes them, and only then responds to the callers, so
    /// that each caller finds its change in the view.
    fn finish(self, machine: &StateMachine) {
        if self.entries == 0 {
            return;
        }
        let StateMachine { disk, state, applied, feed, record_checker, .. } = machine;
        let started_at = Instant::now();
        // RocksDB adds a few bytes to each record, and the applied position takes a few kilobytes.
        let sizes = self.rows.iter().map(|(key, value)| 16 + key.len() + value.as_ref().map_or(0, Vec::len));
        let mut batch = disk.batch_with_capacity(sizes.sum::<usize>() + (8 << 10));
        for (key, value) in self.rows {
            match value {
                Some(value) => batch.put(ColumnFamily::State, &key, &value),
                None => batch.delete(ColumnFamily::State, &key),
            }
        }
        put_applied(&mut batch, applied, state);
        let view = Arc::new(state.clone());
        record_checker.exclusively(|| {
            batch.write();
            feed.publish(applied.index(), view.clone(), self.changes, &applied.removed);
        });
        feed.hosted().publish(&view, self.hosted_changes);
        METERS.apply.record(self.took + started_at.elapsed());
        METERS.apply_entries.record(self.entries as f64);
        for (responder, response) in self.responses {
            responder.send(response);
        }
    }
}

impl AppliedPosition {
    /// Returns the index of the last applied entry, or 0 if there is none.
    pub fn index(&self) -> u64 {
        self.last.map_or(0, |id| id.index)
    }

    /// Returns the index of the first entry that is not applied.
    pub fn next_index(&self) -> u64 {
        self.last.map_or(0, |id| id.index + 1)
    }

    /// Returns the metadata of a snapshot for Raft.
    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last, last_membership: self.membership.clone() }
    }
}

impl From<&AppliedPosition> for wire::Applied {
    fn from(applied: &AppliedPosition) -> Self {
        Self {
            last: wire::to_wire(applied.last.as_ref()),
            membership_id: wire::to_wire(applied.membership.log_id().as_ref()),
            membership: Some(applied.membership.membership().into()),
            removed: applied.removed.iter().map(|id| id.0).collect(),
            state_hash: Vec::new(),
        }
    }
}

impl TryFrom<wire::Applied> for AppliedPosition {
    type Error = wire::WireError;
    fn try_from(record: wire::Applied) -> Result<Self, wire::WireError> {
        let membership = record.membership.as_ref().map(TryInto::try_into).transpose()?.unwrap_or_default();
        Ok(Self {
            last: wire::from_wire(record.last.as_ref()),
            membership: StoredMembership::new(wire::from_wire(record.membership_id.as_ref()), membership),
            removed: record.removed.into_iter().map(ReplicaId).collect(),
        })
    }
}

/// Decodes a command. Returns an error if this release does not know it: skipping the command would
/// make the replicas differ.
fn decode(index: u64, logged: &LoggedProposal) -> io::Result<Proposal> {
    let too_new = |reason: String| {
        io::Error::other(format!(
            "log entry {index} contains a command that this release cannot apply ({reason}): run the same release as \
             the other replicas"
        ))
    };
    let proposal = Proposal::decode(&logged.0).map_err(|e| too_new(e.to_string()))?;
    if proposal.format > COMMAND_FORMAT {
        return Err(too_new(format!(
            "its format is {}, but this release supports only up to {COMMAND_FORMAT}",
            proposal.format
        )));
    }
    Ok(proposal)
}

/// Adds the applied position to a batch, with the hash of the records that are written in the same
/// batch.
pub(super) fn put_applied(batch: &mut Batch<'_>, applied: &AppliedPosition, state: &State) {
    let mut record = wire::Applied::from(applied);
    record.state_hash = state.state_hash().kinds().map(Into::into).collect();
    batch.put(ColumnFamily::StateMeta, APPLIED, &checksum::seal(record.encode_to_vec()));
}

fn read_applied(bytes: &[u8]) -> io::Result<wire::Applied> {
    let bytes = checksum::open("the applied index record", bytes)?;
    Ok(wire::Applied::decode(bytes).map_err(wire::WireError::from)?)
}

/// Checks the stored applied position, and describes the problem if there is one. `disk` is a snapshot taken when the
/// state in memory was at `index` and had the given hash.
pub fn check_applied(disk: &DiskSnapshot<'_>, index: u64, state_hash: &StateHash) -> io::Result<Option<String>> {
    let Some(bytes) = disk.get(ColumnFamily::StateMeta, APPLIED)? else {
        return Ok((index > 0).then(|| "the applied index record is missing".into()));
    };
    let record = match read_applied(&bytes) {
        Ok(record) => record,
        Err(error) => return Ok(Some(error.to_string())),
    };
    let written = stored_hash(&record)?;
    let on_disk = record.last.map_or(0, |last| last.index);
    Ok(if on_disk != index {
        Some(format!("the applied index record is at log entry {on_disk} instead of {index}"))
    } else if written.is_some_and(|written| written != *state_hash) {
        Some("the stored state hash differs from the one that was written".into())
    } else {
        None
    })
}

/// Returns the hash of the records as they were written, or `None` if a release without hashes
/// wrote them.
fn stored_hash(record: &wire::Applied) -> io::Result<Option<StateHash>> {
    if record.state_hash.is_empty() {
        return Ok(None);
    }
    let kinds: Result<Vec<_>, wire::WireError> = record.state_hash.iter().map(TryInto::try_into).collect();
    Ok(Some(StateHash::from_kinds(kinds?)))
}

/// Reads the whole state from the disk, and checks its hash. This finds every byte that changed
/// since the records were written, even if the record is still readable.
fn load(disk: &Disk, written: Option<&StateHash>) -> io::Result<State> {
    let mut loader = Loader::default();
    for row in disk.scan(ColumnFamily::State, &[], None) {
        let (key, value) = row?;
        loader.extend([(key.into_vec(), value.into_vec())]);
    }
    // An unreadable record also makes the hash mismatch, but this error identifies the record.
    let Loaded { state, stored_hash: found } = loader.finish().map_err(io::Error::other)?;
    if let Some(written) = written.filter(|written| **written != found) {
        let kinds: Vec<_> = written.differences(&found).into_iter().collect();
        return Err(io::Error::other(format!(
            "records of kind {} differ from those that this replica wrote: the data on disk is corrupt",
            kinds.join(", ")
        )));
    }
    Ok(state)
}

/// Rewrites records that another release wrote in a different form, for example without a new
/// field. Afterwards, the bytes on disk are exactly those that this release writes, so that disk
/// and memory can be compared.
fn rewrite_older_forms(disk: &Disk, state: &State, applied: &AppliedPosition) -> io::Result<()> {
    let mut batch = disk.batch();
    let mut kinds = BTreeSet::new();
    let mut stored = disk.scan(ColumnFamily::State, &[], None);
    for row in state.rows() {
        let same = stored.next().transpose()?.is_some_and(|(_, value)| row.value.as_deref() == Some(&*value));
        if !same {
            kinds.insert(Row::kind(&row.key));
            batch.put(ColumnFamily::State, &row.key, row.value.as_deref().unwrap_or_default());
        }
    }
    drop(stored);
    if !kinds.is_empty() {
        let kinds: Vec<_> = kinds.into_iter().collect();
        tracing::info!("rewriting records of kind {} in this release's format", kinds.join(", "));
        put_applied(&mut batch, applied, state);
        batch.write();
        disk.sync();
    }
    Ok(())
}
