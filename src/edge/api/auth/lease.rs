//! Stops uploads, downloads and event streams when the credential that started them is revoked.

use axum::body::{Body, Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use quorumscale_admin::auth::Principal;
use quorumscale_cluster::Cluster;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// How often an idle body checks its credential.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Allows a request to continue while its credential is valid.
#[derive(Clone)]
pub struct Lease {
    cluster: Cluster,
    principal: Arc<Principal>,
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
    /// Creates a lease. `cluster` is the tailnet that the credential belongs to.
    pub fn new(cluster: Cluster, principal: Principal) -> Self {
        Self { cluster, principal: Arc::new(principal) }
    }

    pub fn is_valid(&self) -> bool {
        self.principal.is_valid(&self.cluster)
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
