//! Publishes records at a DNS provider, and waits until its name servers have them.

use crate::propagation::{NotVisible, Propagation};
use crate::readers::Readers;
use crate::update::{UpdateError, UpdateServer};
pub use quorumscale_dns_api::{Account, Api, Registration, Secret};
use quorumscale_dns_api::{ApiError, RecordSet, Zone};
use std::time::Duration;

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
    pub propagation: Propagation,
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
    #[error(transparent)]
    NotVisible(#[from] NotVisible),
}

impl ProviderError {
    /// Returns how long the provider accepts no requests, or zero.
    pub fn retry_after(&self) -> Duration {
        if let Self::Api(error) = self { error.retry_after() } else { Duration::ZERO }
    }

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
        api.zone_of(self.start_of_search(name)).await
    }

    pub(crate) async fn remind_secondaries(&self, name: &str) -> Result<(), ApiError> {
        let Some(api) = self.full_api() else { return Ok(()) };
        api.remind_secondaries(self.start_of_search(name)).await
    }

    /// Returns the name at which the search for a record's zone starts.
    fn start_of_search<'a>(&'a self, name: &'a str) -> &'a str {
        let known = self.zone.as_deref().filter(|zone| name.ends_with(&format!(".{zone}")));
        known.unwrap_or(name.trim_start_matches("_acme-challenge."))
    }

    /// Returns the addresses of a name in its public zone, or `None` if they are unknown.
    pub async fn addresses(&self, name: &str) -> Option<Vec<std::net::IpAddr>> {
        Readers::of(name, &self.propagation.resolvers).await?.public_addresses().await
    }

    /// Waits until a CA would find a TXT record.
    pub async fn wait_for(&self, name: &str, value: &str) -> Result<(), ProviderError> {
        if self.is_acme_dns() {
            let remedy = "check that a CNAME record leads to the acme-dns registration";
            return Ok(self.propagation.wait_through_aliases(name, value, remedy).await?);
        }
        if !self.propagation.wait_for(name, value, BLIND_WAIT, Some(self)).await? {
            tracing::warn!(
                name,
                "no name server has confirmed the challenge: open port 53, or set dns.challenge.resolvers"
            );
        }
        Ok(())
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
        let brief = Propagation { timeout: self.propagation.timeout.min(TEST_WAIT), ..self.propagation.clone() };
        let visible = brief.wait_for(&name, &value[0], TEST_WAIT, Some(self)).await;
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
        let step = format!("CNAME record from {record} to {subdomain} in the acme-dns zone");
        match Readers::of(&record, &self.propagation.resolvers).await?.alias().await {
            Some(Some(target)) if target.starts_with(subdomain) => None,
            Some(_) => Some(format!("add a {step}")),
            None => Some(format!("no name server responded for {name}: check that there is a {step}")),
        }
    }

    fn is_acme_dns(&self) -> bool {
        matches!(self.backend, Backend::Api(Api { account: Account::AcmeDns(_), .. }))
    }
}
