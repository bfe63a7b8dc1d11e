//! PowerDNS, whose secondaries transfer a zone only if its serial number has grown.

use crate::client::list;
use crate::{Api, ApiError, RecordSet, StoredSet, Zone};
use serde_json::{Value, json};

pub struct PowerDns<'a> {
    api: &'a Api,
    zone: &'a Zone,
    path: String,
}

impl<'a> PowerDns<'a> {
    pub fn new(api: &'a Api, server: &str, zone: &'a Zone) -> Self {
        Self { api, zone, path: format!("/api/v1/servers/{server}/zones/{}", zone.id) }
    }

    pub async fn read(&self, set: &RecordSet<'_>) -> Result<StoredSet, ApiError> {
        let (_, found) = self.fetch(set.name, set.kind).await?;
        Ok(StoredSet::new(contents(&found), found["ttl"] == self.zone.ttl))
    }

    pub async fn replace(&self, set: &RecordSet<'_>) -> Result<(), ApiError> {
        self.patch(set.name, set.kind, self.zone.ttl.into(), set.contents().collect()).await?;
        // A restricted key may not touch the SOA record, and a zone without secondaries doesn't need it. If one lags,
        // the check of the name servers repeats this and reports the error.
        _ = self.announce(false).await;
        Ok(())
    }

    /// Raises the serial number, unless `SOA-EDIT-API` has done so and `is_repeated` is false, and notifies the
    /// secondaries.
    ///
    /// The number is read after the change. If two replicas write the same number, it therefore covers both changes.
    pub async fn announce(&self, is_repeated: bool) -> Result<(), ApiError> {
        let (zone, soa) = self.fetch(&self.zone.name, "SOA").await?;
        if is_repeated || zone["soa_edit_api"].as_str().is_none_or(str::is_empty) {
            let next = contents(&soa).next().and_then(with_next_serial);
            let next = next.ok_or_else(|| ApiError::Unexpected("a zone without an SOA record".into()))?;
            self.patch(&self.zone.name, "SOA", soa["ttl"].clone(), vec![next]).await?;
        }
        match self.api.json("PUT", &format!("{}/notify", self.path), Value::Null).await {
            // Only a primary sends notifications.
            Err(error) if error.has_status(422) => Ok(()),
            result => result.map(drop),
        }
    }

    /// Returns the zone, and one of its record sets or null.
    async fn fetch(&self, name: &str, kind: &str) -> Result<(Value, Value), ApiError> {
        let name = format!("{name}.");
        let zone = self.api.get(&format!("{}?rrset_name={name}&rrset_type={kind}", self.path)).await?;
        // Older versions ignore the filter.
        let set = list(&zone, "/rrsets")?.iter().find(|it| it["name"] == name.as_str() && it["type"] == kind).cloned();
        Ok((zone, set.unwrap_or_default()))
    }

    async fn patch(&self, name: &str, kind: &str, ttl: Value, contents: Vec<String>) -> Result<(), ApiError> {
        let records = Vec::from_iter(contents.iter().map(|content| json!({"content": content, "disabled": false})));
        let change =
            json!({"name": format!("{name}."), "type": kind, "ttl": ttl, "changetype": "REPLACE", "records": records});
        self.api.json("PATCH", &self.path, json!({"rrsets": [change]})).await.map(drop)
    }
}

fn contents(set: &Value) -> impl Iterator<Item = &str> {
    let records = set["records"].as_array().into_iter().flatten();
    records.filter(|it| it["disabled"] != true).filter_map(|it| it["content"].as_str())
}

/// Serial numbers wrap around (RFC 1982).
fn with_next_serial(soa: &str) -> Option<String> {
    let mut fields = Vec::from_iter(soa.split_whitespace().map(String::from));
    let serial = fields.get_mut(2)?;
    *serial = serial.parse::<u32>().ok()?.wrapping_add(1).to_string();
    Some(fields.join(" "))
}
