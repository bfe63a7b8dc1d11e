//! An application's options.

use super::{AppError, Target};
use crate::DnsName;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

const MAX_TARGETS: usize = 8;
const MAX_PUBLIC_PATHS: usize = 32;
const MAX_TEXT: usize = 200;
/// Enough for a few certificates.
const MAX_CA: usize = 16 << 10;

/// The parts of an application that an admin chooses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppSpec {
    pub domain: DnsName,
    /// The name that visitors see. May be empty.
    pub title: String,
    /// In order of preference.
    pub targets: Vec<Target>,
    /// Set if the targets serve HTTPS.
    pub tls: Option<TargetTls>,
    /// The `Host` header that targets receive instead of the domain.
    pub host_header: Option<String>,
    /// The path that health checks request.
    pub health_path: Option<String>,
    /// The path prefixes that need no login. None of them ends in a slash.
    pub public_paths: Vec<String>,
    /// The person whom a refused visitor should ask. May be empty.
    pub contact: String,
}

/// How the ingress verifies the targets' certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetTls {
    /// The name to send and verify instead of the domain.
    pub server_name: Option<String>,
    /// The certificates to trust instead of the public roots, in PEM format.
    pub ca: Option<String>,
    pub skip_verify: bool,
}

impl AppSpec {
    /// Creates the options of an application that its targets serve over HTTP.
    pub fn new(domain: DnsName, targets: Vec<Target>) -> Self {
        Self {
            domain,
            title: String::new(),
            targets,
            tls: None,
            host_header: None,
            health_path: None,
            public_paths: Vec::new(),
            contact: String::new(),
        }
    }

    /// Checks everything that doesn't depend on the state.
    pub fn validate(&self) -> Result<(), AppError> {
        let domain = self.domain.as_str();
        if !domain.contains('.') || domain.contains('_') || domain.parse::<IpAddr>().is_ok() {
            return Err(AppError::invalid("domain", domain, "use a public name, such as wiki.example.com"));
        }
        check_text("title", &self.title)?;
        check_text("contact", &self.contact)?;
        check_count("targets", self.targets.len(), MAX_TARGETS)?;
        self.targets.first().ok_or(AppError::NoTarget)?;
        self.targets.iter().try_for_each(Target::validate)?;
        self.tls.iter().try_for_each(TargetTls::validate)?;
        let is_authority = |host: &str| is_made_of(host, "-._:[]");
        if let Some(host) = self.host_header.as_deref().filter(|host| !is_authority(host)) {
            return Err(AppError::invalid("Host header", host, "use a host name with an optional port"));
        }
        let is_path = |path: &str| path.starts_with('/') && is_made_of(path, "/-._~%?&=:@+,");
        if let Some(path) = self.health_path.as_deref().filter(|path| !is_path(path)) {
            return Err(AppError::invalid("health check path", path, "use a path such as /healthz"));
        }
        check_count("public paths", self.public_paths.len(), MAX_PUBLIC_PATHS)?;
        self.public_paths.iter().try_for_each(|path| check_public_path(path))
    }
}

impl TargetTls {
    fn validate(&self) -> Result<(), AppError> {
        let is_name = |name: &str| name.parse::<DnsName>().is_ok() || name.parse::<IpAddr>().is_ok();
        if let Some(name) = self.server_name.as_deref().filter(|name| !is_name(name)) {
            return Err(AppError::invalid("TLS server name", name, "use the name in the target's certificate"));
        }
        // The error omits the value, which may be a private key.
        let refuse = |fix| Err(AppError::invalid("CA certificate", "...", fix));
        match &self.ca {
            Some(_) if self.skip_verify => refuse("either trust a certificate or skip the verification"),
            Some(ca) if ca.len() > MAX_CA => refuse("use at most 16 KiB"),
            Some(ca) if ca.contains("PRIVATE KEY") => refuse("remove the private key"),
            Some(ca) if !ca.contains("-----BEGIN CERTIFICATE-----") => refuse("use the PEM format"),
            _ => Ok(()),
        }
    }
}

/// Returns true for a short text of letters, digits and these symbols.
fn is_made_of(text: &str, symbols: &str) -> bool {
    (1..=MAX_TEXT).contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || symbols.contains(c))
}

pub(super) fn check_text(field: &str, text: &str) -> Result<(), AppError> {
    match text.chars().count() <= MAX_TEXT && !text.contains(char::is_control) {
        true => Ok(()),
        false => Err(AppError::invalid(field, text, &format!("use one line of at most {MAX_TEXT} characters"))),
    }
}

fn check_count(items: &str, count: usize, limit: usize) -> Result<(), AppError> {
    if count <= limit { Ok(()) } else { Err(AppError::TooManyItems { items: items.into(), limit }) }
}

fn check_public_path(path: &str) -> Result<(), AppError> {
    let is_segment = |segment: &str| !matches!(segment, "" | "." | "..");
    let fix = match path.strip_prefix('/') {
        Some("") => "it would make the whole application public: use Funnel for that",
        Some(rest) if is_made_of(rest, "/-._~:@+,=") && rest.split('/').all(is_segment) => return Ok(()),
        _ => "use whole segments without wildcards, such as /api/hooks, which includes everything below it",
    };
    Err(AppError::invalid("public path", path, fix))
}
