//! Counts the resources that a hosted tailnet uses on this replica.

use super::lane::Lane;
use super::lock;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// A tailnet is busy once it has used a tenth of a core for this long.
const BUSY_AFTER: Duration = Duration::from_secs(3);
const BUSY_FACTOR: u32 = 10;
/// The part of a minute's quota for expensive work that can be used without pauses.
const UNPACED: Duration = Duration::from_secs(10);
const MAX_PAUSE: Duration = Duration::from_millis(500);
const MINUTE: Duration = Duration::from_secs(60);

thread_local!(static CURRENT: RefCell<Option<Arc<Account>>> = const { RefCell::new(None) });

/// The resources used in a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Usage {
    pub requests: u64,
    pub writes: u64,
    pub cpu_micros: u64,
    pub apply_micros: u64,
    pub relay_bytes: u64,
    /// The number of refusals by each limit.
    pub refusals: BTreeMap<String, u64>,
}

impl Usage {
    pub fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        self.writes += other.writes;
        self.cpu_micros += other.cpu_micros;
        self.apply_micros += other.apply_micros;
        self.relay_bytes += other.relay_bytes;
        other.refusals.iter().for_each(|(limit, count)| *self.refusals.entry(limit.clone()).or_default() += count);
    }
}

/// A tailnet's usage and its tasks.
#[derive(Default)]
pub struct Account {
    /// `None` for the default tailnet, which has no quotas.
    tailnet: Option<u64>,
    usage: Mutex<Usage>,
    load: Debt,
    expensive: Debt,
    expensive_seconds_per_minute: AtomicU32,
    pub(super) lane: Mutex<Lane>,
}

/// The time at which earlier work will have been paid for.
#[derive(Default)]
struct Debt(Mutex<Option<Instant>>);

impl Debt {
    fn add(&self, time: Duration, limit: Duration) {
        let (now, mut until) = (Instant::now(), lock(&self.0));
        *until = Some((until.unwrap_or(now).max(now) + time).min(now + limit));
    }

    fn remaining(&self) -> Duration {
        lock(&self.0).map_or(Duration::ZERO, |until| until.saturating_duration_since(Instant::now()))
    }
}

impl Account {
    pub fn hosted(tailnet: u64) -> Arc<Self> {
        Arc::new(Self { tailnet: Some(tailnet), ..Self::default() })
    }

    /// Returns the account of the hosted tailnet that this thread is working for.
    pub fn current() -> Option<Arc<Self>> {
        CURRENT.with_borrow(|account| account.clone().filter(|it| it.tailnet.is_some()))
    }

    pub fn tailnet(&self) -> Option<u64> {
        self.tailnet
    }

    /// Runs `work` on this thread, and charges its CPU time.
    pub fn charging<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        let _charge = Charge { started: super::cpu_time(), outer: CURRENT.replace(Some(self.clone())) };
        work()
    }

    pub fn count(&self, add: impl FnOnce(&mut Usage)) {
        add(&mut lock(&self.usage));
    }

    pub fn count_refusal(&self, limit: &'static str) {
        metrics::counter!("quorumscale_limited_total", "what" => limit).increment(1);
        self.count(|usage| *usage.refusals.entry(limit.into()).or_default() += 1);
    }

    /// Returns the usage since the last call.
    pub fn take_usage(&self) -> Usage {
        std::mem::take(&mut lock(&self.usage))
    }

    /// Sets the quota for expensive work, and returns how long it will remain exhausted.
    pub fn check_expensive(&self, seconds_per_minute: u32) -> Result<(), Duration> {
        if self.expensive_seconds_per_minute.swap(seconds_per_minute, Ordering::Relaxed) < seconds_per_minute {
            // A higher quota applies immediately.
            *lock(&self.expensive.0) = None;
        }
        self.expensive.remaining().checked_sub(MINUTE).map_or(Ok(()), Err)
    }

    /// Returns how long work that is not urgent should wait, so that a loop doesn't spend a minute's quota at once.
    pub fn pause_before_expensive(&self) -> Duration {
        self.expensive.remaining().saturating_sub(UNPACED).min(MAX_PAUSE)
    }

    pub(super) fn charge_expensive(&self, time: Duration) {
        let rate = self.expensive_seconds_per_minute.load(Ordering::Relaxed);
        self.expensive.add((time * 60).checked_div(rate).unwrap_or_default(), 10 * MINUTE);
    }

    pub(super) fn is_busy(&self) -> bool {
        self.load.remaining() > BUSY_AFTER
    }
}

struct Charge {
    started: Duration,
    outer: Option<Arc<Account>>,
}

impl Drop for Charge {
    fn drop(&mut self) {
        let (time, Some(account)) = (super::cpu_time() - self.started, CURRENT.replace(self.outer.take())) else {
            return;
        };
        account.count(|usage| usage.cpu_micros += time.as_micros() as u64);
        account.load.add(time * BUSY_FACTOR, 4 * BUSY_AFTER);
    }
}

/// Counts a request that a limit has rejected, for the replica and for the current tailnet.
pub fn count_refusal(limit: &'static str) {
    match Account::current() {
        Some(account) => account.count_refusal(limit),
        None => metrics::counter!("quorumscale_limited_total", "what" => limit).increment(1),
    }
}
