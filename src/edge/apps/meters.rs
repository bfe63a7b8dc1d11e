//! The proxy's metrics. No label names an application or a visitor, so their number is fixed.

use metrics::{Counter, counter, describe_counter, describe_gauge, gauge};
use std::sync::LazyLock;

/// The outcome of a request.
#[derive(Clone, Copy)]
pub enum Outcome {
    Forwarded,
    /// The gate responded, as with a redirect to the sign-in page.
    SignIn,
    Denied,
    Invalid,
    Limited,
    NoQuorum,
    Unreachable,
}

/// In the order of [`Outcome`]. Looking a counter up for each request would take a lock.
static REQUESTS: LazyLock<[Counter; 7]> = LazyLock::new(|| {
    ["forwarded", "sign_in", "denied", "invalid", "limited", "no_quorum", "unreachable"]
        .map(|result| counter!("quorumscale_apps_requests_total", "result" => result))
});

impl Outcome {
    pub fn record(self) {
        REQUESTS[self as usize].increment(1);
    }
}

/// Creates the series at zero, so that Prometheus notices their first increase.
pub fn register() {
    describe_counter!("quorumscale_apps_requests_total", "Requests to applications, by result.");
    describe_counter!("quorumscale_apps_revoked_total", "Visitors' connections that were closed because access ended.");
    describe_gauge!("quorumscale_apps_failing_targets", "Targets that fail this replica's health check.");
    REQUESTS.iter().for_each(|counter| counter.increment(0));
    revoked().increment(0);
}

pub fn revoked() -> Counter {
    counter!("quorumscale_apps_revoked_total")
}

pub fn set_failing_targets(count: usize) {
    gauge!("quorumscale_apps_failing_targets").set(count as f64);
}
