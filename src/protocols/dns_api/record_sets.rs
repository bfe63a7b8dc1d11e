//! The providers whose JSON APIs replace a record set in one request.

use crate::client::list;
use crate::{Api, ApiError, RecordSet, StoredSet, Zone};
use serde_json::{Value, json};

/// Uses the Hetzner Cloud API, which has replaced that of the DNS Console.
pub async fn hetzner(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let (all, name) = (format!("/zones/{}/rrsets", zone.id), set.relative_name(zone).unwrap_or("@"));
    let (path, records): (_, Vec<_>) =
        (format!("{all}/{name}/{}", set.kind), set.contents().map(|it| json!({"value": it})).collect());
    if records.is_empty() {
        return api.delete(&path).await;
    }
    match api.json("POST", &format!("{path}/actions/set_records"), json!({"records": records})).await {
        Err(error) if error.has_status(404) => api
            .json("POST", &format!("{path}/actions/add_records"), json!({"ttl": zone.ttl, "records": records}))
            .await
            .map(drop),
        Err(error) => Err(error),
        // An existing set keeps its TTL.
        Ok(_) if read_hetzner(api, zone, set).await?.has_drifted => {
            api.json("POST", &format!("{path}/actions/change_ttl"), json!({"ttl": zone.ttl})).await.map(drop)
        }
        Ok(_) => Ok(()),
    }
}

pub async fn desec(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let (name, records) = (set.relative_name(zone).unwrap_or_default(), Vec::from_iter(set.contents()));
    let body = json!([{"subname": name, "type": set.kind, "ttl": zone.ttl, "records": records}]);
    api.json("PUT", &format!("/domains/{}/rrsets/", zone.id), body).await.map(drop)
}

pub async fn read_hetzner(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<StoredSet, ApiError> {
    let path = format!("/zones/{}/rrsets/{}/{}", zone.id, set.relative_name(zone).unwrap_or("@"), set.kind);
    let Some(found) = get_if_present(api, &path).await? else { return Ok(StoredSet::default()) };
    let values = list(&found, "/rrset/records")?.iter().filter_map(|it| it["value"].as_str());
    Ok(StoredSet::new(values, found["rrset"]["ttl"] == zone.ttl))
}

pub async fn read_desec(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<StoredSet, ApiError> {
    let path = format!("/domains/{}/rrsets/{}/{}/", zone.id, set.relative_name(zone).unwrap_or("@"), set.kind);
    let Some(found) = get_if_present(api, &path).await? else { return Ok(StoredSet::default()) };
    Ok(StoredSet::new(list(&found, "/records")?.iter().filter_map(Value::as_str), found["ttl"] == zone.ttl))
}

async fn get_if_present(api: &Api, path: &str) -> Result<Option<Value>, ApiError> {
    api.get(path).await.map(Some).or_else(|error| if error.has_status(404) { Ok(None) } else { Err(error) })
}
