//! Runs long computations for callers that cannot await them.

use super::priority::{lower_priority, yielding};
use super::{Account, cpu_time, lock, steps};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Notify, watch};

/// How long a thread waits for a lock before it hands its other tasks over.
const SHORT_WAIT: Duration = Duration::from_millis(1);
/// The CPU time in which a computation can allocate tens of megabytes.
const LONG: Duration = Duration::from_millis(100);

static LONG_WORK_ENDED: Notify = Notify::const_new();

/// Waits until a long computation has ended since the previous call. Only one task may use this.
pub async fn long_work_ended() {
    LONG_WORK_ENDED.notified().await;
}

/// Reports the end of a long computation that ran in several steps, once its memory is freed.
pub fn report_long_work() {
    LONG_WORK_ENDED.notify_one();
}

pub(crate) fn report_if_long<T>(work: impl FnOnce() -> T) -> T {
    let started = cpu_time();
    let result = work();
    if cpu_time().saturating_sub(started) >= LONG {
        report_long_work();
    }
    result
}

/// Runs `work` on this thread. If that is an async worker, another thread takes over its tasks.
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    let (mut work, mut result) = (Some(work), None);
    hand_over(&mut || result = work.take().map(|work| work()));
    result.expect("the work should have run")
}

fn hand_over(work: &mut dyn FnMut()) {
    steps::skip();
    let has_workers = Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if has_workers { tokio::task::block_in_place(|| report_if_long(work)) } else { report_if_long(work) }
}

/// Runs a hosted tailnet's expensive work with the CPU time that nothing else needs, and charges its quota. The default
/// tailnet's work keeps its priority.
pub fn at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let (mut work, mut result) = (Some(work), None);
    lower(&mut || result = work.take().map(|work| work()));
    result.expect("the work should have run")
}

fn lower(work: &mut (dyn FnMut() + Send)) {
    let Some(account) = Account::current() else { return hand_over(work) };
    let lowered = || {
        lower_priority();
        account.charging(|| if account.is_busy() { yielding(|| report_if_long(work)) } else { report_if_long(work) });
        account.charge_expensive(cpu_time());
    };
    std::thread::scope(|scope| scope.spawn(lowered).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic));
}

/// A lock that is usually held briefly, but sometimes for seconds.
#[derive(Default)]
pub struct SlowLock {
    lock: Mutex<()>,
    is_slow: watch::Sender<bool>,
}

impl SlowLock {
    pub fn lock(&self) -> MutexGuard<'_, ()> {
        let started = Instant::now();
        loop {
            match self.lock.try_lock() {
                Ok(guard) => return guard,
                Err(_) if started.elapsed() > SHORT_WAIT => return blocking(|| lock(&self.lock)),
                Err(_) => std::thread::yield_now(),
            }
        }
    }

    /// Runs the holder's long computation.
    pub fn run_slow<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        struct Reset<'a>(&'a watch::Sender<bool>);
        impl Drop for Reset<'_> {
            fn drop(&mut self) {
                self.0.send_replace(false);
            }
        }
        self.is_slow.send_replace(true);
        let _reset = Reset(&self.is_slow);
        at_low_priority(work)
    }

    /// Waits until no long computation is running. Unlike [`Self::lock`], this needs no thread for each waiting task.
    pub async fn ready(&self) {
        if *self.is_slow.borrow() {
            Box::pin(async { _ = self.is_slow.subscribe().wait_for(|is_slow| !is_slow).await }).await;
        }
    }
}
