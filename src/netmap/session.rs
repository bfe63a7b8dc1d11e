//! The life of a session: opened before its stream's first message, opened again if the cluster closed it by mistake,
//! closed some time after its stream.

use super::Inner;
use super::mailbox::{Mailbox, StreamEnd};
use super::registry::{ClosingSession, RegisteredStream, StreamId};
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::{ClientReport, NodeUpdate, Refused, SessionId};
use std::sync::Arc;
use std::time::Duration;

/// How long to wait before a report that failed is sent again: at first, and at most.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5);

/// How long a request waits until this replica, which has just started, has announced itself to the cluster: before
/// that its sessions would be refused as those of its earlier run.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_secs(5);

/// A registered stream with an open session. Dropping it ends both.
pub(super) struct StreamSession {
    inner: Arc<Inner>,
    pub stream: StreamId,
    pub mailbox: Arc<Mailbox>,
}

impl StreamSession {
    /// Opens a session and stores what came with the request, in one command.
    pub async fn open(inner: Arc<Inner>, update: NodeUpdate, host: Option<&str>) -> Result<Self, WriteError> {
        let announced = tokio::time::timeout(ANNOUNCE_TIMEOUT, inner.announced());
        announced.await.map_err(|_| Unavailable::Timeout(ANNOUNCE_TIMEOUT.as_secs()))?;
        let RegisteredStream { stream, session, mailbox } = inner.registry.register(&update, host)?;
        inner.bodies.send_modify(|bodies| *bodies += 1);
        // From here on the session is closed whatever happens, also if the request is cancelled.
        let opened = Self { inner, stream, mailbox };
        let inner = &opened.inner;
        let has_quorum = *inner.quorum.borrow();
        if !has_quorum {
            inner.registry.remove_unopened(stream);
            return Err(Unavailable::NoQuorum.into());
        }
        let answer = inner.reports.report(ClientReport::Open { session, update }).await;
        if let Err(WriteError::Refused(_)) = answer {
            inner.registry.remove_unopened(stream);
        }
        answer?;
        inner.registry.session_opened(session);
        Ok(opened)
    }

    /// The stream's first message is being sent: older streams of its node end.
    pub fn replace_older(&self) {
        for older in self.inner.registry.older_than(self.stream) {
            self.inner.end(older, StreamEnd::Replaced);
        }
    }
}

impl Drop for StreamSession {
    fn drop(&mut self) {
        self.inner.remove(self.stream);
        self.inner.bodies.send_modify(|bodies| *bodies -= 1);
    }
}

impl Inner {
    /// Waits until the cluster knows this run of the replica.
    async fn announced(&self) {
        while !self.cluster.knows_this_run() {
            tokio::time::sleep(MIN_RETRY_DELAY).await;
        }
    }

    /// Ends a stream. Its session is closed, too, even if the client never reads again.
    pub fn end(self: &Arc<Self>, stream: StreamId, why: StreamEnd) {
        self.registry.end(stream, why);
        self.remove(stream);
    }

    /// Ends all streams.
    pub fn end_all(self: &Arc<Self>, why: StreamEnd) {
        for (stream, _) in self.registry.all() {
            self.end(stream, why);
        }
    }

    fn remove(self: &Arc<Self>, stream: StreamId) {
        if let Some(closing) = self.registry.remove(stream) {
            self.runtime.spawn(self.clone().close(closing));
        }
    }

    /// Closes the session of a stream that has ended. If its node has a newer session here, that is done at once, and
    /// nobody sees the node offline. Otherwise the client first has the offline grace to come back. The grace starts
    /// again if there was no quorum meanwhile, since no client could come back then.
    async fn close(self: Arc<Self>, ClosingSession { session, mut latest_open }: ClosingSession) {
        let mut quorum = self.quorum.clone();
        loop {
            let had_quorum = *quorum.borrow_and_update();
            let came_back = latest_open.wait_for(|latest| *latest > session.number);
            let came_back = tokio::time::timeout(self.offline_grace, came_back).await.is_ok();
            if came_back || had_quorum && !quorum.has_changed().unwrap_or(false) {
                break;
            }
            if quorum.wait_for(|has_quorum| *has_quorum).await.is_err() {
                break;
            }
        }
        self.report_until_answered(|| ClientReport::Close { session }, || true).await;
        self.registry.session_closed(session);
    }

    /// Opens a new session for a stream of this replica whose session the cluster closed: it took this replica for
    /// dead.
    pub async fn reopen(self: Arc<Self>, closed: SessionId) {
        let Some((stream, session, report)) = self.registry.replace_session(closed) else { return };
        tracing::info!(node = %session.node, "the cluster closed a session whose stream is here: opening another");
        match self.report_until_answered(|| report.clone(), || self.registry.has_session(session)).await {
            Some(Ok(())) if !self.registry.session_opened(session) => {
                // The stream ended meanwhile, perhaps before the session was open.
                self.report_until_answered(|| ClientReport::Close { session }, || true).await;
            }
            Some(Ok(())) | None => {}
            Some(Err(refused)) => {
                tracing::info!(node = %session.node, %refused, "the stream ends: its node cannot have a session");
                self.end(stream, StreamEnd::NodeGone);
            }
        }
    }

    /// Sends a report until there is an answer. `None`: it is no longer wanted, or the replica stops.
    async fn report_until_answered(
        &self,
        report: impl Fn() -> ClientReport,
        is_wanted: impl Fn() -> bool,
    ) -> Option<Result<(), Refused>> {
        let mut quorum = self.quorum.clone();
        let mut delay = MIN_RETRY_DELAY;
        while is_wanted() {
            match self.reports.report(report()).await {
                Ok(()) => return Some(Ok(())),
                Err(WriteError::Refused(refused)) if refused.is_temporary() => {}
                Err(WriteError::Refused(refused)) => return Some(Err(refused)),
                Err(WriteError::Unavailable(Unavailable::Stopping)) => return None,
                Err(WriteError::Unavailable(_)) => {}
            }
            tokio::time::sleep(delay).await;
            delay = (delay * 2).min(MAX_RETRY_DELAY);
            // Without a quorum every attempt fails.
            quorum.wait_for(|has_quorum| *has_quorum).await.ok()?;
        }
        None
    }
}
