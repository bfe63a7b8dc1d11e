//! The ingress's metrics. No label names a node or a client, so their number is fixed.
//!
//! # Labels
//!
//! | Metric | Meaning |
//! |---|---|
//! | `quorumscale_funnel_enabled`, `quorumscale_funnel_ready` | 1 if Funnel is enabled, and 1 if this replica's ingress is ready |
//! | `quorumscale_funnel_open_connections` | Open connections from the internet |
//! | `quorumscale_funnel_connections_total` | Connections by `result`: `forwarded`, `bad_hello` (not valid TLS), `unknown_name`, `unreachable`, `denied`, or one of the limits `address_limit`, `node_limit` and `total_limit` |
//! | `quorumscale_funnel_closed_total` | Connections that the ingress closed, by `reason`: `withdrawn` (the node is no longer public), `idle`, or `evicted` to make room for another visitor |
//! | `quorumscale_funnel_bytes_total` | Traffic by `direction`: `in` from visitors, or `out` |
//! | `quorumscale_funnel_dial_seconds` | The time to connect to a node |
//! | `quorumscale_funnel_tailscaled_restarts_total` | Restarts of `tailscaled` |

use metrics::{Counter, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram};
use std::time::Duration;

/// The outcome of a new connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Forwarded,
    BadHello,
    UnknownName,
    AddressLimit,
    NodeLimit,
    TotalLimit,
    Unreachable,
    Denied,
}

impl Outcome {
    pub fn record(self) {
        self.counter().increment(1);
    }

    fn counter(self) -> Counter {
        let result = match self {
            Self::Forwarded => "forwarded",
            Self::BadHello => "bad_hello",
            Self::UnknownName => "unknown_name",
            Self::AddressLimit => "address_limit",
            Self::NodeLimit => "node_limit",
            Self::TotalLimit => "total_limit",
            Self::Unreachable => "unreachable",
            Self::Denied => "denied",
        };
        counter!("quorumscale_funnel_connections_total", "result" => result)
    }
}

fn describe() {
    describe_gauge!("quorumscale_funnel_enabled", "Whether Funnel is enabled (1) or not (0).");
    describe_gauge!("quorumscale_funnel_ready", "Whether this replica's ingress is ready (1) or not (0).");
    describe_gauge!("quorumscale_funnel_open_connections", "Open connections from the internet.");
    describe_counter!("quorumscale_funnel_connections_total", "Connections from the internet, by result.");
    describe_counter!("quorumscale_funnel_closed_total", "Connections that the ingress closed, by reason.");
    describe_counter!("quorumscale_funnel_bytes_total", "Traffic from visitors (in) and to them (out).");
    describe_histogram!("quorumscale_funnel_dial_seconds", "Time to connect to a node.");
    describe_counter!("quorumscale_funnel_tailscaled_restarts_total", "Restarts of the ingress's tailscaled.");
}

/// Creates the series at zero, so that Prometheus notices their first increase.
pub fn register() {
    use Outcome::*;
    describe();
    let outcomes = [Forwarded, BadHello, UnknownName, AddressLimit, NodeLimit, TotalLimit, Unreachable, Denied];
    let others = [bytes_in(), bytes_out(), closed_evicted(), closed_idle(), closed_withdrawn(), restarts()];
    outcomes.map(Outcome::counter).iter().chain(&others).for_each(|counter| counter.increment(0));
    add_open(0);
}

/// Records that Funnel was enabled or disabled. In both cases, the ingress is not ready at that moment.
pub fn set_enabled(enabled: bool) {
    gauge!("quorumscale_funnel_enabled").set(u8::from(enabled));
    set_ready(false);
}

pub fn set_ready(ready: bool) {
    gauge!("quorumscale_funnel_ready").set(u8::from(ready));
}

pub fn add_open(change: i8) {
    gauge!("quorumscale_funnel_open_connections").increment(change);
}

pub fn record_dial(time: Duration) {
    histogram!("quorumscale_funnel_dial_seconds").record(time);
}

pub fn bytes_in() -> Counter {
    counter!("quorumscale_funnel_bytes_total", "direction" => "in")
}

pub fn bytes_out() -> Counter {
    counter!("quorumscale_funnel_bytes_total", "direction" => "out")
}

pub fn closed_evicted() -> Counter {
    counter!("quorumscale_funnel_closed_total", "reason" => "evicted")
}

pub fn closed_idle() -> Counter {
    counter!("quorumscale_funnel_closed_total", "reason" => "idle")
}

pub fn closed_withdrawn() -> Counter {
    counter!("quorumscale_funnel_closed_total", "reason" => "withdrawn")
}

pub fn restarts() -> Counter {
    counter!("quorumscale_funnel_tailscaled_restarts_total")
}
