//! Derives the cluster's options from the configuration.

use quorumscale_cluster::Cluster;
use quorumscale_config::{Config, LiveConfig, key};
use quorumscale_settings::core_settings;
use quorumscale_state::ReplicaId;

pub(super) fn of(config: &Config) -> quorumscale_cluster::Options {
    let section = &config.cluster;
    quorumscale_cluster::Options {
        id: ReplicaId(section.id),
        data_dir: config.data_dir.clone(),
        listen_addr: section.listen_addr,
        advertise_addr: section.advertise_addr.clone(),
        peers: section.peers.iter().map(|peer| (ReplicaId(peer.id), peer.address.clone())).collect(),
        initial_state: section.initial_state,
        stateful_set: section.stateful_set.clone(),
        servers: section.servers.clone(),
        secret_path: section.secret_path.clone(),
        previous_secret_path: section.previous_secret_path.clone(),
        settings: core_settings(config),
        noise_key_path: config.noise_private_key_path.clone(),
        heartbeat_interval: section.heartbeat_interval,
        snapshot_every: section.snapshot_every,
        keep_log: section.keep_log,
        compare_every: quorumscale_cluster::Options::COMPARE_INTERVAL,
        scrub_interval: section.scrub_interval,
        disk_reserve: section.disk_reserve,
        slow_sync: section.slow_sync,
        is_witness: config.get(key::CLUSTER_WITNESS),
        peer_handshakes: config.limits.peer_handshakes,
        // The default waits for the cluster's settings, which may turn backups off or have another key.
        backup: section.backup.clone().filter(|schedule| !schedule.uses_cluster_secret()),
        autopilot: section.autopilot,
        election_timeout: section.election_timeout.clone(),
        fixed_election_timeout: section.timing.fixes_election_timeout(),
    }
}

/// Updates the cluster's preferred leader and autopilot whenever the configuration changes.
pub(super) async fn follow(cluster: Cluster, mut config: LiveConfig) {
    loop {
        let current = config.borrow_and_update().clone();
        cluster.set_preferred_leader(current.cluster.preferred_leader.map(ReplicaId));
        cluster.set_autopilot(current.cluster.autopilot);
        if config.changed().await.is_err() {
            return;
        }
    }
}
