//! Distributes applied changes on this replica: publishes the current view, sends batches of
//! changes to subscribers, and wakes tasks that wait for a log index.

pub mod state_hash_history;
pub mod subscription;

use crate::feed::state_hash_history::StateHashHistory;
use crate::feed::subscription::Subscribers;
use crate::tailnets::HostedFeeds;
use arc_swap::ArcSwap;
use quorumscale_state::{Batch, Change, ReplicaId, State, StateHash};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{oneshot, watch};

/// The latest view, and notifications about newer ones. There is one writer and any number of
/// readers.
pub(super) struct Feed {
    view: ArcSwap<State>,
    subscribers: Subscribers,
    hosted: HostedFeeds,
    pub stall: crate::crashes::Stall,
    pub crashes: crate::crashes::Recent,
    applied: watch::Sender<u64>,
    removed: ArcSwap<BTreeSet<ReplicaId>>,
    marks: IndexWaiters,
    history: StateHashHistory,
    /// The fault that a test injects into the next command that is applied here.
    #[cfg(test)]
    pub injected_fault: Mutex<Option<InjectedFault>>,
}

/// A fault on a single replica.
#[cfg(test)]
#[derive(Clone, Debug)]
pub enum InjectedFault {
    /// Changes a user's name in memory.
    Memory,
    /// Creates a user under this name instead of the one in the log.
    Apply(String),
}

/// Tasks that wait for the state at certain log indexes.
struct IndexWaiters {
    /// The lowest awaited index, or `u64::MAX` if there is none. Checked for every log entry.
    lowest: AtomicU64,
    waiting: Mutex<BTreeMap<u64, Vec<oneshot::Sender<State>>>>,
}

impl Feed {
    /// Creates a feed from `state`, its `applied` log index, and the IDs of removed replicas.
    pub fn new(state: State, applied: u64, removed: BTreeSet<ReplicaId>) -> Self {
        Self {
            history: StateHashHistory::new(applied, state.state_hash().clone()),
            #[cfg(test)]
            injected_fault: Mutex::default(),
            view: ArcSwap::from_pointee(state),
            subscribers: Subscribers::new(),
            hosted: HostedFeeds::new(),
            stall: Default::default(),
            crashes: Default::default(),
            applied: watch::Sender::new(applied),
            removed: ArcSwap::from_pointee(removed),
            marks: IndexWaiters { lowest: AtomicU64::new(u64::MAX), waiting: Mutex::default() },
        }
    }

    /// Returns the state at exactly this index, or `None` if the index was applied before the call.
    pub async fn at(&self, index: u64) -> Option<State> {
        let mut state = self.marks.add(index);
        let mut applied = self.applied();
        // Once `index` has been applied, the state will never be sent.
        applied.wait_for(|applied| *applied >= index).await.ok()?;
        state.try_recv().ok()
    }

    /// Sends the state to the tasks that wait for this index, before it is published.
    pub fn reached(&self, index: u64, state: &State) {
        self.history.push(index, state.state_hash());
        if index >= self.marks.lowest.load(Ordering::Acquire) {
            self.marks.take(index, state);
        }
    }

    /// Returns the hash of the records at exactly this index, if it is one of the latest that were
    /// applied.
    pub fn state_hash_at(&self, index: u64) -> Option<StateHash> {
        self.history.at(index)
    }

    pub fn forget_hashes_before(&self, index: u64) {
        self.history.forget_before(index);
    }

    /// Returns the latest view.
    pub fn view(&self) -> Arc<State> {
        self.view.load_full()
    }

    /// Returns the cluster ID, or `None` before the cluster has keys.
    pub fn cluster_id(&self) -> Option<String> {
        self.view.load().server_keys().map(|keys| keys.cluster_id.clone())
    }

    pub fn subscribers(&self) -> &Subscribers {
        &self.subscribers
    }

    pub fn hosted(&self) -> &HostedFeeds {
        &self.hosted
    }

    /// Returns a receiver for the log index that the view reflects.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// Returns the IDs of removed replicas, which are never reused.
    pub fn removed(&self) -> Arc<BTreeSet<ReplicaId>> {
        self.removed.load_full()
    }

    /// Publishes that the log is applied up to `index`. Stores the view first, so that tasks that
    /// are notified of an index find it in the view.
    pub fn publish(&self, index: u64, view: Arc<State>, changes: Vec<Change>, removed: &BTreeSet<ReplicaId>) {
        self.view.store(view.clone());
        // The set only grows, and changes rarely.
        if self.removed.load().len() != removed.len() {
            self.removed.store(Arc::new(removed.clone()));
        }
        if !changes.is_empty() {
            self.subscribers.send_batch(Arc::new(Batch { index, view, changes }));
        }
        self.applied.send_replace(index);
    }

    /// Publishes a state that a snapshot has replaced. Subscribers have to reread the view.
    pub fn replace(&self, index: u64, view: Arc<State>, removed: BTreeSet<ReplicaId>) {
        self.history.restart(index, view.state_hash().clone());
        self.view.store(view.clone());
        self.removed.store(Arc::new(removed));
        self.hosted.replace(&view);
        self.subscribers.send_resync();
        self.applied.send_replace(index);
    }
}

impl IndexWaiters {
    fn add(&self, index: u64) -> oneshot::Receiver<State> {
        let (sender, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        // Drop canceled waiters.
        waiting.values_mut().for_each(|senders| senders.retain(|sender| !sender.is_closed()));
        waiting.retain(|_, senders| !senders.is_empty());
        waiting.entry(index).or_default().push(sender);
        self.lowest.store(*waiting.first_entry().expect("a waiter was just added").key(), Ordering::Release);
        receiver
    }

    fn take(&self, index: u64, state: &State) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let later = waiting.split_off(&(index + 1));
        // Waiters for earlier indexes can no longer get their state. Dropping their senders notifies them.
        let here = std::mem::replace(&mut *waiting, later).remove(&index).unwrap_or_default();
        here.into_iter().for_each(|sender| drop(sender.send(state.clone())));
        self.lowest.store(waiting.keys().next().copied().unwrap_or(u64::MAX), Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FeedEvent;

    #[test]
    fn replaced_view_sends_one_resync() {
        let feed = Feed::new(State::default(), 0, BTreeSet::new());
        let mut receiver = feed.subscribers().subscribe();
        feed.publish(1, Arc::default(), vec![Change::SettingsChanged], &BTreeSet::new());
        feed.replace(9, Arc::default(), BTreeSet::new());
        assert!(matches!(receiver.try_recv(), Some(FeedEvent::Batch(batch)) if batch.index == 1));
        assert!(matches!(receiver.try_recv(), Some(FeedEvent::Resync)));
        assert!(receiver.try_recv().is_none());
        assert_eq!(*feed.applied().borrow(), 9);
    }

    #[tokio::test]
    async fn waiter_gets_exact_index_or_none() {
        let feed = Arc::new(Feed::new(State::default(), 3, BTreeSet::new()));
        assert!(feed.at(3).await.is_none(), "the index was already applied");
        let waits = |index| {
            let feed = feed.clone();
            tokio::spawn(async move { feed.at(index).await.is_some() })
        };
        let (fifth, sixth) = (waits(5), waits(6));
        while feed.marks.waiting.lock().unwrap().len() < 2 {
            tokio::task::yield_now().await;
        }
        feed.reached(4, &State::default());
        feed.reached(5, &State::default());
        // The snapshot skips over index 6.
        feed.replace(9, Arc::default(), BTreeSet::new());
        assert!(fifth.await.unwrap());
        assert!(!sixth.await.unwrap());
    }

    #[test]
    fn no_op_entry_sends_no_batch() {
        let feed = Feed::new(State::default(), 3, BTreeSet::new());
        let mut receiver = feed.subscribers().subscribe();
        feed.publish(4, Arc::default(), Vec::new(), &BTreeSet::new());
        assert!(receiver.try_recv().is_none());
        assert_eq!(*feed.applied().borrow(), 4);
    }
}
