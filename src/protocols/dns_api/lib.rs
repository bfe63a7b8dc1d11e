//! Reads and changes records through the APIs of DNS providers.
//!
//! The `dns-update` crate covers most of these, but brings its own HTTP client and a C library for TLS.

#![forbid(unsafe_code)]

mod acme_dns;
mod client;
mod power_dns;
mod record_sets;
mod route53;
mod single_records;
#[cfg(test)]
mod tests;
mod throttle;

pub use acme_dns::Registration;
use power_dns::PowerDns;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::time::Time;
use single_records::Collection;
use std::collections::BTreeMap;
use std::time::Duration;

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
    /// The TTL of the records that are written to it.
    pub ttl: u32,
}

/// All records of a name and type. Names are in lowercase, without a trailing dot.
pub struct RecordSet<'a> {
    pub name: &'a str,
    /// `TXT`, `A` or `AAAA`.
    pub kind: &'static str,
    /// Addresses, ACME digests or owner records, none of which needs escaping.
    pub values: &'a [String],
}

/// The records of a name and type that the provider has.
#[derive(Debug, Default)]
pub struct StoredSet {
    pub values: Vec<String>,
    /// Whether anything but the values, such as the TTL, differs from what [`Api::replace`] writes.
    pub has_drifted: bool,
}

/// Clients truncate errors, so each message has the remedy before the names and the provider's text.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    #[error("cannot reach the DNS provider: {0}")]
    Unreachable(#[from] quorumscale_util::http_client::HttpError),
    #[error("{} (the DNS provider returned {response})", remedy(*.status))]
    Refused { status: http::StatusCode, response: String },
    #[error("wait until {:.0} (the DNS provider returned {response})", .end.to_jiff())]
    Throttled { end: Time, remaining: Duration, response: String },
    #[error("check the DNS provider's server_url, and any proxy in between (unexpected response: {0})")]
    Unexpected(String),
    #[error("create the zone, or give the credentials access to it (the DNS provider has no public zone for {0})")]
    NoZone(String),
    #[error("add a registration to the config of the DNS provider (acme-dns has none for {0})")]
    NoRegistration(String),
    #[error("cannot read the DNS provider's credentials from {path}: {1}", path = .0.display())]
    File(std::path::PathBuf, std::io::Error),
    #[error("the DNS provider's credentials or URL contain invalid characters")]
    Request(#[from] http::Error),
}

fn remedy(status: http::StatusCode) -> &'static str {
    match status.as_u16() {
        401 | 403 => "check the credentials, and that they may edit the zone",
        408 | 423 | 500.. => "try again later",
        _ => "check the credentials and the zone's records",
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
                reader.first_id(&format!("/zones?name={name}"), "/result").await?
            }
            Account::Route53 { .. } => route53::zone_id(self, name).await?,
            Account::Hetzner(_) => self.first_id(&format!("/zones?name={name}"), "/zones").await?,
            Account::DigitalOcean(_) => {
                self.get(&format!("/domains/{name}")).await?["domain"]["name"].as_str().map(Into::into)
            }
            Account::Desec(_) => {
                let domain = self.get(&format!("/domains/{name}/")).await?;
                ttl = domain["minimum_ttl"].as_u64().and_then(|it| it.try_into().ok()).unwrap_or(3600);
                domain["name"].as_str().map(Into::into)
            }
            Account::PowerDns { server, .. } => {
                self.first_id(&format!("/api/v1/servers/{server}/zones?zone={name}."), "").await?
            }
            Account::AcmeDns(_) => Some(String::new()),
        };
        Ok(id.map(|id| Zone { name: name.into(), id, ttl }))
    }

    async fn first_id(&self, path: &str, pointer: &str) -> Result<Option<String>, ApiError> {
        Ok(client::list(&self.get(path).await?, pointer)?.first().map(|zone| client::plain(&zone["id"])))
    }

    /// Returns a name's records of one type. acme-dns cannot be read, and has none.
    pub async fn read(&self, zone: &Zone, name: &str, kind: &'static str) -> Result<StoredSet, ApiError> {
        let set = &RecordSet { name, kind, values: &[] };
        match &self.account {
            Account::Cloudflare { .. } => Collection::cloudflare(self, zone).read(set).await,
            Account::DigitalOcean(_) => Collection::digital_ocean(self, zone).read(set).await,
            Account::Route53 { .. } => route53::read(self, zone, set).await,
            Account::Hetzner(_) => record_sets::read_hetzner(self, zone, set).await,
            Account::Desec(_) => record_sets::read_desec(self, zone, set).await,
            Account::PowerDns { server, .. } => PowerDns::new(self, server, zone).read(set).await,
            Account::AcmeDns(_) => Ok(StoredSet::default()),
        }
    }

    /// Replaces a record set and its TTL, or deletes it if it has no values. The set is never empty in between.
    pub async fn replace(&self, zone: &Zone, set: &RecordSet<'_>) -> Result<(), ApiError> {
        match &self.account {
            Account::Cloudflare { .. } => single_records::cloudflare(self, zone, set).await,
            Account::DigitalOcean(_) => single_records::digital_ocean(self, zone, set).await,
            Account::Route53 { .. } => route53::replace(self, zone, set).await,
            Account::Hetzner(_) => record_sets::hetzner(self, zone, set).await,
            Account::Desec(_) => record_sets::desec(self, zone, set).await,
            Account::PowerDns { server, .. } => PowerDns::new(self, server, zone).replace(set).await,
            Account::AcmeDns(registrations) => acme_dns::update(self, registrations, set).await,
        }
    }

    /// Makes lagging secondaries transfer a name's zone. The hosted providers do that without being asked.
    pub async fn remind_secondaries(&self, name: &str) -> Result<(), ApiError> {
        let Account::PowerDns { server, .. } = &self.account else { return Ok(()) };
        PowerDns::new(self, server, &self.zone_of(name).await?).announce(true).await
    }
}

impl StoredSet {
    fn new(contents: impl IntoIterator<Item: AsRef<str>>, is_exact: bool) -> Self {
        let values = Vec::from_iter(contents.into_iter().map(|it| it.as_ref().trim_matches('"').to_owned()));
        Self { has_drifted: !is_exact && !values.is_empty(), values }
    }
}

impl ApiError {
    /// Returns how long the provider accepts no requests, or zero.
    pub fn retry_after(&self) -> Duration {
        if let Self::Throttled { remaining, .. } = self { *remaining } else { Duration::ZERO }
    }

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
