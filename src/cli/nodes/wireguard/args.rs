//! The flags of `nodes add-wireguard`.

use crate::cli::go_format;
use clap::Args;
use serde_json::{Map, Value, json};
use std::num::NonZeroU16;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(in crate::cli::nodes) struct Add {
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// wg-quick file, server list of Mullvad or gluetun, or list of peers in YAML or JSON
    #[arg(short, long, value_name = "string")]
    pub file: Option<PathBuf>,
    /// WireGuard public key of the peer, in base64
    #[arg(long, value_name = "string")]
    pub public_key: Option<String>,
    /// Address that the peer listens on, as IP:PORT
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    pub endpoint: Vec<Vec<String>>,
    /// ID, name or email address of the user who owns the peer
    #[arg(short, long, value_name = "string")]
    pub user: Option<String>,
    /// Tags to assign to the peer
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    pub tags: Vec<Vec<String>>,
    /// Subnets that the peer routes; 0.0.0.0/0 makes it an exit node
    #[arg(short, long, value_name = "strings", value_parser = go_format::strings)]
    pub routes: Vec<Vec<String>>,
    /// Source address that the peer expects from clients: IP for all, or NODE=IP for one
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    pub masquerade_address: Vec<Vec<String>>,
    /// DNS resolvers that clients use while the peer is their exit node
    #[arg(long, value_name = "strings", value_parser = go_format::strings)]
    pub dns: Vec<Vec<String>>,
    /// Block incoming connections from the peer, regardless of the policy
    #[arg(long)]
    pub jailed: bool,
    /// Country name that clients display, or a country to select from a server list
    #[arg(long, value_name = "string")]
    pub country: Vec<String>,
    /// Two-letter country code
    #[arg(long, value_name = "string")]
    pub country_code: Vec<String>,
    /// City name that clients display, or a city to select from a server list
    #[arg(long, value_name = "string")]
    pub city: Vec<String>,
    /// Provider to select from gluetun's list of all providers
    #[arg(long, value_name = "string")]
    pub provider: Option<String>,
    /// Port of the servers in a server list (default: the provider's usual port)
    #[arg(long, value_name = "uint")]
    pub port: Option<NonZeroU16>,
    /// Replace the settings of a WireGuard peer with the same name
    #[arg(long)]
    pub replace: bool,
    /// List the peers without contacting the server
    #[arg(long)]
    pub dry_run: bool,
}

impl Add {
    /// Returns the flags as the fields of a peer in the API.
    pub(super) fn fields(&self) -> Map<String, Value> {
        let fields = [
            ("name", json!(self.name)),
            ("publicKey", json!(self.public_key)),
            ("endpoints", json!(self.endpoint.concat())),
            ("user", json!(self.user)),
            ("tags", json!(self.tags.concat())),
            ("routes", json!(self.routes.concat())),
            ("masqueradeAddresses", json!(self.masquerade_address.concat())),
            ("dns", json!(self.dns.concat())),
            ("jailed", json!(self.jailed)),
            ("country", json!(self.country.last())),
            ("countryCode", json!(self.country_code.last())),
            ("city", json!(self.city.last())),
        ];
        fields.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }

    pub(super) fn has_list_flags(&self) -> bool {
        self.provider.is_some() || self.port.is_some()
    }
}
