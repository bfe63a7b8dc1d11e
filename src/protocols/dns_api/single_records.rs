//! The providers whose APIs change one record at a time.

use crate::{Api, ApiError, RecordSet, Zone};
use serde_json::{Value, json};

pub async fn cloudflare(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    // Cloudflare's proxy doesn't pass the control protocol.
    let new = |value: &str| json!({"type": set.kind, "name": set.name, "content": set.content(value), "ttl": zone.ttl, "proxied": false});
    Collection::cloudflare(api, zone).replace(set, &new).await
}

pub async fn digital_ocean(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let new = |value: &str| json!({"type": set.kind, "name": set.relative_name(zone).unwrap_or("@"), "data": value, "ttl": zone.ttl});
    Collection::digital_ocean(api, zone).replace(set, &new).await
}

pub struct Collection<'a> {
    api: &'a Api,
    path: String,
    /// The fields that have the records, and a record's value.
    list: &'static str,
    value: &'static str,
}

impl<'a> Collection<'a> {
    pub fn cloudflare(api: &'a Api, zone: &Zone) -> Self {
        Self { api, path: format!("/zones/{}/dns_records", zone.id), list: "result", value: "content" }
    }

    pub fn digital_ocean(api: &'a Api, zone: &Zone) -> Self {
        Self { api, path: format!("/domains/{}/records", zone.id), list: "domain_records", value: "data" }
    }

    pub async fn values(&self, set: &RecordSet<'_>) -> Result<Vec<String>, ApiError> {
        Ok(self.records(set).await?.into_iter().map(|(_, value)| value).collect())
    }

    async fn replace(&self, set: &RecordSet<'_>, new: &(dyn Fn(&str) -> Value + Sync)) -> Result<(), ApiError> {
        let has = |records: &[(String, String)], wanted: &String| records.iter().any(|(_, value)| value == wanted);
        let existing = self.records(set).await?;
        for value in set.values {
            // If a response is lost, the retry is refused as a duplicate.
            if !has(&existing, value)
                && let Err(error) = self.api.json("POST", &self.path, new(value)).await
                && !has(&self.records(set).await?, value)
            {
                return Err(error);
            }
        }
        for (id, value) in existing {
            if !set.values.contains(&value) {
                self.api.delete(&format!("{}/{id}", self.path)).await?;
            }
        }
        Ok(())
    }

    /// Returns each record's ID and value. A set never fills the page.
    async fn records(&self, RecordSet { name, kind, .. }: &RecordSet<'_>) -> Result<Vec<(String, String)>, ApiError> {
        let page = self.api.get(&format!("{}?type={kind}&name={name}&per_page=200", self.path)).await?;
        let plain = |it: &Value| it.as_str().map_or_else(|| it.to_string(), |text| text.trim_matches('"').into());
        Ok(page[self.list]
            .as_array()
            .into_iter()
            .flatten()
            .map(|it| (plain(&it["id"]), plain(&it[self.value])))
            .collect())
    }
}
