//! Stops writes when replicas have committed different entries, until an operator chooses a side.
//!
//! This happens if a replica whose disk was reverted forms a majority with one that lags, while the others are down.
//! Raft would overwrite the acknowledged entries that this majority lacks. Instead, the two sides reject each other's
//! Raft calls and keep their data. `cluster remove` keeps the majority's side, and `cluster recover` keeps any side.
//!
//! Only committed entries and a current leader's entries count as evidence, and Raft never lets those differ. Lag,
//! elections and truncated entries therefore cannot stop writes.

mod explanation;
mod other_side;

pub use other_side::OtherSide;

use crate::peer_monitor::ProbeResults;
use crate::raft::history::{History, Run, committed_runs};
use crate::raft::node::RaftNode;
use crate::raft::types::{LogId, TypeConfig, Vote};
use crate::status::notes::Notes;
use crate::store::RecordChecker;
use crate::{Concern, wire};
use openraft::raft::AppendEntriesRequest;
use quorumscale_state::{ReplicaId, Time};
use quorumscale_util::boxed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tonic::Status;

/// The error for a write. Clients and hosted tailnets receive it too, so the details are only in the status.
pub const WRITES_STOPPED: &str = "the replicas have diverged, so writes are stopped: the warnings in \"cluster \
     status\" list each side's changes, and the command that keeps them";

pub struct Divergence {
    node: Arc<RaftNode>,
    store: RecordChecker,
    notes: Arc<Notes>,
    findings: Mutex<Findings>,
}

/// The findings that a replica stores and sends to its peers.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Report {
    cluster_id: Option<String>,
    history: History,
    /// The members on another side, each with the first entry that is known to differ.
    conflicts: BTreeMap<u64, u64>,
    /// The cluster time in milliseconds at which a member on another side was last removed.
    resolved_ms: Option<i64>,
    /// The time of the last command that this replica has applied.
    clock_ms: Option<i64>,
    /// Set while there are conflicts, once a member on another side has responded.
    other_side: Option<OtherSide>,
    /// The side that was last discarded, and the ID of its cluster. After a recovery, that is the previous cluster.
    discarded: Option<(String, OtherSide)>,
}

#[derive(Default)]
struct Findings {
    report: Report,
    /// This replica's vote when it last read its log. Every leader from that vote on has the entries in the history.
    vote: Option<Vote>,
    /// The leader and index of the newest entry that a responding voter on this side has committed.
    newest: Option<((u64, u64), u64)>,
    /// Whether the members have been polled since the start.
    has_polled: bool,
}

impl Report {
    /// Returns `None` for a release that sends no report.
    fn of(response: &wire::StatusResponse) -> Option<Self> {
        serde_json::from_slice(&response.history).ok()
    }

    /// Returns the report for the cluster that was recovered from this replica, which discards the other side.
    fn after_recovery(self) -> Self {
        Self { discarded: self.cluster_id.zip(self.other_side), ..Self::default() }
    }

    fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a report is serializable as JSON")
    }
}

/// Returns true if the responding replica has found that its log has diverged from that of replica `id`.
pub fn has_diverged_from(response: &wire::StatusResponse, id: ReplicaId) -> bool {
    Report::of(response).is_some_and(|report| report.conflicts.contains_key(&id.0))
}

/// Returns the history of the responding replica's log, which is empty if its release sends none.
pub fn history_of(response: &wire::StatusResponse) -> History {
    Report::of(response).unwrap_or_default().history
}

impl Divergence {
    /// Loads the findings of the previous run. A restored or recovered cluster starts without conflicts.
    pub fn load(node: &Arc<RaftNode>, store: &RecordChecker, notes: &Arc<Notes>) -> io::Result<Self> {
        let stored = store.history()?.and_then(|bytes| serde_json::from_slice::<Report>(&bytes).ok());
        let previous = node.feed().view().server_keys().and_then(|keys| keys.previous_cluster_ids.last().cloned());
        let report = match stored {
            Some(report) if report.cluster_id == node.feed().cluster_id() => report,
            Some(report) if report.cluster_id == previous => report.after_recovery(),
            _ => Report::default(),
        };
        let findings = Mutex::new(Findings { report, ..Findings::default() });
        Ok(Self { node: node.clone(), store: store.clone(), notes: notes.clone(), findings })
    }

    /// Returns true while the log of any member has diverged from this replica's.
    pub fn stops_writes(&self) -> bool {
        let others: Vec<u64> = self.findings().report.conflicts.keys().copied().collect();
        others.into_iter().any(|id| self.node.address(ReplicaId(id)).is_some())
    }

    /// Returns true until a side is chosen. Unlike [`Self::stops_writes`], this changes together with
    /// [`Self::resolved_at`].
    pub fn is_unresolved(&self) -> bool {
        !self.findings().report.conflicts.is_empty()
    }

    /// Returns when an operator last chose this replica's side.
    pub fn resolved_at(&self) -> Option<Time> {
        self.findings().report.resolved_ms.map(Time)
    }

    /// Returns the side that an operator last discarded, and the ID of its cluster.
    pub fn discarded(&self) -> Option<(String, OtherSide)> {
        self.findings().report.discarded.clone()
    }

    /// Returns true if a member's log has diverged from this replica's.
    pub fn includes(&self, id: ReplicaId) -> bool {
        self.findings().report.conflicts.contains_key(&id.0)
    }

    /// Returns false if a candidate lacks an entry that a responding voter has committed. Raft only elects such a
    /// candidate if a disk was reverted, and that voter can be elected instead. No candidate gets a vote before the first
    /// poll, because an election after a power failure could finish sooner.
    pub fn may_vote_for(&self, last_log: Option<LogId>) -> bool {
        let findings = self.findings();
        findings.has_polled && last_log.map(Run::from).map(|run| (run.leader, run.last)) >= findings.newest
    }

    /// Returns the field for this replica's status response.
    pub fn report(&self) -> Vec<u8> {
        self.findings().report.encode()
    }

    /// Returns the history up to the last committed entry.
    pub async fn history(&self) -> History {
        self.read_log().await;
        self.findings().report.history.clone()
    }

    /// Rejects a call from the other side.
    pub async fn admit(&self, caller: ReplicaId) -> Result<(), Status> {
        // A leader can call before the first update.
        let is_unread = self.findings().vote.is_none();
        if is_unread {
            self.read_log().await;
        }
        match self.includes(caller) {
            true => Err(Status::failed_precondition(format!(
                "the logs of replicas {} and {caller} have diverged: run \"cluster status\"",
                self.node.id()
            ))),
            false => Ok(()),
        }
    }

    /// Returns false if a leader's request contradicts a committed entry. Raft itself doesn't check that.
    pub fn accepts(&self, request: &AppendEntriesRequest<TypeConfig>) -> bool {
        let mut findings = self.findings();
        // The stream may be older than the finding, and its heartbeats would keep this replica in service.
        if findings.report.conflicts.contains_key(&request.vote.leader_id().node_id) {
            return false;
        }
        // Raft rejects a superseded leader, whose entries may differ in a healthy cluster.
        if findings.vote.is_none_or(|vote| request.vote.leader_id() < vote.leader_id()) {
            return true;
        }
        let ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|entry| entry.log_id));
        let mut ids = ids.filter(|id| id.index > 0);
        let Some(index) = ids.find_map(|id| findings.report.history.conflict(&[Run::from(id)])) else { return true };
        findings.report.conflicts.insert(request.vote.leader_id().node_id, index);
        self.save(&findings.report);
        false
    }

    /// Compares the members' histories with this replica's, and updates the status.
    pub async fn update(&self, responses: &ProbeResults) {
        self.read_log().await;
        let conflicts = self.compare(responses);
        let voters = self.node.voters();
        let is_ally = |id: u64| voters.contains(&ReplicaId(id)) && !conflicts.contains_key(&id);
        let allies = responses.values().flatten().filter(|response| is_ally(response.id)).count();
        let text = explanation::explain(&self.node.feed().view(), &conflicts, 2 * allies > voters.len());
        self.show(text).await;
    }

    /// Updates the findings, and returns the conflicts.
    fn compare(&self, responses: &ProbeResults) -> BTreeMap<u64, u64> {
        let (members, cluster_id) = (self.node.members(), self.node.feed().cluster_id());
        let others = responses.values().flatten().filter(|response| response.id != self.node.id().0);
        let reports = others.filter_map(|response| Some((response.id, Report::of(response)?)));
        let reports: Vec<_> = reports.filter(|(_, it)| cluster_id.is_some() && it.cluster_id == cluster_id).collect();

        let clock = self.node.feed().view().clock();
        let mut findings = self.findings();
        let Report { history, conflicts, resolved_ms, clock_ms, other_side, discarded, .. } = &mut findings.report;
        *clock_ms = Some(clock.0);
        let (before, mut has_changed) = (conflicts.clone(), false);
        for (id, theirs) in &reports {
            match history.conflict(theirs.history.runs()) {
                Some(index) => {
                    conflicts.insert(*id, index);
                    if let Some(other_ms) = theirs.clock_ms {
                        let seen = OtherSide { fork: index, own_ms: clock.0, other_ms };
                        let merged = Some(other_side.map_or(seen, |known| known.merge(seen)));
                        has_changed |= *other_side != merged;
                        *other_side = merged;
                    }
                }
                None => {
                    conflicts.remove(id);
                    has_changed |= history.fill_from(&theirs.history);
                }
            }
        }
        // Raft's metrics have no members until it runs.
        let count = conflicts.len();
        conflicts.retain(|id, _| members.is_empty() || members.contains_key(&ReplicaId(*id)));
        if conflicts.len() < count {
            *resolved_ms = Some(clock.0);
            *discarded = cluster_id.zip(*other_side);
        }
        if conflicts.is_empty() {
            *other_side = None;
        }
        let conflicts = conflicts.clone();
        if has_changed || conflicts != before {
            self.save(&findings.report);
        }
        let votes = |id: u64| members.get(&ReplicaId(id)).is_some_and(|(_, votes)| *votes);
        let allies = reports.iter().filter(|(id, _)| votes(*id) && !conflicts.contains_key(id));
        let newest = allies.filter_map(|(_, theirs)| theirs.history.newest());
        findings.newest = newest.map(|run| (run.leader, run.last)).max();
        findings.has_polled = true;
        conflicts
    }

    async fn show(&self, text: Option<String>) {
        if self.notes.get(Concern::Diverged) == text {
            return;
        }
        // While writes are stopped, nothing else syncs the disk.
        let store = self.store.clone();
        let _ = boxed::spawn_blocking(move || store.sync_history()).await;
        match &text {
            Some(text) => tracing::error!("replica {}: {text}", self.node.id()),
            None => tracing::info!("no member's log has diverged from this replica's any more"),
        }
        self.notes.set(Concern::Diverged, text);
    }

    /// Adds the entries that were committed since the last call to the history.
    async fn read_log(&self) {
        let read = self.node.raft().with_raft_state(|state| (*state.vote_ref(), committed_runs(state)));
        let Ok((vote, runs)) = read.await else { return };
        let cluster_id = self.node.feed().cluster_id();
        let mut findings = self.findings();
        if findings.vote.is_none_or(|known| known.leader_id() < vote.leader_id()) {
            findings.vote = Some(vote);
        }
        let report = &mut findings.report;
        let mut has_changed = report.cluster_id != cluster_id;
        report.cluster_id = cluster_id;
        for run in runs {
            let sample = if report.history.has_sample(&run) { None } else { self.store.sample(&run) };
            has_changed |= report.history.add(Run { sample, ..run });
        }
        if has_changed {
            self.save(report);
        }
    }

    fn save(&self, report: &Report) {
        if report.cluster_id.is_some() {
            self.store.save_history(&report.encode());
        }
    }

    fn findings(&self) -> MutexGuard<'_, Findings> {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
