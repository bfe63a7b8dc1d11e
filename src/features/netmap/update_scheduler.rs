//! Schedules when streams send their pending changes.

use super::lock;
use super::mailbox::Mailbox;
use super::priority::Priority;
use super::reconnect_storm::StormDetector;
use super::round_gate::RoundGate;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

/// During a reconnect storm, changes applied within this window are distributed together. Visiting thousands of
/// mailboxes for every few clients would otherwise dominate the cost of a storm.
const COLLECT_TIME: Duration = Duration::from_millis(100);

/// During a storm, the pause between rounds is this multiple of the last round's duration, which leaves three quarters
/// of the time for full maps. The pause is clamped to the bounds below.
const PAUSE_FACTOR: u32 = 3;
const MIN_PAUSE: Duration = Duration::from_millis(150);
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// Urgent rounds skip that pause. To keep a flood of them from starving full maps, consecutive ones are separated by
/// the duration of the first, up to this limit.
const MAX_URGENT_PAUSE: Duration = Duration::from_millis(500);

/// Once a round takes this long, even a few connecting clients are treated as a storm. In a large tailnet, their full
/// maps take longer and more streams have to be notified.
const LONG_ROUND: Duration = Duration::from_millis(20);
const FEW_CLIENTS: usize = 2;

/// The number of streams to wake before yielding, so that requests and health checks don't wait for a whole round.
const STREAMS_PER_YIELD: usize = 64;

/// Wakes a replica's streams together, in rounds.
///
/// A change is added to thousands of mailboxes, one after another. If each stream woke immediately, it would need its
/// own timer to wait for further changes and would run twice per message, which costs as much as the message itself.
/// Rounds also let streams with the same changes share one rendering.
///
/// A round begins as soon as there is something to send, except during a [reconnect storm](super::reconnect_storm).
#[derive(Debug)]
pub(super) struct UpdateScheduler {
    storm: Arc<StormDetector>,
    /// Mailboxes that got their first change since their streams were last woken.
    pending: Mutex<Vec<Arc<Mailbox>>>,
    round_due: Notify,
    /// The highest priority among the pending changes.
    priority: Mutex<Priority>,
    pub gate: RoundGate,
    started: Instant,
    last_round: Mutex<Round>,
}

/// The times of a round, relative to the scheduler's start.
#[derive(Debug, Default)]
struct Round {
    started: Duration,
    /// When a stream most recently finished rendering.
    ended: Duration,
    /// When the last stream was woken. Unlike `ended`, slow clients cannot postpone this.
    woken: Duration,
    priority: Priority,
}

impl UpdateScheduler {
    pub fn new(storm: Arc<StormDetector>) -> Self {
        Self {
            storm,
            pending: Mutex::default(),
            round_due: Notify::new(),
            priority: Mutex::default(),
            gate: RoundGate::default(),
            started: Instant::now(),
            last_round: Mutex::default(),
        }
    }

    /// During a storm, waits for more changes to distribute together. Returns false immediately if there is no storm.
    pub async fn collect(&self) -> bool {
        let is_storm = self.storm.is_storm();
        if is_storm {
            sleep(COLLECT_TIME).await;
        }
        is_storm
    }

    /// Returns true if a storm is currently delaying the next round.
    pub fn is_pausing(&self) -> bool {
        lock(&self.last_round).next_begin(self.storm.is_storm(), Priority::Routine) > self.started.elapsed()
    }

    /// Schedules a mailbox that just became nonempty for the next round.
    pub fn add(&self, mailbox: Arc<Mailbox>) {
        lock(&self.pending).push(mailbox);
    }

    /// Requests a round, once a change has reached every affected mailbox.
    pub fn request_round(&self, priority: Priority) {
        let mut highest = lock(&self.priority);
        *highest = priority.max(*highest);
        self.round_due.notify_one();
    }

    /// Simulates a storm that delays routine changes for the given duration.
    #[cfg(test)]
    pub fn simulate_pause(&self, lasting: Duration) {
        self.storm.simulate(lasting);
        let ended = self.started.elapsed() + lasting;
        *lock(&self.last_round) = Round { ended, ..Round::default() };
    }

    /// Records that a woken stream has finished rendering.
    pub fn rendered(&self) {
        let now = self.started.elapsed();
        lock(&self.last_round).ended = now;
    }

    /// Wakes streams for as long as the replica runs.
    pub async fn run(&self) {
        loop {
            self.round_due.notified().await;
            self.begin_round().await;
            self.gate.set_closed(self.storm.is_storm());
            let mut pending = std::mem::take(&mut *lock(&self.pending));
            // Group streams with the same changes, so that they hit the node and frame caches.
            pending.sort_by_cached_key(|mailbox| mailbox.first_changed_node());
            for mailboxes in pending.chunks(STREAMS_PER_YIELD) {
                mailboxes.iter().for_each(|mailbox| mailbox.wake());
                tokio::task::yield_now().await;
            }
            self.gate.set_closed(false);
            lock(&self.last_round).woken = self.started.elapsed();
        }
    }

    /// Waits until the next round may begin.
    async fn begin_round(&self) {
        while let Err(earliest) = self.try_begin() {
            // A new request may be urgent.
            let _ = timeout_at(self.started + earliest, self.round_due.notified()).await;
        }
    }

    fn try_begin(&self) -> Result<(), Duration> {
        let mut round = lock(&self.last_round);
        let is_large = round.duration() >= LONG_ROUND && self.storm.recent_connects() >= FEW_CLIENTS;
        let mut priority = lock(&self.priority);
        round.begin_next(self.started.elapsed(), is_large || self.storm.is_storm(), *priority)?;
        *priority = Priority::Routine;
        Ok(())
    }
}

impl Round {
    /// Begins the next round, or returns the earliest time at which it may begin.
    fn begin_next(&mut self, now: Duration, is_storm: bool, priority: Priority) -> Result<(), Duration> {
        let earliest = self.next_begin(is_storm, priority);
        if earliest > now {
            return Err(earliest);
        }
        *self = Self { started: now, ended: now, woken: now, priority };
        Ok(())
    }

    fn next_begin(&self, is_storm: bool, priority: Priority) -> Duration {
        match (self.priority, priority) {
            _ if !is_storm => Duration::ZERO,
            (_, Priority::Routine) => self.ended + (PAUSE_FACTOR * self.duration()).clamp(MIN_PAUSE, MAX_PAUSE),
            (Priority::Routine, Priority::Urgent) => Duration::ZERO,
            (Priority::Urgent, Priority::Urgent) => self.woken + (self.woken - self.started).min(MAX_URGENT_PAUSE),
        }
    }

    fn duration(&self) -> Duration {
        self.ended.saturating_sub(self.started)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mailbox::PendingChanges;
    use Priority::{Routine, Urgent};

    const MS: Duration = Duration::from_millis(1);

    fn scheduler() -> Arc<UpdateScheduler> {
        Arc::new(UpdateScheduler::new(Arc::default()))
    }

    #[tokio::test]
    async fn streams_wake_together_after_distribution() {
        let updates = scheduler();
        let mailboxes = [(); 2].map(|()| Arc::new(Mailbox::new(updates.clone())));
        let changes = async {
            for _ in 0..3 {
                for mailbox in &mailboxes {
                    mailbox.add(10, |changes| *changes = PendingChanges { dns: true, ..PendingChanges::default() });
                }
                tokio::task::yield_now().await;
                assert!(!mailboxes.iter().any(|mailbox| mailbox.is_woken()), "streams must not wake before the round");
                updates.request_round(Routine);
                mailboxes[0].wait().await;
                assert!(mailboxes[1].is_woken());
                mailboxes.iter().for_each(|mailbox| drop(mailbox.take()));
            }
        };
        tokio::select! {
            () = updates.run() => unreachable!("the scheduler never exits"),
            () = changes => {}
        }
    }

    #[tokio::test(start_paused = true)]
    async fn few_clients_delay_only_long_rounds() {
        let updates = scheduler();
        tokio::time::sleep(LONG_ROUND).await;
        let end_round = |took| {
            let ended = updates.started.elapsed();
            *lock(&updates.last_round) = Round { started: ended - took, ended, ..Round::default() };
        };
        (0..FEW_CLIENTS).for_each(|_| updates.storm.connected());
        assert!(!updates.collect().await);
        for (took, waits) in [(LONG_ROUND - MS, false), (LONG_ROUND, true)] {
            end_round(took);
            assert_eq!(updates.try_begin().is_err(), waits, "{took:?}");
        }
        updates.storm.simulate(Duration::from_secs(60));
        end_round(MS);
        assert!(updates.try_begin().is_err() && updates.collect().await);
    }

    /// Returns a 100 ms round that began at 1 s.
    fn round() -> Round {
        Round { started: 1000 * MS, ended: 1100 * MS, ..Round::default() }
    }

    #[test]
    fn changes_are_immediate_without_storm() {
        let mut round = round();
        (0..3).for_each(|_| assert_eq!(round.begin_next(1100 * MS, false, Routine), Ok(())));
    }

    #[test]
    fn storm_reserves_time_for_full_maps() {
        let mut round = round();
        assert_eq!(round.begin_next(1101 * MS, true, Routine), Err(1400 * MS));
        // The previous round lasts until a late stream has rendered its message.
        round.ended = 1110 * MS;
        assert_eq!(round.begin_next(1400 * MS, true, Routine), Err(1440 * MS));
        assert_eq!(round.begin_next(1440 * MS, true, Routine), Ok(()));
        // Even a short round is followed by a pause.
        round.ended = 1441 * MS;
        assert_eq!(round.begin_next(1442 * MS, true, Routine), Err(1441 * MS + MIN_PAUSE));
        round.ended = round.started + 2 * MAX_PAUSE;
        assert_eq!(round.begin_next(round.ended, true, Routine), Err(round.ended + MAX_PAUSE));
    }

    #[test]
    fn urgent_rounds_skip_the_pause_but_cannot_starve_full_maps() {
        let mut round = round();
        assert_eq!(round.begin_next(1100 * MS, true, Urgent), Ok(()));
        (round.woken, round.ended) = (1200 * MS, 1250 * MS);
        assert_eq!(round.begin_next(1250 * MS, true, Urgent), Err(1300 * MS));
        round.woken = 9000 * MS;
        assert_eq!(round.begin_next(9000 * MS, true, Urgent), Err(9000 * MS + MAX_URGENT_PAUSE));
    }
}
