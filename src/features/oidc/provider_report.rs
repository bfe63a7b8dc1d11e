//! Reports this replica's identity providers, so that the state notices when one is removed.

use quorumscale_cluster::Cluster;
use quorumscale_config::LiveConfig;
use quorumscale_state::people::provider_id::id_prefixes;
use quorumscale_state::{Command, ProviderReport};
use std::collections::BTreeSet;
use std::time::Duration;

/// How often a report is repeated if the state lacks it, or still counts the providers of a removed replica.
const INTERVAL: Duration = Duration::from_secs(5);

/// Keeps the report up to date until the future is dropped.
pub async fn report_providers(cluster: Cluster, mut config: LiveConfig) {
    let (mut previous, mut applied) = (BTreeSet::new(), cluster.applied());
    loop {
        let providers: BTreeSet<_> =
            config.borrow_and_update().oidc.iter().flat_map(|oidc| id_prefixes(&oidc.issuer)).collect();
        // Only the cluster's settings change while a replica runs.
        let report = ProviderReport { replica: cluster.id(), removed_everywhere: &previous - &providers, providers };
        let is_due = cluster.view().needs_provider_report(&report);
        let is_ready = cluster.view().replica(cluster.id()).is_some();
        if !is_due
            || is_ready && cluster.submit(Default::default(), Command::ReportProviders(report.clone())).await.is_ok()
        {
            previous = report.providers;
        }
        tokio::select! {
            Ok(()) = config.changed() => {}
            Ok(()) = applied.changed(), if is_due && !is_ready => {}
            () = tokio::time::sleep(INTERVAL) => {}
        }
    }
}

/// Like [`report_providers`], for a hosted tailnet. All replicas have the same providers, so the leader speaks for them.
pub async fn report_hosted_providers(cluster: Cluster, mut config: LiveConfig) {
    let mut leadership = cluster.leadership();
    loop {
        let providers: BTreeSet<_> =
            config.borrow_and_update().oidc.iter().flat_map(|oidc| id_prefixes(&oidc.issuer)).collect();
        let known = cluster.view().used_providers();
        let is_due = *leadership.borrow_and_update() && known != providers;
        let report = ProviderReport { replica: cluster.id(), removed_everywhere: &known - &providers, providers };
        let has_failed = is_due && cluster.submit(Default::default(), Command::ReportProviders(report)).await.is_err();
        tokio::select! {
            Ok(()) = config.changed() => {}
            Ok(()) = leadership.changed() => {}
            () = tokio::time::sleep(INTERVAL), if has_failed => {}
            else => std::future::pending().await,
        }
    }
}
