//! Publishes records at a DNS provider, and waits until its name servers have them.

use crate::lookup;
use crate::update::{UpdateError, UpdateServer};
pub use quorumscale_dns_api::{Account, Api, Registration, Secret};
use quorumscale_dns_api::{ApiError, RecordSet, Zone};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait if the name servers cannot be queried, because many networks block port 53.
const BLIND_WAIT: Duration = Duration::from_secs(30);
/// An admin waits for a test.
const TEST_WAIT: Duration = Duration::from_secs(10);
const MAX_TESTED: usize = 32;

/// The `dns.challenge` section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DnsProvider {
    pub name: &'static str,
    pub backend: Backend,
    /// `dns.certificates.zone`, which saves the search for the zone of names in it.
    pub zone: Option<String>,
    pub propagation_timeout: Duration,
    /// The servers to check instead of the zone's own.
    pub resolvers: Vec<SocketAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Backend {
    Api(Api),
    Updates(UpdateServer),
}

#[derive(Debug, thiserror::Error)]
pub enum ProviderError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Update(#[from] UpdateError),
    #[error(
        "the provider accepted the TXT record {name}, but {server} does not have it after {seconds} s: check that the \
         domain's NS records name this provider, and that this record is not delegated or a CNAME. If that \
         server has an internal copy of the zone, set dns.challenge.resolvers"
    )]
    NotVisible { name: String, server: std::net::IpAddr, seconds: u64 },
}

impl ProviderError {
    /// Returns true if the search for a zone failed because the provider or the credentials don't have it.
    pub fn is_other_zone(&self) -> bool {
        match self {
            Self::Api(ApiError::NoZone(_)) => true,
            Self::Api(ApiError::Refused { status, .. }) => matches!(status.as_u16(), 403 | 422),
            _ => false,
        }
    }
}

impl DnsProvider {
    /// Returns the provider's API if it can change any record.
    pub fn full_api(&self) -> Option<&Api> {
        match &self.backend {
            Backend::Api(api) if !matches!(api.account, Account::AcmeDns(_)) => Some(api),
            _ => None,
        }
    }

    /// Replaces the records of a name and type. Types other than TXT need [`Self::full_api`].
    pub async fn replace(&self, name: &str, kind: &'static str, values: &[String]) -> Result<(), ProviderError> {
        match &self.backend {
            Backend::Updates(server) => Ok(server.replace_texts(name, values).await?),
            Backend::Api(api) => {
                let zone = self.zone_of(api, name).await?;
                Ok(api.replace(&zone, &RecordSet { name, kind, values }).await?)
            }
        }
    }

    pub(crate) async fn zone_of(&self, api: &Api, name: &str) -> Result<Zone, ApiError> {
        let known = self.zone.as_deref().filter(|zone| name.ends_with(&format!(".{zone}")));
        api.zone_of(known.unwrap_or(name.trim_start_matches("_acme-challenge."))).await
    }

    /// Returns the current addresses of a name, or `None` if no name server responds.
    pub async fn addresses(&self, name: &str) -> Option<Vec<std::net::IpAddr>> {
        lookup::addresses(&self.servers_for(&format!("_.{name}")).await, name).await
    }

    /// Ends with the system's resolvers, for networks that block port 53.
    async fn servers_for(&self, name: &str) -> Vec<SocketAddr> {
        match self.resolvers.is_empty() {
            true => [lookup::authoritative_servers(name).await, lookup::system_resolvers()].concat(),
            false => self.resolvers.clone(),
        }
    }

    /// Waits until a CA would find a TXT record.
    pub async fn wait_for(&self, name: &str, value: &str) -> Result<(), ProviderError> {
        self.observe(name, value).await.map(drop)
    }

    /// Waits for a TXT record, and returns false if no name server responded.
    async fn observe(&self, name: &str, value: &str) -> Result<bool, ProviderError> {
        if self.propagation_timeout.is_zero() || self.is_acme_dns() {
            return Ok(true);
        }
        let started = Instant::now();
        let servers =
            if self.resolvers.is_empty() { lookup::authoritative_servers(name).await } else { self.resolvers.clone() };
        loop {
            let queries: Vec<_> = servers.iter().map(|server| lookup::has_text(*server, name, value)).collect();
            let results = futures::future::join_all(queries).await;
            match results.iter().position(|result| *result == Some(false)) {
                Some(index) if started.elapsed() >= self.propagation_timeout => {
                    let (server, seconds) = (servers[index].ip(), self.propagation_timeout.as_secs());
                    return Err(ProviderError::NotVisible { name: name.into(), server, seconds });
                }
                None if results.contains(&Some(true))
                    || started.elapsed() >= BLIND_WAIT.min(self.propagation_timeout) =>
                {
                    return Ok(results.contains(&Some(true)));
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Adds and removes a record in a domain. Returns the remaining steps, or an error if the provider refuses.
    pub async fn test(&self, domain: &str) -> Result<Vec<String>, ProviderError> {
        let value = [format!("{:043x}", rand::random::<u128>())];
        if let Backend::Api(Api { account: Account::AcmeDns(registrations), .. }) = &self.backend {
            let covers =
                |name: &str| name == domain || name.split_once('.').is_some_and(|(_, parent)| parent == domain);
            let own: Vec<_> = registrations.iter().filter(|(name, _)| covers(name)).take(MAX_TESTED).collect();
            self.replace(own.first().map_or(domain, |(name, _)| name), "TXT", &value).await?;
            let checks = Vec::from_iter(
                own.iter().map(|(name, registration)| self.missing_alias(name, &registration.subdomain)),
            );
            return Ok(futures::future::join_all(checks).await.into_iter().flatten().collect());
        }
        // The domain's own challenge record may belong to another ACME client.
        let name = format!("_acme-challenge.quorumscale-test.{domain}");
        self.replace(&name, "TXT", &value).await?;
        let brief = Self { propagation_timeout: self.propagation_timeout.min(TEST_WAIT), ..self.clone() };
        let visible = brief.observe(&name, &value[0]).await;
        self.replace(&name, "TXT", &[]).await?;
        Ok(match visible {
            Ok(true) => Vec::new(),
            Ok(false) => vec![format!(
                "no name server responded for {domain}, so the test record is unverified: check its NS records"
            )],
            Err(error) => vec![format!("{error}. Some providers need a minute")],
        })
    }

    async fn missing_alias(&self, name: &str, subdomain: &str) -> Option<String> {
        let record = format!("_acme-challenge.{name}");
        let target = lookup::alias_of(&self.servers_for(&record).await, &record).await;
        target
            .is_none_or(|it| !it.starts_with(subdomain))
            .then(|| format!("add a CNAME record from {record} to {subdomain} in the acme-dns zone"))
    }

    /// acme-dns is its own name server, so its records need no time to spread.
    fn is_acme_dns(&self) -> bool {
        matches!(self.backend, Backend::Api(Api { account: Account::AcmeDns(_), .. }))
    }
}
