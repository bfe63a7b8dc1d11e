//! Keeps the address records of `server_url` equal to the healthy replicas (`cluster.manage_dns_records`).
//!
//! Every copy of a cluster has the provider's credentials, so the leader reads the name's owner record before each
//! change. Providers have no conditional writes. If two copies write at once, both check again soon afterward, the
//! older one steps aside, and the newer one repairs the records.

pub mod applications;

use quorumscale_cluster::{Cluster, Concern, succession};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_dns::public_name::is_public;
use quorumscale_dns::server_name::ServerName;
use quorumscale_state::{LeaseHolder, ReplicaId, generation};
use quorumscale_util::backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(2);
/// How long a replica must be down to lose its record, so that a restart changes nothing.
const GRACE: Duration = Duration::from_secs(15);
const RETRY: Duration = Duration::from_secs(15);
/// How often the records are read anyway, in case someone has changed them. deSEC allows 2,000 requests per day.
const REFRESH: Duration = Duration::from_secs(5 * 60);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig) {
    let cluster = &cluster;
    quorumscale_settings::restart_on_change(config, managed_name, |(provider, name)| async move {
        cluster.report(Concern::DnsRecords, None);
        if let Some(provider) = provider {
            succession::until_ready(cluster).await;
            // An old replica must also step aside if it never becomes the leader.
            let check_at_start = async {
                let mut backoff = Backoff::new(INTERVAL, RETRY);
                while read_owner(cluster, &provider, &name).await.is_err() {
                    backoff.pause().await;
                }
            };
            tokio::join!(check_at_start, maintain(cluster, &provider, &name));
        }
    })
    .await;
}

/// Reads the owner record, if the records are managed. Returns false if that fails, which the leader reports.
pub async fn check_owner(cluster: &Cluster, config: &Config) -> bool {
    let (Some(provider), name) = managed_name(config) else { return true };
    read_owner(cluster, &provider, &name).await.is_ok()
}

fn managed_name(config: &Config) -> (Option<DnsProvider>, String) {
    (config.https.provider.clone().filter(|_| config.https.manages_records), config.server_url.host().to_owned())
}

async fn read_owner(cluster: &Cluster, provider: &DnsProvider, name: &str) -> Result<(), ProviderError> {
    honor_owner(cluster, &ServerName::find(provider, name).await?, name).await.map(drop)
}

/// Steps aside if a newer copy owns the name, and returns the owner records.
async fn honor_owner(cluster: &Cluster, records: &ServerName, name: &str) -> Result<Vec<String>, ProviderError> {
    let owners = records.owners().await?;
    succession::honor_stored(cluster, &owners, &format!("the DNS name {name}"));
    Ok(owners)
}

async fn maintain(cluster: &Cluster, provider: &DnsProvider, name: &str) {
    let (mut last_seen, mut checked, mut next) = (BTreeMap::new(), None, Instant::now());
    let mut publisher = Publisher { cluster, provider, name, records: None };
    loop {
        cluster.metronome().tick(INTERVAL).await;
        // Followers also check, so that a new leader knows which replicas have only just stopped.
        let addresses = healthy_addresses(cluster, &mut last_seen).await;
        // A failing join check may mean that the name points elsewhere.
        let joins_fail = [Concern::JoinsFail, Concern::JoinsDegraded].map(|it| cluster.reported(it).is_some());
        let inputs = Some((addresses.clone(), joins_fail));
        if !cluster.is_leader() || !cluster.is_production() || generation::current(&cluster.view()).is_none() {
            cluster.report(Concern::DnsRecords, None);
            next = Instant::now();
        } else if (inputs != checked || next <= Instant::now()) && cluster.linearizable().await.is_ok() {
            let result = publisher.publish(&addresses).await;
            (checked, next) = (inputs, Instant::now() + if matches!(result, Ok(false)) { REFRESH } else { RETRY });
            let problem = result.err().map(|it| format!("cannot update the records of {name}: {it}"));
            cluster.report(Concern::DnsRecords, problem);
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

struct Publisher<'a> {
    cluster: &'a Cluster,
    provider: &'a DnsProvider,
    name: &'a str,
    /// Saves the search for the zone, until an attempt fails.
    records: Option<ServerName>,
}

impl Publisher<'_> {
    /// Returns true if a record had to be changed.
    async fn publish(&mut self, healthy: &BTreeSet<IpAddr>) -> Result<bool, PublishError> {
        let records = match self.records.take() {
            Some(records) => records,
            None => ServerName::find(self.provider, self.name).await?,
        };
        let has_changed = self.update(&records, healthy).await?;
        self.records = Some(records);
        Ok(has_changed)
    }

    async fn update(&self, records: &ServerName, healthy: &BTreeSet<IpAddr>) -> Result<bool, PublishError> {
        let (cluster, name) = (self.cluster, self.name);
        let current = records.addresses().await?;
        // The owner is read last, so that a newer copy has the least time to appear before the writes.
        let owners = honor_owner(cluster, records, name).await?;
        if !cluster.is_production() {
            return Ok(false);
        }
        let (record, mut has_changed) = (succession::stored_record(cluster), false);
        if let Some(record) = record.clone().filter(|record| !owners.contains(record)) {
            records.set_owner(record).await?;
            has_changed = true;
        }
        let own: Vec<_> = cluster.view().replicas().flat_map(|replica| replica.client_addresses.clone()).collect();
        let changes = changes(&current, &own, healthy)?;
        // Only a confirmed copy may take the name from other addresses. They may be a proxy's, or another cluster's.
        if record.is_none() && !changes.is_empty() {
            // Unlike the API, the name servers resolve aliases.
            let resolved = self.provider.addresses(name).await.ok_or(PublishError::NoResponse)?;
            for found in [Vec::from_iter(current), resolved] {
                if let Some(other) = found.first().filter(|_| !found.iter().any(|ip| own.contains(ip))) {
                    return Err(PublishError::Foreign(*other));
                }
            }
        }
        for (kind, values) in &changes {
            records.set_addresses(kind, values).await?;
            tracing::info!(name, ?values, "updated the address records");
        }
        Ok(has_changed || !changes.is_empty())
    }
}

/// A record type and its new values.
type Change = (&'static str, Vec<String>);

/// Returns the record sets that differ from the `healthy` addresses. `own` has the addresses of all replicas.
fn changes(
    current: &BTreeSet<IpAddr>,
    own: &[IpAddr],
    healthy: &BTreeSet<IpAddr>,
) -> Result<Vec<Change>, PublishError> {
    let needs_public = current.iter().chain(own).any(is_public);
    let usable: Vec<_> = healthy.iter().filter(|ip| !needs_public || is_public(ip)).collect();
    if usable.is_empty() {
        return Err(PublishError::NoAddress);
    }
    let mut changes = Vec::new();
    for (kind, is_ipv4) in [("A", true), ("AAAA", false)] {
        let is_of_family = |ip: &&IpAddr| ip.is_ipv4() == is_ipv4;
        let mut wanted: Vec<_> = usable.iter().copied().filter(is_of_family).collect();
        let existing: Vec<_> = current.iter().filter(is_of_family).collect();
        // Resolvers would cache an empty response, beyond the replica's return.
        if wanted.is_empty() {
            wanted.extend(existing.iter().copied().filter(|ip| own.contains(ip)));
        }
        if wanted != existing {
            changes.push((kind, wanted.iter().map(ToString::to_string).collect()));
        }
    }
    Ok(changes)
}
