//! The providers whose JSON APIs replace a record set in one request.

use crate::{Api, ApiError, RecordSet, Zone};
use serde_json::json;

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
