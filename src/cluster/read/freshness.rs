//! Tracks when this replica's state was last known to be current.

use crate::replica::Replica;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// The interval between background reads. Even if a read takes two round trips of 300 ms, the newest proof stays less
/// than a second old.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// A point in time by both clocks: one stops while the machine is suspended, and the other can be set.
#[derive(Clone, Copy)]
pub struct Moment(Instant, SystemTime);

impl Moment {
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

impl Replica {
    /// Reads in the background while replicas are far apart, so that checking a credential costs no round trip.
    pub async fn stay_fresh(self: Arc<Self>) {
        loop {
            tokio::time::sleep(REFRESH_INTERVAL).await;
            if self.timing().is_distant && self.peers.quorum.is_there() {
                let replica = self.clone();
                // Each read has a timeout, which limits how many overlap.
                tokio::spawn(async move { replica.linearizable().await.map(drop) });
            }
        }
    }
}
