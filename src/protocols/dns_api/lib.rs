//! Reads and changes records through the APIs of DNS providers.
//!
//! The `dns-update` crate covers most of these, but brings its own HTTP client and a C library for TLS.

#![forbid(unsafe_code)]

mod acme_dns;
mod client;
mod record_sets;
mod route53;
mod single_records;
#[cfg(test)]
mod tests;

pub use acme_dns::Registration;
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeMap;

/// The lowest TTL that all providers except deSEC accept.
const TTL: u32 = 60;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Api {
    pub account: Account,
    /// The base URL, without a trailing slash.
    pub url: Sensitive<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Account {
    Cloudflare {
        token: Secret,
        zone_token: Option<Secret>,
    },
    Route53 {
        key_id: String,
        secret: Secret,
    },
    Hetzner(Secret),
    DigitalOcean(Secret),
    Desec(Secret),
    PowerDns {
        token: Secret,
        server: String,
    },
    /// The registrations, by the name that they validate.
    AcmeDns(BTreeMap<String, Registration>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Secret {
    Text(Sensitive<String>),
    /// Read for each request, so that it can be rotated.
    File(std::path::PathBuf),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    pub name: String,
    id: String,
    ttl: u32,
}

/// All records of a name and type. Names are in lowercase, without a trailing dot.
pub struct RecordSet<'a> {
    pub name: &'a str,
    /// `TXT`, `A` or `AAAA`.
    pub kind: &'static str,
    /// Addresses, ACME digests or owner records, none of which needs escaping.
    pub values: &'a [String],
}

#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("cannot reach the DNS provider: {0}")]
    Unreachable(#[from] quorumscale_util::http_client::HttpError),
    #[error("the DNS provider returned {status}{detail}: {}", remedy(*.status))]
    Refused { status: http::StatusCode, detail: String },
    #[error("the DNS provider has no public zone that contains {0}: create it, or give the credentials access to it")]
    NoZone(String),
    #[error("acme-dns has no registration for {0}: add one to the provider's config")]
    NoRegistration(String),
    #[error("cannot read the DNS provider's credentials from {path}: {1}", path = .0.display())]
    File(std::path::PathBuf, std::io::Error),
    #[error("the DNS provider's credentials or URL contain invalid characters")]
    Request(#[from] http::Error),
}

fn remedy(status: http::StatusCode) -> &'static str {
    match status.as_u16() {
        429 | 500.. => "try again later",
        _ => "check the credentials, and that they may edit the zone",
    }
}

impl Api {
    /// Finds the closest zone that contains a name.
    pub async fn zone_of(&self, name: &str) -> Result<Zone, ApiError> {
        let (mut candidate, mut failure) = (name, ApiError::NoZone(name.into()));
        while let Some((_, parent)) = candidate.split_once('.') {
            match self.zone(candidate).await {
                Ok(Some(zone)) => return Ok(zone),
                Ok(None) => {}
                Err(error) if error.has_status(404) => {}
                // A token that is restricted to one zone may be refused for the names below it.
                Err(error) if error.has_status(403) || error.has_status(422) => failure = error,
                Err(error) => return Err(error),
            }
            candidate = parent;
        }
        Err(failure)
    }

    async fn zone(&self, name: &str) -> Result<Option<Zone>, ApiError> {
        let mut ttl = TTL;
        let id = match &self.account {
            Account::Cloudflare { token, zone_token } => {
                let token = zone_token.as_ref().unwrap_or(token).clone();
                let reader = Self { account: Account::Cloudflare { token, zone_token: None }, url: self.url.clone() };
                reader.get(&format!("/zones?name={name}")).await?["result"][0]["id"].as_str().map(Into::into)
            }
            Account::Route53 { .. } => route53::zone_id(self, name).await?,
            Account::Hetzner(_) => {
                self.get(&format!("/zones?name={name}")).await?["zones"][0]["id"].as_u64().map(|id| id.to_string())
            }
            Account::DigitalOcean(_) => {
                self.get(&format!("/domains/{name}")).await?["domain"]["name"].as_str().map(Into::into)
            }
            Account::Desec(_) => {
                let domain = self.get(&format!("/domains/{name}/")).await?;
                ttl = domain["minimum_ttl"].as_u64().and_then(|it| it.try_into().ok()).unwrap_or(3600);
                domain["name"].as_str().map(Into::into)
            }
            Account::PowerDns { server, .. } => {
                self.get(&format!("/api/v1/servers/{server}/zones?zone={name}.")).await?[0]["id"]
                    .as_str()
                    .map(Into::into)
            }
            Account::AcmeDns(_) => Some(String::new()),
        };
        Ok(id.map(|id| Zone { name: name.into(), id, ttl }))
    }

    /// Returns the values of a name's records of one type. acme-dns cannot be read, and has none.
    pub async fn read(&self, zone: &Zone, name: &str, kind: &'static str) -> Result<Vec<String>, ApiError> {
        let set = &RecordSet { name, kind, values: &[] };
        let contents = match &self.account {
            Account::Cloudflare { .. } => single_records::Collection::cloudflare(self, zone).values(set).await?,
            Account::DigitalOcean(_) => single_records::Collection::digital_ocean(self, zone).values(set).await?,
            Account::Route53 { .. } => route53::read(self, zone, set).await?,
            Account::Hetzner(_) => record_sets::read_hetzner(self, zone, set).await?,
            Account::Desec(_) => record_sets::read_desec(self, zone, set).await?,
            Account::PowerDns { server, .. } => record_sets::read_power_dns(self, server, zone, set).await?,
            Account::AcmeDns(_) => Vec::new(),
        };
        Ok(contents.iter().map(|content| content.trim_matches('"').to_owned()).collect())
    }

    /// Replaces a record set, or deletes it if it has no values. The set is never empty in between.
    pub async fn replace(&self, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
        match &self.account {
            Account::Cloudflare { .. } => single_records::cloudflare(self, zone, set).await,
            Account::DigitalOcean(_) => single_records::digital_ocean(self, zone, set).await,
            Account::Route53 { .. } => route53::replace(self, zone, set).await,
            Account::Hetzner(_) => record_sets::hetzner(self, zone, set).await,
            Account::Desec(_) => record_sets::desec(self, zone, set).await,
            Account::PowerDns { server, .. } => record_sets::power_dns(self, server, zone, set).await,
            Account::AcmeDns(registrations) => acme_dns::update(self, registrations, set).await,
        }
    }
}

impl ApiError {
    fn has_status(&self, code: u16) -> bool {
        matches!(self, Self::Refused { status, .. } if *status == code)
    }
}

impl RecordSet<'_> {
    /// Returns the name within its zone, or `None` for the zone's own name.
    fn relative_name(&self, zone: &Zone) -> Option<&str> {
        self.name.strip_suffix(&zone.name)?.strip_suffix('.')
    }

    /// Formats a value as in a zone file.
    fn content(&self, value: &str) -> String {
        if self.kind == "TXT" { format!("\"{value}\"") } else { value.into() }
    }

    fn contents(&self) -> impl Iterator<Item = String> {
        self.values.iter().map(|value| self.content(value))
    }
}
