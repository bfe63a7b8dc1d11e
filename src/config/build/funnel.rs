//! Parses the `funnel` section, and the setting that starts the name server for its public names.

use crate::reader::Reader;
use crate::tree::Value;
use crate::{Derp, FunnelConfig, FunnelLimits, FunnelListener, FunnelPort, RelayListener, key};
use quorumscale_state::FUNNEL_PORTS;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU16;

/// The values from other sections on which the defaults depend.
pub(super) struct FunnelDefaults<'a> {
    pub(super) listen_addr: SocketAddr,
    /// The port in `server_url`, if the main listener uses TLS.
    pub(super) tls_port: Option<u16>,
    pub(super) derp: &'a Derp,
    pub(super) client_addresses: &'a [IpAddr],
}

pub(super) fn funnel(reader: &mut Reader, defaults: &FunnelDefaults<'_>) -> FunnelConfig {
    default_name_server(reader);
    let own_addresses = public_addresses(reader, defaults.client_addresses);
    let public_addresses = assigned_addresses(reader).unwrap_or(own_addresses);
    FunnelConfig {
        ports: ports(reader, defaults, default_ip(defaults.listen_addr.ip(), &public_addresses)),
        public_addresses,
        tailscaled_path: reader.path("funnel.tailscaled_path"),
        wireguard_port: reader.number(key::FUNNEL_WIREGUARD_PORT),
        limits: FunnelLimits {
            total: reader.number(key::FUNNEL_MAX_CONNECTIONS),
            per_node: reader.number(key::FUNNEL_MAX_CONNECTIONS_PER_NODE),
            per_address: reader.number(key::FUNNEL_MAX_CONNECTIONS_PER_ADDRESS),
        },
        idle_timeout: reader.get(key::FUNNEL_IDLE_TIMEOUT),
    }
}

/// A TLS listener that Funnel can share.
struct Shared {
    listener: FunnelListener,
    addr: SocketAddr,
    public_port: u16,
}

fn shared_listeners(defaults: &FunnelDefaults<'_>) -> Vec<Shared> {
    let main = |public_port| Shared { listener: FunnelListener::Main, addr: defaults.listen_addr, public_port };
    let relay = defaults.derp.server.as_ref().and_then(|relay| {
        let RelayListener::Own(addr) = relay.listener else { return None };
        let public_port = relay.advertise_port.map_or(addr.port(), NonZeroU16::get);
        Some(Shared { listener: FunnelListener::Relay, addr, public_port })
    });
    defaults.tls_port.map(main).into_iter().chain(relay).collect()
}

/// Returns the main listener's IP address, or `[::]` if connections to a public address could not arrive there.
fn default_ip(main: IpAddr, public: &[IpAddr]) -> IpAddr {
    let is_missed = |ip: &IpAddr| main.is_loopback() && !ip.is_loopback() || main.is_ipv4() != ip.is_ipv4();
    if public.iter().any(is_missed) { Ipv6Addr::UNSPECIFIED.into() } else { main }
}

fn ports(reader: &mut Reader, defaults: &FunnelDefaults<'_>, default_ip: IpAddr) -> Vec<FunnelPort> {
    let key = |port| format!("funnel.listen_addr_{port}");
    let shared = shared_listeners(defaults);
    let mut configured = FUNNEL_PORTS.map(|port| (port, reader.listen_addr(&key(port))));
    // A listener serves only one public port, and explicit addresses take precedence over defaults.
    configured.sort_by_key(|(_, addr)| addr.is_none());
    let mut ports: Vec<FunnelPort> = Vec::new();
    for (port, explicit) in configured {
        let forwarded = shared.iter().find(|shared| shared.public_port == port);
        let default = forwarded.map_or(SocketAddr::new(default_ip, port), |shared| shared.addr);
        let Some(addr) = explicit.unwrap_or(Some(default)) else { continue };
        let existing = shared.iter().find(|shared| overlaps(shared.addr, addr));
        let listener = existing.map_or(FunnelListener::Own(addr), |shared| shared.listener);
        match ports.iter().find(|other| other.listener == listener) {
            None => ports.push(FunnelPort { port, listener }),
            Some(other) if explicit.is_some() => {
                reader.problem(&key(port), &addr.to_string(), format!("must differ from {}", key(other.port)));
            }
            Some(_) => {}
        }
    }
    ports.sort_by_key(|port| port.port);
    ports
}

/// Returns true if two listeners can't both be bound. `[::]` includes IPv4.
fn overlaps(a: SocketAddr, b: SocketAddr) -> bool {
    let includes =
        |wide: SocketAddr, other: SocketAddr| wide.ip().is_unspecified() && (wide.is_ipv6() || other.is_ipv4());
    a.port() == b.port() && (a.ip() == b.ip() || includes(a, b) || includes(b, a))
}

fn public_addresses(reader: &mut Reader, default: &[IpAddr]) -> Vec<IpAddr> {
    const KEY: &str = "funnel.public_addresses";
    let mut addresses = Vec::new();
    for text in reader.list(KEY) {
        match unicast_address(&text) {
            Some(address) => addresses.push(address),
            None => reader.problem(KEY, &text, "must be an IP address at which the internet reaches this replica"),
        }
    }
    if reader.is_set(KEY) { addresses } else { default.to_vec() }
}

/// Returns this replica's entries in the tailnet-wide list of addresses, if it has any.
fn assigned_addresses(reader: &mut Reader) -> Option<Vec<IpAddr>> {
    const KEY: &str = "funnel.addresses";
    let default_id = reader.identity.as_ref().map_or(1, |(id, _)| *id);
    let own_id: Option<u64> = reader.given("cluster.id").map_or(Some(default_id), |(id, _)| id.display().parse().ok());
    let mut addresses = Vec::new();
    for entry in reader.list(KEY) {
        let (replica, address) = entry.split_once('=').map_or((None, entry.as_str()), |(id, ip)| (Some(id), ip));
        match (replica.map(str::parse::<u64>).transpose(), unicast_address(address)) {
            (Ok(Some(_)), _) if reader.is_set("cluster.stateful_set.pod_name") => {
                reader.problem(KEY, &entry, "cannot name a replica, because the IDs of pods change: list only the IP");
            }
            (Ok(replica @ (None | Some(1..))), Some(address)) => {
                addresses.extend((replica.is_none() || replica == own_id).then_some(address));
            }
            _ => reader.problem(KEY, &entry, "must be IP or REPLICA=IP, such as 1=203.0.113.10"),
        }
    }
    (!addresses.is_empty()).then_some(addresses)
}

fn unicast_address(text: &str) -> Option<IpAddr> {
    let address = text.parse::<IpAddr>().ok()?.to_canonical();
    (!address.is_unspecified() && !address.is_multicast()).then_some(address)
}

/// Supplies the default listen address for `dns.authoritative.automatic`. The `dns` section, which is parsed after this
/// one, then applies the same rules as for an address in the file.
fn default_name_server(reader: &mut Reader) {
    const KEY: &str = "dns.authoritative.automatic";
    const LISTEN: &str = "dns.authoritative.listen_addr";
    if !reader.get(key::DNS_AUTHORITATIVE_AUTOMATIC) {
        return;
    }
    let has_value = |key: &&str| reader.given(key).is_some_and(|(value, _)| !value.display().is_empty());
    match ["dns.rfc2136.server", "dns.challenge_command"].into_iter().find(has_value) {
        Some(other) => reader.problem(KEY, "true", format!("cannot be combined with {other}: keep only one of them")),
        None if reader.is_set(LISTEN) => {}
        None => reader.insert(LISTEN, Value::Text("[::]:53".into())),
    }
}
