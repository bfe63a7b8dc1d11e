//! Metrics for map streams. Those prefixed with `headscale_` match Headscale's, so that its dashboards keep working.

use super::mailbox::StreamEnd;
use metrics::{Counter, Gauge, Histogram, counter, describe_counter, describe_gauge, describe_histogram};
use metrics::{gauge, histogram};
use std::sync::LazyLock;

/// The metric handles, resolved once. If they are used before the metrics recorder is installed, nothing is ever
/// recorded.
pub(super) static METERS: LazyLock<StreamMeters> = LazyLock::new(StreamMeters::new);

pub(super) struct StreamMeters {
    pub streams: Gauge,
    pub changes: Counter,
    pub changes_lost: Counter,
    pub marked: Counter,
    pub coalesced: Counter,
    pub change_sent: Histogram,
    pub maps_waiting: Gauge,
    pub reports_waiting: Gauge,
    pub report_batch: Histogram,
    pub rendered_bytes: Counter,
    pub compressed_bytes: Counter,
    pub sent_bytes: Counter,
    pub sent_full: Counter,
    pub sent_change: Counter,
    pub sent_keep_alive: Counter,
    pub generated_full: Counter,
    pub generated_change: Counter,
    pub updates_ok: Counter,
    pub updates_error: Counter,
}

impl StreamMeters {
    fn new() -> Self {
        describe();
        let generated = |kind: &'static str| counter!("headscale_mapresponse_generated_total", "response_type" => kind);
        let sent = |kind: &'static str| counter!("headscale_mapresponse_sent_total", "status" => "ok", "type" => kind);
        let updates =
            |status: &'static str| counter!("headscale_mapresponse_endpoint_updates_total", "status" => status);
        Self {
            streams: gauge!("quorumscale_streams"),
            changes: counter!("quorumscale_changes_total"),
            changes_lost: counter!("quorumscale_changes_lost_total"),
            marked: counter!("quorumscale_changes_marked_total"),
            coalesced: counter!("quorumscale_changes_coalesced_total"),
            change_sent: histogram!("quorumscale_change_told_seconds"),
            maps_waiting: gauge!("quorumscale_maps_waiting"),
            reports_waiting: gauge!("quorumscale_reports_waiting"),
            report_batch: histogram!("quorumscale_report_batch_reports"),
            rendered_bytes: counter!("quorumscale_map_rendered_bytes_total"),
            compressed_bytes: counter!("quorumscale_map_compressed_bytes_total"),
            sent_bytes: counter!("quorumscale_map_sent_bytes_total"),
            sent_full: sent("full"),
            sent_change: sent("change"),
            sent_keep_alive: sent("keepalive"),
            generated_full: generated("full"),
            generated_change: generated("change"),
            updates_ok: updates("ok"),
            updates_error: updates("error"),
        }
    }

    /// Records the end of a stream. `cause` is `None` if the client closed it.
    pub fn ended(&self, cause: Option<StreamEnd>) {
        let reason = match cause {
            Some(StreamEnd::Moved(_)) => "moved",
            None => "client_gone",
            Some(StreamEnd::Replaced) => "replaced",
            Some(StreamEnd::NodeGone) => "node_gone",
            Some(StreamEnd::Stopping) => "stopping",
        };
        counter!("headscale_mapresponse_ended_total", "reason" => reason).increment(1);
    }
}

fn describe() {
    describe_gauge!("quorumscale_streams", "Open map streams on this replica.");
    describe_counter!("quorumscale_changes_total", "Applied changes to nodes, users, the policy and replicas.");
    describe_counter!(
        "quorumscale_changes_lost_total",
        "Times that full maps were resent to all streams because changes arrived too fast to distribute."
    );
    describe_counter!("quorumscale_changes_marked_total", "Changes queued for map streams, counted once per stream.");
    describe_counter!(
        "quorumscale_changes_coalesced_total",
        "Queued changes that were merged with an earlier, unsent change."
    );
    describe_histogram!(
        "quorumscale_change_told_seconds",
        "Time from applying a change until the last affected stream has sent it."
    );
    describe_gauge!("quorumscale_maps_waiting", "Clients waiting for their full map during a reconnect storm.");
    describe_gauge!("quorumscale_reports_waiting", "Client reports waiting to be batched into a command.");
    describe_histogram!("quorumscale_report_batch_reports", "Number of client reports per command.");
    describe_counter!("quorumscale_map_rendered_bytes_total", "Bytes of JSON rendered for map messages.");
    describe_counter!("quorumscale_map_compressed_bytes_total", "Bytes produced by compressing map messages.");
    describe_counter!("quorumscale_map_sent_bytes_total", "Bytes of map messages sent to clients.");
    describe_counter!("headscale_mapresponse_generated_total", "Map messages rendered, by type.");
    describe_counter!("headscale_mapresponse_sent_total", "Map messages sent, by type.");
    describe_counter!("headscale_mapresponse_ended_total", "Map streams closed, by reason.");
    describe_counter!(
        "headscale_mapresponse_endpoint_updates_total",
        "Node updates received outside a map stream, by status."
    );
}
