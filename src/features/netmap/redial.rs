//! Tests whether the client of a plain HTTP URL can open another connection, without risking the one that it has.
//!
//! The Go client keeps a connection for each host name, so a ping with a new name makes it dial. Within two minutes of a
//! dial it only tries port 443, so the second of two pings shows whether that port works.

use super::client_activity::Redial;
use super::registry::{PingTarget, StreamId};
use super::{Hub, Inner};
use quorumscale_util::boxed;
use std::sync::Arc;
use std::time::Duration;

/// Longer than a client tries to connect with a dial plan.
const TIME_LIMIT: Duration = Duration::from_secs(20);
/// The first failure may make the replica open the port.
const ATTEMPTS: usize = 2;
const RETRY_DELAY: Duration = Duration::from_secs(5);
const TEST_DOMAIN: &str = ".invalid";

impl Redial {
    /// Returns true if a request for this host is part of the test.
    pub fn is_test_host(host: &str) -> bool {
        host.ends_with(TEST_DOMAIN)
    }
}

impl Inner {
    /// Starts the test for a stream's connection.
    pub fn test_redial(self: &Arc<Self>, stream: StreamId) {
        let Some(target) = self.registry.ping_target(stream) else { return };
        let inner = self.clone();
        boxed::spawn(async move {
            for _ in 0..ATTEMPTS {
                if inner.dials(&target).await && inner.dials(&target).await {
                    target.activity.record_redial(Redial::Works);
                    target.mailbox.wake_connection();
                    return;
                }
                target.activity.record_redial(Redial::Fails);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        });
    }

    /// Returns true if the client opens a new connection on request.
    async fn dials(&self, target: &PingTarget) -> bool {
        let host = format!("dial-{:016x}{TEST_DOMAIN}", rand::random::<u64>());
        self.request_url(target, &host, TIME_LIMIT).await == Some(true)
    }
}

impl Hub {
    /// Returns the number of connected clients that have failed the test.
    pub fn clients_that_cannot_redial(&self) -> usize {
        self.inner.registry.nodes_where(|connection| connection.has_redial(Redial::Fails)).len()
    }
}
