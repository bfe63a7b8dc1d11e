//! Shares a limited number of concurrent operations fairly between the sources that request them.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// A pool of slots with a cap for each source (an address or a machine). Waiting sources are served round-robin, so a
/// flood of requests from one source only delays that source. Clones share the same queue.
///
/// The number of waiting requests is not limited here, because each of them has a connection, and
/// connections are limited.
pub struct FairQueue<S: Requester> {
    per_source: usize,
    inner: Arc<Mutex<Inner<S>>>,
}

/// Identifies a source.
pub trait Requester: Copy + Eq + Hash {}

impl<S: Copy + Eq + Hash> Requester for S {}

struct Inner<S: Requester> {
    free: usize,
    sources: HashMap<S, SourceQueue<S>>,
    /// The sources that have waiting requests and may use another slot, without duplicates.
    scheduled: VecDeque<S>,
    last_id: u64,
}

struct SourceQueue<S: Requester> {
    held: usize,
    waiting: BTreeMap<u64, oneshot::Sender<QueueSlot<S>>>,
    is_scheduled: bool,
}

/// A slot that is released on drop.
pub struct QueueSlot<S: Requester> {
    /// The queue, or `None` if the slot was not delivered.
    queue: Option<FairQueue<S>>,
    source: S,
}

impl<S: Requester> Clone for FairQueue<S> {
    fn clone(&self) -> Self {
        Self { per_source: self.per_source, inner: self.inner.clone() }
    }
}

impl<S: Requester> Default for SourceQueue<S> {
    fn default() -> Self {
        Self { held: 0, waiting: BTreeMap::new(), is_scheduled: false }
    }
}

impl<S: Requester> FairQueue<S> {
    /// Creates a queue with `slots` in total, of which one source can use `per_source`. Both are at
    /// least one.
    pub fn new(slots: usize, per_source: usize) -> Self {
        let inner = Inner { free: slots.max(1), sources: HashMap::new(), scheduled: VecDeque::new(), last_id: 0 };
        Self { per_source: per_source.max(1), inner: Arc::new(Mutex::new(inner)) }
    }

    /// Waits for a slot. Dropping the future removes the request from the queue.
    pub async fn enter(&self, source: S) -> QueueSlot<S> {
        self.wait(source, || metrics::counter!("quorumscale_handshakes_waited_total").increment(1)).await
    }

    pub(crate) async fn wait(&self, source: S, on_wait: fn()) -> QueueSlot<S> {
        let (id, slot) = match self.try_acquire(source) {
            Ok(slot) => return slot,
            Err(waiting) => waiting,
        };
        on_wait();
        let guard = WaiterGuard { queue: self, source, id };
        let slot = slot.await.expect("the queue should keep the sender while the guard exists");
        drop(guard);
        slot
    }

    /// Returns a slot, or a place in the queue.
    fn try_acquire(&self, source: S) -> Result<QueueSlot<S>, (u64, oneshot::Receiver<QueueSlot<S>>)> {
        let mut guard = self.inner();
        let inner = &mut *guard;
        let entry = inner.sources.entry(source).or_default();
        if inner.free > 0 && entry.held < self.per_source && entry.waiting.is_empty() {
            entry.held += 1;
            inner.free -= 1;
            return Ok(QueueSlot { queue: Some(self.clone()), source });
        }
        inner.last_id += 1;
        let id = inner.last_id;
        let (sender, receiver) = oneshot::channel();
        entry.waiting.insert(id, sender);
        inner.schedule(source, self.per_source);
        Err((id, receiver))
    }

    fn inner(&self) -> MutexGuard<'_, Inner<S>> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn release(&self, source: S) {
        let mut inner = self.inner();
        inner.free += 1;
        if let Some(entry) = inner.sources.get_mut(&source) {
            entry.held -= 1;
        }
        inner.schedule(source, self.per_source);
        inner.dispatch(self);
        inner.remove_if_idle(source);
    }
}

impl<S: Requester> Inner<S> {
    /// Schedules a source if it has waiting requests, is below its slot limit, and is not already scheduled.
    fn schedule(&mut self, source: S, per_source: usize) {
        let Some(entry) = self.sources.get_mut(&source) else { return };
        if !entry.is_scheduled && !entry.waiting.is_empty() && entry.held < per_source {
            entry.is_scheduled = true;
            self.scheduled.push_back(source);
        }
    }

    /// Assigns free slots to the scheduled sources in order.
    fn dispatch(&mut self, queue: &FairQueue<S>) {
        while self.free > 0 {
            let Some(source) = self.scheduled.pop_front() else { return };
            let Some(entry) = self.sources.get_mut(&source) else { continue };
            entry.is_scheduled = false;
            let Some((_, waiter)) = entry.waiting.pop_first() else {
                self.remove_if_idle(source);
                continue;
            };
            entry.held += 1;
            self.free -= 1;
            if let Err(mut slot) = waiter.send(QueueSlot { queue: Some(queue.clone()), source }) {
                // The request was just canceled. Dropping its slot would deadlock, because the queue is locked.
                slot.queue = None;
                entry.held -= 1;
                self.free += 1;
            }
            self.schedule(source, queue.per_source);
            self.remove_if_idle(source);
        }
    }

    /// Removes an idle source. A scheduled source is kept so that it can't be scheduled twice.
    fn remove_if_idle(&mut self, source: S) {
        if self
            .sources
            .get(&source)
            .is_some_and(|entry| entry.held == 0 && entry.waiting.is_empty() && !entry.is_scheduled)
        {
            self.sources.remove(&source);
        }
    }
}

/// Removes a waiting request from the queue on drop.
struct WaiterGuard<'a, S: Requester> {
    queue: &'a FairQueue<S>,
    source: S,
    id: u64,
}

impl<S: Requester> Drop for WaiterGuard<'_, S> {
    fn drop(&mut self) {
        let mut inner = self.queue.inner();
        if let Some(entry) = inner.sources.get_mut(&self.source) {
            entry.waiting.remove(&self.id);
        }
        inner.remove_if_idle(self.source);
    }
}

impl<S: Requester> Drop for QueueSlot<S> {
    fn drop(&mut self) {
        if let Some(queue) = self.queue.take() {
            queue.release(self.source);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::SourceNetwork;
    use super::*;
    use futures::FutureExt;
    use std::pin::Pin;

    type Waiter<'a> = Pin<Box<dyn Future<Output = QueueSlot<SourceNetwork>> + Send + 'a>>;

    fn source(last: u8) -> SourceNetwork {
        SourceNetwork::of([192, 0, 2, last].into())
    }

    fn enter(queue: &FairQueue<SourceNetwork>, last: u8) -> Waiter<'_> {
        Box::pin(queue.enter(source(last)))
    }

    fn waiters(queue: &FairQueue<SourceNetwork>, last: u8, count: usize) -> Vec<Waiter<'_>> {
        let mut waiters: Vec<_> = (0..count).map(|_| enter(queue, last)).collect();
        waiters.iter_mut().for_each(|waiter| assert!(waiter.now_or_never().is_none()));
        waiters
    }

    #[test]
    fn enforces_per_source_slot_limit() {
        let queue = FairQueue::new(10, 4);
        let mine: Vec<QueueSlot<SourceNetwork>> = (0..4).map(|_| enter(&queue, 1).now_or_never().unwrap()).collect();
        let mut fifth = enter(&queue, 1);
        assert!((&mut fifth).now_or_never().is_none());
        let theirs = enter(&queue, 2).now_or_never();
        assert!(theirs.is_some(), "another source should be served immediately");
        drop(mine);
        assert!(fifth.now_or_never().is_some());
    }

    #[test]
    fn cancellation_grants_no_extra_turn() {
        let queue = FairQueue::new(3, 1);
        let slots: Vec<_> = (1..=3).map(|last| enter(&queue, last).now_or_never().unwrap()).collect();
        for _ in 0..5 {
            drop(waiters(&queue, 4, 1));
        }
        let mut waiting = waiters(&queue, 4, 3);
        drop(slots);
        let served = waiting.iter_mut().filter_map(|waiter| waiter.now_or_never()).collect::<Vec<_>>();
        assert_eq!(served.len(), 1, "a source should get only one slot");
    }

    #[test]
    fn new_source_waits_only_one_turn() {
        let queue = FairQueue::new(1, 1);
        let slot = enter(&queue, 1).now_or_never().unwrap();
        let mut flood = waiters(&queue, 1, 1000);
        let mut client = waiters(&queue, 2, 1);
        drop(slot);
        // The flooding source gets the first slot, and the client gets the next without waiting for the whole flood.
        let mut served = 0;
        while client[0].as_mut().now_or_never().is_none() {
            let slot = flood[0].as_mut().now_or_never();
            drop(flood.remove(0));
            drop(slot.expect("the flooding source should get the slot"));
            served += 1;
            assert!(served <= 1, "the client waited for {served} requests of the flooding source");
        }
    }

    #[test]
    fn canceled_waiter_is_skipped() {
        let queue = FairQueue::new(1, 1);
        let slot = enter(&queue, 1).now_or_never().unwrap();
        drop(waiters(&queue, 2, 100));
        let mut last = waiters(&queue, 3, 1);
        drop(slot);
        assert!(last.remove(0).now_or_never().is_some());
        let inner = queue.inner();
        assert!(inner.sources.is_empty() && inner.free == 1, "canceled waiters should be removed");
    }

    #[test]
    fn unclaimed_slot_passes_to_next_waiter() {
        let queue = FairQueue::new(1, 1);
        let slot = enter(&queue, 1).now_or_never().unwrap();
        let first = waiters(&queue, 2, 1);
        let mut second = waiters(&queue, 3, 1);
        drop(slot);
        drop(first);
        assert!(second.remove(0).now_or_never().is_some());
    }
}
