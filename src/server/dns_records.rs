//! Keeps the address records of `server_url` equal to the healthy replicas (`cluster.manage_dns_records`).

use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_state::{LeaseHolder, ReplicaId};
use quorumscale_util::outbound::is_private;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(2);
/// How long a replica must be down to lose its record, so that a restart changes nothing.
const GRACE: Duration = Duration::from_secs(15);
const RETRY: Duration = Duration::from_secs(15);
/// How often the records are written anyway, in case someone has changed them.
const REFRESH: Duration = Duration::from_secs(60 * 60);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig) {
    let part =
        |it: &Config| (it.https.provider.clone().filter(|_| it.https.manages_records), it.server_url.host().to_owned());
    let cluster = &cluster;
    quorumscale_settings::restart_on_change(config, part, |(provider, name)| async move {
        cluster.report(Concern::DnsRecords, None);
        if let Some(provider) = provider {
            maintain(cluster, &provider, &name).await;
        }
    })
    .await;
}

async fn maintain(cluster: &Cluster, provider: &DnsProvider, name: &str) {
    let (mut last_seen, mut written, mut next) = (BTreeMap::new(), BTreeSet::new(), Instant::now());
    loop {
        cluster.metronome().tick(INTERVAL).await;
        // Followers also check, so that a new leader knows which replicas have only just stopped.
        let addresses = healthy_addresses(cluster, &mut last_seen).await;
        if !cluster.is_leader() {
            cluster.report(Concern::DnsRecords, None);
            next = Instant::now();
        } else if (addresses != written || next <= Instant::now()) && cluster.linearizable().await.is_ok() {
            let problem = publish(cluster, provider, name, &addresses).await.err();
            (written, next) = (addresses, Instant::now() + if problem.is_some() { RETRY } else { REFRESH });
            cluster.report(Concern::DnsRecords, problem.map(|it| format!("cannot update the records of {name}: {it}")));
        }
    }
}

async fn healthy_addresses(cluster: &Cluster, last_seen: &mut BTreeMap<ReplicaId, Instant>) -> BTreeSet<IpAddr> {
    let (view, mut addresses) = (cluster.view(), BTreeSet::new());
    for replica in view.replicas().cloned().collect::<Vec<_>>() {
        let run = LeaseHolder { replica: replica.id, incarnation: replica.incarnation };
        if view.withdrawal(replica.id).client_port.is_none() && cluster.serves_clients(run).await {
            last_seen.insert(replica.id, Instant::now());
        }
        if last_seen.get(&replica.id).is_some_and(|time| time.elapsed() < GRACE) {
            addresses.extend(&replica.client_addresses);
        }
    }
    addresses
}

#[derive(Debug, thiserror::Error)]
enum PublishError {
    #[error("its name servers do not respond")]
    NoResponse,
    #[error(
        "it points at {0}, and at no replica of this cluster. Add a replica's address yourself, or set \
         cluster.client_addresses"
    )]
    Foreign(IpAddr),
    #[error("no healthy replica has an address that clients can reach: set cluster.client_addresses")]
    NoAddress,
    #[error(transparent)]
    Provider(#[from] ProviderError),
}

async fn publish(
    cluster: &Cluster,
    provider: &DnsProvider,
    name: &str,
    addresses: &BTreeSet<IpAddr>,
) -> Result<(), PublishError> {
    let current = provider.addresses(name).await.ok_or(PublishError::NoResponse)?;
    let own: Vec<_> = cluster.view().replicas().flat_map(|replica| replica.client_addresses.clone()).collect();
    // The name may lead to a proxy, or to the cluster that this one is a copy of.
    if let Some(other) = current.first().filter(|_| !current.iter().any(|ip| own.contains(ip))) {
        return Err(PublishError::Foreign(*other));
    }
    let is_public = current.iter().chain(&own).any(|ip| !is_private(*ip) && !ip.is_loopback());
    let usable: Vec<_> = addresses.iter().filter(|ip| !(is_public && (is_private(**ip) || ip.is_loopback()))).collect();
    if usable.is_empty() {
        return Err(PublishError::NoAddress);
    }
    for (kind, is_ipv4) in [("A", true), ("AAAA", false)] {
        let values: Vec<_> = usable.iter().filter(|ip| ip.is_ipv4() == is_ipv4).map(ToString::to_string).collect();
        let has_family = |all: &[IpAddr]| all.iter().any(|ip| ip.is_ipv4() == is_ipv4);
        // Resolvers would cache an empty response, beyond the replica's return.
        if !values.is_empty() || has_family(&current) && !has_family(&own) {
            provider.replace(name, kind, &values).await?;
            tracing::info!(name, ?values, "updated the address records");
        }
    }
    Ok(())
}
