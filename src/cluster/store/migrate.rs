//! Keeps the log entries of releases before the previous one from being replicated.
//!
//! This release doesn't have their rules, so a replica that applied such an entry would differ from one that applied it
//! under those rules. Only a replica without peers converts them. The others get the result in a snapshot.

use super::disk::Disk;
use super::snapshot::{Rows, SnapshotFile, Snapshots};
use super::{StateMachine, StoreError, log, read_error};
use crate::Concern;
use crate::raft::types::Entry;
use crate::status::notes::Notes;
use openraft::EntryPayload;
use quorumscale_state::{PREVIOUS_FORMAT, Row, State};
use std::io;
use std::path::Path;
use tonic::Status;

/// The reason why a replica without data refuses a leader's entries or snapshot.
#[derive(Debug, thiserror::Error)]
#[error(
    "the leader sent data in a format that this release cannot replicate: upgrade the cluster's other replicas first, \
     or run their release on this one"
)]
pub struct OldLeader;

impl OldLeader {
    /// Shows the reason in `cluster status` until a snapshot arrives, and returns the response for the leader.
    pub(crate) fn report(self, notes: &Notes) -> Status {
        // The leader retries many times per second.
        if notes.set(Concern::SnapshotTransfer, Some(self.to_string())) {
            tracing::error!("{self}");
        }
        Status::failed_precondition(self.to_string())
    }
}

/// Prepares a store for Raft. Returns true if its records were replaced, so that the state machine must be opened
/// again.
pub(super) fn run(disk: &Disk, snapshots: &Snapshots, machine: &StateMachine, path: &Path) -> Result<bool, StoreError> {
    let unread = |error: io::Error| read_error(path, &error);
    let (state, applied) = machine.contents();
    let first_format = log::entries(disk, 0).find_map(|entry| entry.map(|it| format_of(&it)).transpose());
    let has_old_entries = first_format.transpose().map_err(unread)?.is_some_and(|format| format < PREVIOUS_FORMAT);
    if state.command_format() >= PREVIOUS_FORMAT {
        // Even a cluster that the previous release created began in format 1, and a restore began with an old snapshot.
        let has_old_snapshot = snapshots.current().map_or(Ok(false), |file| is_old(&file)).map_err(unread)?;
        if let Some(last) = applied.last.filter(|_| has_old_entries || has_old_snapshot) {
            snapshots.write(&state, &applied).and_then(|_| log::purge(disk, last)).map_err(unread)?;
        }
        return Ok(false);
    }
    if !state.needs_migration() && !has_old_entries {
        return Ok(false);
    }
    let format = state.command_format();
    let (state, applied) = machine.replay(log::entries(disk, applied.next_index())).map_err(unread)?;
    let Some(last) = applied.last else { return Ok(false) };
    if applied.membership.membership().nodes().nth(1).is_some() {
        let (term, leader) = (last.leader_id.term, last.leader_id.node_id);
        return Err(StoreError::TooOld { path: path.into(), format, term, leader, index: last.index });
    }
    tracing::info!("converting the data from format {format} to format {PREVIOUS_FORMAT}");
    // If the purge is interrupted, the next start repeats it.
    machine.reset(&state, &applied).and_then(|()| log::purge(disk, last)).map_err(unread)?;
    Ok(true)
}

/// Refuses the entries that a leader sends to a replica without data, if they begin in an old format.
pub fn check_entries(state: &State, entries: &[Entry]) -> Result<(), OldLeader> {
    let is_old = |format| format < PREVIOUS_FORMAT;
    if is_old(state.command_format()) && entries.iter().find_map(format_of).is_some_and(is_old) {
        return Err(OldLeader);
    }
    Ok(())
}

/// Returns true if a snapshot's records would have to be converted.
pub(super) fn is_old(snapshot: &SnapshotFile) -> io::Result<bool> {
    let Some((_, clock)) = Rows::open(snapshot)?.find(|(key, _)| Row::kind(key) == "clock") else { return Ok(false) };
    Ok(serde_json::from_slice::<Header>(&clock)?.format < PREVIOUS_FORMAT)
}

/// The part that a proposal and the state's clock have in common.
#[derive(serde::Deserialize)]
struct Header {
    #[serde(default)]
    format: u32,
}

fn format_of(entry: &Entry) -> Option<u32> {
    let EntryPayload::Normal(logged) = &entry.payload else { return None };
    serde_json::from_slice::<Header>(&logged.0).ok().map(|header| header.format)
}
