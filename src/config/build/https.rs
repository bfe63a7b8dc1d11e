//! Parses `dns.certificates` and `dns.challenge`, which have the same keys as in Headscale.

use super::{dns, rfc2136};
use crate::https::{Https, ProviderKind, UnknownProvider};
use crate::reader::Reader;
use crate::tree::Value;
use crate::{Config, key};
use base64::Engine;
use quorumscale_dns::Certificates;
use quorumscale_dns::propagation::Propagation;
use quorumscale_dns::provider::{Account, Api, Backend, DnsProvider, Registration, Secret};
use quorumscale_dns::update::UpdateServer;
use quorumscale_state::DnsName;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::sensitive::Sensitive;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const PROVIDER: &str = key::DNS_CHALLENGE_PROVIDER.name();
const ENABLED: &str = key::DNS_CERTIFICATES_ENABLED.name();

pub(super) fn https(reader: &mut Reader, config: &Config) -> Https {
    let provider = reader.leniently(|reader| provider(reader, config));
    Https {
        for_nodes: reader
            .leniently(|reader| reader.get(key::DNS_CERTIFICATES_ENABLED).then(|| check_for_nodes(reader, config)))
            .is_some(),
        manages_records: manages_records(reader, config, provider.as_ref()),
        provider,
    }
}

fn check_for_nodes(reader: &mut Reader, config: &Config) {
    if config.dns.settings().certificates != Certificates::Nowhere {
        reader.problem(
            ENABLED,
            "",
            "has no effect while dns.authoritative, dns.rfc2136 or dns.challenge_command is set: keep only one of them",
        );
    } else if !reader.is_set(PROVIDER) {
        reader.problem(
            ENABLED,
            "",
            format_args!("has no effect without {PROVIDER}: run \"quorumscale dns https enable\""),
        );
    } else {
        dns::check_public(reader, &config.dns.base_domain, ENABLED);
    }
}

fn manages_records(reader: &mut Reader, config: &Config, provider: Option<&DnsProvider>) -> bool {
    const KEY: &str = key::CLUSTER_MANAGE_DNS_RECORDS.name();
    let is_wanted = reader.get(key::CLUSTER_MANAGE_DNS_RECORDS);
    let problem = if provider.and_then(DnsProvider::full_api).is_none() {
        "needs a dns.challenge.provider other than acmedns and rfc2136"
    } else if config.server_url.ip().is_some() {
        "needs a DNS name in server_url"
    } else if config.cluster.client_access.virtual_ip.is_some() || reader.get(key::CLUSTER_LOAD_BALANCER) {
        "would replace the record of the virtual IP or the load balancer: use only one of them"
    } else {
        return is_wanted;
    };
    if is_wanted {
        reader.ignore_value(format!("{KEY} {problem}"));
    }
    false
}

pub(super) fn propagation(reader: &mut Reader) -> Propagation {
    Propagation {
        timeout: reader.get(key::DNS_CHALLENGE_PROPAGATION_TIMEOUT),
        resolvers: dns::resolvers(reader, key::DNS_CHALLENGE_RESOLVERS.name()),
    }
}

fn provider(reader: &mut Reader, config: &Config) -> Option<DnsProvider> {
    let zone =
        reader.parsed::<DnsName>(key::DNS_CERTIFICATES_ZONE.name(), "must be a domain name").map(|it| it.to_string());
    let propagation = propagation(reader);
    let value = reader.any(PROVIDER)?;
    let parsed = Fields::of(reader, &value)
        .and_then(|fields| fields.backend(config, zone.as_ref().unwrap_or(&config.dns.base_domain)));
    let (name, backend) = parsed.map_err(|reason| reader.problem(PROVIDER, "", reason)).ok()?;
    Some(DnsProvider { name, backend, zone, propagation })
}

/// Why `dns.challenge.provider` is invalid.
#[derive(Debug, thiserror::Error)]
enum InvalidProvider {
    #[error("must be a map, such as {{name: cloudflare, api_token: TOKEN}}")]
    NotMap,
    #[error(transparent)]
    Unknown(#[from] UnknownProvider),
    #[error("needs the field {0}")]
    MissingField(&'static str),
    #[error("{provider} has no field \"{field:.16}\": use {}", known.join(", "))]
    UnknownField { provider: &'static str, field: String, known: Vec<&'static str> },
    #[error("server_url: {0}")]
    ServerUrl(quorumscale_util::outbound::UrlError),
    #[error("config must map each name to its registration")]
    NotRegistrations,
    #[error("all registrations must have the same server_url")]
    DifferentServers,
    #[error("names that share a registration could get each other's certificates: register each name")]
    SharedRegistration,
    #[error("{}: {error}", path.display())]
    KeyFile { path: std::path::PathBuf, error: std::io::Error },
    #[error("key_alg must be hmac-sha256, hmac-sha384 or hmac-sha512")]
    Algorithm,
    #[error("key must be in base64")]
    KeyNotBase64,
}

/// A map whose values must not appear in errors.
struct Fields<'r> {
    reader: &'r Reader,
    values: BTreeMap<String, Value>,
}

impl<'r> Fields<'r> {
    fn of(reader: &'r Reader, value: &Value) -> Result<Self, InvalidProvider> {
        let Value::Map(entries) = value.clone() else {
            return Err(InvalidProvider::NotMap);
        };
        Ok(Self { reader, values: entries.into_iter().map(|(name, value)| (name.to_lowercase(), value)).collect() })
    }

    fn text(&self, field: &'static str) -> Result<String, InvalidProvider> {
        match self.values.get(field) {
            Some(Value::Text(text)) if !text.trim().is_empty() => Ok(text.trim().into()),
            _ => Err(InvalidProvider::MissingField(field)),
        }
    }

    fn secret(&self, field: &'static str) -> Result<Secret, InvalidProvider> {
        let text = Sensitive::new(self.text(field)?);
        Ok(self.text_or_file(&text))
    }

    fn text_or_file(&self, text: &str) -> Secret {
        match quorumscale_util::secret_file::path(text) {
            // An unset variable stays in the path, where the error shows it.
            Some(path) => Secret::File(self.reader.secret_path(path).unwrap_or_else(|| self.reader.absolute(path))),
            None => Secret::Text(Sensitive::new(text.into())),
        }
    }

    fn backend(&self, config: &Config, zone: &str) -> Result<(&'static str, Backend), InvalidProvider> {
        let kind = ProviderKind::named(&self.text("name")?)?;
        let known = [kind.required, kind.optional].concat();
        if let Some(field) = self.values.keys().find(|field| *field != "name" && !known.contains(&field.as_str())) {
            // After a mistyped separator, the rest is a secret.
            let field = field.split([':', '=', ' ']).next().unwrap_or_default();
            return Err(InvalidProvider::UnknownField { provider: kind.name, field: field.into(), known });
        }
        let (token, mut url) = (self.secret("api_token"), self.text("server_url"));
        let account = match kind.name {
            "cloudflare" => Account::Cloudflare { token: token?, zone_token: self.secret("zone_token").ok() },
            "route53" => {
                Account::Route53 { key_id: self.text("access_key_id")?, secret: self.secret("secret_access_key")? }
            }
            "hetzner" => {
                // A stored URL must not receive a token from the replica's environment.
                let variable = self.reader.variable("LIBDNS_HETZNER_TOKEN").filter(|_| url.is_err());
                Account::Hetzner(token.or_else(|missing| variable.map(|it| self.text_or_file(it)).ok_or(missing))?)
            }
            "digitalocean" => Account::DigitalOcean(token?),
            "desec" => Account::Desec(token?),
            "powerdns" => {
                url = url.map(|url| url.trim_end_matches('/').trim_end_matches("/api/v1").into());
                Account::PowerDns { token: token?, server: self.text("server_id").unwrap_or("localhost".into()) }
            }
            "acmedns" => Account::AcmeDns(self.registrations(config.server_url.host(), &mut url)?),
            _ => return Ok((kind.name, Backend::Updates(self.update_server(zone)?))),
        };
        let url = if kind.url.is_empty() { url? } else { url.unwrap_or(kind.url.into()) };
        Outbound::for_operators().check_url(&url).map_err(InvalidProvider::ServerUrl)?;
        Ok((kind.name, Backend::Api(Api { account, url: Sensitive::new(url.trim_end_matches('/').into()) })))
    }

    /// Returns the registrations in `config`, and the one at the top level for the server's own name.
    fn registrations(
        &self,
        server: &str,
        url: &mut Result<String, InvalidProvider>,
    ) -> Result<BTreeMap<String, Registration>, InvalidProvider> {
        let read = |it: &Self| {
            Ok::<_, InvalidProvider>(Registration {
                username: it.text("username")?,
                password: it.secret("password")?,
                subdomain: it.text("subdomain")?,
            })
        };
        let (mut all, config) = (BTreeMap::new(), self.values.get("config"));
        if config.is_none() || self.values.contains_key("username") {
            all.insert(server.to_owned(), read(self)?);
        }
        let nested = |value| Self::of(self.reader, value).map_err(|_| InvalidProvider::NotRegistrations);
        let names = config.map(nested).transpose()?.map(|it| it.values).unwrap_or_default();
        for (name, value) in &names {
            let fields = nested(value)?;
            match (fields.text("server_url"), &*url) {
                (Ok(own), Ok(common)) if own != *common => {
                    return Err(InvalidProvider::DifferentServers);
                }
                (Ok(own), _) => *url = Ok(own),
                (Err(_), _) => {}
            }
            all.insert(name.trim_end_matches('.').into(), read(&fields)?);
        }
        match BTreeSet::from_iter(all.values().map(|it| &it.subdomain)).len() == all.len() {
            true => Ok(all),
            false => Err(InvalidProvider::SharedRegistration),
        }
    }

    fn update_server(&self, zone: &str) -> Result<UpdateServer, InvalidProvider> {
        let key = match self.secret("key")? {
            Secret::Text(text) => text,
            Secret::File(path) => Sensitive::new(
                quorumscale_util::text_file::read(&path).map_err(|error| InvalidProvider::KeyFile { path, error })?,
            ),
        };
        let algorithm = rfc2136::parse_algorithm(self.text("key_alg").as_deref().unwrap_or("hmac-sha256"));
        Ok(UpdateServer {
            server: rfc2136::with_port(self.text("server")?),
            zone: zone.into(),
            key_name: self.text("key_name")?.trim_end_matches('.').into(),
            algorithm: algorithm.ok_or(InvalidProvider::Algorithm)?,
            secret: Sensitive::new(
                base64::engine::general_purpose::STANDARD
                    .decode(key.trim())
                    .map_err(|_| InvalidProvider::KeyNotBase64)?,
            ),
            // The provider waits for the change.
            propagation_delay: Duration::ZERO,
            propagation: Box::default(),
        })
    }
}
