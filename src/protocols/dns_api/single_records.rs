//! The providers whose APIs change one record at a time.

use crate::client::{list, plain};
use crate::{Api, ApiError, RecordSet, StoredSet, Zone};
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
    ttl: u32,
    /// The pointer to the records, and the field that has a record's value.
    list: &'static str,
    value: &'static str,
}

struct Record {
    id: String,
    value: String,
    is_exact: bool,
}

impl<'a> Collection<'a> {
    pub fn cloudflare(api: &'a Api, zone: &Zone) -> Self {
        Self { api, path: format!("/zones/{}/dns_records", zone.id), ttl: zone.ttl, list: "/result", value: "content" }
    }

    pub fn digital_ocean(api: &'a Api, zone: &Zone) -> Self {
        let path = format!("/domains/{}/records", zone.id);
        Self { api, path, ttl: zone.ttl, list: "/domain_records", value: "data" }
    }

    pub async fn read(&self, set: &RecordSet<'_>) -> Result<StoredSet, ApiError> {
        let records = self.records(set).await?;
        Ok(StoredSet::new(records.iter().map(|it| &it.value), records.iter().all(|it| it.is_exact)))
    }

    async fn replace(&self, set: &RecordSet<'_>, new: &(dyn Fn(&str) -> Value + Sync)) -> Result<(), ApiError> {
        let has = |records: &[Record], wanted: &String| records.iter().any(|it| it.value == *wanted);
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
        let (kept, surplus): (Vec<_>, Vec<_>) = existing.into_iter().partition(|it| set.values.contains(&it.value));
        for record in surplus {
            self.api.delete(&format!("{}/{}", self.path, record.id)).await?;
        }
        for record in kept.into_iter().filter(|it| !it.is_exact) {
            self.api.json("PATCH", &format!("{}/{}", self.path, record.id), new(&record.value)).await?;
        }
        Ok(())
    }

    /// A set never fills the page.
    async fn records(&self, RecordSet { name, kind, .. }: &RecordSet<'_>) -> Result<Vec<Record>, ApiError> {
        let page = self.api.get(&format!("{}?type={kind}&name={name}&per_page=200", self.path)).await?;
        let record = |it: &Value| Record {
            id: plain(&it["id"]),
            value: plain(&it[self.value]),
            is_exact: it["ttl"] == self.ttl && it["proxied"] != true,
        };
        Ok(list(&page, self.list)?.iter().map(record).collect())
    }
}
