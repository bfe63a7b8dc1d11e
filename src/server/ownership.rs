//! Gives a confirmed copy its generation, and keeps its owner records. See [`quorumscale_cluster::succession`].

use crate::dns_records;
use quorumscale_cluster::{Cluster, archive, succession};
use quorumscale_config::LiveConfig;
use quorumscale_state::generation;
use std::time::Duration;

/// The time for the configuration to follow the stored settings after a start, and between attempts.
const DELAY: Duration = Duration::from_millis(500);
/// An outage must not keep a copy without a generation. An old copy could otherwise return and assign itself the highest.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(20);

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
        let survey = futures::future::join3(
            dns_records::check_owner(cluster, &config),
            archive::check_owners(cluster, config.cluster.backup.as_ref()),
            quorumscale_client_access::exchange_claims(cluster, &config),
        );
        if tokio::time::timeout(SURVEY_TIMEOUT, survey).await.is_err() {
            tracing::warn!("cannot read all owner records in time: this cluster's generation may depend on its clock");
        }
        if let Err(error) = succession::assign_generation(cluster).await {
            tracing::debug!(%error, "cannot assign the generation");
        }
    }
}
