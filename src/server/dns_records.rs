//! Keeps the address records of `server_url` equal to the healthy replicas (`cluster.manage_dns_records`).
//!
//! Every copy of a cluster has the provider's credentials, so the leader reads the name's owner record before each
//! change. Providers have no conditional writes. If two copies write at once, both check again soon afterward, the
//! older one steps aside, and the newer one repairs the records.
//!
//! The status reports a change until the zone's name servers have it.

pub mod applications;

use quorumscale_cluster::{Cluster, Concern, succession};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::Expected;
use quorumscale_dns::propagation::{Progress, Verification};
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_dns::public_name::{self, is_public};
use quorumscale_dns::server_name::{AddressRecords, ServerName};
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
/// How long a change may take to reach the name servers before it is reported.
const PATIENCE: Duration = Duration::from_secs(30);
/// How often the same records are written in a row before that is reported.
const MAX_REPAIRS: u32 = 3;

/// Runs until the future is dropped.
pub async fn run(cluster: Cluster, config: LiveConfig) {
    let cluster = &cluster;
    quorumscale_settings::restart_on_change(config, managed_name, |(provider, name)| async move {
        cluster.report(Concern::DnsRecords, None);
        if let Some(provider) = provider {
            succession::until_ready(cluster).await;
            // An old replica must also step aside if it never becomes the leader.
            let check_at_start = async {
                let mut backoff = Backoff::new(INTERVAL, REFRESH);
                while let Err(error) = read_owner(cluster, &provider, &name).await {
                    tokio::time::sleep(backoff.next_delay(error.retry_after())).await;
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
    let (mut last_seen, mut publisher) = (BTreeMap::new(), Publisher::new(cluster, provider, name));
    loop {
        cluster.metronome().tick(INTERVAL).await;
        // Followers also check, so that a new leader knows which replicas have only just stopped.
        let addresses = healthy_addresses(cluster, &mut last_seen).await;
        // A failing join check may mean that the name points elsewhere.
        let joins_fail = [Concern::JoinsFail, Concern::JoinsDegraded].map(|it| cluster.reported(it).is_some());
        if cluster.is_leader() && cluster.is_production() && generation::current(&cluster.view()).is_some() {
            publisher.advance((addresses, joins_fail)).await;
        } else {
            publisher = Publisher::new(cluster, provider, name);
        }
        let problem = publisher.failure.as_ref().or(publisher.lag.as_ref());
        cluster.report(Concern::DnsRecords, problem.map(|it| format!("cannot update the records of {name}: {it}")));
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
    #[error(
        "no name server has an answer for it, so it may be in use. Add a replica's address yourself, or set \
         dns.challenge.resolvers"
    )]
    NoResponse,
    #[error(
        "check whether another program manages them, because the provider's records differ again after each change"
    )]
    NotKept,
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

impl PublishError {
    fn retry_after(&self) -> Duration {
        if let Self::Provider(error) = self { error.retry_after() } else { Duration::ZERO }
    }
}

/// The healthy addresses, and whether joins fail or are degraded.
type Inputs = (BTreeSet<IpAddr>, [bool; 2]);

/// The state of one leader's work.
struct Publisher<'a> {
    cluster: &'a Cluster,
    provider: &'a DnsProvider,
    name: &'a str,
    /// Saves the search for the zone, until an attempt fails.
    records: Option<ServerName>,
    attempted: Option<Inputs>,
    next: Instant,
    backoff: Backoff,
    /// How many attempts in a row had to change the records, for the same inputs.
    repairs: u32,
    verification: Option<Verification>,
    /// Why the provider doesn't have the records, and why its name servers don't.
    failure: Option<String>,
    lag: Option<String>,
}

impl<'a> Publisher<'a> {
    fn new(cluster: &'a Cluster, provider: &'a DnsProvider, name: &'a str) -> Self {
        Self {
            cluster,
            provider,
            name,
            records: None,
            attempted: None,
            next: Instant::now(),
            backoff: Backoff::new(RETRY, REFRESH),
            repairs: 0,
            verification: None,
            failure: None,
            lag: None,
        }
    }

    async fn advance(&mut self, inputs: Inputs) {
        match self.verification.as_ref().map(Verification::progress) {
            Some(Progress::Overdue(problem)) => {
                // Someone may have changed the records at the provider.
                if self.lag.replace(problem).is_none() && self.failure.is_none() {
                    self.next = Instant::now();
                }
            }
            Some(Progress::Confirmed) => self.lag = None,
            Some(Progress::Pending) | None => {}
        }
        let is_new = self.attempted.as_ref().is_none_or(|(addresses, _)| *addresses != inputs.0);
        // Only new addresses cut a backoff short.
        let is_due = is_new || self.next <= Instant::now();
        let is_doubtful = self.failure.is_none() && self.attempted.as_ref() != Some(&inputs);
        if !(is_due || is_doubtful) || self.cluster.linearizable().await.is_err() {
            return;
        }
        if is_new {
            self.repairs = 0;
            self.backoff.reset();
        }
        let result = self.publish(&inputs.0).await;
        let pause = match &result {
            Ok(false) => {
                self.backoff.reset();
                REFRESH
            }
            Ok(true) => self.backoff.next_delay(Duration::ZERO),
            Err(error) => self.backoff.next_delay(error.retry_after()),
        };
        (self.attempted, self.next) = (Some(inputs), Instant::now() + pause);
        self.failure = result.err().map(|error| error.to_string());
    }

    /// Returns true if a record had to be changed.
    async fn publish(&mut self, healthy: &BTreeSet<IpAddr>) -> Result<bool, PublishError> {
        let records = match self.records.take() {
            Some(records) => records,
            None => ServerName::find(self.provider, self.name).await?,
        };
        let Some((expected, has_changed)) = self.update(&records, healthy).await? else { return Ok(false) };
        self.records = Some(records);
        self.verification = Some(Verification::follow(self.verification.take(), self.provider, expected, PATIENCE));
        self.repairs = if has_changed { self.repairs + 1 } else { 0 };
        if self.repairs >= MAX_REPAIRS { Err(PublishError::NotKept) } else { Ok(has_changed) }
    }

    /// Returns the records and whether they had to be changed, or `None` if this cluster has stepped aside.
    async fn update(
        &self,
        records: &ServerName,
        healthy: &BTreeSet<IpAddr>,
    ) -> Result<Option<(Expected, bool)>, PublishError> {
        let (cluster, name) = (self.cluster, self.name);
        let current = records.address_records().await?;
        // The owner is read last, so that a newer copy has the least time to appear before the writes.
        let owners = honor_owner(cluster, records, name).await?;
        if !cluster.is_production() {
            return Ok(None);
        }
        let (record, mut has_changed) = (succession::stored_record(cluster), false);
        if let Some(record) = record.clone().filter(|record| !owners.contains(record)) {
            records.set_owner(record).await?;
            has_changed = true;
        }
        let own: Vec<_> = cluster.view().replicas().flat_map(|replica| replica.client_addresses.clone()).collect();
        let wanted = wanted(&current.addresses(), &own, healthy)?;
        let differs = current.differ_from(&wanted);
        // Only a confirmed copy may take the name from other addresses. They may be a proxy's, or another cluster's.
        if record.is_none() && differs {
            self.check_use(&current, &own).await?;
        }
        Ok(Some((records.reconcile(&current, wanted).await?, has_changed || differs)))
    }

    /// Fails if the name has addresses, and none of them is in `own`.
    async fn check_use(&self, current: &AddressRecords, own: &[IpAddr]) -> Result<(), PublishError> {
        let listed = Vec::from_iter(current.addresses());
        // Unlike the API, the name servers resolve aliases and wildcards.
        let resolved = match self.provider.addresses(self.name).await {
            Some(resolved) => resolved,
            // Their silence must not prevent a failover.
            None if !listed.is_empty() => Vec::new(),
            None => public_name::addresses(self.name, Some(self.provider)).await.ok_or(PublishError::NoResponse)?,
        };
        let foreign = |found: &Vec<IpAddr>| found.first().copied().filter(|_| !found.iter().any(|ip| own.contains(ip)));
        [listed, resolved].iter().find_map(foreign).map_or(Ok(()), |other| Err(PublishError::Foreign(other)))
    }
}

/// Returns the addresses that a name should have. `own` has the addresses of all replicas.
fn wanted(
    current: &BTreeSet<IpAddr>,
    own: &[IpAddr],
    healthy: &BTreeSet<IpAddr>,
) -> Result<BTreeSet<IpAddr>, PublishError> {
    let needs_public = current.iter().chain(own).any(is_public);
    let usable = BTreeSet::from_iter(healthy.iter().copied().filter(|ip| !needs_public || is_public(ip)));
    if usable.is_empty() {
        return Err(PublishError::NoAddress);
    }
    // A family keeps its last records, because resolvers would cache an empty response beyond the replica's return.
    let is_last = |ip: &IpAddr| own.contains(ip) && !usable.iter().any(|other| other.is_ipv4() == ip.is_ipv4());
    Ok(current.iter().copied().filter(is_last).chain(usable.iter().copied()).collect())
}
