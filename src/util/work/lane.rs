//! Runs a tailnet's tasks one at a time, on threads that relay no traffic and accept no connections.
//!
//! A slow step therefore delays only its own tailnet, whichever feature it comes from. Tailnets take turns on the
//! threads, and a busy one moves to threads with a low priority.

use super::priority::lower_priority;
use super::{Account, lock};
use crate::request_id::TraceId;
use async_task::{Runnable, Task};
use futures::FutureExt;
use futures::future::{BoxFuture, Either};
use std::collections::VecDeque;
use std::sync::{Arc, Condvar, LazyLock, Mutex, Once, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tracing::Instrument;

/// How long a tailnet keeps a thread while others are waiting for one.
const TURN: Duration = Duration::from_millis(1);
const MIN_THREADS: usize = 8;

static REGULAR: Pool = Pool::new();
static BUSY: Pool = Pool::new();

/// Drives the timers and sockets of these tasks. In the main runtime, a blocking thread that a busy tailnet had started
/// would keep its low priority.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    builder.worker_threads(1).thread_name("tailnet-io").enable_all().build().expect("a thread should start")
});

/// A tailnet's tasks that are ready to run.
#[derive(Default)]
pub(super) struct Lane {
    ready: VecDeque<Runnable>,
    /// Whether the tailnet has a thread, or is waiting for one.
    is_scheduled: bool,
}

struct Pool {
    waiting: Mutex<VecDeque<Arc<Account>>>,
    wake: Condvar,
}

impl Pool {
    const fn new() -> Self {
        Self { waiting: Mutex::new(VecDeque::new()), wake: Condvar::new() }
    }

    fn start(&'static self, name: &str, prepare: fn()) {
        let runtime = RUNTIME.handle();
        for _ in 0..std::thread::available_parallelism().map_or(0, usize::from).max(MIN_THREADS) {
            let serve = move || {
                prepare();
                let _context = runtime.enter();
                loop {
                    self.next().into_iter().for_each(|account| self.serve(account));
                }
            };
            std::thread::Builder::new().name(name.into()).spawn(serve).expect("a thread should start");
        }
    }

    fn next(&self) -> Option<Arc<Account>> {
        crate::idle_threads::before_park();
        self.wake
            .wait_while(lock(&self.waiting), |it| it.is_empty())
            .unwrap_or_else(PoisonError::into_inner)
            .pop_front()
    }

    fn serve(&self, account: Arc<Account>) {
        while account.charging(|| account.take_turn()) {
            if !std::ptr::eq(account.pool(), self) || !lock(&self.waiting).is_empty() {
                return account.enqueue();
            }
        }
    }
}

impl Account {
    /// Starts a task in this tailnet's lane. Dropping the result cancels it, and awaiting the result resumes its panic.
    pub fn run<T: Send + 'static>(self: &Arc<Self>, task: BoxFuture<'static, T>) -> Task<T> {
        let account = self.clone();
        let builder = async_task::Builder::new().propagate_panic(true);
        let (first, task) = builder.spawn(|()| task, move |step| account.schedule(step));
        first.schedule();
        task
    }

    /// Like [`Self::run`], with the ID and the span of the current request.
    pub fn serve<T: Send + 'static>(self: &Arc<Self>, task: BoxFuture<'static, T>) -> Task<T> {
        let task = task.in_current_span();
        self.run(match TraceId::current() {
            Some(id) => id.scope(task).boxed(),
            None => task.boxed(),
        })
    }

    fn schedule(self: &Arc<Self>, step: Runnable) {
        let mut lane = lock(&self.lane);
        lane.ready.push_back(step);
        if !std::mem::replace(&mut lane.is_scheduled, true) {
            drop(lane);
            self.clone().enqueue();
        }
    }

    fn pool(&self) -> &'static Pool {
        if self.tailnet().is_some() && self.is_busy() { &BUSY } else { &REGULAR }
    }

    fn enqueue(self: Arc<Self>) {
        // All threads start together, because one that a busy tailnet started later would inherit its priority.
        static START: Once = Once::new();
        START.call_once(|| {
            REGULAR.start("tailnet", || ());
            BUSY.start("tailnet-busy", lower_priority);
        });
        let pool = self.pool();
        lock(&pool.waiting).push_back(self);
        pool.wake.notify_one();
    }

    /// Returns false once no task is ready.
    fn take_turn(&self) -> bool {
        let started = Instant::now();
        while started.elapsed() < TURN {
            let mut lane = lock(&self.lane);
            let Some(step) = lane.ready.pop_front() else {
                *lane = Lane::default();
                return false;
            };
            drop(lane);
            step.run();
        }
        true
    }
}

/// Keeps a task that is about to be spawned in the current tailnet's lane. Outside of a lane, its steps are measured.
pub fn inherit<F: Future<Output = ()> + Send + 'static>(task: F) -> impl Future<Output = ()> + Send + 'static {
    inherit_boxed(std::any::type_name::<F>(), task.boxed())
}

pub(crate) fn inherit_boxed(
    name: &'static str,
    task: BoxFuture<'static, ()>,
) -> impl Future<Output = ()> + Send + 'static {
    match Account::current() {
        Some(account) => Either::Left(account.run(task)),
        None => Either::Right(super::steps::measured(name, task)),
    }
}
