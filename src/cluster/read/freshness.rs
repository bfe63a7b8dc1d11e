//! Tracks when this replica's state was last known to be current.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// A point in time by both the monotonic clock, which stops during suspend, and the wall clock, which can be changed.
#[derive(Clone, Copy)]
pub struct Moment(Instant, SystemTime);

impl Moment {
    #[allow(clippy::disallowed_methods, reason = "only differences are used, to detect a suspended host")]
    pub fn now() -> Self {
        Self(Instant::now(), SystemTime::now())
    }
}

/// The start of the most recent successful linearizable read.
#[derive(Default)]
pub struct Freshness(Mutex<Option<Moment>>);

impl Freshness {
    pub fn record(&self, read_started: Moment) {
        let mut newest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if newest.is_none_or(|newest| newest.0 < read_started.0) {
            *newest = Some(read_started);
        }
    }

    pub fn is_within(&self, max_age: Duration) -> bool {
        let newest = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        newest.is_some_and(|Moment(monotonic, wall)| {
            monotonic.elapsed() < max_age && wall.elapsed().is_ok_and(|age| age < max_age)
        })
    }
}
