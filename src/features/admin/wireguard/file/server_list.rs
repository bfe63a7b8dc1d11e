//! Reads the server lists that Mullvad and gluetun publish. Unknown fields are ignored, because both add fields often.
//!
//! # Sources and defaults
//!
//! | Source | Files |
//! |---|---|
//! | Mullvad | The responses of `https://api.mullvad.net` at `/app/v1/relays`, `/www/relays/all`, and `/public/relays/wireguard/v1` and `v2` |
//! | gluetun | The server list for one provider, such as `mullvad.json`, or the `servers.json` of older releases with `--provider` |
//!
//! - `--country` takes a name or a two-letter code, and `--city` takes a name or Mullvad's city code. To select several
//!   locations, repeat a flag or separate its values with commas. Case and accents don't matter, and a value that
//!   matches no server is an error.
//! - Each server becomes a jailed exit node whose name is the server's host name. If you pass a `NAME` argument, it is
//!   added as a prefix.
//! - Mullvad's servers get `--dns 10.64.0.1`. For other providers, set the flag yourself.
//! - The port is 51820, except for AirVPN (1637), IVPN (58237) and Windscribe (1194). Use `--port` to choose a
//!   different port.
//! - Inactive servers are skipped. WireGuard identifies a peer by its key, so if several servers share a key, only one
//!   of them is added. AirVPN and FastestVPN each use one key for all of their servers, so use `--country` or `--city`
//!   to choose a server.
//! - Importing a newer list with `--replace` updates the existing peers, but doesn't delete peers that are no longer in
//!   the list.

use super::countries;
use crate::error_text::is_wireguard_key;
use serde_json::Value;
use std::net::IpAddr;

/// The port of Mullvad and most other providers. The lists have no ports.
const DEFAULT_PORT: u16 = 51820;
/// The providers in gluetun's lists that use another port, by the domain of their servers.
const PORTS: [(&str, u16); 3] = [(".airdns.org", 1637), (".ivpn.net", 58237), (".whiskergalaxy.com", 1194)];
/// The resolver inside Mullvad's tunnels.
const MULLVAD_DNS: &str = "10.64.0.1";
const MULLVAD: &str = "mullvad";

/// A WireGuard server of a provider.
#[derive(Debug, Default)]
pub(super) struct Server<'d> {
    /// Empty if the list does not name it.
    pub provider: &'d str,
    pub name: &'d str,
    pub public_key: &'d str,
    pub addresses: Vec<IpAddr>,
    pub port: u16,
    pub dns: Option<&'d str>,
    pub country: &'d str,
    pub country_code: &'d str,
    pub city: &'d str,
    pub city_code: &'d str,
    pub is_inactive: bool,
    /// Whether the address leads through another server first.
    pub is_multihop: bool,
}

/// Why a server list has no usable servers.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    #[error("this is the index of gluetun's lists: use the file that it names for your provider, such as mullvad.json")]
    Index,
    #[error(
        "the list has no WireGuard servers: expected hostname, public_key or pubkey, and ipv4_addr_in (Mullvad), or \
         hostname, wgpubkey and ips (gluetun)"
    )]
    NoServers,
}

impl Server<'_> {
    pub fn is_complete(&self) -> bool {
        !super::label(self.name).is_empty() && is_wireguard_key(self.public_key) && !self.addresses.is_empty()
    }
}

/// Returns the WireGuard servers, or `None` if the document is not a server list.
pub(super) fn read(document: &Value) -> Result<Option<Vec<Server<'_>>>, ListError> {
    let providers = || document.as_object().into_iter().flatten();
    let servers: Vec<Server> = if document["wireguard"]["relays"].is_array() {
        mullvad_by_location(document).collect()
    } else if document["countries"].is_array() {
        mullvad_by_country(document).collect()
    } else if items(document).any(|relay| relay.get("ipv4_addr_in").is_some()) {
        mullvad_flat(document).collect()
    } else if document["servers"].is_array() {
        gluetun("", &document["servers"]).collect()
    } else if items(document).any(|server| server.get("wgpubkey").is_some()) {
        gluetun("", document).collect()
    } else if providers().any(|(_, list)| list["servers"].is_array()) {
        providers().flat_map(|(provider, list)| gluetun(provider, &list["servers"])).collect()
    } else if providers().any(|(_, list)| list.get("filepath").is_some()) {
        return Err(ListError::Index);
    } else {
        return Ok(None);
    };
    if servers.iter().any(Server::is_complete) { Ok(Some(servers)) } else { Err(ListError::NoServers) }
}

/// Reads `/app/v1/relays` and `/public/relays/wireguard/v2`.
fn mullvad_by_location(document: &Value) -> impl Iterator<Item = Server<'_>> {
    items(&document["wireguard"]["relays"]).map(|relay| {
        let id = text(relay, "location");
        let (country_code, city_code) = id.split_once('-').unwrap_or_default();
        let location = &document["locations"][id];
        let (country, city) = (text(location, "country"), text(location, "city"));
        Server { country, country_code, city, city_code, ..mullvad(relay) }
    })
}

/// Reads `/public/relays/wireguard/v1`.
fn mullvad_by_country(document: &Value) -> impl Iterator<Item = Server<'_>> {
    let cities =
        items(&document["countries"]).flat_map(|country| items(&country["cities"]).map(move |city| (country, city)));
    cities.flat_map(|(country, city)| {
        items(&city["relays"]).filter(|relay| relay.get("public_key").is_some()).map(move |relay| Server {
            country: text(country, "name"),
            country_code: text(country, "code"),
            city: text(city, "name"),
            city_code: text(city, "code"),
            ..mullvad(relay)
        })
    })
}

/// Reads `/www/relays/all` and `/www/relays/wireguard`.
fn mullvad_flat(document: &Value) -> impl Iterator<Item = Server<'_>> {
    items(document).filter(|relay| matches!(text(relay, "type"), "" | "wireguard")).map(|relay| Server {
        country: text(relay, "country_name"),
        country_code: text(relay, "country_code"),
        city: text(relay, "city_name"),
        city_code: text(relay, "city_code"),
        ..mullvad(relay)
    })
}

fn mullvad(relay: &Value) -> Server<'_> {
    Server {
        provider: MULLVAD,
        name: text(relay, "hostname"),
        public_key: text(relay, if relay.get("pubkey").is_some() { "pubkey" } else { "public_key" }),
        addresses: ["ipv4_addr_in", "ipv6_addr_in"].iter().filter_map(|name| text(relay, name).parse().ok()).collect(),
        port: DEFAULT_PORT,
        dns: Some(MULLVAD_DNS),
        is_inactive: relay["active"] == false,
        ..Server::default()
    }
}

fn gluetun<'d>(provider: &'d str, servers: &'d Value) -> impl Iterator<Item = Server<'d>> {
    // The list of a single provider does not name it, but only Mullvad's host names have no domain.
    let is_mullvad_host = |host: &str| !host.contains('.') && host.contains("-wg-");
    let is_mullvad = provider == MULLVAD
        || provider.is_empty() && items(servers).any(|server| is_mullvad_host(text(server, "hostname")));
    items(servers).filter(|server| text(server, "vpn").eq_ignore_ascii_case("wireguard")).map(move |server| {
        let host = text(server, "hostname");
        // The addresses of one entry can belong to different machines, which would not share a session.
        let first = |is_v4: bool| {
            let mut addresses = items(&server["ips"]).filter_map(|ip| ip.as_str()?.parse::<IpAddr>().ok());
            addresses.find(|address| address.is_ipv4() == is_v4)
        };
        // Windscribe's servers have only a region, such as "US East".
        let (country, country_code) = match text(server, "country") {
            "" => countries::in_region(text(server, "region")).unwrap_or_default(),
            country => (country, countries::code(country).unwrap_or_default()),
        };
        Server {
            provider: if is_mullvad { MULLVAD } else { provider },
            name: host.split('.').next().filter(|name| !name.is_empty()).unwrap_or(text(server, "server_name")),
            public_key: text(server, "wgpubkey"),
            addresses: [true, false].into_iter().filter_map(first).collect(),
            port: PORTS.iter().find(|(domain, _)| host.ends_with(domain)).map_or(DEFAULT_PORT, |(_, port)| *port),
            dns: is_mullvad.then_some(MULLVAD_DNS),
            country,
            country_code,
            city: text(server, "city"),
            is_multihop: ["multihop", "secure_core", "tor"].iter().any(|name| server[name] == true),
            ..Server::default()
        }
    })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns a string field. A field that is longer than a host name can be counts as missing.
fn text<'d>(object: &'d Value, name: &str) -> &'d str {
    object[name].as_str().filter(|text| text.len() <= 253).unwrap_or_default().trim()
}
