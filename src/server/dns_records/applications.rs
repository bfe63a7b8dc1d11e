//! Creates the address records of applications at the DNS provider, and keeps them equal to the healthy ingresses.
//!
//! Only a name without records is taken. An owner record marks it, so that records which an admin created are never
//! changed or deleted.

use super::{GRACE, INTERVAL, PublishError, RETRY, changes};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_dns::public_name::{self, Entrances};
use quorumscale_dns::server_name::ServerName;
use quorumscale_state::{State, apps};
use quorumscale_util::backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How often each name is read anyway. Providers limit requests, and there can be many applications.
const REFRESH: Duration = Duration::from_secs(6 * 3600);
const MAX_RETRY: Duration = Duration::from_secs(10 * 60);
/// How long every replica remembers a deleted application, in case it becomes the leader before the records are gone.
const REMEMBER: Duration = Duration::from_secs(24 * 3600);
const SERVER_LOOKUP: Duration = Duration::from_secs(60);

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig) {
    let cluster = &cluster;
    quorumscale_settings::restart_on_change(config, inputs, |(provider, server)| async move {
        cluster.report(Concern::AppRecords, None);
        if let Some(provider) = provider {
            maintain(cluster, &provider, &server).await;
        }
    })
    .await;
}

fn inputs(config: &Config) -> (Option<DnsProvider>, String) {
    (config.https.provider.clone().filter(|it| it.full_api().is_some()), config.server_url.host().to_owned())
}

/// The domain of a current or recently deleted application.
struct Name {
    last_used: Instant,
    /// The addresses of the last attempt, which are none for a deleted application.
    attempted: Option<BTreeSet<IpAddr>>,
    next: Instant,
    backoff: Backoff,
    problem: Option<String>,
}

async fn maintain(cluster: &Cluster, provider: &DnsProvider, server: &str) {
    let (mut names, mut addresses) = (BTreeMap::<String, Name>::new(), Addresses::default());
    loop {
        cluster.metronome().tick(INTERVAL).await;
        let (view, now) = (cluster.view(), Instant::now());
        for app in apps::all(&view) {
            let backoff = Backoff::new(RETRY, REFRESH);
            let new = Name { last_used: now, attempted: None, next: now, backoff, problem: None };
            names.entry(app.spec.domain.to_string()).or_insert(new).last_used = now;
        }
        names.retain(|_, name| name.last_used.elapsed() < REMEMBER);
        if !names.is_empty() {
            // Followers also check, so that a new leader knows which replicas have only just stopped.
            let entrances = addresses.observe(&view, server).await;
            for (domain, name) in &mut names {
                update(cluster, provider, &entrances, domain, name).await;
            }
        }
        cluster.report(Concern::AppRecords, names.values().find_map(|name| name.problem.clone()));
    }
}

async fn update(cluster: &Cluster, provider: &DnsProvider, entrances: &Entrances, domain: &str, name: &mut Name) {
    if !cluster.is_leader() || !cluster.is_production() {
        (name.attempted, name.problem) = (None, None);
        return;
    }
    let is_used = apps::by_domain(&cluster.view(), domain).is_some();
    let wanted = if is_used { entrances.healthy.clone() } else { BTreeSet::new() };
    // Without a healthy ingress the records stay, because resolvers would cache their absence.
    if is_used && wanted.is_empty() {
        return;
    }
    if name.attempted.as_ref() == Some(&wanted) && Instant::now() < name.next {
        return;
    }
    // A new leader's view may lack an application that has just been restored.
    let confirmed = cluster.linearizable().await.ok().filter(|view| apps::by_domain(view, domain).is_some() == is_used);
    let Some(owner) = confirmed.and_then(|view| owner_record(&view)) else { return };
    let result = match ServerName::find(provider, domain).await {
        Ok(records) if is_used => publish(&records, owner, entrances).await,
        Ok(records) => remove(&records, &owner).await.map(|()| Outcome::Done).map_err(PublishError::from),
        // The admin maintains the records of other zones.
        Err(error) if error.is_other_zone() => Ok(Outcome::Done),
        Err(error) => Err(error.into()),
    };
    let pause = match &result {
        Ok(Outcome::Done) => REFRESH,
        Ok(Outcome::Taken) => name.backoff.delay(),
        Err(_) => name.backoff.delay().min(MAX_RETRY),
    };
    if matches!(result, Ok(Outcome::Done)) {
        name.backoff.reset()
    } else {
        name.backoff.increase()
    }
    (name.attempted, name.next) = (Some(wanted), Instant::now() + pause);
    name.problem = result.err().map(|error| format!("cannot update the records of {domain}: {error}"));
}

enum Outcome {
    Done,
    /// The name has other records, which the admin may be about to delete.
    Taken,
}

/// Names the cluster by its Noise key, so that a restored cluster continues to maintain the records.
fn owner_record(view: &State) -> Option<String> {
    Some(format!("quorumscale-app-{}", hex::encode(&view.server_keys()?.noise_public.0[..8])))
}

async fn publish(records: &ServerName, owner: String, entrances: &Entrances) -> Result<Outcome, PublishError> {
    let (owners, current) = (records.owners().await?, records.addresses().await?);
    if !owners.contains(&owner) {
        if !owners.is_empty() || !current.is_empty() || records.is_alias().await? {
            return Ok(Outcome::Taken);
        }
        records.set_owner(owner).await?;
    }
    for (kind, values) in changes(&current, &Vec::from_iter(entrances.all.iter().copied()), &entrances.healthy)? {
        records.set_addresses(kind, &values).await?;
    }
    Ok(Outcome::Done)
}

async fn remove(records: &ServerName, owner: &str) -> Result<(), ProviderError> {
    if records.owners().await?.iter().any(|found| found == owner) {
        records.set_addresses("A", &[]).await?;
        records.set_addresses("AAAA", &[]).await?;
        records.remove_owner().await?;
    }
    Ok(())
}

/// Follows the ingresses' addresses, and keeps each one through a restart.
#[derive(Default)]
struct Addresses {
    last_healthy: BTreeMap<IpAddr, Instant>,
    server: Vec<IpAddr>,
    looked_up: Option<Instant>,
}

impl Addresses {
    async fn observe(&mut self, view: &State, server: &str) -> Entrances {
        if self.looked_up.is_none_or(|time| time.elapsed() > SERVER_LOOKUP) {
            let found = public_name::local_addresses(server).await;
            // After a failed lookup, private addresses would replace the public ones.
            if !found.is_empty() {
                self.server = found;
            }
            self.looked_up = Some(Instant::now());
        }
        let current = Entrances::of(view, &self.server);
        self.last_healthy.extend(current.healthy.iter().map(|address| (*address, Instant::now())));
        self.last_healthy.retain(|_, time| time.elapsed() < GRACE);
        Entrances { healthy: self.last_healthy.keys().copied().collect(), ..current }
    }
}
