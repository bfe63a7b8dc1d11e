//! Deletes expired challenge records at the DNS provider, whose zones hold only so many, and checks that it responds.
//!
//! Every replica remembers the names, so that a new leader also deletes those of its predecessor.

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_dns::DnsSettings;
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::live::Live;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(10 * 60);
const FIRST_RETRY: Duration = Duration::from_secs(60);
/// How long a name is remembered after its last challenge has expired.
const MEMORY: Duration = Duration::from_secs(6 * 60 * 60);

/// Runs until the future is dropped. `settings` changes when certificates are turned on.
pub async fn run(
    cluster: Cluster,
    provider: Live<Option<DnsProvider>>,
    mut settings: watch::Receiver<Arc<DnsSettings>>,
) {
    let (mut names, mut checked, mut next_check) = (BTreeMap::new(), None, Instant::now());
    let mut backoff = Backoff::new(FIRST_RETRY, CHECK_INTERVAL);
    loop {
        let Some(provider) = provider.get() else {
            cluster.report(Concern::DnsProvider, None);
            if settings.changed().await.is_err() {
                std::future::pending().await
            }
            continue;
        };
        let now = Instant::now();
        names.extend(cluster.view().challenged_names().map(|name| (name, now)));
        names.retain(|_, seen| now - *seen < MEMORY);
        let is_due = next_check <= now || checked.as_ref() != Some(&provider);
        if !cluster.is_leader() || !cluster.is_production() {
            cluster.report(Concern::DnsProvider, None);
        } else if is_due || cluster.reported(Concern::DnsProvider).is_none() {
            let mut problem = delete_expired(&cluster, &provider, &mut names, now).await;
            // Hosted tailnets usually share the default tailnet's account, and with it a rate limit.
            if let Some(api) = provider.full_api().filter(|_| is_due && cluster.tailnet().is_default()) {
                let domain = cluster.view().base_domain().to_owned();
                problem = problem.or(api.zone_of(&domain).await.err().map(ProviderError::from));
            }
            if is_due || problem.is_some() {
                if problem.is_none() || checked.as_ref() != Some(&provider) {
                    backoff.reset();
                }
                let pause = problem.as_ref().map_or(CHECK_INTERVAL, |error| backoff.next_delay(error.retry_after()));
                (checked, next_check) = (Some(provider), Instant::now() + pause);
                cluster.report(Concern::DnsProvider, problem.map(|it| format!("nodes cannot get certificates: {it}")));
            }
        }
        cluster.metronome().tick(INTERVAL).await;
    }
}

/// Deletes the records of the names that were last seen before `now`, and returns the first error.
async fn delete_expired(
    cluster: &Cluster,
    provider: &DnsProvider,
    names: &mut BTreeMap<String, Instant>,
    now: Instant,
) -> Option<ProviderError> {
    let expired: Vec<_> = names.iter().filter(|(_, seen)| **seen < now).map(|(name, _)| name.clone()).collect();
    for name in expired {
        let view = cluster.linearizable().await.ok()?;
        let is_ours = name.ends_with(view.base_domain());
        if !view.challenged_names().any(|it| it == name)
            && let Err(error) = provider.replace(&format!("_acme-challenge.{name}"), "TXT", &[]).await
            && is_ours
        {
            return Some(error);
        }
        names.remove(&name);
    }
    None
}
