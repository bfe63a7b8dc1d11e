//! Detects reconnect storms, in which many clients connect at once after a replica exits or an outage ends.
//!
//! Every client that connects is a change for all the others. Sending those changes to thousands of streams a few at a
//! time would dominate the cost of a storm, so [`FullMapLimiter`](super::full_map_limiter) delays full maps until the
//! clients have connected, and [`UpdateScheduler`](super::update_scheduler) sends changes less often.

use super::lock;
use super::meters::METERS;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The number of connections within [`WINDOW`] that starts a storm. One or two reconnecting clients must not trigger
/// it.
pub(super) const CLIENTS: usize = 16;
pub(super) const WINDOW: Duration = Duration::from_millis(500);
/// A storm's clients are assumed to have all connected after this long without a new connection.
pub(super) const GAP: Duration = Duration::from_millis(200);

/// Tracks the connections of all streams on a replica.
#[derive(Debug)]
pub(super) struct StormDetector {
    connects: Mutex<Connects>,
    /// The number of clients that have a session but no full map yet.
    waiting: AtomicUsize,
}

/// The times of recent connections.
#[derive(Debug)]
struct Connects {
    /// True while a storm's clients are still connecting.
    is_storm: bool,
    last: Instant,
    /// A ring buffer whose oldest entry is at `next`.
    times: [Instant; CLIENTS],
    next: usize,
}

/// A client that is waiting for its full map.
#[derive(Debug)]
pub(super) struct WaitingClient<'a>(&'a StormDetector);

impl Default for StormDetector {
    fn default() -> Self {
        let long_ago = Instant::now() - 2 * WINDOW;
        let connects = Connects { is_storm: false, last: long_ago, times: [long_ago; CLIENTS], next: 0 };
        Self { connects: Mutex::new(connects), waiting: AtomicUsize::new(0) }
    }
}

impl StormDetector {
    /// Records a new connection.
    pub fn connected(&self) {
        lock(&self.connects).add(Instant::now());
    }

    /// Counts a client as waiting for its full map until the guard is dropped.
    pub fn wait(&self) -> WaitingClient<'_> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        METERS.maps_waiting.increment(1);
        WaitingClient(self)
    }

    /// Returns true during a storm, which lasts until no client is left waiting for its full map.
    pub fn is_storm(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0 || self.connecting_until().is_some()
    }

    /// Returns the time at which the storm's connection phase will end if no other client connects, or `None` outside
    /// that phase.
    pub fn connecting_until(&self) -> Option<Instant> {
        lock(&self.connects).end(Instant::now())
    }

    /// Returns the number of connections within the last [`WINDOW`], capped at [`CLIENTS`].
    pub fn recent_connects(&self) -> usize {
        let now = Instant::now();
        lock(&self.connects).times.iter().filter(|time| now.saturating_duration_since(**time) < WINDOW).count()
    }

    /// Simulates a storm whose clients keep connecting for the given duration.
    #[cfg(test)]
    pub fn simulate(&self, lasting: Duration) {
        let mut connects = lock(&self.connects);
        (0..CLIENTS).for_each(|_| connects.add(Instant::now()));
        connects.last += lasting;
    }
}

impl Drop for WaitingClient<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
        METERS.maps_waiting.decrement(1);
    }
}

impl Connects {
    fn add(&mut self, now: Instant) {
        // A storm continues even if its connection rate drops.
        self.is_storm &= now.saturating_duration_since(self.last) < GAP;
        self.times[self.next] = now;
        self.next = (self.next + 1) % CLIENTS;
        self.last = self.last.max(now);
        self.is_storm |= now - self.times[self.next] < WINDOW;
    }

    fn end(&self, now: Instant) -> Option<Instant> {
        Some(self.last + GAP).filter(|end| self.is_storm && now < *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Simulates `clients` connections at intervals of `apart`, the last of them now.
    fn after(clients: usize, apart: Duration) -> (Connects, Instant) {
        let mut connects = StormDetector::default().connects.into_inner().unwrap();
        let mut now = Instant::now();
        for _ in 0..clients {
            now += apart;
            connects.add(now);
        }
        (connects, now)
    }

    #[test]
    fn connecting_ends_after_a_gap() {
        let (mut connects, now) = after(CLIENTS, MS);
        assert_eq!(connects.end(now), Some(now + GAP));
        assert_eq!(connects.end(now + GAP), None);
        // A single late client doesn't start a new storm.
        connects.add(now + 10 * GAP);
        assert_eq!(connects.end(now + 10 * GAP), None);
    }

    #[test]
    fn slowing_storm_continues() {
        let (mut connects, mut now) = after(CLIENTS, MS);
        for _ in 0..CLIENTS {
            now += GAP - MS;
            connects.add(now);
            assert_eq!(connects.end(now), Some(now + GAP));
        }
    }

    #[test]
    fn few_clients_are_not_a_storm() {
        for (clients, apart) in [(CLIENTS - 1, MS), (10 * CLIENTS, WINDOW / (CLIENTS as u32 - 1) + MS)] {
            let (connects, now) = after(clients, apart);
            assert_eq!(connects.end(now), None);
        }
    }

    #[test]
    fn storm_lasts_until_last_full_map() {
        let storm = StormDetector::default();
        assert_eq!((storm.is_storm(), storm.recent_connects()), (false, 0));
        (0..3).for_each(|_| storm.connected());
        assert_eq!((storm.is_storm(), storm.recent_connects()), (false, 3));
        let waiting = [storm.wait(), storm.wait()];
        assert!(storm.is_storm() && storm.connecting_until().is_none());
        drop(waiting);
        assert!(!storm.is_storm());
        storm.simulate(Duration::ZERO);
        assert_eq!((storm.is_storm(), storm.recent_connects()), (true, CLIENTS));
    }
}
