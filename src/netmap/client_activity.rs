//! Tells when a client sends something, and makes it do so.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

/// How often to look: a notification for each record would cost every connection more than this costs the few whose
/// activity is waited for.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Counts what comes from one client on its connection.
#[derive(Clone, Debug, Default)]
pub struct ClientActivity(Arc<Activity>);

#[derive(Debug, Default)]
struct Activity {
    received: AtomicU32,
    wants_ping: AtomicBool,
}

/// A ping that the client has to answer.
#[derive(Debug)]
pub(super) struct RequestedPing {
    activity: Arc<Activity>,
    received_before: u32,
}

impl ClientActivity {
    /// The client sent something.
    pub fn record(&self) {
        self.0.received.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether the connection has to send a ping, once for each request.
    pub fn take_ping_request(&self) -> bool {
        self.0.wants_ping.swap(false, Ordering::Relaxed)
    }

    /// Requests an HTTP/2 ping. This wakes nobody, so it is only for a response that the connection is polling.
    pub(super) fn request_ping(&self) -> RequestedPing {
        self.0.wants_ping.store(true, Ordering::Relaxed);
        RequestedPing { activity: self.0.clone(), received_before: self.0.received.load(Ordering::Relaxed) }
    }
}

impl RequestedPing {
    /// Waits until the client has sent something since the request.
    pub async fn answered(self) {
        while self.activity.received.load(Ordering::Relaxed) == self.received_before {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
