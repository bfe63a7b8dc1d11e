//! Drives one map stream: waits on its mailbox, renders the latest state, and frames the result.

use super::client_activity::{ClientActivity, Redial};
use super::full_map_limiter::{FullMapPermit, MapTransfer};
use super::held_recorders::StreamHold;
use super::mailbox::StreamEnd;
use super::meters::METERS;
use super::priority::Priority;
use super::propagation_timer::PropagationTimer;
use super::render::{Delta, Recorders, SentState};
use super::session::StreamSession;
use super::tailnet_lock::LockAnnouncer;
use super::{Inner, MapStream, StreamOptions, frame, ping};
use bytes::{Bytes, BytesMut};
use futures::FutureExt;
use quorumscale_cluster::crashes;
use quorumscale_state::{Refused, State, Time};
use quorumscale_util::boxed;
use quorumscale_util::keep_alive::Beat;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

/// Small chunks are coalesced up to this size, to avoid sending an HTTP/2 frame for each. Larger ones aren't worth
/// copying.
const PART: usize = 8 * 1024;

/// For how long after a clock correction full maps are sent twice, and the pause between the two.
const REPEAT_PERIOD: Duration = Duration::from_secs(60 * 60);
const REPEAT_DELAY: Duration = Duration::from_secs(1);

/// The state of a stream between messages. A message is rendered only when the connection polls for more, so a stalled
/// client costs only its mailbox.
struct Stream {
    inner: Arc<Inner>,
    session: StreamSession,
    options: StreamOptions,
    activity: ClientActivity,
    /// `None` until the first full map is rendered.
    sent: Option<SentState>,
    /// Receives the permit for the full map, if the client has to wait for it.
    permit: Option<oneshot::Receiver<FullMapPermit>>,
    /// The unsent chunks of the current message.
    parts: VecDeque<Bytes>,
    /// True if the full map is rendered but none of it has been sent.
    is_first: bool,
    beat: Beat,
    keep_alive_at: Instant,
    tailnet_lock: LockAnnouncer,
    /// The full map that is being sent.
    transfer: Option<MapTransfer>,
    /// The timer of the change that is being sent.
    timer: Option<Arc<PropagationTimer>>,
    /// Whether the current message is the last one.
    is_last: bool,
    /// The time of the last clock correction for which the full map was repeated.
    repeated_for: Time,
    recorder_hold: Option<Box<StreamHold>>,
}

/// Returns the messages of a stream whose session is open.
pub(super) fn stream(
    inner: Arc<Inner>,
    session: StreamSession,
    options: StreamOptions,
    activity: ClientActivity,
    beat: Beat,
    express: Option<FullMapPermit>,
) -> Result<MapStream, Refused> {
    let keep_alive_at = Instant::now() + beat.wait(inner.keep_alive, inner.cluster.now());
    let mut stream = Stream {
        inner,
        session,
        options,
        activity,
        sent: None,
        permit: None,
        parts: VecDeque::new(),
        is_first: false,
        beat,
        keep_alive_at,
        tailnet_lock: LockAnnouncer::default(),
        transfer: None,
        timer: None,
        is_last: false,
        repeated_for: Time::default(),
        recorder_hold: None,
    };
    // A sparse map needs no permit: it is small, and includes few of the clients that are still connecting.
    let is_sparse = stream.inner.renderer.is_sparse(&stream.inner.cluster.view(), stream.session.stream.node);
    let permit = if is_sparse { None } else { express.or_else(|| stream.inner.full_maps.try_acquire()) };
    if !is_sparse && permit.is_none() {
        stream.wait_for_permit();
    } else {
        match catch_unwind(AssertUnwindSafe(|| stream.render_full_map(permit))) {
            Ok(true) => {}
            Ok(false) => return Err(Refused::NodeNotFound),
            Err(panic) => {
                stream.report(&*panic);
                // The client keeps its last map, and retries.
                return Ok(Box::pin(futures::stream::empty()));
            }
        }
    }
    Ok(match stream.inner.cluster.account().cloned() {
        Some(account) => {
            Box::pin(futures::stream::unfold(stream, move |stream| account.run(Box::pin(stream.advance()))))
        }
        None => Box::pin(futures::stream::unfold(stream, Stream::advance)),
    })
}

impl Stream {
    #[allow(clippy::manual_async_fn, reason = "an async function would hold a second copy of the stream")]
    fn advance(mut self) -> impl Future<Output = Option<(Bytes, Self)>> {
        async move {
            let next = AssertUnwindSafe(self.next()).catch_unwind().await;
            let message = next.map_err(|panic| self.report(&*panic)).ok()??;
            METERS.sent_bytes.increment(message.len() as u64);
            let (now, period) = (Instant::now(), self.inner.keep_alive);
            if self.keep_alive_at <= now + Beat::margin(period) {
                self.keep_alive_at = now + self.beat.wait(period, self.inner.cluster.now());
            }
            Some((message, self))
        }
    }

    fn report(&self, panic: &(dyn std::any::Any + Send)) {
        crashes::report(&self.inner.cluster, &format!("the map of node {}", self.session.stream.node), panic);
    }

    /// Queues the client for its full map.
    fn wait_for_permit(&mut self) {
        let (inner, connected) = (Arc::clone(&self.inner), Instant::now());
        let (mut sender, permit) = oneshot::channel();
        // Use a separate task, because the connection may not poll this stream for a long time, which would block the
        // clients queued behind it.
        boxed::spawn(async move {
            let nodes = inner.cluster.view().node_count();
            let permit = tokio::select! {
                permit = inner.full_maps.acquire(connected, nodes) => permit,
                () = sender.closed() => return,
            };
            // An error means that the stream has ended.
            let _ = sender.send(permit);
        });
        self.permit = Some(permit);
        // Send a keep-alive right away to confirm that the request arrived.
        self.keep_alive_at = connected;
        // The full map will cover all changes until then.
        self.session.mailbox.add(0, |changes| changes.everything = true);
    }

    /// Renders the client's full map. Returns false if its node was deleted.
    fn render_full_map(&mut self, permit: Option<FullMapPermit>) -> bool {
        // Changes added after this point are kept for the next message, unless the view already includes them.
        self.session.mailbox.take();
        let view = self.inner.cluster.view();
        crashes::inject("map", |name| view.node(self.session.stream.node).is_some_and(|node| node.given_name == name));
        let (renderer, node) = (&self.inner.renderer, self.session.stream.node);
        let held = self.inner.recorder_holds.get(node);
        let was_held = held.is_some();
        let rendered = match held {
            Some(held) => renderer.full_map_holding(&view, node, self.options, held),
            None => renderer.full_map(&view, node, self.options),
        };
        let Some((map, mut sent)) = rendered else { return false };
        self.inner.follow_recorders(&mut self.recorder_hold, &sent);
        if was_held && self.recorder_hold.is_none() {
            self.inner.forget_recorders(node);
        }
        self.session.mailbox.record_full_map(view.index());
        self.session.mailbox.set_known_users(std::mem::take(&mut sent.users));
        self.tailnet_lock.record_full_map(&view);
        self.parts = renderer.frame(map, self.options.zstd).into();
        let bytes = self.parts.iter().map(|part| part.len() as u64).sum();
        self.transfer = permit.map(|permit| permit.start(bytes, self.activity.clone()));
        (self.sent, self.is_first) = (Some(sent), true);
        self.repeat_after_correction(&view);
        true
    }

    /// Schedules a second full map if cluster time was corrected recently. Clients apply a message's time
    /// asynchronously, so they may use the wrong time once more and mark the first map's peers as expired.
    fn repeat_after_correction(&mut self, view: &State) {
        let Some(time) = view.clock_corrections().last().map(|correction| correction.time) else { return };
        if std::mem::replace(&mut self.repeated_for, time) != time && view.clock().since(time) < REPEAT_PERIOD {
            let (mailbox, updates) = (self.session.mailbox.clone(), self.inner.updates.clone());
            boxed::spawn(async move {
                tokio::time::sleep(REPEAT_DELAY).await;
                mailbox.add(0, |changes| changes.everything = true);
                updates.request_round(Priority::Routine);
            });
        }
    }

    /// Returns the next chunk, or `None` when the stream ends.
    async fn next(&mut self) -> Option<Bytes> {
        if let Some(permit) = &mut self.permit {
            let permit = tokio::select! {
                biased;
                // A client that has no map needs no final message.
                _ = self.session.mailbox.wait_for_end() => return None,
                permit = permit => permit.ok()?,
                () = sleep_until(self.keep_alive_at), if self.options.keep_alive => return Some(self.keep_alive()),
            };
            self.permit = None;
            if !self.render_full_map(Some(permit)) {
                return None;
            }
        }
        if std::mem::take(&mut self.is_first) {
            METERS.sent_full.increment(1);
            self.session.replace_older();
            if self.activity.has_redial(Redial::Untested) {
                self.inner.test_redial(self.session.stream);
            }
        }
        if let Some(part) = self.next_part() {
            return Some(part);
        }
        self.parts = VecDeque::new();
        // The connection is polling for more, so it has consumed the previous message.
        self.transfer.take().into_iter().for_each(MapTransfer::finish);
        self.timer.take().into_iter().for_each(|timer| timer.sent());
        self.session.mailbox.delivery(|delivery| delivery.sent(&self.activity));
        if self.is_last {
            return None;
        }
        loop {
            // This follows the message with the node changes, so clients have the signatures before they require them.
            if let Some(message) = self.lock_message() {
                return Some(message);
            }
            let wake_at = self.wake_at();
            tokio::select! {
                biased;
                () = self.session.mailbox.wait() => {}
                () = sleep_until(wake_at.unwrap_or(self.keep_alive_at)), if wake_at.is_some() => {
                    if self.tailnet_lock.is_due() {
                        continue;
                    }
                    if !self.sent.as_ref().is_some_and(SentState::are_messages_due) {
                        return Some(self.keep_alive());
                    }
                }
            }
            if let Some(reason) = self.session.mailbox.ended() {
                return self.last_message(reason);
            }
            if let Some(url) = self.session.mailbox.take_ping() {
                return Some(ping::message(&url, self.options.zstd));
            }
            if let Some(request) = self.session.mailbox.take_request() {
                return Some(request.into_message(self.options.zstd));
            }
            self.inner.policies.ready().await;
            let sent = self.sent.as_mut()?;
            sent.users = self.session.mailbox.take_known_users();
            // Take the changes before reading the view, so that the view includes all of them.
            let (changes, timer) = self.session.mailbox.take_with_timer();
            let view = self.inner.cluster.view();
            if changes.everything {
                self.session.mailbox.record_full_map(view.index());
            }
            if changes.derp_map || changes.everything {
                sent.avoids_own_relay = self.session.mailbox.avoids_own_relay();
            }
            let had_access = sent.own.access.is_granted();
            if self.session.mailbox.take_recorder_release() && sent.recorders == Recorders::Held {
                sent.recorders = Recorders::Released;
            }
            let delta = self.inner.renderer.delta(&view, self.options, &changes, sent);
            self.inner.follow_recorders(&mut self.recorder_hold, sent);
            self.session.mailbox.set_known_users(std::mem::take(&mut sent.users));
            if changes.everything || had_access != sent.own.access.is_granted() {
                self.tailnet_lock.record_full_map(&view);
                self.repeat_after_correction(&view);
            } else if changes.tailnet_lock {
                self.tailnet_lock.record_change();
            }
            self.inner.updates.rendered();
            match delta {
                Delta::Message(draft) => {
                    let counter = if changes.everything { &METERS.sent_full } else { &METERS.sent_change };
                    counter.increment(1);
                    self.timer = timer;
                    self.parts = self.inner.renderer.frame(draft, self.options.zstd).into();
                    return self.next_part();
                }
                Delta::Nothing => self.session.mailbox.delivery(|delivery| delivery.is_being_sent = false),
                Delta::NodeGone => return self.last_message(StreamEnd::NodeGone),
            }
        }
    }

    /// Returns the tailnet lock announcement, if one is due.
    fn lock_message(&mut self) -> Option<Bytes> {
        if !self.tailnet_lock.is_due() {
            return None;
        }
        self.tailnet_lock.message(&self.inner.cluster.view(), self.session.mailbox.lock_head(), self.options.zstd)
    }

    /// Returns the time at which the stream has something to send even if nothing changes.
    fn wake_at(&self) -> Option<Instant> {
        self.options.keep_alive.then_some(self.keep_alive_at).into_iter().chain(self.tailnet_lock.due()).min()
    }

    fn keep_alive(&self) -> Bytes {
        METERS.sent_keep_alive.increment(1);
        frame::keep_alive(self.options.zstd)
    }

    /// Returns the final message for a client whose node was deleted or that has to move. Other clients get none.
    fn last_message(&mut self, reason: StreamEnd) -> Option<Bytes> {
        self.is_last = true;
        let (renderer, view) = (&self.inner.renderer, self.inner.cluster.view());
        let message = match reason {
            StreamEnd::NodeGone => renderer.deleted_node(&view, self.sent.as_ref()?)?,
            StreamEnd::Moved(to) => {
                self.activity.request_close();
                renderer.redirection(&view, self.session.stream.node, self.options, to)?
            }
            StreamEnd::Replaced | StreamEnd::Stopping => return None,
        };
        self.parts = self.inner.renderer.frame(message, self.options.zstd).into();
        self.next_part()
    }

    /// Returns the next chunk of the current message, coalescing small ones.
    fn next_part(&mut self) -> Option<Bytes> {
        let first = self.parts.pop_front()?;
        let fits = |length: usize, next: &Bytes| length + next.len() <= PART;
        if !self.parts.front().is_some_and(|next| fits(first.len(), next)) {
            return Some(first);
        }
        let mut joined = BytesMut::with_capacity(PART);
        joined.extend_from_slice(&first);
        while let Some(next) = self.parts.pop_front_if(|next| fits(joined.len(), next)) {
            joined.extend_from_slice(&next);
        }
        Some(joined.freeze())
    }
}
