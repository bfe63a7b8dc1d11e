//! Limits the rate and concurrency of each caller's requests.

use super::FailureLimiter;
use std::collections::HashMap;
use std::collections::hash_map::{Entry, RandomState};
use std::hash::{BuildHasher, Hash};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// How many requests may wait for each one that runs. Waiting lets scripts with many threads succeed.
const WAITING_PER_RUNNING: usize = 8;

/// Applies [`RequestLimits`] to each caller separately.
pub struct RequestLimiter {
    limits: RequestLimits,
    /// Callers are tracked by a keyed hash, so that one limiter serves any type of caller.
    hasher: RandomState,
    rate: FailureLimiter<u64>,
    active: Arc<ActiveCallers>,
}

/// The limits for one caller on one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RequestLimits {
    /// Also the burst size.
    pub per_minute: u32,
    /// Further requests wait until one finishes.
    pub concurrent: usize,
}

/// The limit that a request exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverLimit {
    Rate { per_minute: u32, wait: Duration },
    Concurrency { in_progress: usize },
}

/// Counts a request as running until it is dropped.
pub struct RequestPermit {
    _running: Option<OwnedSemaphorePermit>,
    _place: Place,
}

#[derive(Default)]
struct ActiveCallers(Mutex<HashMap<u64, CallerRequests>>);

struct CallerRequests {
    running: Arc<Semaphore>,
    /// Includes those that wait.
    count: usize,
}

/// A request's share of [`CallerRequests::count`], which is also returned if the request is canceled while it waits.
struct Place {
    active: Arc<ActiveCallers>,
    caller: u64,
}

impl RequestLimiter {
    pub fn new(limits: RequestLimits) -> Self {
        let rate = FailureLimiter::new(limits.per_minute);
        Self { limits, hasher: RandomState::new(), rate, active: Arc::default() }
    }

    /// Waits until the caller's request may run.
    pub async fn admit(&self, caller: impl Hash) -> Result<RequestPermit, OverLimit> {
        let (caller, per_minute) = (self.hasher.hash_one(caller), self.limits.per_minute);
        self.rate.try_spend(caller).map_err(|wait| OverLimit::Rate { per_minute, wait })?;
        let (running, place) = self.enqueue(caller)?;
        // The semaphore is never closed.
        Ok(RequestPermit { _running: running.acquire_owned().await.ok(), _place: place })
    }

    fn enqueue(&self, caller: u64) -> Result<(Arc<Semaphore>, Place), OverLimit> {
        let concurrent = self.limits.concurrent;
        let mut active = self.active.lock();
        let idle = || CallerRequests { running: Arc::new(Semaphore::new(concurrent)), count: 0 };
        let requests = active.entry(caller).or_insert_with(idle);
        if requests.count >= concurrent * (1 + WAITING_PER_RUNNING) {
            return Err(OverLimit::Concurrency { in_progress: requests.count });
        }
        requests.count += 1;
        Ok((requests.running.clone(), Place { active: self.active.clone(), caller }))
    }
}

impl OverLimit {
    /// Returns how long the caller should wait before a retry.
    pub fn wait(self) -> Duration {
        match self {
            Self::Rate { wait, .. } => wait,
            Self::Concurrency { .. } => Duration::from_secs(1),
        }
    }
}

/// Completes a sentence such as "this machine has …".
impl std::fmt::Display for OverLimit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Rate { per_minute, .. } => write!(f, "sent more than {per_minute} requests in a minute"),
            Self::Concurrency { in_progress } => write!(f, "{in_progress} requests in progress"),
        }
    }
}

impl ActiveCallers {
    fn lock(&self) -> MutexGuard<'_, HashMap<u64, CallerRequests>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Entry::Occupied(mut requests) = self.active.lock().entry(self.caller) {
            requests.get_mut().count -= 1;
            if requests.get().count == 0 {
                requests.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn rate_limit_applies_to_each_caller() {
        let limiter = RequestLimiter::new(RequestLimits { per_minute: 2, concurrent: 5 });
        let admit = |caller| limiter.admit(caller).now_or_never().unwrap().map(drop);
        assert_eq!([admit("alice"), admit("alice"), admit("bob")], [Ok(()); 3]);
        assert!(matches!(admit("alice"), Err(OverLimit::Rate { per_minute: 2, .. })));
    }

    #[test]
    fn excess_requests_wait_in_a_bounded_queue() {
        let limiter = RequestLimiter::new(RequestLimits { per_minute: 100, concurrent: 1 });
        let running = limiter.admit("alice").now_or_never().unwrap().unwrap();
        let mut waiting: Vec<_> = (0..WAITING_PER_RUNNING).map(|_| limiter.admit("alice").boxed()).collect();
        assert!(waiting.iter_mut().all(|request| request.now_or_never().is_none()));
        let refused = limiter.admit("alice").now_or_never().unwrap().map(drop);
        assert_eq!(refused, Err(OverLimit::Concurrency { in_progress: 1 + WAITING_PER_RUNNING }));
        assert!(limiter.admit("bob").now_or_never().unwrap().is_ok());

        drop(running);
        assert!(waiting.remove(0).now_or_never().unwrap().is_ok());
        drop(waiting);
        assert!(limiter.active.lock().is_empty(), "finished and canceled requests should leave nothing behind");
    }
}
