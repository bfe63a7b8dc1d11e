//! Gives a confirmed copy its generation, and keeps its owner records. See [`quorumscale_cluster::succession`].

use crate::dns_records;
use quorumscale_cluster::{Cluster, archive, succession};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_state::generation;
use std::time::Duration;

/// The time between attempts.
const DELAY: Duration = Duration::from_millis(500);
/// An outage must not keep a copy without a generation. An old copy could otherwise return and assign itself the highest.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(20);
/// An outage of a provider must not keep production from starting.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// Steps aside if a newer copy exists. Call this before the replica serves clients or starts tasks that send anything.
pub async fn check_at_start(cluster: &Cluster, config: &LiveConfig) {
    if !cluster.is_production() {
        return;
    }
    succession::serve_members(cluster);
    let config = config.borrow().clone();
    let read = async {
        succession::until_ready(cluster).await;
        while !survey(cluster, &config).await && !cluster.is_removed() {
            tokio::time::sleep(DELAY).await;
        }
    };
    if tokio::time::timeout(START_TIMEOUT, read).await.is_err() {
        tracing::warn!(
            "cannot read all owner records at the DNS provider and the backup storage: starting without them"
        );
    }
    succession::consult_members(cluster).await;
}

/// Reads the owner records at everything that the copies share. Returns false if a stored one cannot be read.
async fn survey(cluster: &Cluster, config: &Config) -> bool {
    let (has_name, has_storage, ()) = tokio::join!(
        dns_records::check_owner(cluster, config),
        archive::check_owners(cluster, config.cluster.backup.as_ref()),
        quorumscale_client_access::exchange_claims(cluster, config),
    );
    has_name && has_storage
}

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig) {
    tokio::join!(
        assign(&cluster, &config),
        archive::keep_owner_records(&cluster),
        succession::inform_members(&cluster)
    );
}

async fn assign(cluster: &Cluster, config: &LiveConfig) {
    succession::until_ready(cluster).await;
    while generation::current(&cluster.view()).is_none() && !cluster.is_removed() {
        let is_leader = cluster.is_leader() && cluster.linearizable().await.is_ok();
        tokio::time::sleep(DELAY).await;
        if !is_leader {
            continue;
        }
        let config = config.borrow().clone();
        if !tokio::time::timeout(SURVEY_TIMEOUT, survey(cluster, &config)).await.unwrap_or(false) {
            tracing::warn!("cannot read all owner records: this cluster's generation may depend on its clock");
        }
        if let Err(error) = succession::assign_generation(cluster).await {
            tracing::debug!(%error, "cannot assign the generation");
        }
    }
}
