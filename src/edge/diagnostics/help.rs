//! Help text for the metrics of components that have no `meters` module, and for those that several components share.

use metrics::{describe_counter, describe_gauge, describe_histogram};

pub fn register() {
    describe_histogram!(
        "quorumscale_slow_step_seconds",
        "CPU time of the task polls and log entries that took over 1 ms."
    );
    for (name, help) in [
        ("quorumscale_comparisons_total", "Comparisons of the replicas' records that this replica led, by result."),
        ("quorumscale_damaged_snapshots_total", "Damaged snapshots that this replica has found."),
        ("quorumscale_handshakes_waited_total", "Handshakes that had to wait for their turn."),
        ("quorumscale_limited_total", "Requests that a rate limit rejected, by kind."),
        ("quorumscale_noise_refused_total", "Noise connections that were rejected."),
        ("quorumscale_oidc_logins_total", "Steps of logins with an identity provider, by outcome."),
        ("quorumscale_rollbacks_total", "Times that this replica found its data replaced by an older copy."),
        ("quorumscale_scrubs_total", "Comparisons of this replica's disk with its memory, by result."),
        ("quorumscale_strangers_closed_total", "Unauthenticated connections that were closed to make room."),
        ("quorumscale_tailnet_refusals_total", "Requests and packets that a limit rejected, by hosted tailnet."),
        ("quorumscale_tailnet_usage_total", "The resources that each hosted tailnet has used on this replica."),
    ] {
        describe_counter!(name, help);
    }
    for (name, help) in [
        ("quorumscale_clock_off_seconds", "How far this replica's clock is ahead of the replicas' median."),
        ("quorumscale_longest_step_seconds", "CPU time of the longest step since the start, by kind."),
        ("quorumscale_disk_free_bytes", "Free space on the disk that holds the data directory."),
        ("quorumscale_disk_low", "Whether the disk is nearly full (1) or not (0)."),
        ("quorumscale_disk_slow", "Whether the disk syncs too slowly (1) or not (0)."),
        ("quorumscale_noise_connections", "Open control connections of clients to this replica."),
        (
            "quorumscale_replica_differs",
            "Whether a replica's records of a kind differ from the others' (1) or not (0).",
        ),
        (
            "quorumscale_replica_withdrawn",
            "Whether a service of this replica is withdrawn from clients (1) or not (0).",
        ),
        (
            "quorumscale_status_problem",
            "Whether this replica reports a kind of problem in \"cluster status\" (1) or not (0).",
        ),
        ("quorumscale_writes_halted", "Whether writes are halted because the replicas differ (1) or not (0)."),
    ] {
        describe_gauge!(name, help);
    }
    // A dashboard must show 0 for a replica that no client has reached.
    metrics::gauge!("quorumscale_noise_connections").increment(0);
    describe_histogram!("quorumscale_scrub_seconds", "Time to compare this replica's disk with its memory.");
}
