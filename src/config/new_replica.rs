//! Generates configuration files for the first replica and for replicas that join it.

use super::listen_addr;
use super::load::{self, LoadError};
use super::settings::Setting;
use super::tree::{SyntaxError, Value};
use super::{Peer, ServerUrl, TlsFiles};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// Replica-specific keys, which are not copied to a joining replica.
const OWN: [&str; 24] = [
    "cli",
    "cluster.advertise_addr",
    "cluster.client_addresses",
    "cluster.id",
    "cluster.initial_state",
    "cluster.listen_addr",
    "cluster.peers",
    "cluster.previous_secret_path",
    "cluster.secret_path",
    "cluster.witness",
    "data_dir",
    "derp.server.advertise_port",
    "derp.server.advertise_stun_port",
    "derp.server.hostname",
    "derp.server.ipv4",
    "derp.server.ipv6",
    "derp.server.private_key_path",
    "derp.server.region_code",
    "derp.server.region_id",
    "derp.server.region_name",
    "funnel.public_addresses",
    "initial_api_key",
    "noise",
    "unix_socket",
];

/// Listener keys. A joining replica keeps the ports but substitutes its own addresses.
const LISTENERS: [&str; 9] = [
    "listen_addr",
    "metrics_listen_addr",
    "tls_letsencrypt_listen",
    "derp.server.listen_addr",
    "derp.server.stun_listen_addr",
    "dns.authoritative.listen_addr",
    "funnel.listen_addr_443",
    "funnel.listen_addr_8443",
    "funnel.listen_addr_10000",
];

/// The default port for clients if no server URL is given.
const HTTP_PORT: u16 = 8080;

/// The default port of the embedded relay.
const RELAY_PORT: u16 = 8443;

type Map = Vec<(String, Value)>;

/// A replica that has no configuration yet.
#[derive(Clone, Debug)]
pub struct NewReplica {
    pub id: u64,
    /// The address at which clients and peers reach this replica.
    pub address: IpAddr,
    pub peer_port: u16,
    /// If `None`, the cluster's URL is used, with the member's address replaced by this replica's.
    pub server_url: Option<ServerUrl>,
    /// The cluster's virtual IP, at which this replica also has to accept clients.
    pub virtual_ip: Option<IpAddr>,
    pub data_dir: PathBuf,
    pub unix_socket: PathBuf,
    /// The members of the cluster to join. Empty when creating a new cluster.
    pub peers: Vec<Peer>,
    pub is_witness: bool,
}

/// Returns the shared part of a replica's file as YAML, or an empty string if there is no file.
pub fn shared(file: Option<&Path>) -> Result<String, LoadError> {
    let Some(file) = file else { return Ok(String::new()) };
    let parsed = Value::parse(&load::read(file)?);
    let parsed = parsed.map_err(|problem| LoadError::Parse { file: file.to_owned(), problem })?;
    let Value::Map(mut map) = parsed else { return Ok(String::new()) };
    OWN.iter().for_each(|path| remove(&mut map, path));
    Ok(render(&map))
}

impl NewReplica {
    /// Returns the default server URL for an address.
    pub fn plain_url(address: IpAddr) -> String {
        format!("http://{}", SocketAddr::new(address, HTTP_PORT))
    }

    /// Returns the local address of the peer listener.
    pub fn peer_listener(&self) -> SocketAddr {
        self.listen(self.peer_port)
    }

    /// Returns the addresses that a first replica listens on, excluding local-only listeners.
    pub fn listeners(&self) -> Vec<SocketAddr> {
        let main = self.server_url.as_ref().map_or(HTTP_PORT, ServerUrl::port);
        vec![self.main_listener(main), self.peer_listener(), self.listen(RELAY_PORT)]
    }

    /// Renders the file for a replica that creates a cluster. `command` names the command that generates it.
    pub fn first_file(&self, command: &str) -> String {
        self.first_file_with(command, None)
    }

    /// Like [`Self::first_file`], but serves HTTPS with `certificate` instead of ACME if there is one.
    pub fn first_file_with(&self, command: &str, certificate: Option<&TlsFiles>) -> String {
        let url = self.server_url.clone().or_else(|| Self::plain_url(self.address).parse().ok());
        let mut map = Map::new();
        if let Some(url) = &url {
            set(&mut map, "server_url", url.as_str());
            set(&mut map, "listen_addr", &self.main_listener(url.port()).to_string());
            if let Some(TlsFiles { cert, key }) = certificate {
                set(&mut map, "tls_cert_path", &cert.display().to_string());
                set(&mut map, "tls_key_path", &key.display().to_string());
            } else if url.is_https() {
                set(&mut map, "tls_letsencrypt_hostname", url.host());
            }
        }
        let loopback = if self.address.is_loopback() { self.address } else { Ipv4Addr::LOCALHOST.into() };
        set(&mut map, "metrics_listen_addr", &SocketAddr::new(loopback, 9090).to_string());
        set(&mut map, "derp.server.listen_addr", &self.listen(RELAY_PORT).to_string());
        set(&mut map, "derp.server.stun_listen_addr", &self.listen(3478).to_string());
        self.finish(map, command)
    }

    /// Renders the file for a joining replica. `shared` is the output of [`shared`] on the replica at `member`.
    pub fn joining_file(&self, command: &str, shared: &str, member: Option<IpAddr>) -> Result<String, SyntaxError> {
        let mut map = match Value::parse(shared)? {
            Value::Map(map) if !map.is_empty() => map,
            _ => return Ok(self.first_file(command)),
        };
        for path in LISTENERS {
            if let Some(listeners) = get(&map, path).and_then(|listeners| self.listen_like(listeners, member)) {
                put(&mut map, path, listeners);
            }
        }
        let main = text(&map, "listen_addr").and_then(|text| text.parse::<SocketAddr>().ok());
        // `[::]` accepts both families, and a loopback address means that a proxy is in front.
        let is_too_narrow = |main: &SocketAddr| main.ip() != Ipv6Addr::UNSPECIFIED && !main.ip().is_loopback();
        if let Some(main) = main.filter(|main| self.virtual_ip.is_some() && is_too_narrow(main)) {
            set(&mut map, "listen_addr", &self.main_listener(main.port()).to_string());
        }
        let known = text(&map, "server_url").and_then(|text| text.parse::<ServerUrl>().ok());
        let url = match (&self.server_url, &known) {
            (Some(url), _) => Some(url.as_str().to_owned()),
            // The member's own address is the only URL that is not shared.
            (None, Some(url)) if member.is_some() && url.ip() == member && member != self.virtual_ip => {
                let scheme = if url.is_https() { "https" } else { "http" };
                Some(format!("{scheme}://{}", SocketAddr::new(self.address, url.port())))
            }
            (None, _) => None,
        };
        if let Some(url) = url {
            set(&mut map, "server_url", &url);
        }
        Ok(self.finish(map, command))
    }

    /// Returns the virtual IP that a member names in a comment at the top of its shared configuration.
    pub fn virtual_ip_in(shared: &str) -> Option<IpAddr> {
        let commented = shared.lines().find_map(|line| line.strip_prefix("# cluster.virtual_ip:"));
        let in_file = || match Value::parse(shared) {
            Ok(Value::Map(map)) => text(&map, "cluster.virtual_ip")?.parse().ok(),
            _ => None,
        };
        commented.and_then(|ip| ip.trim().parse().ok()).or_else(in_file)
    }

    /// Returns the tailnet-wide keys in a member's shared configuration, except for `server_url`.
    pub fn tailnet_wide_keys_in(shared: &str) -> Vec<String> {
        let mut keys = Vec::new();
        if let Ok(Value::Map(map)) = Value::parse(shared) {
            collect_tailnet_wide(&map, "", &mut keys);
        }
        keys.retain(|key| key != "server_url");
        keys
    }

    /// Returns the listener for clients. With a virtual IP, it covers that address too.
    fn main_listener(&self, port: u16) -> SocketAddr {
        match self.virtual_ip {
            None => self.listen(port),
            Some(ip) => SocketAddr::new(wildcard(if ip.is_ipv6() { ip } else { self.address }), port),
        }
    }

    /// Adds the replica-specific keys and renders the file.
    fn finish(&self, mut map: Map, command: &str) -> String {
        set(&mut map, "data_dir", &self.data_dir.display().to_string());
        set(&mut map, "unix_socket", &self.unix_socket.display().to_string());
        // Such a cluster gives the server its ID when it starts, and another one if it loses its data.
        let is_automatic = get(&map, "cluster.servers").is_some_and(|servers| !servers.display().is_empty());
        if !is_automatic {
            set(&mut map, "cluster.id", &self.id.to_string());
        }
        set(&mut map, "cluster.listen_addr", &self.peer_listener().to_string());
        set(&mut map, "cluster.advertise_addr", &SocketAddr::new(self.address, self.peer_port).to_string());
        put(&mut map, "cluster.client_addresses", Value::List(vec![Value::Text(self.address.to_string())]));
        if self.is_witness {
            set(&mut map, "cluster.witness", "true");
        }
        if is_automatic || self.peers.is_empty() {
            // Bootstrap only once. Otherwise a replica that lost its data would create a second cluster.
            set(&mut map, "cluster.initial_state", "existing");
        } else {
            let peer = |peer: &Peer| {
                let address = ("address".to_owned(), Value::Text(peer.address.clone()));
                Value::Map(vec![("id".into(), Value::Text(peer.id.to_string())), address])
            };
            put(&mut map, "cluster.peers", Value::List(self.peers.iter().map(peer).collect()));
        }
        format!(
            "# Written by \"{command}\". Run \"quorumscale configtest\" after you change this file.\n{}",
            render(&map)
        )
    }

    /// Returns a wildcard listen address. Loopback addresses are kept so that several replicas can run on one host.
    fn listen(&self, port: u16) -> SocketAddr {
        SocketAddr::new(if self.address.is_loopback() { self.address } else { wildcard(self.address) }, port)
    }

    /// Translates a member's listen addresses to the equivalents on this host. Returns `None` if there are none.
    fn listen_like(&self, listeners: &Value, member: Option<IpAddr>) -> Option<Value> {
        let items = match listeners {
            Value::Text(text) => vec![text.clone()],
            Value::List(items) => items.iter().map(Value::display).collect(),
            Value::Null | Value::Map(_) => return None,
        };
        let covers = |one: &str, other: &str| {
            let parsed = listen_addr::parse(one).zip(listen_addr::parse(other));
            parsed.is_some_and(|(one, other)| listen_addr::covers(&one, &other))
        };
        // An address that becomes a wildcard replaces the others of its family.
        let mut own: Vec<String> = Vec::new();
        for address in items.iter().flat_map(|item| listen_addr::split(item)).map(|text| self.listen_as(text, member)) {
            if !own.iter().any(|known| covers(known, &address)) {
                own.retain(|known| !covers(&address, known));
                own.push(address);
            }
        }
        if own.len() > 1 {
            Some(Value::List(own.into_iter().map(Value::Text).collect()))
        } else {
            own.pop().map(Value::Text)
        }
    }

    /// Translates a member's listen address to the equivalent on this host.
    fn listen_as(&self, text: &str, member: Option<IpAddr>) -> String {
        let Ok(current) = text.parse::<SocketAddr>() else { return text.to_owned() };
        let ip = match current.ip() {
            ip if Some(ip) == member => self.address,
            ip if ip.is_unspecified() || ip.is_loopback() => ip,
            // There is no way to tell which local address corresponds to the member's other addresses.
            ip => wildcard(ip),
        };
        SocketAddr::new(ip, current.port()).to_string()
    }
}

fn collect_tailnet_wide(map: &Map, section: &str, keys: &mut Vec<String>) {
    for (name, value) in map {
        let key = format!("{section}{}", name.to_lowercase());
        match value {
            Value::Null => {}
            _ if super::is_tailnet_wide(&key) || Setting::all().any(|it| it.replaces == Some(&key)) => keys.push(key),
            Value::Map(nested) => collect_tailnet_wide(nested, &format!("{key}."), keys),
            _ => {}
        }
    }
}

fn wildcard(family: IpAddr) -> IpAddr {
    match family {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

/// Returns the index of a key, ignoring case.
fn find(map: &Map, name: &str) -> Option<usize> {
    map.iter().position(|(known, _)| known.eq_ignore_ascii_case(name))
}

fn get<'a>(map: &'a Map, path: &str) -> Option<&'a Value> {
    let (name, below) = path.split_once('.').map_or((path, None), |(name, below)| (name, Some(below)));
    match (&map[find(map, name)?].1, below) {
        (Value::Map(nested), Some(below)) => get(nested, below),
        (value, None) => Some(value),
        _ => None,
    }
}

fn text(map: &Map, path: &str) -> Option<String> {
    match get(map, path)? {
        Value::Text(value) => Some(value.clone()),
        _ => None,
    }
}

fn set(map: &mut Map, path: &str, value: &str) {
    put(map, path, Value::Text(value.into()));
}

fn put(map: &mut Map, path: &str, value: Value) {
    let (name, below) = path.split_once('.').map_or((path, None), |(name, below)| (name, Some(below)));
    let index = find(map, name).unwrap_or_else(|| {
        map.push((name.into(), Value::Null));
        map.len() - 1
    });
    let current = &mut map[index].1;
    let Some(below) = below else { return *current = value };
    if !matches!(current, Value::Map(_)) {
        *current = Value::Map(Map::new());
    }
    if let Value::Map(nested) = current {
        put(nested, below, value);
    }
}

fn remove(map: &mut Map, path: &str) {
    let (name, below) = path.split_once('.').map_or((path, None), |(name, below)| (name, Some(below)));
    let Some(index) = find(map, name) else { return };
    match (&mut map[index].1, below) {
        (_, None) => drop(map.remove(index)),
        (Value::Map(nested), Some(below)) => {
            remove(nested, below);
            if nested.is_empty() {
                map.remove(index);
            }
        }
        _ => {}
    }
}

/// Renders a map as YAML that parses back to the same values.
fn render(map: &Map) -> String {
    let mut lines = String::new();
    entries(map, 0, &mut lines);
    lines
}

fn entries(map: &Map, indent: usize, lines: &mut String) {
    for (n, (name, value)) in map.iter().enumerate() {
        // The first entry of a list item goes on the same line as the dash.
        if n > 0 || !lines.ends_with("- ") {
            lines.extend(std::iter::repeat_n(' ', indent));
        }
        *lines += &format!("{}:", scalar(name));
        match value {
            Value::Map(nested) if !nested.is_empty() => {
                lines.push('\n');
                entries(nested, indent + 2, lines);
            }
            Value::List(items) if !items.is_empty() => {
                lines.push('\n');
                list(items, indent + 2, lines);
            }
            other => *lines += &format!("{}\n", short(other)),
        }
    }
}

fn list(items: &[Value], indent: usize, lines: &mut String) {
    for item in items {
        lines.extend(std::iter::repeat_n(' ', indent));
        *lines += "- ";
        match item {
            Value::Map(nested) if !nested.is_empty() => entries(nested, indent + 2, lines),
            // No key takes nested lists, so JSON syntax, which is valid YAML, is good enough.
            Value::List(items) => {
                let items: Vec<String> = items.iter().map(|item| quoted(&item.display())).collect();
                *lines += &format!("[{}]\n", items.join(", "));
            }
            other => *lines += &format!("{}\n", short(other).trim_start()),
        }
    }
}

/// Renders a value that fits on the same line as its key.
fn short(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Text(text) => format!(" {}", scalar(text)),
        Value::List(_) => " []".into(),
        Value::Map(_) => " {}".into(),
    }
}

/// Renders a string, quoting it unless it is certain to parse back unchanged.
fn scalar(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_./:@-".contains(c);
    let has_safe_start = text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '/');
    let is_number = text.parse::<f64>().is_ok() && text.parse::<u64>().map(|n| n.to_string()).as_deref() != Ok(text);
    // Some parsers read these as booleans or null, which loses the spelling.
    let words = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"];
    let is_word = words.contains(&text.to_ascii_lowercase().as_str()) && text != "true" && text != "false";
    let has_digits_only = text.contains(':') && text.chars().all(|c| c.is_ascii_digit() || c == ':');
    let is_based = text.starts_with('0') && text[1..].starts_with(['x', 'o', 'b']);
    let is_number = is_number || (text.starts_with(|c: char| c.is_ascii_digit()) && text.contains('_'));
    let is_safe = has_safe_start && text.chars().all(is_plain) && !text.ends_with(':');
    if is_safe && !(is_number || is_word || has_digits_only || is_based) { text.to_owned() } else { quoted(text) }
}

fn quoted(text: &str) -> String {
    // JSON string escapes are valid in YAML.
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rendered_text_round_trips() {
        let texts = [
            "",
            " a",
            "0770",
            "1.10",
            "1e3",
            "12:30",
            "true",
            "null",
            "~",
            "a: b",
            "a #b",
            "#",
            "- x",
            "\"q\"",
            "\\n\n",
            "ü",
            "[::]:80",
            "http://a:80",
            "0x10",
            "7",
            "5s",
            "*",
            "&a",
            "!t",
            "%",
            "@",
            "a:",
            "yes",
            "True",
            "1_000",
            ".5",
            "inf",
            "2001-01-01",
        ];
        let map: Map =
            texts.iter().enumerate().map(|(n, text)| (format!("k{n}"), Value::Text((*text).into()))).collect();
        assert_eq!(Value::parse(&render(&map)), Ok(Value::Map(map)));
    }
}
