//! Stops uploads, downloads and event streams when the credential that started them is revoked.

use super::authenticator::now;
use super::outage::OutageSessions;
use super::token::{Grant, Token};
use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use quorumscale_cluster::Cluster;
use quorumscale_state::{ApiKeyId, Role, Time};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// How often an idle body checks its credential.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A credential, with the role or scopes that it had when its request was authenticated.
#[derive(Clone)]
pub enum Credential {
    ApiKey(ApiKeyId, Role),
    Session(String, Role),
    Token(Arc<Token>, Arc<Grant>),
    Outage(OutageSessions, String),
}

/// Allows a request to continue while its credential is valid.
#[derive(Clone)]
pub struct Lease {
    cluster: Cluster,
    credential: Credential,
}

/// How a body is terminated when its lease becomes invalid.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EndMode {
    /// Fails with an error, so that a partial body is not mistaken for a complete one.
    Abort,
    /// Closes cleanly. Used for event streams, which have no natural end and whose clients reconnect.
    Close,
}

impl Lease {
    pub fn new(cluster: Cluster, credential: Credential) -> Self {
        Self { cluster, credential }
    }

    /// Returns true if the credential is still valid and still has the same permissions.
    pub fn is_valid(&self) -> bool {
        let view = self.cluster.view();
        let now = now(&self.cluster, &view);
        let (authority, role) = match &self.credential {
            Credential::Token(token, grant) => {
                return token.is_valid_at(now) && token.grant(&view).as_ref() == Some(&**grant);
            }
            Credential::Outage(sessions, id) => return sessions.contains(id, Time::cluster_now()),
            Credential::ApiKey(id, role) => (view.api_key(*id).and_then(|key| view.key_authority(key, now)), role),
            Credential::Session(id, role) => {
                (view.console_session(id).and_then(|session| view.session_authority(session, now)), role)
            }
        };
        authority.is_some_and(|authority| authority.role == *role)
    }

    /// Returns a body that yields no more data once the lease is invalid.
    pub fn guard(&self, body: Body, end_mode: EndMode) -> Body {
        if body.is_end_stream() {
            return body;
        }
        let mut checks = interval(CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Body::new(GuardedBody { body, lease: self.clone(), end_mode, checks })
    }
}

struct GuardedBody {
    body: Body,
    lease: Lease,
    end_mode: EndMode,
    checks: Interval,
}

impl HttpBody for GuardedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        // The timer only wakes the task.
        while self.checks.poll_tick(cx).is_ready() {}
        let frame = Pin::new(&mut self.body).poll_frame(cx);
        // Check the lease last, so that a frame never contains data produced after the revocation.
        if self.lease.is_valid() {
            return frame;
        }
        Poll::Ready((self.end_mode == EndMode::Abort).then(|| Err(axum::Error::new("the credential was revoked"))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
