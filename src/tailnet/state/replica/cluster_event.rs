//! The cluster history: outages, elections, membership changes and failed backups.
//!
//! Replicas may report an event late or more than once. The history is therefore sorted by event time, and keeps an
//! event only if it changes the state of its [`EventSubject`]. If two reports describe the same change, the earlier
//! report is kept.

use crate::apply::Transaction;
use crate::ordered::OrdMap;
use crate::table::ClusterEvents;
use crate::webhook::alert;
use crate::{CLOCK_TOLERANCE, Done, Outcome, ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of events that the history keeps.
pub const MAX_CLUSTER_EVENTS: usize = 1000;

/// The number of low bits in a key that order events within the same millisecond.
const SEQUENCE_BITS: u32 = 12;

/// An entry in the cluster history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterEvent {
    /// When the change happened, which may be well before it was recorded.
    pub time: Time,
    /// The replica that observed the event.
    pub observer: ReplicaId,
    pub kind: ClusterEventKind,
}

/// A change in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterEventKind {
    ReplicaDown(ReplicaId),
    ReplicaBack(ReplicaId),
    ReplicaStarted {
        replica: ReplicaId,
        incarnation: u64,
        version: String,
    },
    LeaderElected {
        replica: ReplicaId,
        term: u64,
    },
    QuorumLost,
    QuorumRestored,
    /// A replica became a member, or its address or voting status changed.
    Member {
        replica: ReplicaId,
        address: String,
        voter: bool,
        /// The replica was already a member when the history began.
        initial: bool,
    },
    MemberRemoved(ReplicaId),
    BackupFailed {
        replica: ReplicaId,
        reason: String,
    },
    BackupRecovered(ReplicaId),
    /// A server set its replica's corrupt data aside, and joined again as `successor`.
    ReplicaRepaired {
        replica: ReplicaId,
        successor: ReplicaId,
        reason: String,
    },
}

/// The part of the cluster whose state an event changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventSubject {
    Quorum,
    Leader,
    Health(ReplicaId),
    Membership(ReplicaId),
    Backups(ReplicaId),
    Repair(ReplicaId),
}

impl ClusterEventKind {
    pub fn subject(&self) -> EventSubject {
        match self {
            Self::ReplicaDown(replica) | Self::ReplicaBack(replica) | Self::ReplicaStarted { replica, .. } => {
                EventSubject::Health(*replica)
            }
            Self::LeaderElected { .. } => EventSubject::Leader,
            Self::QuorumLost | Self::QuorumRestored => EventSubject::Quorum,
            Self::Member { replica, .. } | Self::MemberRemoved(replica) => EventSubject::Membership(*replica),
            Self::BackupFailed { replica, .. } | Self::BackupRecovered(replica) => EventSubject::Backups(*replica),
            Self::ReplicaRepaired { replica, .. } => EventSubject::Repair(*replica),
        }
    }

    /// Returns the replica that the event is about.
    pub fn replica(&self) -> Option<ReplicaId> {
        match (self, self.subject()) {
            (Self::LeaderElected { replica, .. }, _) => Some(*replica),
            (
                _,
                EventSubject::Health(id)
                | EventSubject::Membership(id)
                | EventSubject::Backups(id)
                | EventSubject::Repair(id),
            ) => Some(id),
            (_, EventSubject::Quorum | EventSubject::Leader) => None,
        }
    }

    /// Returns true if the event starts a fault, which lasts until the next event for the same subject.
    pub fn is_fault(&self) -> bool {
        matches!(self, Self::ReplicaDown(_) | Self::QuorumLost | Self::BackupFailed { .. })
    }

    /// Returns true if the event duplicates the previous event for the same subject.
    fn repeats(&self, previous: Option<&Self>) -> bool {
        let was_faulty = previous.is_some_and(Self::is_fault);
        match self {
            Self::ReplicaDown(_) | Self::QuorumLost | Self::BackupFailed { .. } => was_faulty,
            Self::ReplicaBack(_) | Self::QuorumRestored | Self::BackupRecovered(_) => !was_faulty,
            Self::Member { address, voter, .. } => {
                matches!(previous, Some(Self::Member { address: a, voter: v, .. }) if (a, v) == (address, voter))
            }
            Self::ReplicaStarted { .. } | Self::LeaderElected { .. } | Self::MemberRemoved(_) => previous == Some(self),
            Self::ReplicaRepaired { .. } => previous.is_some(),
        }
    }
}

/// The cluster's events, oldest first. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterHistory(pub(crate) OrdMap<u64, Arc<ClusterEvent>>);

impl State {
    /// Returns the replicated history.
    pub fn cluster_history(&self) -> ClusterHistory {
        ClusterHistory(self.tables.cluster_events.clone())
    }
}

impl ClusterHistory {
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &ClusterEvent> {
        self.0.values().map(Arc::as_ref)
    }

    /// Returns true if the history contains an identical event.
    pub fn contains(&self, event: &ClusterEvent) -> bool {
        self.0.range(keys_at(event.time)).any(|(_, known)| **known == *event)
    }

    /// Returns the latest event for a subject.
    pub fn latest(&self, subject: EventSubject) -> Option<&ClusterEvent> {
        self.iter().rfind(|event| event.kind.subject() == subject)
    }

    /// Returns the latest event for each subject, excluding removed replicas.
    pub fn current(&self) -> impl Iterator<Item = &ClusterEvent> {
        self.current_keys().into_iter().filter_map(|key| self.0.get(&key).map(Arc::as_ref))
    }

    /// Returns a copy of the history with these events added, deduplicated and trimmed to [`MAX_CLUSTER_EVENTS`].
    pub fn with(&self, events: &[ClusterEvent]) -> Self {
        let mut history = self.clone();
        if events.is_empty() {
            return history;
        }
        // Insert all events before deduplicating. Otherwise a new fault could look like a duplicate of an earlier fault
        // whose recovery has not been inserted yet.
        events.iter().for_each(|event| history.insert(event));
        history.remove_repetitions();
        if history.0.len() > MAX_CLUSTER_EVENTS {
            history.evict();
            // If the start of a fault was evicted, drop its end too.
            history.remove_repetitions();
        }
        history
    }

    fn insert(&mut self, event: &ClusterEvent) {
        let keys = keys_at(event.time);
        let key = self.0.range(keys.clone()).next_back().map_or(keys.start, |(last, _)| last + 1);
        if keys.contains(&key) && !self.contains(event) {
            self.0.insert(key, Arc::new(event.clone()));
        }
    }

    fn remove_repetitions(&mut self) {
        let all = self.0.clone();
        let (mut previous, mut runs) = (BTreeMap::new(), BTreeSet::new());
        for (key, event) in &all {
            let kind = &event.kind;
            let is_known_run = match kind {
                ClusterEventKind::ReplicaStarted { replica, incarnation, .. } => !runs.insert((*replica, *incarnation)),
                _ => false,
            };
            if is_known_run || kind.repeats(previous.get(&kind.subject()).copied()) {
                self.0.remove(key);
            } else {
                previous.insert(kind.subject(), kind);
            }
        }
    }

    /// Evicts the oldest events. Events that still apply are evicted last, because a replica would record them again.
    fn evict(&mut self) {
        let current = self.current_keys();
        let past = self.0.keys().filter(|key| !current.contains(key));
        let excess = self.0.len().saturating_sub(MAX_CLUSTER_EVENTS);
        let evicted: Vec<u64> = past.chain(&current).take(excess).copied().collect();
        for key in evicted {
            self.0.remove(&key);
        }
    }

    fn current_keys(&self) -> BTreeSet<u64> {
        let latest: BTreeMap<_, _> =
            self.0.iter().map(|(key, event)| (event.kind.subject(), (*key, &event.kind))).collect();
        let is_removed =
            |id| matches!(latest.get(&EventSubject::Membership(id)), Some((_, ClusterEventKind::MemberRemoved(_))));
        latest.values().filter(|(_, kind)| !kind.replica().is_some_and(is_removed)).map(|(key, _)| *key).collect()
    }
}

/// Returns the key range for events in the same millisecond as `time`.
fn keys_at(time: Time) -> std::ops::Range<u64> {
    let millis = u64::try_from(time.0).unwrap_or(0).min((u64::MAX >> SEQUENCE_BITS) - 1);
    (millis << SEQUENCE_BITS)..((millis + 1) << SEQUENCE_BITS)
}

pub(crate) fn record(txn: &mut Transaction, events: &[ClusterEvent]) -> Outcome {
    let mut events = events.to_vec();
    // An event may have waited in a journal while cluster time was corrected.
    let future = events.iter_mut().filter(|event| event.time > txn.now() + CLOCK_TOLERANCE);
    future.for_each(|event| event.time = txn.now());
    let after = txn.cluster_history().with(&events);
    if let Some(since) = events.iter().map(|event| event.time).min() {
        alert::publish_history(txn, &after, since);
    }
    replace(txn, &after);
    Ok(Done::Nothing)
}

pub(crate) fn replace(txn: &mut Transaction, after: &ClusterHistory) {
    let before = txn.cluster_history();
    for key in before.0.keys().filter(|key| !after.0.contains_key(*key)) {
        txn.delete::<ClusterEvents>(key);
    }
    for (key, event) in after.0.iter().filter(|(key, event)| before.0.get(*key) != Some(*event)) {
        txn.put::<ClusterEvents>(*key, ClusterEvent::clone(event));
    }
}

#[cfg(test)]
mod tests {
    use super::ClusterEventKind::*;
    use super::*;

    const TWO: ReplicaId = ReplicaId(2);

    fn observed(observer: u64, events: impl IntoIterator<Item = (i64, ClusterEventKind)>) -> Vec<ClusterEvent> {
        let event = |(time, kind)| ClusterEvent { time: Time(time), observer: ReplicaId(observer), kind };
        events.into_iter().map(event).collect()
    }

    fn times(history: &ClusterHistory) -> Vec<i64> {
        history.iter().map(|event| event.time.0).collect()
    }

    #[test]
    fn overlapping_reports_are_one_outage() {
        let first = observed(1, [(10, QuorumLost), (50, QuorumRestored)]);
        let second = observed(2, [(12, QuorumLost), (49, QuorumRestored)]);
        let history = ClusterHistory::default().with(&first).with(&second);
        assert_eq!(times(&history), [10, 49]);
        assert_eq!(history, ClusterHistory::default().with(&second).with(&first));
        assert_eq!(history, history.with(&first).with(&second), "retries should have no effect");
    }

    #[test]
    fn late_report_keeps_a_later_outage() {
        let history = ClusterHistory::default().with(&observed(1, [(30, QuorumLost), (40, QuorumRestored)]));
        assert_eq!(times(&history.with(&observed(2, [(10, QuorumLost), (20, QuorumRestored)]))), [10, 20, 30, 40]);
    }

    #[test]
    fn restart_ends_downtime_once() {
        let started = || ReplicaStarted { replica: TWO, incarnation: 7, version: "0.3.0".into() };
        let events = [(10, ReplicaDown(TWO)), (21, ReplicaBack(TWO)), (20, started()), (30, ReplicaDown(TWO))];
        let history = ClusterHistory::default().with(&observed(1, events)).with(&observed(3, [(40, started())]));
        assert_eq!(times(&history), [10, 20, 30]);
    }

    #[test]
    fn eviction_spares_current_events() {
        let removed = ReplicaId(3);
        let old = observed(1, [(1, ReplicaDown(TWO)), (2, ReplicaDown(removed)), (3, MemberRemoved(removed))]);
        let elections = (10..2000_u16).map(|n| (n.into(), LeaderElected { replica: ReplicaId(1), term: n.into() }));
        let history = ClusterHistory::default().with(&old).with(&observed(1, elections));
        assert_eq!(history.iter().count(), MAX_CLUSTER_EVENTS);
        assert_eq!(times(&history)[..2], [1, 1001]);
        assert_eq!(history.current().map(|event| event.time.0).collect::<Vec<_>>(), [1, 1999]);
    }
}
