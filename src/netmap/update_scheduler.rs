//! Decides when streams are sent what changed.

use super::lock;
use super::mailbox::Mailbox;
use super::reconnect_storm::StormDetector;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

/// In a reconnect storm, changes that are applied within this time go into the mailboxes together: to go through
/// thousands of mailboxes for every few clients took more than everything else that is done for them.
const COLLECT_TIME: Duration = Duration::from_millis(100);

/// In a storm, the time between two rounds is so many times as long as the last round took, so that three quarters of
/// the time are left for full maps; and it is at least and at most so long.
const PAUSE_FACTOR: u32 = 3;
const MIN_PAUSE: Duration = Duration::from_millis(150);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Where there are so many streams that a round takes so long, a few clients that connect are treated as a storm, too:
/// the more nodes there are, the longer their full maps take, and the more streams have to be told of them.
const LONG_ROUND: Duration = Duration::from_millis(20);
const FEW_CLIENTS: usize = 2;

/// Streams that are woken at a time. Requests and health checks wait for these, and not for all streams of a round.
const STREAMS_PER_YIELD: usize = 64;

/// Shared by all streams of a replica, which are sent changes in rounds.
///
/// In a round, streams are woken together. One change is added to thousands of mailboxes, one after the other. A stream
/// that was woken at once would have to wait with a timer of its own for what is added next, and run twice for each
/// message, which costs as much as the message. Streams that have the same to send also share its rendering.
///
/// A round begins as soon as there is something to send, except in a [reconnect storm](super::reconnect_storm).
#[derive(Debug)]
pub(super) struct UpdateScheduler {
    storm: Arc<StormDetector>,
    /// Mailboxes that got their first change since their streams were last woken.
    pending: Mutex<Vec<Arc<Mailbox>>>,
    round_due: Notify,
    started: Instant,
    last_round: Mutex<Round>,
}

/// Times since the scheduler was started.
#[derive(Debug, Default)]
struct Round {
    begun: Duration,
    /// When the last stream so far had rendered its message.
    ended: Duration,
}

impl UpdateScheduler {
    /// Nothing was sent yet.
    pub fn new(storm: Arc<StormDetector>) -> Self {
        Self {
            storm,
            pending: Mutex::default(),
            round_due: Notify::new(),
            started: Instant::now(),
            last_round: Mutex::default(),
        }
    }

    /// In a storm, waits until there may be more changes that can go into the mailboxes together. `false`: there is no
    /// storm, and it did not wait.
    pub async fn collect(&self) -> bool {
        let is_storm = self.storm.is_storm();
        if is_storm {
            sleep(COLLECT_TIME).await;
        }
        is_storm
    }

    /// Returns whether a round could not begin now because of a storm.
    pub fn is_pausing(&self) -> bool {
        lock(&self.last_round).next_begin(self.storm.is_storm()) > self.started.elapsed()
    }

    /// A mailbox that was empty has a change. Its stream is woken in the next round.
    pub fn add(&self, mailbox: Arc<Mailbox>) {
        lock(&self.pending).push(mailbox);
    }

    /// A change is in all mailboxes that it concerns: the next round is due.
    pub fn request_round(&self) {
        self.round_due.notify_one();
    }

    /// A stream has rendered what it was woken for.
    pub fn rendered(&self) {
        let now = self.started.elapsed();
        lock(&self.last_round).ended = now;
    }

    /// Wakes streams for as long as the replica runs.
    pub async fn run(&self) {
        loop {
            self.round_due.notified().await;
            self.begin_round().await;
            let mut pending = std::mem::take(&mut *lock(&self.pending));
            // Streams with the same changes follow each other, and find the nodes and the message in the caches.
            pending.sort_by_cached_key(|mailbox| mailbox.first_changed_node());
            for mailboxes in pending.chunks(STREAMS_PER_YIELD) {
                mailboxes.iter().for_each(|mailbox| mailbox.wake());
                tokio::task::yield_now().await;
            }
        }
    }

    /// Waits until the next round may begin.
    async fn begin_round(&self) {
        while let Err(earliest) = self.try_begin() {
            sleep_until(self.started + earliest).await;
        }
    }

    fn try_begin(&self) -> Result<(), Duration> {
        let mut round = lock(&self.last_round);
        let is_large = round.took() >= LONG_ROUND && self.storm.recent_connects() >= FEW_CLIENTS;
        round.begin_next(self.started.elapsed(), is_large || self.storm.is_storm())
    }
}

impl Round {
    /// Begins the next one, or says when it may begin.
    fn begin_next(&mut self, now: Duration, is_storm: bool) -> Result<(), Duration> {
        let earliest = self.next_begin(is_storm);
        if earliest > now {
            return Err(earliest);
        }
        *self = Self { begun: now, ended: now };
        Ok(())
    }

    fn next_begin(&self, is_storm: bool) -> Duration {
        self.ended + if is_storm { (PAUSE_FACTOR * self.took()).clamp(MIN_PAUSE, MAX_PAUSE) } else { Duration::ZERO }
    }

    fn took(&self) -> Duration {
        self.ended.saturating_sub(self.begun)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mailbox::PendingChanges;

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
                assert!(!mailboxes.iter().any(|mailbox| mailbox.is_woken()), "a change alone wakes no stream");
                updates.request_round();
                mailboxes[0].wait().await;
                assert!(mailboxes[1].is_woken());
                mailboxes.iter().for_each(|mailbox| drop(mailbox.take()));
            }
        };
        tokio::select! {
            () = updates.run() => unreachable!("it never ends"),
            () = changes => {}
        }
    }

    #[tokio::test]
    async fn few_clients_delay_only_long_rounds() {
        let updates = scheduler();
        tokio::time::sleep(LONG_ROUND).await;
        let end_round = |took| {
            let ended = updates.started.elapsed();
            *lock(&updates.last_round) = Round { begun: ended - took, ended };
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

    /// A round of 100 ms that began after a second.
    fn round() -> Round {
        Round { begun: 1000 * MS, ended: 1100 * MS }
    }

    #[test]
    fn changes_are_immediate_without_storm() {
        let mut round = round();
        (0..3).for_each(|_| assert_eq!(round.begin_next(1100 * MS, false), Ok(())));
    }

    #[test]
    fn storm_reserves_time_for_full_maps() {
        let mut round = round();
        assert_eq!(round.begin_next(1101 * MS, true), Err(1400 * MS));
        // The last round goes on until a stream that was late has rendered its message.
        round.ended = 1110 * MS;
        assert_eq!(round.begin_next(1400 * MS, true), Err(1440 * MS));
        assert_eq!(round.begin_next(1440 * MS, true), Ok(()));
        // After a short round there is a pause, too.
        round.ended = 1441 * MS;
        assert_eq!(round.begin_next(1442 * MS, true), Err(1441 * MS + MIN_PAUSE));
        round.ended = round.begun + 2 * MAX_PAUSE;
        assert_eq!(round.begin_next(round.ended, true), Err(round.ended + MAX_PAUSE));
    }
}
