//! The providers whose JSON APIs replace a record set in one request.

use crate::{Api, ApiError, RecordSet, Zone};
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
        result => result.map(drop),
    }
}

pub async fn desec(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let (name, records) = (set.relative_name(zone).unwrap_or_default(), Vec::from_iter(set.contents()));
    let body = json!([{"subname": name, "type": set.kind, "ttl": zone.ttl, "records": records}]);
    api.json("PUT", &format!("/domains/{}/rrsets/", zone.id), body).await.map(drop)
}

pub async fn power_dns(api: &Api, server: &str, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
    let records: Vec<_> = set.contents().map(|content| json!({"content": content, "disabled": false})).collect();
    let change = json!({"name": format!("{}.", set.name), "type": set.kind, "ttl": zone.ttl, "changetype": "REPLACE", "records": records});
    api.json("PATCH", &format!("/api/v1/servers/{server}/zones/{}", zone.id), json!({"rrsets": [change]}))
        .await
        .map(drop)
}

pub async fn read_hetzner(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<Vec<String>, ApiError> {
    let path = format!("/zones/{}/rrsets/{}/{}", zone.id, set.relative_name(zone).unwrap_or("@"), set.kind);
    let found = get_if_present(api, &path).await?;
    Ok(items(&found["rrset"]["records"]).filter_map(|it| it["value"].as_str()).map(String::from).collect())
}

pub async fn read_desec(api: &Api, zone: &Zone, set: &RecordSet<'_>) -> Result<Vec<String>, ApiError> {
    let path = format!("/domains/{}/rrsets/{}/{}/", zone.id, set.relative_name(zone).unwrap_or("@"), set.kind);
    let found = get_if_present(api, &path).await?;
    Ok(items(&found["records"]).filter_map(Value::as_str).map(String::from).collect())
}

pub async fn read_power_dns(
    api: &Api,
    server: &str,
    zone: &Zone,
    set: &RecordSet<'_>,
) -> Result<Vec<String>, ApiError> {
    let (name, kind) = (format!("{}.", set.name), set.kind);
    let path = format!("/api/v1/servers/{server}/zones/{}?rrset_name={name}&rrset_type={kind}", zone.id);
    let found = api.get(&path).await?;
    // Older versions ignore the filter.
    let sets = items(&found["rrsets"]).filter(|it| it["name"] == name.as_str() && it["type"] == kind);
    let records = sets.flat_map(|it| items(&it["records"])).filter(|it| it["disabled"] != true);
    Ok(records.filter_map(|it| it["content"].as_str()).map(String::from).collect())
}

async fn get_if_present(api: &Api, path: &str) -> Result<Value, ApiError> {
    api.get(path).await.or_else(|error| if error.has_status(404) { Ok(Value::Null) } else { Err(error) })
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
