//! Periodically updates the cluster, tailnet and process gauges in `/metrics`, and samples the cluster's activity.

use super::key_expiry;
use super::process::Process;
use metrics::{describe_gauge, gauge};
use quorumscale_cluster::{Cluster, ClusterStatus};
use quorumscale_history::History;
use quorumscale_state::{LoginDecision, State};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often the gauges are updated. This is less than half of the typical Prometheus scrape interval of 15 s.
const UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// Updates the gauges until `stop` is canceled. [`crate::metrics::install`] must be called first.
pub async fn run(cluster: Cluster, history: Arc<History>, stop: CancellationToken) {
    describe();
    key_expiry::describe();
    gauge!("quorumscale_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1.0);
    let mut counted = None;
    loop {
        gauge!("quorumscale_cluster_quorum").set(flag(*cluster.quorum().borrow()));
        gauge!("quorumscale_cluster_leads").set(flag(leads(&cluster)));
        // Updating the tailnet gauges iterates over all sessions, so only do it when the state has changed.
        let view = cluster.view();
        if counted.replace(view.index()) != Some(view.index()) {
            tailnet(&view);
            tailnet_lock(&view);
        }
        key_expiry::update(&view, cluster.now());
        process();
        let status = history.activity.sample(&cluster).await;
        members(&status);
        client_access(&status);
        tokio::select! {
            () = cluster.metronome().tick(UPDATE_INTERVAL) => {}
            () = stop.cancelled() => return,
        }
    }
}

/// Returns whether this replica is the leader and has a quorum. An isolated leader still reports itself as the leader,
/// even after its followers have elected another.
fn leads(cluster: &Cluster) -> bool {
    cluster.is_leader() && *cluster.quorum().borrow()
}

fn describe() {
    for (name, help) in [
        ("quorumscale_build_info", "Always 1, labeled with the server's version."),
        ("quorumscale_cluster_quorum", "Whether this replica can reach a quorum (1) or not (0)."),
        ("quorumscale_cluster_leads", "Whether this replica is the leader and has a quorum (1) or not (0)."),
        ("quorumscale_cluster_members", "Number of replicas in the cluster."),
        ("quorumscale_cluster_healthy_members", "Number of replicas that are reachable and up to date."),
        ("quorumscale_cluster_failures_tolerated", "Number of voters that can fail without losing the quorum."),
        ("quorumscale_cluster_warnings", "Number of warnings in \"cluster status\"."),
        ("quorumscale_cluster_applied_index", "Index of the last log entry that this replica has applied."),
        ("quorumscale_cluster_lag_entries", "Number of log entries by which this replica lags the leader."),
        (
            "quorumscale_single_point_of_failure",
            "Whether restarting clients depend on a single replica or address (1) or not (0).",
        ),
        ("quorumscale_virtual_ip_configured", "Whether the cluster has a virtual IP (1) or not (0)."),
        ("quorumscale_virtual_ip_held", "Whether this replica holds the virtual IP (1) or not (0)."),
        ("quorumscale_backup_interval_seconds", "Interval between scheduled backups, if they are configured."),
        (
            "quorumscale_backup_last_timestamp_seconds",
            "Unix time of the last successful backup, or 0 if there is none.",
        ),
        ("quorumscale_nodes", "Number of nodes in the tailnet, by state: all, online, expired, ephemeral, locked_out."),
        ("quorumscale_lock_enabled", "Whether tailnet lock is enabled (1) or not (0)."),
        ("quorumscale_lock_trusted_keys", "Number of keys that tailnet lock trusts."),
        ("quorumscale_lock_log_entries", "Number of entries in tailnet lock's log."),
        ("quorumscale_users", "Number of users in the tailnet."),
        ("quorumscale_logins_waiting", "Number of logins waiting for approval."),
        ("headscale_nodestore_nodes", "Number of nodes in the tailnet."),
        ("process_resident_memory_bytes", "Resident memory size in bytes."),
        ("quorumscale_anonymous_memory_bytes", "Resident heap and stack memory, without code and other mapped files."),
        ("process_open_fds", "Number of open file descriptors."),
        ("process_max_fds", "Maximum number of open file descriptors."),
    ] {
        describe_gauge!(name, help);
    }
}

fn tailnet(view: &State) {
    let (online, expired, ephemeral) = (view.online_count(), view.expired_count(), view.ephemeral_count());
    let all = number(view.node_count());
    gauge!("headscale_nodestore_nodes").set(all);
    gauge!("quorumscale_nodes", "state" => "all").set(all);
    for (state, count) in [("online", online), ("expired", expired), ("ephemeral", ephemeral)] {
        gauge!("quorumscale_nodes", "state" => state).set(number(count));
    }
    gauge!("quorumscale_users").set(number(view.users().count()));
    let waiting = view.logins().filter(|login| login.verdict == LoginDecision::Waiting).count();
    gauge!("quorumscale_logins_waiting").set(number(waiting));
    gauge!("quorumscale_cluster_applied_index").set(view.index() as f64);
}

fn tailnet_lock(view: &State) {
    let log = view.lock_log();
    gauge!("quorumscale_nodes", "state" => "locked_out").set(number(view.locked_out_count()));
    gauge!("quorumscale_lock_enabled").set(flag(log.is_some()));
    gauge!("quorumscale_lock_trusted_keys").set(number(log.map_or(0, |log| log.keys().count())));
    gauge!("quorumscale_lock_log_entries").set(number(log.map_or(0, |log| log.entry_count())));
}

fn members(status: &ClusterStatus) {
    gauge!("quorumscale_cluster_members").set(number(status.members.len()));
    gauge!("quorumscale_cluster_healthy_members").set(number(status.members.iter().filter(|m| m.healthy).count()));
    gauge!("quorumscale_cluster_failures_tolerated").set(number(status.failures_tolerated));
    gauge!("quorumscale_cluster_warnings").set(number(status.warnings.len()));
    let own = status.members.iter().find(|member| member.id == status.answered_by);
    gauge!("quorumscale_cluster_lag_entries").set(own.and_then(|own| own.lag).unwrap_or(0) as f64);
    if let Some(backup) = &status.backup {
        gauge!("quorumscale_backup_interval_seconds").set(backup.interval_seconds as f64);
        let saved = backup.last.as_ref().and_then(|last| last.time.parse::<jiff::Timestamp>().ok());
        gauge!("quorumscale_backup_last_timestamp_seconds").set(saved.map_or(0.0, |saved| saved.as_second() as f64));
    }
}

fn client_access(status: &ClusterStatus) {
    let Some(access) = &status.client_access else { return };
    gauge!("quorumscale_single_point_of_failure").set(flag(access.single_point_of_failure.is_some()));
    gauge!("quorumscale_virtual_ip_configured").set(flag(access.virtual_ip.is_some()));
    gauge!("quorumscale_virtual_ip_held").set(flag(access.virtual_ip_holder == Some(status.answered_by)));
}

/// Updates the process metrics, using the same names as the Prometheus client libraries. They are omitted if `/proc` is
/// unavailable.
fn process() {
    let now = Process::now();
    if let Some(bytes) = now.resident_bytes {
        gauge!("process_resident_memory_bytes").set(bytes as f64);
    }
    if let Some(bytes) = now.anonymous_bytes {
        gauge!("quorumscale_anonymous_memory_bytes").set(bytes as f64);
    }
    if let Some(files) = now.open_files {
        gauge!("process_open_fds").set(number(files));
    }
    if let Some(files) = now.max_open_files {
        gauge!("process_max_fds").set(files as f64);
    }
}

fn number(count: usize) -> f64 {
    count as f64
}

fn flag(value: bool) -> f64 {
    f64::from(u8::from(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{Allocation, Settings};

    #[test]
    fn leader_without_quorum_is_not_counted() {
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: None,
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        });
        assert!(leads(&cluster));
        cluster.set_quorum(false);
        assert!(cluster.is_leader() && !leads(&cluster), "an isolated leader would suppress the no-leader alert");
    }
}
