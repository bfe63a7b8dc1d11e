//! Announces the state of tailnet lock to a client until its log is up to date
//! (docs/contributing/protocol.md, "Lock state in maps").
//!
//! A client syncs its log only while it processes a map, and doesn't retry after a failure. Without a repeated
//! announcement, it could keep trusting a revoked key indefinitely.

use super::priority::Priority;
use super::stream_calls::StreamCall;
use super::{Hub, Inner, frame};
use bytes::Bytes;
use quorumscale_state::tka::{AumHash, Log};
use quorumscale_state::{NodeId, State};
use quorumscale_tailcfg::MapResponse;
use quorumscale_tailcfg::tka::TkaInfo;
use quorumscale_util::backoff::Backoff;
use quorumscale_util::boxed::SpawnBoxed;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The initial and maximum delays before an announcement is repeated. Each one makes the client rebuild its map, and a
/// client that ran `tailscale lock local-disable` never catches up.
const MIN_DELAY: Duration = Duration::from_secs(10);
const MAX_DELAY: Duration = Duration::from_secs(3600);

impl Hub {
    /// Records the head of a client's log, or `None` if it has no log.
    pub fn report_lock_head(&self, node: NodeId, reported: Option<AumHash>) {
        if was_ever_enabled(&self.inner.cluster.view()) && !self.inner.record_lock_head(node, reported) {
            let call = StreamCall::LockHead { node, head: reported };
            self.inner.runtime.spawn_boxed(Arc::clone(&self.inner).call_streams(vec![node], call));
        }
    }
}

impl Inner {
    /// Returns false if the node has no stream on this replica.
    pub fn record_lock_head(&self, node: NodeId, reported: Option<AumHash>) -> bool {
        let (view, streams) = (self.cluster.view(), self.registry.streams_of([node]));
        for (_, mailbox) in &streams {
            if mailbox.set_lock_head(reported) && reported != head(&view) {
                mailbox.add(view.node_count(), |changes| changes.tailnet_lock = true);
                self.updates.request_round(Priority::Routine);
            }
        }
        !streams.is_empty()
    }
}

/// Returns the head of the cluster's log, or `None` if the lock is disabled.
pub(super) fn head(state: &State) -> Option<AumHash> {
    state.lock_log().map(Log::head)
}

fn was_ever_enabled(state: &State) -> bool {
    state.lock_log().is_some() || state.last_former_lock().is_some()
}

/// Schedules the announcements of one stream. It allocates nothing while the lock is disabled.
#[derive(Default)]
pub(super) struct LockAnnouncer(Option<Box<Schedule>>);

impl LockAnnouncer {
    /// Records that the client is receiving a full map, which includes the head if the lock is enabled.
    pub fn record_full_map(&mut self, state: &State) {
        if let Some(head) = head(state) {
            self.0 = Some(Box::new(Schedule { head: Some(head), ..Schedule::default() }));
        }
        if was_ever_enabled(state) {
            self.record_change();
        }
    }

    /// Records that the cluster's log or the client's log has changed.
    pub fn record_change(&mut self) {
        self.0.get_or_insert_default().changed_at = Some(Instant::now());
    }

    /// Returns the time at which [`Self::message`] should be called.
    pub fn due(&self) -> Option<Instant> {
        self.0.as_ref().and_then(|schedule| schedule.changed_at.or(schedule.repeat_at))
    }

    pub fn is_due(&self) -> bool {
        self.due().is_some_and(|due| due <= Instant::now())
    }

    /// Returns the framed announcement for a client that last reported this head, if it needs one.
    pub fn message(&mut self, state: &State, reported: Option<AumHash>, zstd: bool) -> Option<Bytes> {
        let info = self.0.as_mut()?.next(head(state), ClientLog::of(state, reported), Instant::now());
        self.0.take_if(|schedule| schedule.head.is_none() && schedule.repeat_at.is_none());
        let response = MapResponse { tka_info: Some(info.as_ref()?), ..MapResponse::default() };
        Some(frame::frame(&serde_json::to_vec(&response).expect("all keys are strings"), zstd))
    }
}

/// How a client's log compares to the cluster's.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientLog {
    Current,
    OutOfSync,
    /// The lock was disabled and enabled again since the client last synced. The client must delete its log first.
    Replaced,
}

impl ClientLog {
    fn of(state: &State, reported: Option<AumHash>) -> Self {
        match (head(state), reported) {
            (ours, theirs) if ours == theirs => Self::Current,
            (Some(_), Some(theirs)) if state.former_lock(&theirs).is_some() => Self::Replaced,
            _ => Self::OutOfSync,
        }
    }
}

#[derive(Default)]
struct Schedule {
    /// The cluster's head at the last announcement.
    head: Option<AumHash>,
    /// Whether the lock was last announced as disabled to make the client delete a replaced log.
    is_resetting: bool,
    attempts: u32,
    changed_at: Option<Instant>,
    repeat_at: Option<Instant>,
}

impl Schedule {
    fn next(&mut self, head: Option<AumHash>, client: ClientLog, now: Instant) -> Option<TkaInfo> {
        self.changed_at = None;
        let is_overdue = self.repeat_at.is_some_and(|due| due <= now);
        if self.head != head {
            (self.head, self.attempts) = (head, 0);
            return Some(self.announce(now));
        }
        if self.is_resetting {
            // A client without a log accepts any peer, so the reset ends even if the client's report never arrives.
            return (is_overdue || client != ClientLog::Replaced).then(|| self.announce(now));
        }
        match client {
            ClientLog::Current => (self.attempts, self.repeat_at) = (0, None),
            ClientLog::Replaced if is_overdue || self.attempts == 0 => {
                (self.is_resetting, self.repeat_at) = (true, Some(now + MIN_DELAY));
                return Some(TkaInfo::Disabled);
            }
            _ if is_overdue => return Some(self.announce(now)),
            _ => self.repeat_at = self.repeat_at.or(Some(now + MIN_DELAY)),
        }
        None
    }

    fn announce(&mut self, now: Instant) -> TkaInfo {
        let delay = Backoff::new(MIN_DELAY, MAX_DELAY).after(self.attempts).delay();
        (self.is_resetting, self.repeat_at) = (false, Some(now + delay));
        self.attempts += 1;
        self.head.map_or(TkaInfo::Disabled, |head| TkaInfo::Head(head.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::ClientLog::{Current, OutOfSync, Replaced};
    use super::*;

    const HEAD: Option<AumHash> = Some(AumHash([1; 32]));

    fn enabled() -> Option<TkaInfo> {
        HEAD.map(|head| TkaInfo::Head(head.to_string()))
    }

    #[test]
    fn repeats_with_backoff_until_client_syncs() {
        let (mut schedule, mut now) = (Schedule::default(), Instant::now());
        for seconds in [10, 20, 40, 80, 160, 320, 640, 1280, 2560, 3600, 3600] {
            assert_eq!(schedule.next(HEAD, OutOfSync, now), enabled());
            assert_eq!(schedule.next(HEAD, OutOfSync, now), None);
            now += Duration::from_secs(seconds);
            assert_eq!(schedule.repeat_at, Some(now));
        }
        assert_eq!((schedule.next(HEAD, Current, now), schedule.repeat_at), (None, None));
        assert_eq!(schedule.next(None, OutOfSync, now), Some(TkaInfo::Disabled));
    }

    #[test]
    fn reset_ends_with_report_or_timeout() {
        for (client, delay) in [(OutOfSync, Duration::ZERO), (Replaced, MIN_DELAY)] {
            let (mut schedule, now) = (Schedule { head: HEAD, ..Schedule::default() }, Instant::now());
            assert_eq!(schedule.next(HEAD, Replaced, now), Some(TkaInfo::Disabled));
            assert_eq!(schedule.next(HEAD, Replaced, now), None);
            assert_eq!(schedule.next(HEAD, client, now + delay), enabled());
            assert_eq!(schedule.next(HEAD, client, now + delay), None);
        }
    }
}
