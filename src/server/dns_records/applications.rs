//! Creates the address records of applications at the DNS provider, and keeps them equal to the healthy ingresses.
//!
//! Only a name without records is taken. An owner record marks it, so that records which an admin created are never
//! changed or deleted. The state lists the names that were taken, so that a later leader can finish a removal.

use super::{GRACE, INTERVAL, PATIENCE, PublishError, RETRY, wanted};
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{Config, LiveConfig};
use quorumscale_dns::Expected;
use quorumscale_dns::propagation::{Progress, Verification};
use quorumscale_dns::provider::{DnsProvider, ProviderError};
use quorumscale_dns::public_name::{self, Entrances};
use quorumscale_dns::server_name::ServerName;
use quorumscale_state::apps::records::{self, RecordsReport};
use quorumscale_state::apps::{self, AppEdit};
use quorumscale_state::{Command, State};
use quorumscale_util::backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// How often each name is read anyway. Providers limit requests, and there can be many applications.
const REFRESH: Duration = Duration::from_secs(6 * 3600);
const MAX_RETRY: Duration = Duration::from_secs(10 * 60);
/// How long the provider may deny having a managed name's zone, before the zone counts as moved.
const ZONE_GRACE: Duration = Duration::from_secs(24 * 3600);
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

/// The leader's schedule for the domain of a current or former application.
struct Name {
    /// The addresses of the last attempt, which are none for a former application.
    attempted: Option<BTreeSet<IpAddr>>,
    next: Instant,
    backoff: Backoff,
    zone_missing_since: Option<Instant>,
    /// Follows the last change that the provider has accepted, unless a later attempt has failed.
    verification: Option<Verification>,
}

impl Default for Name {
    fn default() -> Self {
        Self {
            attempted: None,
            next: Instant::now(),
            backoff: Backoff::new(RETRY, REFRESH),
            zone_missing_since: None,
            verification: None,
        }
    }
}

async fn maintain(cluster: &Cluster, provider: &DnsProvider, server: &str) {
    let (mut names, mut addresses) = (BTreeMap::<String, Name>::new(), Addresses::default());
    loop {
        cluster.metronome().tick(INTERVAL).await;
        let view = cluster.view();
        let current = apps::all(&view).map(|app| app.spec.domain.as_str());
        let domains = BTreeSet::from_iter(current.chain(records::domains(&view)).map(String::from));
        names.retain(|domain, _| leads(cluster) && domains.contains(domain));
        if !domains.is_empty() {
            // Followers also check, so that a new leader knows which replicas have only just stopped.
            let entrances = addresses.observe(&view, server).await;
            for domain in &domains {
                if leads(cluster) {
                    let name = names.entry(domain.clone()).or_default();
                    update(cluster, provider, &entrances, domain, name).await;
                    report_progress(cluster, domain, name).await;
                }
            }
        }
        cluster.report(Concern::AppRecords, first_problem(&cluster.view()).filter(|_| leads(cluster)));
    }
}

fn leads(cluster: &Cluster) -> bool {
    cluster.is_leader() && cluster.is_production()
}

fn first_problem(view: &State) -> Option<String> {
    records::domains(view).find_map(|domain| {
        let problem = problem_of(view, domain)?;
        Some(format!("cannot update the records of {domain}: {problem}"))
    })
}

async fn update(cluster: &Cluster, provider: &DnsProvider, entrances: &Entrances, domain: &str, name: &mut Name) {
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
    let was_managed = records::is_managed(&cluster.view(), domain);
    let found = ServerName::find(provider, domain).await;
    let lacks_zone = found.as_ref().is_err_and(ProviderError::is_other_zone);
    name.zone_missing_since = lacks_zone.then_some(name.zone_missing_since.unwrap_or_else(Instant::now));
    // A revoked token looks like a missing zone, and must not turn failover off without notice.
    let has_moved = name.zone_missing_since.is_some_and(|since| !was_managed || since.elapsed() > ZONE_GRACE);
    let result = match found {
        Ok(zone) if is_used => publish(cluster, domain, &zone, owner, entrances).await,
        Ok(zone) => match zone.release(owner).await {
            Ok(expected) if was_managed => Ok(Outcome::Managed { expected, patience: Duration::MAX }),
            result => result.map(|_| Outcome::Manual).map_err(PublishError::from),
        },
        Err(_) if has_moved => Ok(Outcome::Manual),
        Err(error) => Err(error.into()),
    };
    let (view, previous) = (cluster.view(), name.verification.take());
    let (is_managed, problem, pause) = match result {
        Ok(Outcome::Managed { expected, patience }) => {
            name.verification = Some(Verification::follow(previous, provider, expected, patience));
            name.backoff.reset();
            // A problem stays until the name servers have the records.
            (true, problem_of(&view, domain).filter(|_| was_managed), REFRESH)
        }
        Ok(Outcome::Manual) => {
            name.backoff.reset();
            (false, None, REFRESH)
        }
        Ok(Outcome::Taken) => (false, None, name.backoff.next_delay(Duration::ZERO)),
        Ok(Outcome::Interrupted) => return,
        Err(error) => {
            let pause = name.backoff.next_delay(Duration::ZERO).min(MAX_RETRY).max(error.retry_after());
            (records::is_managed(&view, domain), Some(error.to_string()), pause)
        }
    };
    let is_stored = report(cluster, domain, is_managed, problem).await;
    (name.attempted, name.next) = (Some(wanted), Instant::now() + if is_stored { pause } else { RETRY });
}

/// Stores whether the name servers have the last change. A former domain is listed until they do.
async fn report_progress(cluster: &Cluster, domain: &str, name: &mut Name) {
    let is_removal = name.attempted.as_ref().is_some_and(BTreeSet::is_empty);
    match name.verification.as_ref().map(Verification::progress) {
        Some(Progress::Confirmed) => {
            if report(cluster, domain, !is_removal, None).await && is_removal {
                *name = Name::default();
            }
        }
        Some(Progress::Overdue(problem)) => {
            // Someone may have changed the records at the provider.
            let is_first = problem_of(&cluster.view(), domain).is_none();
            if report(cluster, domain, true, Some(problem)).await && is_first {
                name.next = Instant::now();
            }
        }
        Some(Progress::Pending) | None => {}
    }
}

fn problem_of(view: &State, domain: &str) -> Option<String> {
    records::get(view, domain)?.problem.clone()
}

enum Outcome {
    /// The provider has accepted the records or their removal, which is reported if it takes longer than `patience`.
    Managed { expected: Expected, patience: Duration },
    /// The provider doesn't have the zone, or the application and its records are gone.
    Manual,
    /// The name has other records, which the admin may be about to delete.
    Taken,
    /// The cluster did not accept a write.
    Interrupted,
}

/// Returns true if the state has the report.
async fn report(cluster: &Cluster, domain: &str, is_managed: bool, problem: Option<String>) -> bool {
    let report = RecordsReport { domain: domain.into(), is_managed, problem };
    if !report.is_new(&cluster.view()) {
        return true;
    }
    let written = cluster.write(Command::App(AppEdit::ReportRecords(report))).await;
    written.inspect_err(|error| tracing::warn!(domain, %error, "failed to store the status of DNS records")).is_ok()
}

/// Names the cluster by its Noise key, so that a restored cluster continues to maintain the records.
fn owner_record(view: &State) -> Option<String> {
    Some(format!("quorumscale-app-{}", hex::encode(&view.server_keys()?.noise_public.0[..8])))
}

async fn publish(
    cluster: &Cluster,
    domain: &str,
    zone: &ServerName,
    owner: String,
    entrances: &Entrances,
) -> Result<Outcome, PublishError> {
    let (owners, current) = (zone.owners().await?, zone.address_records().await?);
    if !owners.contains(&owner) {
        if !owners.is_empty() || !current.is_empty() || zone.is_alias().await? {
            return Ok(Outcome::Taken);
        }
        // The name is stored first, so that no record can be left behind without a trace.
        let is_listed = records::is_managed(&cluster.view(), domain);
        if !is_listed && !report(cluster, domain, true, None).await {
            return Ok(Outcome::Interrupted);
        }
        zone.set_owner(owner).await?;
    }
    let wanted = wanted(&current.addresses(), &Vec::from_iter(entrances.all.iter().copied()), &entrances.healthy)?;
    // A slow provider must not fail the command that waits for a new application.
    let patience = if current.is_empty() { Duration::MAX } else { PATIENCE };
    Ok(Outcome::Managed { expected: zone.reconcile(&current, wanted).await?, patience })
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
            let found = public_name::local_addresses(server).await.unwrap_or_default();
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

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{Allocation, Settings};

    #[tokio::test]
    async fn former_domain_is_listed_until_its_records_are_gone() {
        const DOMAIN: &str = "wiki.example.com";
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        });
        assert!(report(&cluster, DOMAIN, true, Some("no response".into())).await);
        assert!(records::is_managed(&cluster.view(), DOMAIN));
        assert_eq!(
            first_problem(&cluster.view()).unwrap(),
            "cannot update the records of wiki.example.com: no response"
        );

        assert!(report(&cluster, DOMAIN, false, None).await);
        assert_eq!(records::domains(&cluster.view()).count(), 0);
    }
}
