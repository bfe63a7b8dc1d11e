//! Reads and writes the records of the server's own name, or an application's, through the provider's API.
//!
//! Name servers are not queried, because a network can have its own view of the name, or block port 53.

use crate::provider::{DnsProvider, ProviderError};
use quorumscale_dns_api::{Api, ApiError, RecordSet, Zone};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The label of the TXT record that names the cluster that owns the addresses.
const OWNER: &str = "_quorumscale-owner";

/// A name whose zone has been found.
pub struct ServerName {
    api: Api,
    zone: Zone,
    name: String,
}

impl ServerName {
    /// Fails unless the provider has a [`DnsProvider::full_api`].
    pub async fn find(provider: &DnsProvider, name: &str) -> Result<Self, ProviderError> {
        let api = provider.full_api().ok_or_else(|| ApiError::NoZone(name.into()))?;
        Ok(Self { api: api.clone(), zone: provider.zone_of(api, name).await?, name: name.into() })
    }

    pub async fn owners(&self) -> Result<Vec<String>, ProviderError> {
        Ok(self.api.read(&self.zone, &self.owner_name(), "TXT").await?)
    }

    pub async fn set_owner(&self, record: String) -> Result<(), ProviderError> {
        self.set_owners(&[record]).await
    }

    pub async fn remove_owner(&self) -> Result<(), ProviderError> {
        self.set_owners(&[]).await
    }

    async fn set_owners(&self, values: &[String]) -> Result<(), ProviderError> {
        let name = self.owner_name();
        Ok(self.api.replace(&self.zone, &RecordSet { name: &name, kind: "TXT", values }).await?)
    }

    pub async fn is_alias(&self) -> Result<bool, ProviderError> {
        Ok(!self.api.read(&self.zone, &self.name, "CNAME").await?.is_empty())
    }

    pub async fn addresses(&self) -> Result<BTreeSet<IpAddr>, ProviderError> {
        let v4 = self.api.read(&self.zone, &self.name, "A").await?;
        let v6 = self.api.read(&self.zone, &self.name, "AAAA").await?;
        Ok(v4.iter().chain(&v6).filter_map(|value| value.parse().ok()).collect())
    }

    /// Replaces the `A` or `AAAA` records.
    pub async fn set_addresses(&self, kind: &'static str, values: &[String]) -> Result<(), ProviderError> {
        Ok(self.api.replace(&self.zone, &RecordSet { name: &self.name, kind, values }).await?)
    }

    fn owner_name(&self) -> String {
        format!("{OWNER}.{}", self.name)
    }
}
