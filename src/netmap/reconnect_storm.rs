//! Detects reconnect storms: the clients of a replica that ended, or all clients after an outage, connect at about the
//! same time.
//!
//! In a storm each client that connects is a change for all the others. To send thousands of streams a few clients at a
//! time costs more than everything else that is done for them, so [`FullMapLimiter`](super::full_map_limiter) delays
//! full maps until the clients have connected, and [`UpdateScheduler`](super::update_scheduler) sends changes less
//! often.

use super::lock;
use super::meters::METERS;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// So many clients that connect within [`WINDOW`] are a storm; one or two that come back are none.
pub(super) const CLIENTS: usize = 16;
pub(super) const WINDOW: Duration = Duration::from_millis(500);
/// All clients of a storm have connected when none did for so long.
pub(super) const GAP: Duration = Duration::from_millis(200);

/// Shared by all streams of a replica.
#[derive(Debug)]
pub(super) struct StormDetector {
    connects: Mutex<Connects>,
    /// Clients that have a session, and no full map yet.
    waiting: AtomicUsize,
}

/// When clients connected lately.
#[derive(Debug)]
struct Connects {
    /// Clients of a storm are still connecting.
    is_storm: bool,
    last: Instant,
    /// A ring of the latest times; the oldest is at `next`.
    times: [Instant; CLIENTS],
    next: usize,
}

/// A client that waits for its full map.
#[derive(Debug)]
pub(super) struct WaitingClient<'a>(&'a StormDetector);

impl Default for StormDetector {
    /// No client has connected yet.
    fn default() -> Self {
        let long_ago = Instant::now() - 2 * WINDOW;
        let connects = Connects { is_storm: false, last: long_ago, times: [long_ago; CLIENTS], next: 0 };
        Self { connects: Mutex::new(connects), waiting: AtomicUsize::new(0) }
    }
}

impl StormDetector {
    /// A client connects now.
    pub fn connected(&self) {
        lock(&self.connects).add(Instant::now());
    }

    /// A client waits for its full map until this is dropped.
    pub fn wait(&self) -> WaitingClient<'_> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        METERS.maps_waiting.increment(1);
        WaitingClient(self)
    }

    /// Whether there is a storm: from its first clients until all of them have their full maps, or are sent them.
    pub fn is_storm(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0 || self.connecting_until().is_some()
    }

    /// While clients of a storm are connecting: when that is over if no other one does.
    pub fn connecting_until(&self) -> Option<Instant> {
        lock(&self.connects).end(Instant::now())
    }

    /// How many clients connected within the last [`WINDOW`]; [`CLIENTS`] stands for as many or more.
    pub fn recent_connects(&self) -> usize {
        let now = Instant::now();
        lock(&self.connects).times.iter().filter(|time| now.saturating_duration_since(**time) < WINDOW).count()
    }

    /// Begins a storm whose clients go on to connect for so long.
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
        // A storm whose clients connect more slowly by now is still one.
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

    /// So many clients connected, so far apart, the last one now.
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
        // A client that comes later does not begin another storm by itself.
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
