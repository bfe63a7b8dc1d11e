//! Group commit: items that arrive at about the same time are sent in one batch.

use crate::boxed;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// The size limit of a batch in bytes. A single item may be larger.
const MAX_BYTES: usize = 1 << 20;
/// The minimum size of a batch that causes the next one to be delayed.
const MIN_ITEMS_FOR_DELAY: usize = 3;
/// A batch older than this no longer predicts the arrival rate.
const RECENT: Duration = Duration::from_millis(100);
/// How long a pipelined batch delays the next one.
const PIPELINE_INTERVAL: Duration = Duration::from_millis(10);

/// The size of batches, and how long they wait for more items.
#[derive(Clone, Copy, Debug)]
pub struct BatchLimits {
    /// The number of batches in flight at the same time. Items that arrive meanwhile go into the
    /// next batch.
    pub in_flight: usize,
    /// The largest number of items in one batch.
    pub items: usize,
    /// How long a batch waits per item of the previous batch, if that was recent and had at least
    /// `MIN_ITEMS_FOR_DELAY` items. Each batch has a fixed cost, so a few larger batches are cheaper than many
    /// small ones.
    pub delay_per_item: Duration,
    /// The longest time that a batch waits.
    pub max_delay: Duration,
}

/// Batches items of type `T`, each of which gets a result of type `R`. An isolated item is not delayed.
pub struct Batcher<T, R> {
    queue: Arc<Queue<T, R>>,
}

struct Queue<T, R> {
    limits: BatchLimits,
    pipelined: AtomicBool,
    state: Mutex<QueueState<T, R>>,
}

struct QueueState<T, R> {
    items: VecDeque<Item<T, R>>,
    /// The number of tasks that send batches: at least one while there are items.
    workers: usize,
    /// When the last batch was taken, and how many items it had.
    last: Option<(Instant, usize)>,
}

struct Item<T, R> {
    item: T,
    bytes: usize,
    sender: oneshot::Sender<R>,
}

impl<T: Send + 'static, R: Send + 'static> Batcher<T, R> {
    /// Creates an empty batcher.
    pub fn new(limits: BatchLimits) -> Self {
        let state = QueueState { items: VecDeque::new(), workers: 0, last: None };
        Self { queue: Arc::new(Queue { limits, pipelined: AtomicBool::new(false), state: Mutex::new(state) }) }
    }

    /// Sets whether a batch stops counting as in flight after a few milliseconds, which suits high-latency links.
    /// Pipelined batches may complete out of order.
    pub fn set_pipelined(&self, pipelined: bool) {
        self.queue.pipelined.store(pipelined, Ordering::Relaxed);
    }

    /// Adds an item of size `bytes` and waits for its result. Items are sent in the order they were added.
    ///
    /// `run` sends a batch and returns the results in the same order. It is called in a task on `handle`, possibly with
    /// other callers' items, and should enforce its own timeout. Returns `None` if `run` produces no result for this
    /// item. The item is not sent if the caller is canceled before it joins a batch.
    pub async fn add<F>(
        &self,
        handle: &Handle,
        item: T,
        bytes: usize,
        run: impl Fn(Vec<T>) -> F + Send + 'static,
    ) -> Option<R>
    where
        F: Future<Output = Vec<R>> + Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        if let Some(worker) = self.queue.push(Item { item, bytes, sender }) {
            handle.spawn(worker.work(run));
        }
        receiver.await.ok()
    }
}

impl<T, R> Queue<T, R> {
    /// Adds an item. Returns a worker, which the caller has to start, if fewer than the allowed
    /// number are running.
    fn push(self: &Arc<Self>, item: Item<T, R>) -> Option<Worker<T, R>> {
        let mut state = self.lock();
        state.items.push_back(item);
        (state.workers < self.limits.in_flight).then(|| {
            state.workers += 1;
            Worker { queue: self.clone(), is_counted: true }
        })
    }

    /// Returns how long the next batch has to wait for more items.
    fn delay(&self) -> Duration {
        let last = self.lock().last.filter(|(taken, items)| *items >= MIN_ITEMS_FOR_DELAY && taken.elapsed() < RECENT);
        let items = last.map_or(0, |(_, items)| u32::try_from(items).unwrap_or(u32::MAX));
        self.limits.delay_per_item.saturating_mul(items).min(self.limits.max_delay)
    }

    fn lock(&self) -> MutexGuard<'_, QueueState<T, R>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A task that sends batches as long as there are items.
struct Worker<T, R> {
    queue: Arc<Queue<T, R>>,
    is_counted: bool,
}

impl<T, R: Send + 'static> Worker<T, R> {
    async fn work<F: Future<Output = Vec<R>> + Send + 'static>(mut self, run: impl Fn(Vec<T>) -> F) {
        loop {
            let delay = self.queue.delay();
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            let Some((items, senders)) = self.next_batch() else { return };
            let results = run(items);
            let batch = async move {
                for (sender, result) in senders.into_iter().zip(results.await) {
                    // Sending fails only if the caller has stopped waiting.
                    let _ = sender.send(result);
                }
            };
            if self.queue.pipelined.load(Ordering::Relaxed) {
                // The task continues after the timeout.
                let _ = tokio::time::timeout(PIPELINE_INTERVAL, boxed::spawn(batch)).await;
            } else {
                batch.await;
            }
        }
    }

    /// Takes the next batch from the queue. Returns `None` if there are no items; this worker is
    /// then no longer counted.
    fn next_batch(&mut self) -> Option<(Vec<T>, Vec<oneshot::Sender<R>>)> {
        let mut state = self.queue.lock();
        let (mut items, mut senders, mut sum) = (Vec::new(), Vec::new(), 0);
        while items.len() < self.queue.limits.items
            && let Some(next) = state.items.front()
            && (items.is_empty() || sum + next.bytes <= MAX_BYTES)
        {
            let Some(Item { item, bytes, sender }) = state.items.pop_front() else { break };
            if !sender.is_closed() {
                sum += bytes;
                items.push(item);
                senders.push(sender);
            }
        }
        if items.is_empty() {
            // The lock is still held: a caller that adds an item after this starts a new worker.
            state.workers -= 1;
            self.is_counted = false;
            return None;
        }
        state.last = Some((Instant::now(), items.len()));
        Some((items, senders))
    }
}

/// Stops counting a worker that panicked or whose runtime shuts down, so that another one can
/// start.
impl<T, R> Drop for Worker<T, R> {
    fn drop(&mut self) {
        if self.is_counted {
            self.queue.lock().workers -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::{BoxFuture, join_all};

    type Batches = Arc<Mutex<Vec<Vec<u32>>>>;

    const LIMITS: BatchLimits = BatchLimits {
        in_flight: 1,
        items: 256,
        delay_per_item: Duration::from_millis(1),
        max_delay: Duration::from_millis(5),
    };

    /// Returns a function that records each batch, sleeps for 50 ms, and multiplies each item by ten.
    fn slow_handler(batches: &Batches) -> impl Fn(Vec<u32>) -> BoxFuture<'static, Vec<u32>> + Send + use<> {
        let batches = batches.clone();
        move |items| {
            batches.lock().unwrap().push(items.clone());
            Box::pin(async move {
                tokio::time::sleep(Duration::from_millis(50)).await;
                items.iter().map(|item| item * 10).collect()
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn batches_concurrent_items_in_order() {
        let (batcher, batches) = (Batcher::new(LIMITS), Batches::default());
        let handle = Handle::current();
        let all = (0..1000).map(|n| batcher.add(&handle, n, 1, slow_handler(&batches)));
        let results: Vec<_> = join_all(all).await;
        assert_eq!(results, (0..1000).map(|n| Some(n * 10)).collect::<Vec<_>>());
        let sizes: Vec<usize> = batches.lock().unwrap().iter().map(Vec::len).collect();
        assert_eq!(sizes, [LIMITS.items, LIMITS.items, LIMITS.items, 1000 - 3 * LIMITS.items]);
        assert!(batches.lock().unwrap().concat().into_iter().eq(0..1000), "items should be sent in order");
    }

    #[tokio::test(start_paused = true)]
    async fn items_queue_while_at_in_flight_limit() {
        let (batcher, batches) = (Batcher::new(BatchLimits { in_flight: 2, ..LIMITS }), Batches::default());
        let handle = Handle::current();
        let mut adding = Vec::new();
        for n in 0..5 {
            adding.push(Box::pin(batcher.add(&handle, n, 1, slow_handler(&batches))));
            assert!(futures::poll!(adding.last_mut().expect("the list should not be empty")).is_pending());
            tokio::task::yield_now().await;
        }
        join_all(adding).await;
        assert_eq!(*batches.lock().unwrap(), [vec![0], vec![1], vec![2, 3, 4]]);
    }

    #[tokio::test(start_paused = true)]
    async fn pipelined_batch_does_not_block_the_next() {
        let (batcher, handle) = (Batcher::new(BatchLimits { items: 1, ..LIMITS }), Handle::current());
        batcher.set_pipelined(true);
        let all_in_flight = Arc::new(tokio::sync::Barrier::new(3));
        let run = move |items: Vec<u32>| {
            let all_in_flight = all_in_flight.clone();
            async move {
                all_in_flight.wait().await;
                items
            }
        };
        let all = join_all((0..3).map(|n| batcher.add(&handle, n, 1, run.clone())));
        assert_eq!(tokio::time::timeout(Duration::from_secs(60), all).await.unwrap(), [Some(0), Some(1), Some(2)]);
    }

    #[tokio::test(start_paused = true)]
    async fn batches_respect_byte_limit() {
        let (batcher, batches) = (Batcher::new(LIMITS), Batches::default());
        let handle = Handle::current();
        let bytes = [2 * MAX_BYTES, 1, MAX_BYTES - 1, 1];
        join_all(
            bytes.iter().enumerate().map(|(n, bytes)| batcher.add(&handle, n as u32, *bytes, slow_handler(&batches))),
        )
        .await;
        assert_eq!(*batches.lock().unwrap(), [vec![0], vec![1, 2], vec![3]]);
    }

    #[tokio::test]
    async fn isolated_item_is_not_delayed() {
        let (batcher, handle) = (Batcher::new(LIMITS), Handle::current());
        let immediate = |items: Vec<u32>| std::future::ready(items);
        for _ in 0..100 {
            join_all((0..10).map(|n| batcher.add(&handle, n, 1, immediate))).await;
            let delay = batcher.queue.delay();
            tokio::time::sleep(RECENT).await;
            let started = Instant::now();
            batcher.add(&handle, 9, 1, immediate).await;
            // On a busy machine an attempt may take longer, so one fast attempt is enough.
            if delay == LIMITS.max_delay && started.elapsed() < LIMITS.max_delay {
                return;
            }
        }
        panic!("expected a delay after a large batch, and none for an isolated item");
    }

    #[tokio::test(start_paused = true)]
    async fn canceled_item_is_not_sent() {
        let (batcher, batches) = (Batcher::new(LIMITS), Batches::default());
        let handle = Handle::current();
        let time_limit = Duration::from_millis(10);
        let first = tokio::time::timeout(time_limit, batcher.add(&handle, 0, 1, slow_handler(&batches)));
        assert!(first.await.is_err(), "the first item should still be in flight");
        let canceled =
            (1..4).map(|n| tokio::time::timeout(time_limit, batcher.add(&handle, n, 1, slow_handler(&batches))));
        assert!(join_all(canceled).await.iter().all(Result::is_err));
        assert_eq!(batcher.add(&handle, 9, 1, slow_handler(&batches)).await, Some(90));
        assert_eq!(*batches.lock().unwrap(), [[0], [9]]);
    }

    #[tokio::test]
    async fn missing_result_or_panic_returns_none() {
        let (batcher, handle) = (Batcher::<u32, u32>::new(LIMITS), Handle::current());
        assert_eq!(batcher.add(&handle, 1, 1, |_| async { Vec::new() }).await, None);
        let panics = |items: Vec<u32>| async move {
            assert!(items.is_empty(), "intentional panic");
            items
        };
        assert_eq!(batcher.add(&handle, 1, 1, panics).await, None);
        assert_eq!(batcher.add(&handle, 1, 1, |items| async { items }).await, Some(1));
    }
}
