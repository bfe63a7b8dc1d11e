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

    /// Records the end of a stream. `why` is `None` if the client closed it.
    pub fn ended(&self, why: Option<StreamEnd>) {
        let reason = match why {
            None => "client_gone",
            Some(StreamEnd::Replaced) => "replaced",
            Some(StreamEnd::NodeGone) => "node_gone",
            Some(StreamEnd::Stopping) => "stopping",
        };
        counter!("headscale_mapresponse_ended_total", "reason" => reason).increment(1);
    }
}

fn describe() {
    describe_gauge!("quorumscale_streams", "Map streams that this replica holds.");
    describe_counter!("quorumscale_changes_total", "Changes of nodes, users, policy and replicas that were applied.");
    describe_counter!(
        "quorumscale_changes_lost_total",
        "Times that all streams were sent their full map, since changes came faster than they could be distributed."
    );
    describe_counter!(
        "quorumscale_changes_marked_total",
        "Changes that a stream had to be sent, counted for each stream."
    );
    describe_counter!(
        "quorumscale_changes_coalesced_total",
        "Of these, changes that went into one message with an earlier one that was not sent yet."
    );
    describe_histogram!(
        "quorumscale_change_told_seconds",
        "From an applied change until the last stream that had to be sent it handed it to its connection."
    );
    describe_gauge!(
        "quorumscale_maps_waiting",
        "Clients that connected in a reconnect storm and wait for their full map."
    );
    describe_gauge!("quorumscale_reports_waiting", "Reports of clients that are in no command yet.");
    describe_histogram!("quorumscale_report_batch_reports", "Reports of clients that became one command.");
    describe_counter!("quorumscale_map_rendered_bytes_total", "Bytes of JSON that were rendered for map messages.");
    describe_counter!("quorumscale_map_compressed_bytes_total", "Bytes that compression made of them.");
    describe_counter!("quorumscale_map_sent_bytes_total", "Bytes of map messages that were sent.");
    describe_counter!("headscale_mapresponse_generated_total", "Map messages that were rendered, by kind.");
    describe_counter!("headscale_mapresponse_sent_total", "Map messages that were sent, by kind.");
    describe_counter!("headscale_mapresponse_ended_total", "Map streams that ended, by reason.");
    describe_counter!(
        "headscale_mapresponse_endpoint_updates_total",
        "Updates that clients sent outside of their streams."
    );
}
