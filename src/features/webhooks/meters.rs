//! Prometheus metrics. The gauges come from the replicated state, so all replicas report the same values.

use metrics::{counter, describe_counter, describe_gauge, gauge};
use quorumscale_state::State;

const ATTEMPTS: &str = "quorumscale_webhook_attempts_total";
const FAILING: &str = "quorumscale_webhook_failing_endpoints";
const PENDING: &str = "quorumscale_webhook_pending_events";
const DROPPED: &str = "quorumscale_webhook_dropped_events";

pub(crate) fn describe() {
    describe_counter!(ATTEMPTS, "Number of webhook requests that this replica has sent, by result: delivered, failed.");
    describe_gauge!(FAILING, "Number of webhook endpoints whose last request failed.");
    describe_gauge!(PENDING, "Number of webhook events that are waiting for delivery.");
    describe_gauge!(DROPPED, "Number of events that the existing webhook endpoints have missed.");
}

pub(crate) fn count_attempt(is_delivered: bool) {
    counter!(ATTEMPTS, "result" => if is_delivered { "delivered" } else { "failed" }).increment(1);
}

pub(crate) fn update_gauges(view: &State) {
    let queues = || view.webhooks().map(|webhook| view.webhook_queue(webhook.id));
    gauge!(FAILING).set(queues().filter(|queue| queue.failures > 0).count() as f64);
    gauge!(PENDING).set(queues().map(|queue| queue.pending()).sum::<u64>() as f64);
    gauge!(DROPPED).set(queues().map(|queue| queue.dropped).sum::<u64>() as f64);
}
