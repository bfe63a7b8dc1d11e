//! The DNS provider, and the features that use it.

use crate::{Config, key};
use quorumscale_dns::provider::DnsProvider;
use quorumscale_dns::{Certificates, DnsSettings};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Https {
    pub provider: Option<DnsProvider>,
    /// Whether nodes get their certificates through the provider.
    pub for_nodes: bool,
    /// Whether the leader maintains the address records of `server_url`.
    pub manages_records: bool,
}

/// A value of `dns.challenge.provider.name`.
pub struct ProviderKind {
    pub name: &'static str,
    pub title: &'static str,
    pub required: &'static [&'static str],
    pub optional: &'static [&'static str],
    /// The default of `server_url`.
    pub url: &'static str,
}

#[rustfmt::skip]
pub const PROVIDERS: [ProviderKind; 8] = [
    kind("cloudflare", "Cloudflare", &["api_token"], &["zone_token", "server_url"], "https://api.cloudflare.com/client/v4"),
    kind("route53", "Amazon Route 53", &["access_key_id", "secret_access_key"], &["server_url"], "https://route53.amazonaws.com"),
    kind("hetzner", "Hetzner", &["api_token"], &["server_url"], "https://api.hetzner.cloud/v1"),
    kind("digitalocean", "DigitalOcean", &["api_token"], &["server_url"], "https://api.digitalocean.com/v2"),
    kind("desec", "deSEC", &["api_token"], &["server_url"], "https://desec.io/api/v1"),
    kind("powerdns", "PowerDNS", &["server_url", "api_token"], &["server_id"], ""),
    kind("acmedns", "acme-dns", &["server_url", "config"], &["username", "password", "subdomain"], ""),
    kind("rfc2136", "Dynamic updates (RFC 2136)", &["server", "key_name", "key"], &["key_alg"], ""),
];

type Fields = &'static [&'static str];

const fn kind(
    name: &'static str,
    title: &'static str,
    required: Fields,
    optional: Fields,
    url: &'static str,
) -> ProviderKind {
    ProviderKind { name, title, required, optional, url }
}

/// A name that is not in [`PROVIDERS`].
#[derive(Debug, thiserror::Error)]
#[error("unknown DNS provider \"{:.20}\": use {}", .0, PROVIDERS.map(|kind| kind.name).join(", "))]
pub struct UnknownProvider(String);

impl ProviderKind {
    pub fn named(name: &str) -> Result<&'static Self, UnknownProvider> {
        let found = PROVIDERS.iter().find(|kind| kind.name.eq_ignore_ascii_case(&name.replace('-', "")));
        found.ok_or_else(|| UnknownProvider(name.into()))
    }
}

/// Returns true if a provider's field must never be shown. That includes unknown fields.
pub fn is_secret(field: &str) -> bool {
    !["name", "server_url", "server", "server_id", "key_name", "key_alg", "access_key_id", "subdomain"].contains(&field)
}

impl Config {
    /// Returns true for the names of the control server and the relay, which are never forwarded to a node.
    pub fn is_own_name(&self, name: &str) -> bool {
        self.own_names().any(|(own, _)| own.eq_ignore_ascii_case(name))
    }

    /// Returns the names that [`Self::is_own_name`] matches, each with the key that sets it. An ingress checks them for
    /// every connection, so they are not copied.
    pub fn own_names(&self) -> impl Iterator<Item = (&str, &'static str)> {
        let relay = self.derp.server.iter().map(|relay| (relay.host_name.as_str(), key::DERP_SERVER_HOSTNAME.name()));
        let trusted = self.items(key::TRUSTED_HOSTS).map(|name| (name, key::TRUSTED_HOSTS.name()));
        // This comes first, because the relay's name defaults to it.
        std::iter::once((self.server_url.host(), key::SERVER_URL.name())).chain(relay).chain(trusted)
    }

    /// Returns the provider through which nodes get their certificates.
    pub fn provider_for_nodes(&self) -> Option<&DnsProvider> {
        self.https.provider.as_ref().filter(|_| self.https.for_nodes)
    }

    /// Like [`Dns::settings`](crate::Dns::settings), with certificates through a provider.
    pub fn dns_settings(&self) -> DnsSettings {
        let mut settings = self.dns.settings();
        if self.provider_for_nodes().is_some() {
            settings.certificates = Certificates::Provider;
        }
        settings
    }
}
