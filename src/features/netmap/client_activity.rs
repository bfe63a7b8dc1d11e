//! Detects activity from a client, and prompts it with HTTP/2 pings.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, Ordering};
use std::time::Duration;

/// The polling interval. Few connections are ever waited on, so polling them is cheaper than sending a notification for
/// every record on every connection.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Counts the records received on one client's connection.
#[derive(Clone, Debug, Default)]
pub struct ClientActivity(Arc<Activity>);

#[derive(Debug, Default)]
struct Activity {
    received: AtomicU32,
    wants_ping: AtomicBool,
    wants_close: AtomicBool,
    /// A [`Redial`].
    redial: AtomicU8,
    is_on_virtual_ip: AtomicBool,
    is_retired: AtomicBool,
}

/// Whether a client can open another connection at any time. A connection only moves to later variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Redial {
    Unsupported,
    /// The client would have to reach port 443.
    Untested,
    Fails,
    Works,
}

/// A ping that is awaiting the client's response.
#[derive(Debug)]
pub(super) struct RequestedPing {
    activity: Arc<Activity>,
    received_before: u32,
}

impl ClientActivity {
    /// Records that the client sent data.
    pub fn record(&self) {
        self.0.received.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns true if the connection should send a ping, and clears the request.
    pub fn take_ping_request(&self) -> bool {
        self.0.wants_ping.swap(false, Ordering::Relaxed)
    }

    /// Returns true if the connection should close when a response ends.
    pub fn wants_close(&self) -> bool {
        self.0.wants_close.load(Ordering::Relaxed)
    }

    /// Records whether the client can open another connection at any time, and whether this one is to the virtual IP.
    pub fn describe(&self, redial: Redial, is_on_virtual_ip: bool) {
        self.record_redial(redial);
        self.0.is_on_virtual_ip.store(is_on_virtual_ip, Ordering::Relaxed);
    }

    /// Records that the client will send its further requests on new connections.
    pub fn record_retirement(&self) {
        self.0.is_retired.store(true, Ordering::Relaxed);
    }

    /// Pings the client after the message that is being sent, and waits for the response.
    pub fn receipt(&self) -> impl Future<Output = ()> + use<> {
        self.request_ping().answered()
    }

    pub fn can_redial(&self) -> bool {
        self.has_redial(Redial::Works)
    }

    pub(super) fn has_redial(&self, redial: Redial) -> bool {
        self.0.redial.load(Ordering::Relaxed) == redial as u8
    }

    pub(super) fn record_redial(&self, redial: Redial) {
        self.0.redial.fetch_max(redial as u8, Ordering::Relaxed);
    }

    pub(super) fn is_on_virtual_ip(&self) -> bool {
        self.0.is_on_virtual_ip.load(Ordering::Relaxed)
    }

    pub(super) fn is_retired(&self) -> bool {
        self.0.is_retired.load(Ordering::Relaxed)
    }

    pub(super) fn request_close(&self) {
        self.0.wants_close.store(true, Ordering::Relaxed);
    }

    /// Requests an HTTP/2 ping. This wakes no task, so a caller outside of the connection must wake its stream.
    pub(super) fn request_ping(&self) -> RequestedPing {
        self.0.wants_ping.store(true, Ordering::Relaxed);
        RequestedPing { activity: self.0.clone(), received_before: self.received() }
    }

    /// Waits until the client has sent nothing for a whole `period`.
    pub(super) async fn silence(&self, period: Duration) {
        loop {
            let before = self.received();
            tokio::time::sleep(period).await;
            if self.received() == before {
                return;
            }
        }
    }

    fn received(&self) -> u32 {
        self.0.received.load(Ordering::Relaxed)
    }
}

impl RequestedPing {
    pub fn is_answered(&self) -> bool {
        self.activity.received.load(Ordering::Relaxed) != self.received_before
    }

    /// Waits until the client has sent something since the request.
    pub async fn answered(self) {
        while !self.is_answered() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
