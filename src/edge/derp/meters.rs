//! The relay's metrics. The handles are looked up once, because they are used for every packet.

use metrics::{Counter, Gauge, counter, describe_counter, describe_gauge, gauge};

/// The relay's metric handles. Create them after installing the recorder, or nothing is recorded.
pub(super) struct RelayMeters {
    pub(super) clients: Gauge,
    pub(super) accepted: Counter,
    /// Connections that ended before the client was admitted, by reason.
    pub(super) refused_busy: Counter,
    pub(super) refused_handshake: Counter,
    pub(super) refused_not_admitted: Counter,
    pub(super) refused_full: Counter,
    pub(super) packets_in: Counter,
    pub(super) bytes_in: Counter,
    pub(super) packets_out: Counter,
    pub(super) bytes_out: Counter,
    /// Packets whose destination was not connected.
    pub(super) dropped_unknown: Counter,
    /// Packets that were dropped because the destination's queue was full.
    pub(super) dropped_full: Counter,
    pub(super) write_timeouts: Counter,
    pub(super) forwarded: Counter,
}

impl RelayMeters {
    pub(super) fn new() -> Self {
        describe_gauge!("quorumscale_derp_clients", "Clients connected to this replica's relay.");
        describe_counter!("quorumscale_derp_accepted_total", "Client connections accepted by the relay.");
        describe_counter!("quorumscale_derp_refused_total", "Connections rejected by the relay, by reason.");
        describe_counter!("quorumscale_derp_packets_total", "Packets received and sent by the relay, by direction.");
        describe_counter!("quorumscale_derp_bytes_total", "Packet bytes received and sent by the relay, by direction.");
        describe_counter!("quorumscale_derp_dropped_packets_total", "Packets dropped by the relay, by reason.");
        describe_counter!(
            "quorumscale_derp_write_timeouts_total",
            "Relay clients disconnected because a write timed out."
        );
        describe_counter!("quorumscale_derp_forwarded_packets_total", "Packets forwarded to another replica's relay.");
        describe_gauge!("quorumscale_derp_mesh_links", "Open links to other replicas' relays.");
        let refused = |reason: &'static str| counter!("quorumscale_derp_refused_total", "reason" => reason);
        let packets = |direction: &'static str| counter!("quorumscale_derp_packets_total", "direction" => direction);
        let bytes = |direction: &'static str| counter!("quorumscale_derp_bytes_total", "direction" => direction);
        let dropped = |reason: &'static str| counter!("quorumscale_derp_dropped_packets_total", "reason" => reason);
        Self {
            clients: gauge!("quorumscale_derp_clients"),
            accepted: counter!("quorumscale_derp_accepted_total"),
            refused_busy: refused("busy"),
            refused_handshake: refused("handshake"),
            refused_not_admitted: refused("not_admitted"),
            refused_full: refused("full"),
            packets_in: packets("in"),
            bytes_in: bytes("in"),
            packets_out: packets("out"),
            bytes_out: bytes("out"),
            dropped_unknown: dropped("unknown_destination"),
            dropped_full: dropped("queue_full"),
            forwarded: counter!("quorumscale_derp_forwarded_packets_total"),
            write_timeouts: counter!("quorumscale_derp_write_timeouts_total"),
        }
    }

    /// Counts the packets that a full queue dropped for a new one. `None` means that the new one had no destination.
    pub(super) fn count_drops(&self, displaced: Option<usize>) {
        match displaced {
            Some(0) => {}
            Some(count) => self.dropped_full.increment(count as u64),
            None => self.dropped_unknown.increment(1),
        }
    }
}
