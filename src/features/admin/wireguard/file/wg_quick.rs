//! Reads the file that a client of the peer would pass to wg-quick: `[Interface]` describes our side, and each
//! `[Peer]` becomes a node.
//!
//! # Fields
//!
//! | In the file | Result |
//! |---|---|
//! | `[Peer]` | Becomes one node, named after the `NAME` argument or the file. If the file has several sections, each node's name ends with the section's number. A section without an `Endpoint` is skipped. |
//! | `Endpoint` | Sets `--endpoint`. If the value is a host name, the CLI resolves it once. In the console, you must replace the host name with an IP address. |
//! | `AllowedIPs` | Sets `--routes`. A list that covers most of the internet, such as `0.0.0.0/1, 128.0.0.0/1` or the one from "Exclude private IPs", makes the peer an exit node. |
//! | `Address` | Sets `--masquerade-address` to the first address of each IP family. |
//! | `DNS` | Sets `--dns` if the peer is an exit node. Search domains are not used. |
//! | `PrivateKey` | Not used. Register the clients' keys instead. |
//! | `PresharedKey` | Not supported. Tailscale clients cannot connect to a peer that requires them to use a preshared key. |
//! | `MTU`, `PostUp` and the other wg-quick settings | Not used. The command lists them in a note. |

use super::{FilePeer, PeerFile, REGISTER_KEYS};
use crate::error_text::{few, is_wireguard_key};
use crate::wireguard::description::MAX_ADDRESSES;
use ipnet::IpNet;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The settings that only affect the machine that runs wg-quick.
const UNUSED: [&str; 10] = [
    "ListenPort",
    "MTU",
    "Table",
    "FwMark",
    "SaveConfig",
    "PreUp",
    "PostUp",
    "PreDown",
    "PostDown",
    "PersistentKeepalive",
];

/// Why a wg-quick file has no usable peers.
#[derive(Debug, thiserror::Error)]
pub enum WgQuickError {
    #[error("{}", few(.0.iter().map(|(line, error)| format!("line {line}: {error}")), "; "))]
    Lines(Vec<(usize, LineError)>),
    #[error(
        "no [Peer] section has an Endpoint: use the file of a client that connects to the peer, not the peer's own \
         file, or add the peer by its public key and endpoint"
    )]
    NoEndpoint,
}

/// A problem with one line.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error("expected [Interface], [Peer], a comment that starts with #, or NAME = VALUE below a section")]
    Syntax,
    #[error("unknown setting for [Interface]: expected PrivateKey, Address, DNS or another wg-quick setting")]
    InterfaceSetting,
    #[error(
        "unknown setting for [Peer]: expected PublicKey, Endpoint, AllowedIPs, PresharedKey or PersistentKeepalive"
    )]
    PeerSetting,
    #[error("a second [Interface] section: add one file at a time")]
    SecondInterface,
    #[error("a second {0}: start each peer with [Peer]")]
    Repeated(&'static str),
    #[error("{setting} has {value}: expected {expected}")]
    Value { setting: &'static str, value: String, expected: &'static str },
    #[error("{0} is followed by another setting: put each setting on its own line")]
    JoinedLines(&'static str),
    #[error("PublicKey is the same as PrivateKey: use the public key of the peer")]
    PrivateAsPublic,
    #[error("[Peer] has no PublicKey")]
    NoPublicKey,
}

#[derive(Default)]
struct Config<'t> {
    section: Option<Section>,
    has_interface: bool,
    private_key: Option<&'t str>,
    addresses: Vec<IpAddr>,
    dns: Vec<IpAddr>,
    has_search_domains: bool,
    peers: Vec<Peer<'t>>,
    unused: BTreeSet<&'static str>,
}

#[derive(Clone, Copy, PartialEq)]
enum Section {
    Interface,
    Peer,
}

#[derive(Default)]
struct Peer<'t> {
    line: usize,
    public_key: Option<&'t str>,
    endpoint: Option<&'t str>,
    allowed_ips: BTreeSet<IpNet>,
    has_preshared_key: bool,
}

pub(super) fn has_sections(text: &str) -> bool {
    lines(text).any(|(_, line)| section(line).is_some())
}

pub(super) fn read(text: &str, name: &str) -> Result<PeerFile, WgQuickError> {
    let mut config = Config::default();
    let mut errors: Vec<_> =
        lines(text).filter_map(|(number, line)| Some((number, config.read_line(number, line).err()?))).collect();
    errors.extend(config.peers.iter().filter_map(|peer| match peer.public_key {
        None => Some((peer.line, LineError::NoPublicKey)),
        key => (key == config.private_key && key != Some("")).then_some((peer.line, LineError::PrivateAsPublic)),
    }));
    if !errors.is_empty() {
        errors.sort_by_key(|(line, _)| *line);
        return Err(WgQuickError::Lines(errors));
    }
    let peers = config.to_peers(name);
    if peers.is_empty() {
        return Err(WgQuickError::NoEndpoint);
    }
    Ok(PeerFile { notes: config.notes(&peers), peers })
}

/// Returns the numbered lines that are not blank, without their comments.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r'));
    let lines = lines.map(|line| line.split('#').next().unwrap_or_default().trim_matches(is_blank));
    (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with(';'))
}

/// Includes the invisible characters that text picks up from editors and web pages.
fn is_blank(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}')
}

fn section(line: &str) -> Option<Section> {
    match line.strip_prefix('[')?.strip_suffix(']')?.trim().to_ascii_lowercase().as_str() {
        "interface" => Some(Section::Interface),
        "peer" => Some(Section::Peer),
        _ => None,
    }
}

impl<'t> Config<'t> {
    fn read_line(&mut self, number: usize, line: &'t str) -> Result<(), LineError> {
        if let Some(section) = section(line) {
            self.section = Some(section);
            match section {
                Section::Peer => self.peers.push(Peer { line: number, ..Peer::default() }),
                Section::Interface if self.has_interface => return Err(LineError::SecondInterface),
                Section::Interface => self.has_interface = true,
            }
            return Ok(());
        }
        let (section, (name, value)) = self.section.zip(line.split_once('=')).ok_or(LineError::Syntax)?;
        let (name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        if let Some(unused) = UNUSED.into_iter().find(|unused| unused.eq_ignore_ascii_case(&name)) {
            self.unused.insert(unused);
            return Ok(());
        }
        match self.peers.last_mut().filter(|_| section == Section::Peer) {
            Some(peer) => peer.set(&name, value),
            None => self.set(&name, value),
        }
    }

    fn set(&mut self, name: &str, value: &'t str) -> Result<(), LineError> {
        match name {
            "privatekey" => self.private_key = Some(key_value("PrivateKey", value)?),
            "address" => {
                for item in items(value) {
                    let address = prefix(item).ok_or_else(|| invalid("Address", item, "an IP address"))?;
                    self.addresses.push(address.addr());
                }
            }
            "dns" => {
                for item in items(value) {
                    match item.parse() {
                        Ok(address) => self.dns.push(address),
                        Err(_) if is_host_name(item) => self.has_search_domains = true,
                        Err(_) => return Err(invalid("DNS", item, "an IP address")),
                    }
                }
            }
            _ => return Err(LineError::InterfaceSetting),
        }
        Ok(())
    }

    /// Returns the first address of each family.
    fn masquerade_addresses(&self) -> Vec<String> {
        let first = |is_v4: bool| self.addresses.iter().find(|address| address.is_ipv4() == is_v4);
        [true, false].into_iter().filter_map(first).map(ToString::to_string).collect()
    }

    fn to_peers(&self, name: &str) -> Vec<FilePeer> {
        let usable =
            || (1..).zip(&self.peers).filter_map(|(n, peer)| Some((n, peer, peer.public_key?, peer.endpoint?)));
        let (is_single, masquerade_addresses) = (usable().count() == 1, self.masquerade_addresses());
        // The server accepts fewer, so more would only multiply the size of the result.
        let dns: Vec<String> = self.dns.iter().take(MAX_ADDRESSES + 1).map(ToString::to_string).collect();
        let convert = |(number, peer, public_key, endpoint): (usize, &Peer, &str, &str)| {
            let routes = peer.routes();
            let is_exit = routes.iter().any(|route| route.prefix_len() == 0);
            FilePeer {
                name: if is_single { name.into() } else { format!("{name}-{number}") },
                public_key: public_key.into(),
                endpoints: vec![endpoint.into()],
                routes: routes.iter().map(ToString::to_string).collect(),
                masquerade_addresses: masquerade_addresses.clone(),
                dns: if is_exit { dns.clone() } else { Vec::new() },
                ..FilePeer::default()
            }
        };
        usable().map(convert).collect()
    }

    fn notes(&self, peers: &[FilePeer]) -> Vec<String> {
        let unused_key = self.private_key.map(|_| "The file's PrivateKey is not used, and is not sent to the server. ");
        let mut notes = vec![format!("{}{REGISTER_KEYS}", unused_key.unwrap_or_default())];
        let lines_of = |is_match: fn(&Peer) -> bool| {
            let lines = few(self.peers.iter().filter(|peer| is_match(peer)).map(|peer| peer.line), ", ");
            Some(lines).filter(|lines| !lines.is_empty())
        };
        let addresses = self.masquerade_addresses();
        if !addresses.is_empty() {
            notes.push(format!(
                "The file's Address is {}. If the peer assigns another address to a client's key, set the masquerade \
                 address NODE=IP for that client.",
                addresses.join(" and ")
            ));
        }
        if self.addresses.len() > addresses.len() {
            notes.push("Only the first Address of each IP family is used.".into());
        }
        if let Some(lines) = lines_of(|peer| peer.has_preshared_key && peer.endpoint.is_some()) {
            notes.push(format!(
                "Tailscale clients do not support PresharedKey ([Peer] on line {lines}). They cannot connect unless \
                 their keys are registered without one."
            ));
        }
        if let Some(lines) = lines_of(|peer| peer.endpoint.is_none()) {
            notes.push(format!(
                "A [Peer] without an Endpoint is skipped, because clients cannot reach it (line {lines})."
            ));
        }
        if !self.dns.is_empty() && peers.iter().all(|peer| peer.dns.is_empty()) {
            notes.push("DNS is not used, because it only applies to exit nodes. See \"dns nameservers add\".".into());
        }
        if self.has_search_domains {
            notes.push("The search domains in DNS are not used. Add them to the setting dns.search_domains.".into());
        }
        if !self.unused.is_empty() {
            notes.push(format!(
                "These settings do not apply to clients: {}.",
                Vec::from_iter(self.unused.clone()).join(", ")
            ));
        }
        notes
    }
}

impl<'t> Peer<'t> {
    fn set(&mut self, name: &str, value: &'t str) -> Result<(), LineError> {
        match name {
            "publickey" if self.public_key.replace(value).is_some() => Err(LineError::Repeated("PublicKey")),
            "publickey" if is_wireguard_key(value) => Ok(()),
            "publickey" => Err(invalid("PublicKey", "", "the 44 characters that \"wg pubkey\" prints")),
            "endpoint" if self.endpoint.replace(value).is_some() => Err(LineError::Repeated("Endpoint")),
            "endpoint" if is_endpoint(value) => Ok(()),
            "endpoint" => Err(invalid("Endpoint", value, "HOST:PORT, such as 192.0.2.1:51820 or [2001:db8::1]:51820")),
            "allowedips" => items(value).try_for_each(|item| {
                let route = prefix(item).ok_or_else(|| invalid("AllowedIPs", item, "a prefix, such as 10.0.0.0/8"))?;
                // WireGuard also ignores the host bits.
                self.allowed_ips.insert(route.trunc());
                Ok(())
            }),
            "presharedkey" => {
                key_value("PresharedKey", value)?;
                self.has_preshared_key = true;
                Ok(())
            }
            _ => Err(LineError::PeerSetting),
        }
    }

    /// Returns the routes. Apps write a default route as two halves, or as many prefixes that exclude some addresses.
    /// Clients would accept those as subnet routes without choosing an exit node.
    fn routes(&self) -> BTreeSet<IpNet> {
        let mut routes: BTreeSet<IpNet> = self.allowed_ips.iter().copied().collect();
        let merged = IpNet::aggregate(&routes.iter().copied().collect());
        // Only an eighth of the IPv6 address space is global unicast.
        for (default, internet) in [(IpNet::V4(Default::default()), 0.75), (IpNet::V6(Default::default()), 0.1)] {
            let parts = merged.iter().filter(|route| default.contains(*route));
            let share: f64 = parts.map(|route| 0.5_f64.powi(route.prefix_len().into())).sum();
            if share >= internet && !routes.contains(&default) {
                // A private network within another route was added deliberately, and remains a subnet route.
                let listed = routes.clone();
                let is_nested = |route: &IpNet| {
                    std::iter::successors(route.supernet(), IpNet::supernet).any(|outer| listed.contains(&outer))
                };
                routes.retain(|route| !default.contains(route) || is_nested(route) && is_private(route));
                routes.insert(default);
            }
        }
        routes
    }
}

fn is_private(route: &IpNet) -> bool {
    match route.addr() {
        IpAddr::V4(address) => address.is_private(),
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

/// Rejects a key that is followed by another setting, which would otherwise be lost. The key itself is never used.
fn key_value<'t>(setting: &'static str, value: &'t str) -> Result<&'t str, LineError> {
    match value.split_once(is_blank) {
        Some((_, rest)) if rest.trim_end_matches('=').contains('=') => Err(LineError::JoinedLines(setting)),
        _ => Ok(value),
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(|c| c == ',' || is_blank(c)).filter(|item| !item.is_empty())
}

/// Parses a prefix, or an address as a prefix of its full length.
fn prefix(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

fn is_host_name(text: &str) -> bool {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "-._~".contains(c);
    text.len() <= 253 && text.chars().all(is_valid) && text.contains(|c: char| c.is_ascii_alphabetic())
}

fn is_endpoint(text: &str) -> bool {
    let has_host_name = |(host, port): (&str, &str)| is_host_name(host) && port.parse::<u16>().is_ok();
    text.parse::<std::net::SocketAddr>().is_ok() || text.rsplit_once(':').is_some_and(has_host_name)
}

/// Quotes the value only if it resembles an address, because a key may have been pasted into the wrong line.
fn invalid(setting: &'static str, value: &str, expected: &'static str) -> LineError {
    let is_address = value.len() <= 60
        && value.contains(['.', ':'])
        && value.chars().all(|c| c.is_ascii_hexdigit() || ".:/[]".contains(c));
    let value = if is_address { format!("the invalid value {value:?}") } else { "an invalid value".into() };
    LineError::Value { setting, value, expected }
}
