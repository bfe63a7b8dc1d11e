//! Reads and writes the records of the server's own name, or an application's, through the provider's API.
//!
//! Decisions don't depend on name servers, because a network can have its own view of the name, or block port 53.

use crate::provider::{DnsProvider, ProviderError};
use crate::readers::{Content, Expected};
use quorumscale_dns_api::{Api, ApiError, RecordSet, StoredSet, Zone};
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

/// The `A` and `AAAA` records at the provider.
pub struct AddressRecords([(&'static str, StoredSet); 2]);

impl AddressRecords {
    pub fn addresses(&self) -> BTreeSet<IpAddr> {
        self.0.iter().flat_map(|(_, set)| &set.values).filter_map(|value| value.parse().ok()).collect()
    }

    /// Returns false for an alias record of Route 53 too, which has no address.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|(_, set)| set.values.is_empty())
    }

    /// Returns true if an address, a TTL or anything else about the records has to change.
    pub fn differ_from(&self, wanted: &BTreeSet<IpAddr>) -> bool {
        !self.changes(wanted).is_empty()
    }

    fn changes(&self, wanted: &BTreeSet<IpAddr>) -> Vec<(&'static str, Vec<String>)> {
        let change = |(kind, set): &(&'static str, StoredSet)| {
            let wanted = BTreeSet::from_iter(wanted.iter().copied().filter(|ip| ip.is_ipv4() == (*kind == "A")));
            let current: Option<BTreeSet<IpAddr>> = set.values.iter().map(|value| value.parse().ok()).collect();
            let differs = set.has_drifted || current.as_ref() != Some(&wanted);
            differs.then(|| (*kind, wanted.iter().map(ToString::to_string).collect()))
        };
        self.0.iter().filter_map(change).collect()
    }
}

impl ServerName {
    /// Fails unless the provider has a [`DnsProvider::full_api`].
    pub async fn find(provider: &DnsProvider, name: &str) -> Result<Self, ProviderError> {
        let api = provider.full_api().ok_or_else(|| ApiError::NoZone(name.into()))?;
        Ok(Self { api: api.clone(), zone: provider.zone_of(api, name).await?, name: name.into() })
    }

    pub async fn owners(&self) -> Result<Vec<String>, ProviderError> {
        Ok(self.api.read(&self.zone, &self.owner_name(), "TXT").await?.values)
    }

    pub async fn set_owner(&self, record: String) -> Result<(), ProviderError> {
        self.set_owners(&[record]).await
    }

    async fn set_owners(&self, values: &[String]) -> Result<(), ProviderError> {
        let name = self.owner_name();
        Ok(self.api.replace(&self.zone, &RecordSet { name: &name, kind: "TXT", values }).await?)
    }

    pub async fn is_alias(&self) -> Result<bool, ProviderError> {
        Ok(!self.api.read(&self.zone, &self.name, "CNAME").await?.values.is_empty())
    }

    pub async fn address_records(&self) -> Result<AddressRecords, ProviderError> {
        let read = |kind| self.api.read(&self.zone, &self.name, kind);
        Ok(AddressRecords([("A", read("A").await?), ("AAAA", read("AAAA").await?)]))
    }

    /// Replaces the record sets that differ, and returns what the name servers should then have.
    pub async fn reconcile(
        &self,
        current: &AddressRecords,
        wanted: BTreeSet<IpAddr>,
    ) -> Result<Expected, ProviderError> {
        for (kind, values) in current.changes(&wanted) {
            self.api.replace(&self.zone, &RecordSet { name: &self.name, kind, values: &values }).await?;
            tracing::info!(name = self.name, ?values, "updated the address records");
        }
        Ok(Expected { name: self.name.clone(), content: Content::Addresses { addresses: wanted, ttl: self.zone.ttl } })
    }

    /// Deletes the records if they belong to `owner`, and returns what the name servers should then have. A wildcard
    /// may supply addresses, so that is the absence of the owner record, which is deleted last.
    pub async fn release(&self, owner: String) -> Result<Expected, ProviderError> {
        if self.owners().await?.contains(&owner) {
            self.reconcile(&self.address_records().await?, BTreeSet::new()).await?;
            self.set_owners(&[]).await?;
        }
        Ok(Expected { name: self.owner_name(), content: Content::NoText(owner) })
    }

    fn owner_name(&self) -> String {
        format!("{OWNER}.{}", self.name)
    }
}
