//! Manages the session lifecycle. A session is opened before its stream's first message, reopened if the cluster closes
//! it by mistake, and closed some time after the stream ends.

use super::mailbox::{Mailbox, StreamEnd};
use super::registry::{ClosingSession, RegisteredStream, StreamId};
use super::{ClientActivity, Inner};
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::{ClientReport, Command, NodeUpdate, Probe, Refused, SessionId};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::boxed::SpawnBoxed;
use std::sync::Arc;
use std::time::Duration;

/// The initial and maximum delays before retrying a failed report.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

/// How long a request waits for a newly started replica to announce itself to the cluster. Until then, its sessions
/// would be rejected as belonging to its previous run.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a router or service host has to reconnect before a standby takes over. A running client needs much less.
const FAILOVER_DELAY: Duration = Duration::from_secs(2);
/// The same for a client that is sent to another replica, and may have to try several addresses.
pub(super) const MOVE_DELAY: Duration = Duration::from_secs(5);

/// A registered stream with an open session. Dropping it ends both.
pub(super) struct StreamSession {
    inner: Arc<Inner>,
    pub stream: StreamId,
    pub mailbox: Arc<Mailbox>,
}

impl StreamSession {
    /// Opens a session and stores the request's data in a single command.
    pub async fn open(
        inner: Arc<Inner>,
        update: NodeUpdate,
        host: Option<&str>,
        activity: ClientActivity,
    ) -> Result<Self, WriteError> {
        let announced = tokio::time::timeout(ANNOUNCE_TIMEOUT, inner.announced());
        announced.await.map_err(|_| Unavailable::Timeout(ANNOUNCE_TIMEOUT.as_secs()))?;
        let RegisteredStream { stream, session, mailbox } = inner.registry.register(&update, host, activity)?;
        inner.bodies.send_modify(|bodies| *bodies += 1);
        // From here on, the session is always closed, even if the request is canceled.
        let opened = Self { inner, stream, mailbox };
        let inner = &opened.inner;
        let has_quorum = *inner.quorum.borrow();
        if !has_quorum {
            inner.registry.remove_unopened(stream);
            return Err(Unavailable::NoQuorum.into());
        }
        let result = inner.reports.report(ClientReport::Open { session, update }).await;
        if let Err(WriteError::Refused(_)) = result {
            inner.registry.remove_unopened(stream);
        }
        result?;
        inner.registry.session_opened(session);
        Ok(opened)
    }

    /// Ends the client's older streams. Called when this stream sends its first message.
    pub fn replace_older(&self) {
        for older in self.inner.registry.older_than(self.stream) {
            self.inner.end(older, StreamEnd::Replaced);
        }
        self.inner.watch_displaced(self.stream.node);
    }
}

impl Drop for StreamSession {
    fn drop(&mut self) {
        if let Some(session) = self.inner.remove(self.stream) {
            self.inner.fail_over_later(session, async { tokio::time::sleep(FAILOVER_DELAY).await });
        }
        self.inner.bodies.send_modify(|bodies| *bodies -= 1);
    }
}

impl Inner {
    /// Waits until the cluster has recorded this run of the replica.
    async fn announced(&self) {
        while !self.cluster.knows_this_run() {
            tokio::time::sleep(MIN_RETRY_DELAY).await;
        }
    }

    /// Ends a stream and closes its session, even if the client never reads again.
    pub fn end(self: &Arc<Self>, stream: StreamId, reason: StreamEnd) {
        self.registry.end(stream, reason);
        self.remove(stream);
    }

    /// Ends a stream so that its client reconnects to another replica. No replica can probe the client in between, so a
    /// router that has hung is recognized by not arriving.
    pub fn send_away(self: &Arc<Self>, stream: StreamId, reason: StreamEnd) {
        let activity = self.registry.newest(stream.node).map(|it| it.activity).unwrap_or_default();
        self.registry.end(stream, reason);
        if let Some(session) = self.remove(stream) {
            // On a slow link, the client may still be receiving its map.
            self.fail_over_later(session, async move { activity.silence(MOVE_DELAY).await });
        }
    }

    /// Ends an unresponsive stream, and closes its session without a grace period.
    ///
    /// A client that changes networks leaves a half-open stream behind. The state can mark only one session as
    /// unresponsive, so the node would count as reached even after it hangs in its new session.
    pub fn abandon(self: &Arc<Self>, stream: StreamId) {
        self.registry.end(stream, StreamEnd::Replaced);
        let Some(session) = self.remove(stream) else { return };
        tracing::info!(node = %session.node, "closing an unresponsive stream, because the node has another session");
        let inner = self.clone();
        self.runtime.spawn_boxed(async move {
            inner.report_with_retry(|| ClientReport::Close { session }, || true).await;
        });
    }

    /// Ends all streams.
    pub fn end_all(self: &Arc<Self>, reason: StreamEnd) {
        for (stream, _) in self.registry.all() {
            self.end(stream, reason);
        }
    }

    /// Returns the stream's session, unless the stream was already removed.
    fn remove(self: &Arc<Self>, stream: StreamId) -> Option<SessionId> {
        let closing = self.registry.remove(stream)?;
        let session = closing.session;
        self.runtime.spawn_boxed(self.clone().close(closing));
        Some(session)
    }

    /// Lets a standby take over from a client whose stream has ended, unless it is back after `delay`. The node itself
    /// stays online for the grace period.
    fn fail_over_later(self: &Arc<Self>, session: SessionId, delay: impl Future<Output = ()> + Send + 'static) {
        let (view, node) = (self.cluster.view(), session.node);
        if view.node(node).is_none_or(|node| node.approved_routes.is_empty()) && view.advertisement(node).is_none() {
            return;
        }
        let inner = self.clone();
        let others: Vec<_> = view.sessions_of(node).collect();
        self.runtime.spawn_boxed(async move {
            delay.await;
            let view = inner.cluster.view();
            let is_open = view.sessions_of(node).any(|open| open == session);
            if !is_open || !*inner.quorum.borrow() || !view.failover_candidates().contains(&node) {
                return;
            }
            let (has_returned, is_reached) =
                (view.sessions_of(node).any(|open| !others.contains(&open)), view.is_reached(node));
            drop(view);
            // If either write fails, the grace period applies.
            if has_returned {
                // While this session is open, the node counts as reached even if it fails a probe in the new one.
                _ = inner.reports.report(ClientReport::Close { session }).await;
            } else if is_reached {
                tracing::info!(%node, "subnet router or service host has disconnected");
                _ = inner.cluster.write(Command::Probed(vec![Probe { session, answered: false }])).await;
            }
        });
    }

    /// Closes the session of an ended stream. If the node has a newer session on this replica, the old one closes
    /// immediately and the node never appears offline. Otherwise the client gets the offline grace period to reconnect.
    /// The period restarts after a loss of quorum, during which no client could have reconnected.
    async fn close(self: Arc<Self>, ClosingSession { session, mut latest_open }: ClosingSession) {
        let mut quorum = self.quorum.clone();
        loop {
            let had_quorum = *quorum.borrow_and_update();
            let reconnected = latest_open.wait_for(|latest| *latest > session.number);
            let reconnected = tokio::time::timeout(self.offline_grace, reconnected).await.is_ok();
            if reconnected || had_quorum && !quorum.has_changed().unwrap_or(false) {
                break;
            }
            if quorum.wait_for(|has_quorum| *has_quorum).await.is_err() {
                break;
            }
        }
        self.report_with_retry(|| ClientReport::Close { session }, || true).await;
        self.registry.session_closed(session);
    }

    /// Opens a new session for a live stream whose session the cluster closed because it considered this replica dead.
    pub async fn reopen(self: Arc<Self>, closed: SessionId) {
        let Some((stream, session, report)) = self.registry.replace_session(closed) else { return };
        tracing::info!(node = %session.node, "the cluster closed the session of an active map stream; reopening it");
        match self.report_with_retry(|| report.clone(), || self.registry.has_session(session)).await {
            Some(Ok(())) if !self.registry.session_opened(session) => {
                // The stream ended in the meantime, possibly before the session opened.
                self.report_with_retry(|| ClientReport::Close { session }, || true).await;
            }
            Some(Ok(())) | None => {}
            Some(Err(refused)) => {
                tracing::info!(node = %session.node, %refused, "failed to reopen the session; closing the map stream");
                self.end(stream, StreamEnd::NodeGone);
            }
        }
    }

    /// Retries a report until it gets a result. Returns `None` if the report is no longer needed or the replica is
    /// shutting down.
    async fn report_with_retry(
        &self,
        report: impl Fn() -> ClientReport,
        is_needed: impl Fn() -> bool,
    ) -> Option<Result<(), Refused>> {
        let mut quorum = self.quorum.clone();
        let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        while is_needed() {
            match self.reports.report(report()).await {
                Ok(()) => return Some(Ok(())),
                Err(WriteError::Refused(refused)) if refused.is_temporary() => {}
                Err(WriteError::Refused(refused)) => return Some(Err(refused)),
                Err(WriteError::Unavailable(Unavailable::Stopping)) => return None,
                Err(WriteError::Unavailable(_)) => {}
            }
            backoff.pause().await;
            // Without a quorum every attempt fails.
            quorum.wait_for(|has_quorum| *has_quorum).await.ok()?;
        }
        None
    }
}
