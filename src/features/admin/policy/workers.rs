//! Runs policy evaluation on blocking threads, a few requests at a time.
//!
//! A [`Budget`] limits one request, and these queues limit how many requests run concurrently, which bounds the total
//! memory.

use crate::error::{ErrorKind, OperationError};
use crate::{Options, task};
use quorumscale_limits::{FairQueue, Pacer};
use quorumscale_policy::{Budget, Cancellation};
use quorumscale_state::{State as View, TailnetId};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// Workers for checks, tests, comparisons, explanations and diffs, which require only read access.
pub static READS: Workers = Workers::new(2, 32);
/// Workers that validate policy writes. They are separate from `READS` so that reads cannot delay a policy change.
pub static WRITES: Workers = Workers::new(1, 32);

/// The workers of all hosted tailnets, which take turns and cannot delay the default tailnet.
static HOSTED: Workers = Workers::new(2, 32);
static HOSTED_TURNS: LazyLock<FairQueue<TailnetId>> = LazyLock::new(|| FairQueue::new(2, 1));
static HOSTED_TIME: LazyLock<Pacer<TailnetId>> = LazyLock::new(|| Pacer::new(Duration::from_secs(60)));

/// A queue in front of a fixed number of threads.
pub struct Workers {
    running: Semaphore,
    /// Limits the number of running and queued requests, because each holds its body in memory.
    admitted: Semaphore,
    max_admitted: usize,
}

impl Workers {
    const fn new(max_running: usize, max_admitted: usize) -> Self {
        Self { running: Semaphore::const_new(max_running), admitted: Semaphore::const_new(max_admitted), max_admitted }
    }

    /// Runs `work` when a thread is free. The work is canceled if the future is dropped, for example when the client
    /// disconnects.
    pub async fn run<T: Send + 'static>(
        &'static self,
        options: &Options,
        view: Arc<View>,
        work: impl FnOnce(&View, &Budget) -> T + Send + 'static,
    ) -> Result<T, OperationError> {
        let Some(tailnet) = view.tailnet() else {
            return self.spawn(move |cancellation| work(&view, &Budget::new(&view, cancellation))).await;
        };
        let (id, quota) = (tailnet.id, tailnet.quotas.policy_seconds_per_minute);
        let turn = HOSTED_TURNS.enter(id).await;
        let charge = move |time: Duration, max_wait| {
            HOSTED_TIME.reserve(id, time.as_secs_f64(), f64::from(quota) / 60.0, max_wait)
        };
        if !options.cluster.is_operator() {
            let limit = format!("this tailnet is limited to {quota} seconds of policy checks per minute");
            charge(Duration::ZERO, Duration::ZERO).map_err(|wait| OperationError::too_many_requests(&limit, wait))?;
        }
        let timed = move |cancellation| {
            let (started, _turn) = (Instant::now(), turn);
            let result = at_low_priority(|| work(&view, &Budget::new(&view, cancellation)));
            _ = charge(started.elapsed(), Duration::MAX);
            result
        };
        HOSTED.spawn(timed).await
    }

    async fn spawn<T: Send + 'static>(
        &'static self,
        work: impl FnOnce(Cancellation) -> T + Send + 'static,
    ) -> Result<T, OperationError> {
        let admitted = self.admitted.try_acquire().map_err(|_| {
            let text = format!("this replica is already evaluating {} policy requests; retry later", self.max_admitted);
            OperationError::new(ErrorKind::Unavailable, text)
        })?;
        let running = self.running.acquire().await.expect("the semaphore is never closed");
        let guard = CancelOnDrop(Cancellation::default());
        let cancellation = guard.0.clone();
        let task = task::spawn_blocking(move || {
            // The thread holds the permits, so canceled work counts against the limit until it actually stops.
            let _permits = (admitted, running);
            work(cancellation)
        });
        task.await.map_err(|_| OperationError::new(ErrorKind::Internal, "evaluating the policy failed; see the log"))
    }
}

/// Runs work with the CPU time that nothing else needs. It gets a new thread, because a priority cannot be raised again.
fn at_low_priority<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let lowered = || {
        // On Linux, this applies only to the calling thread.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::setpriority_process(None, 19);
        work()
    };
    std::thread::scope(|scope| scope.spawn(lowered).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

struct CancelOnDrop(Cancellation);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn excess_requests_wait_or_are_rejected() {
        static WORKERS: Workers = Workers::new(1, 2);
        let (finish, finished) = oneshot::channel();
        let mut first = Box::pin(WORKERS.spawn(|_| finished.blocking_recv()));
        let mut second = Box::pin(WORKERS.spawn(|_| 2));
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        let error = WORKERS.spawn(|_| 3).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        finish.send(1).unwrap();
        assert_eq!((first.await.unwrap(), second.await.unwrap()), (Ok(1), 2));
        assert_eq!(WORKERS.spawn(|_| 4).await.unwrap(), 4);
    }

    #[tokio::test]
    async fn dropping_a_request_cancels_its_work() {
        static WORKERS: Workers = Workers::new(1, 2);
        let ((resume, resumed), (report, reported)) = (oneshot::channel(), oneshot::channel());
        let mut request = Box::pin(WORKERS.spawn(|cancellation| {
            resumed.blocking_recv().unwrap();
            report.send(cancellation.is_cancelled()).unwrap();
        }));
        assert!(poll!(&mut request).is_pending());
        drop(request);
        assert_eq!(WORKERS.running.available_permits(), 0, "the thread is still busy");
        resume.send(()).unwrap();
        assert!(reported.await.unwrap());
    }
}
