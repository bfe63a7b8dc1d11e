//! Derives events from the status of the cluster.

use quorumscale_cluster::journal::{Journal, Outage};
use quorumscale_cluster::{ClusterStatus, MemberStatus};
use quorumscale_state::ClusterEventKind::{self as Kind, *};
use quorumscale_state::{ClusterEvent, ClusterHistory, EventSubject, ReplicaId, State, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of consecutive missed status requests after which a replica is considered down, so that a single lost
/// packet does not produce an event.
const MISSES: u32 = 3;

/// How long to wait after an outage before evaluating it, so that restarted replicas can announce themselves.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// The maximum expected clock skew between two replicas.
const CLOCK_SKEW: Duration = Duration::from_secs(2);

/// The maximum time for the other replicas to detect that a replica is isolated, including a leader election.
const DETECTION_TIME: Duration = Duration::from_secs(10);

/// The maximum length of a backup failure reason, in characters.
const MAX_REASON: usize = 300;

const INSTANT: Duration = Duration::from_millis(1);

/// Adds this replica's observations to its journal.
pub(super) struct Observer {
    id: ReplicaId,
    journal: Journal,
    started: Time,
    silent: BTreeMap<ReplicaId, Silence>,
}

/// Tracks a replica's consecutive missed status requests.
struct Silence {
    since: Time,
    misses: u32,
}

impl Observer {
    pub fn new(id: ReplicaId, journal: Journal, started: Time) -> Self {
        Self { id, journal, started, silent: BTreeMap::new() }
    }

    /// Records the changes observed while the cluster has a quorum and `view` is known to be current. `status` must be
    /// provided on the leader and after an outage.
    pub fn with_quorum(&mut self, view: &State, status: Option<&ClusterStatus>, now: Time) {
        if let Some(status) = status {
            self.end_outage(view, status, now);
        }
        let Some(status) = status.filter(|status| status.leader == Some(self.id.0)) else {
            self.silent.clear();
            return;
        };
        let history = self.history(view);
        let mut changes = memberships(&history, status, now);
        changes.extend(view.replicas().map(|record| {
            let (replica, incarnation, version) = (record.id, record.incarnation, record.version.clone());
            (record.since, ReplicaStarted { replica, incarnation, version })
        }));
        let term = status.members.iter().find(|member| member.id == self.id.0).and_then(|member| member.term);
        changes.extend(term.map(|term| (now, LeaderElected { replica: self.id, term })));
        changes.extend(self.health(status, now));
        changes.extend(backups(&history, status, now));
        let events = self.new_events(&history, changes);
        self.journal.update(|backlog| backlog.events.extend(events));
    }

    /// Records the changes observed while this replica cannot reach a quorum.
    pub fn without_quorum(&mut self, view: &State, status: &ClusterStatus, now: Time) {
        if self.journal.backlog().outage.is_some_and(|outage| outage.until.is_some()) {
            self.settle_outage(view, status);
        }
        if self.journal.backlog().outage.is_none() && !self.begin_outage(view, status) {
            return;
        }
        let changes = self.health(status, now);
        let events = self.new_events(&self.history(view), changes);
        self.journal
            .update(|backlog| backlog.outage.iter_mut().for_each(|outage| outage.events.extend(events.clone())));
    }

    /// Starts recording an outage. Returns false if this replica only lacks a quorum because it is joining or catching
    /// up.
    fn begin_outage(&mut self, view: &State, status: &ClusterStatus) -> bool {
        let confirmed = self.journal.confirmed();
        let voters = status.members.iter().filter(|member| is_voter(member));
        let (responding, silent): (Vec<_>, Vec<_>) = voters.partition(|member| is_up(member));
        let is_starting = confirmed.is_none() && responding.len() > silent.len();
        if is_starting || status.outside.is_some() || view.replica(self.id).is_none() {
            return false;
        }
        let since = confirmed.unwrap_or(self.started);
        // Detecting quorum loss takes several seconds, so unresponsive replicas have already been down that long.
        for member in status.members.iter().filter(|member| !is_up(member)) {
            self.silent.entry(ReplicaId(member.id)).or_insert(Silence { since, misses: 0 }).misses = MISSES;
        }
        let found_at_startup = confirmed.is_none();
        let outage = Outage { observer: self.id, since, found_at_startup, until: None, events: Vec::new() };
        self.journal.update(|backlog| backlog.outage = Some(outage));
        true
    }

    fn end_outage(&self, view: &State, status: &ClusterStatus, now: Time) {
        let mut until = None;
        self.journal.update(|backlog| until = backlog.outage.as_mut().map(|outage| *outage.until.get_or_insert(now)));
        // The end is in the future if cluster time has been corrected since.
        if until.is_some_and(|until| now.since(until).max(until.since(now)) >= SETTLE_TIME) {
            self.settle_outage(view, status);
        }
    }

    /// Queues a finished outage's events for replication, unless the other replicas kept a quorum or one of them was
    /// already running when this replica started and will record the outage itself.
    fn settle_outage(&self, view: &State, status: &ClusterStatus) {
        let history = view.cluster_history();
        self.journal.update(|backlog| {
            let Some(mut outage) = backlog.outage.take() else { return };
            if was_isolated(&outage, &history) || has_better_witness(&outage, view, status) {
                return;
            }
            // This replica may have been down when the quorum was restored. Replica starts and leader elections require
            // a quorum, so the outage must have ended before the first such event.
            let needs_quorum =
                |event: &&ClusterEvent| matches!(event.kind, ReplicaStarted { .. } | LeaderElected { .. });
            let proof = history.iter().filter(needs_quorum).find(|event| event.time > outage.since + SETTLE_TIME);
            outage.until = outage.until.into_iter().chain(proof.map(|event| event.time - INSTANT)).min();
            outage.events.retain(|event| Some(event.time) <= outage.until);
            backlog.events.extend(outage.all_events());
        });
    }

    fn history(&self, view: &State) -> ClusterHistory {
        view.cluster_history().with(&self.journal.backlog().all_events())
    }

    fn health(&mut self, status: &ClusterStatus, now: Time) -> Vec<(Time, Kind)> {
        self.silent.retain(|id, _| status.members.iter().any(|member| member.id == id.0 && !is_up(member)));
        let change = |member: &MemberStatus| {
            let id = ReplicaId(member.id);
            if id == self.id || is_up(member) {
                return Some((now, ReplicaBack(id)));
            }
            let silence = self.silent.entry(id).or_insert(Silence { since: now, misses: 0 });
            silence.misses = silence.misses.saturating_add(1);
            (silence.misses >= MISSES).then_some((silence.since, ReplicaDown(id)))
        };
        status.members.iter().filter_map(change).collect()
    }

    /// Returns the changes that aren't in the history yet.
    fn new_events(&self, history: &ClusterHistory, changes: Vec<(Time, Kind)>) -> Vec<ClusterEvent> {
        let event = |(time, kind): (Time, Kind)| {
            // Order a new observation after the recorded history, even if another replica's clock was ahead.
            let latest = history.latest(kind.subject()).filter(|_| !matches!(kind, ReplicaStarted { .. }));
            ClusterEvent {
                time: latest.map_or(time, |latest| time.max(latest.time + INSTANT)),
                observer: self.id,
                kind,
            }
        };
        let mut events: Vec<_> = changes.into_iter().map(event).collect();
        let merged = history.with(&events);
        events.retain(|event| merged.contains(event) && !history.contains(event));
        events
    }
}

/// Returns true if the other replicas recorded the observer as down when its outage began, which means that they still
/// had a quorum.
fn was_isolated(outage: &Outage, history: &ClusterHistory) -> bool {
    let start = (outage.since - CLOCK_SKEW)..=(outage.since + DETECTION_TIME);
    let mut downtimes = history.iter().filter(|event| event.kind == ReplicaDown(outage.observer));
    !outage.found_at_startup && downtimes.any(|event| start.contains(&event.time))
}

/// Returns true if the observer started without a quorum while another replica was running. That replica records the
/// outage, if there was one.
fn has_better_witness(outage: &Outage, view: &State, status: &ClusterStatus) -> bool {
    let others = status.members.iter().filter(|member| member.id != outage.observer.0 && is_up(member));
    let mut records = others.filter_map(|member| view.replica(ReplicaId(member.id)));
    outage.found_at_startup && records.any(|record| record.since < outage.since)
}

fn memberships(history: &ClusterHistory, status: &ClusterStatus, now: Time) -> Vec<(Time, Kind)> {
    let is_member = |event: &&ClusterEvent| matches!(event.kind, Member { .. });
    let known: Vec<_> = history.current().filter(is_member).filter_map(|event| event.kind.replica()).collect();
    let removed = known.iter().filter(|id| status.members.iter().all(|member| member.id != id.0));
    let members = status.members.iter().map(|member| Member {
        replica: ReplicaId(member.id),
        address: member.address.clone(),
        voter: is_voter(member),
        initial: known.is_empty(),
    });
    members.chain(removed.map(|id| MemberRemoved(*id))).map(|kind| (now, kind)).collect()
}

fn backups(history: &ClusterHistory, status: &ClusterStatus, now: Time) -> Vec<(Time, Kind)> {
    let change = |member: &MemberStatus| {
        let replica = ReplicaId(member.id);
        let Some(backup) = &status.backup else { return Some(BackupRecovered(replica)) };
        if let Some(failure) = backup.failures.iter().find(|failure| failure.replica == member.id) {
            return Some(BackupFailed { replica, reason: failure.reason.chars().take(MAX_REASON).collect() });
        }
        // A restart also clears the failure, so wait for a newer backup before recording a recovery.
        let failed = history.latest(EventSubject::Backups(replica))?.time;
        let saved = Time::from_jiff(backup.last.as_ref()?.time.parse().ok()?);
        (saved > failed).then_some(BackupRecovered(replica))
    };
    status.members.iter().filter(|member| is_up(member)).filter_map(change).map(|kind| (now, kind)).collect()
}

/// Returns true if the replica responded, and is not cut off from its leader.
fn is_up(member: &MemberStatus) -> bool {
    member.term.is_some() && !member.problems.iter().any(|problem| problem.kind.serves_nobody())
}

fn is_voter(member: &MemberStatus) -> bool {
    member.role != "learner"
}
