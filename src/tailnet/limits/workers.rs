//! Bounds each kind of expensive work on a replica, and shares it fairly.
//!
//! The default tailnet's principals take turns. Hosted tailnets take turns in slots of their own, so they cannot delay
//! the default tailnet.

use crate::{FairQueue, QueueSlot};
use quorumscale_util::work::{Account, count_refusal};
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use tokio::sync::oneshot;

/// A queue holds this many times the requests of one requester. Beyond that, each can add only one.
const FULL_REQUESTERS: usize = 2;
const MAX_REQUESTERS: usize = 256;

tokio::task_local!(static PRINCIPAL: u64);

/// Gives a request's work the turns of its principal. Work without one shares a turn.
pub fn on_behalf_of<P: Hash, F: Future>(principal: &P, request: F) -> impl Future<Output = F::Output> + use<P, F> {
    PRINCIPAL.scope(BuildHasherDefault::<DefaultHasher>::new().hash_one(principal), request)
}

/// The slots for one kind of work.
pub struct Workers {
    /// The work, in the plural.
    name: &'static str,
    running: usize,
    /// The number of slots that one principal of the default tailnet can use.
    share: usize,
    /// The number of one requester's running and waiting requests, each of which holds its input in memory.
    admitted: usize,
    queues: OnceLock<[Queue; 2]>,
}

struct Queue {
    slots: FairQueue<u64>,
    admitted: Mutex<HashMap<u64, usize>>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorkError {
    #[error("this replica is already handling {1} {0}; retry later")]
    Busy(&'static str, usize),
    #[error("one of this replica's {0} failed; see its log")]
    Failed(&'static str),
}

/// A place in a queue.
pub struct Ticket {
    name: &'static str,
    queue: &'static Queue,
    requester: u64,
    slot: Option<QueueSlot<u64>>,
}

impl Queue {
    fn admitted(&self) -> MutexGuard<'_, HashMap<u64, usize>> {
        self.admitted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Workers {
    pub const fn new(name: &'static str, running: usize, admitted: usize) -> Self {
        Self { name, running, share: running, admitted, queues: OnceLock::new() }
    }

    /// Gives each principal at most one slot, for work whose duration depends on the client.
    #[must_use]
    pub const fn one_per_principal(mut self) -> Self {
        self.share = 1;
        self
    }

    pub fn admit(&'static self) -> Result<Ticket, WorkError> {
        let queue = |slots, each| Queue { slots: FairQueue::new(slots, each), admitted: Mutex::default() };
        // One hosted tailnet never gets all slots.
        let [own, hosted] =
            self.queues.get_or_init(|| [queue(self.running, self.share), queue(self.running.max(2), self.running / 2)]);
        let (queue, requester) = match Account::current().and_then(|account| account.tailnet()) {
            Some(tailnet) => (hosted, tailnet),
            None => (own, PRINCIPAL.try_with(|principal| *principal).unwrap_or_default()),
        };
        let mut admitted = queue.admitted();
        let total = admitted.values().sum();
        let is_full = |own: &usize| *own >= self.admitted || total >= FULL_REQUESTERS * self.admitted;
        if admitted.get(&requester).map_or(admitted.len() >= MAX_REQUESTERS, is_full) {
            count_refusal(self.name);
            return Err(WorkError::Busy(self.name, total));
        }
        *admitted.entry(requester).or_default() += 1;
        Ok(Ticket { name: self.name, queue, requester, slot: None })
    }

    /// Waits for a slot, which stays taken until the result is dropped.
    pub async fn enter(&'static self) -> Result<Ticket, WorkError> {
        Ok(self.admit()?.wait().await)
    }

    /// See [`Ticket::run`].
    pub async fn run<T: Send + 'static>(
        &'static self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, WorkError> {
        self.admit()?.run(work).await
    }
}

impl Ticket {
    /// Waits for a slot, which stays taken until the result is dropped.
    pub async fn wait(mut self) -> Self {
        if self.slot.is_none() {
            self.slot = Some(self.queue.slots.wait(self.requester, || ()).await);
        }
        self
    }

    /// Waits for a slot, and runs `work` on another thread. Work that has started keeps its slot until it ends, even if
    /// this future is dropped.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, WorkError> {
        let (failed, (sender, result)) = (WorkError::Failed(self.name), oneshot::channel());
        let ticket = self.wait().await;
        start(Box::new(move || {
            let result = work();
            drop(ticket);
            _ = sender.send(result);
        }));
        result.await.map_err(|_| failed)
    }
}

fn start(work: Box<dyn FnOnce() + Send>) {
    let span = tracing::Span::current();
    let work = move || span.in_scope(work);
    match Account::current() {
        // A new thread inherits the priority of the tailnet's lane.
        Some(account) => drop(std::thread::Builder::new().spawn(move || account.charging(work))),
        None => drop(tokio::task::spawn_blocking(work)),
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut admitted = self.queue.admitted();
        if let Some(count @ 2..) = admitted.remove(&self.requester) {
            admitted.insert(self.requester, count - 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, poll};

    #[tokio::test]
    async fn full_queue_admits_and_serves_other_requesters() {
        static WORKERS: Workers = Workers::new("tests", 1, 3);
        let enter = |name: &'static str| Box::pin(on_behalf_of(&name, WORKERS.enter()));
        let (running, mut second, mut third, mut other) =
            (enter("ann").await, enter("ann"), enter("ann"), enter("ben"));
        assert!(poll!(&mut second).is_pending() && poll!(&mut third).is_pending());
        assert_eq!(enter("ann").await.err(), Some(WorkError::Busy("tests", 3)));
        assert!(poll!(&mut other).is_pending());
        let _tenant = Account::hosted(1).run(WORKERS.enter().boxed()).await.unwrap();
        assert_eq!(Account::hosted(2).run(WORKERS.run(|| 7).boxed()).await, Ok(7));
        drop(running);
        assert!(poll!(&mut second).is_pending() && poll!(&mut other).is_ready());
    }

    #[tokio::test]
    async fn principal_with_one_slot_leaves_the_other() {
        static WORKERS: Workers = Workers::new("tests", 2, 3).one_per_principal();
        let enter = |name: &'static str| Box::pin(on_behalf_of(&name, WORKERS.enter()));
        let (_running, mut second) = (enter("ann").await, enter("ann"));
        assert!(poll!(&mut second).is_pending());
        assert!(enter("ben").now_or_never().is_some());
    }

    #[tokio::test]
    async fn canceled_work_keeps_its_slot() {
        static WORKERS: Workers = Workers::new("tests", 1, 2);
        let (finish, finished) = oneshot::channel::<()>();
        assert!(WORKERS.run(|| finished.blocking_recv()).now_or_never().is_none());
        assert!(WORKERS.enter().now_or_never().is_none());
        drop(finish);
        assert_eq!(WORKERS.run(|| panic!("a bug")).await, Err::<(), _>(WorkError::Failed("tests")));
        assert_eq!(WORKERS.run(|| 7).await, Ok(7));
    }
}
