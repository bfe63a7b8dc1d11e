//! acme-dns, which serves the two latest values of each registration. A CNAME record leads there from the real name.

use crate::{Api, ApiError, RecordSet, Secret};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    pub username: String,
    pub password: Secret,
    pub subdomain: String,
}

pub async fn update(
    api: &Api,
    registrations: &BTreeMap<String, Registration>,
    set: &RecordSet<'_>,
) -> Result<(), ApiError> {
    let name = set.name.trim_start_matches("_acme-challenge.");
    for value in &set.values[set.values.len().saturating_sub(2)..] {
        let own = registrations.get(name).ok_or_else(|| ApiError::NoRegistration(name.into()))?;
        let password = own.password.read().await?;
        let request =
            api.request("POST", "/update").header("x-api-user", &own.username).header("x-api-key", &*password);
        api.send(request, serde_json::json!({"subdomain": own.subdomain, "txt": value}).to_string(), &password).await?;
    }
    Ok(())
}
