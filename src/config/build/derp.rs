//! Parses the `derp` section.

use crate::reader::Reader;
use crate::{Derp, RelayConfig, RelayListener, ServerUrl, key};
use quorumscale_tailcfg::derp_map_file::{Mistake, NodeError, ParseError, check_map};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::num::NonZeroU16;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

/// Returns a replica's default DERP region ID. Tailscale reserves IDs below 900 and leaves 900 to 999 for custom
/// regions.
pub fn own_region(replica: u64) -> u32 {
    u32::try_from(900 + replica).unwrap_or(u32::MAX)
}

/// The minimum refresh interval for DERP maps. Shorter intervals are raised to this.
const MIN_UPDATE: Duration = Duration::from_secs(1);

/// The inputs from which the relay's defaults are derived.
pub(super) struct RelayDefaults<'a> {
    pub(super) data_dir: &'a Path,
    pub(super) listen_addr: SocketAddr,
    pub(super) server_url: &'a ServerUrl,
    /// Whether the main listener uses TLS.
    pub(super) tls: bool,
    pub(super) replica: u64,
    /// Whether the file lists no other replicas.
    pub(super) is_single_replica: bool,
    /// This replica's client-facing addresses, if configured.
    pub(super) client_addresses: &'a [IpAddr],
}

pub(super) fn derp(reader: &mut Reader, defaults: &RelayDefaults<'_>) -> Derp {
    let urls = urls(reader);
    let paths = reader.list("derp.paths");
    let paths: Vec<_> = paths.iter().map(|path| reader.resolve_path("derp.paths", path)).collect();
    let map = reader.non_empty("derp.map");
    match map.as_deref().map(check_map) {
        // Release 0.5.0 stored such maps, and a problem would keep all stored settings from being applied.
        Some(Err(ParseError::Mistake(
            mistake @ (Mistake::LargeRegionId(_) | Mistake::Node { error: NodeError::InvalidHostname(_), .. }),
        ))) => reader.ignore_value(format!("derp.map: {mistake}")),
        Some(Err(reason)) => reader.problem("derp.map", "", reason),
        Some(Ok(())) | None => {}
    }
    // Clients need a relay to reach "Running", so enable the built-in one unless others are configured.
    let other_relays = !urls.is_empty() || !paths.is_empty() || map.is_some();
    let is_witness = reader.get(key::CLUSTER_WITNESS);
    let enabled = reader.boolean("derp.server.enabled").unwrap_or(!other_relays) && !is_witness;
    if !enabled && !other_relays && !is_witness {
        reader.warn(
            "derp.server.enabled is false, and derp.urls and derp.paths are empty: clients cannot connect without a \
             relay"
                .into(),
        );
    }
    let interval = reader.get(key::DERP_UPDATE_FREQUENCY);
    let update = reader.get(key::DERP_AUTO_UPDATE_ENABLED) && !interval.is_zero();
    if !enabled {
        reader.remove_section("derp.server.", "derp.server.enabled");
    }
    let server = enabled.then(|| server(reader, defaults));
    if server.as_ref().is_some_and(|server| !server.in_map) && paths.is_empty() && map.is_none() {
        let reason = "requires a file in derp.paths that defines the embedded relay's region";
        reader.problem("derp.server.automatically_add_embedded_derp_region", "false", reason);
    }
    Derp { server, urls, paths, map, update_every: update.then_some(interval.max(MIN_UPDATE)) }
}

fn urls(reader: &mut Reader) -> Vec<String> {
    let all = reader.list("derp.urls");
    let (valid, invalid): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|url| quorumscale_util::address::url(url).is_ok());
    // Like Headscale, skip invalid URLs instead of refusing to start.
    invalid.iter().for_each(|url| {
        reader.ignore_item(format!("derp.urls {url:?} is not a URL that starts with http:// or https://"))
    });
    valid
}

fn server(reader: &mut Reader, defaults: &RelayDefaults<'_>) -> RelayConfig {
    let listener = listener(reader, defaults);
    let (ipv4, ipv6) = addresses(reader, defaults, listener);
    let host_name = host_name(reader, defaults, listener, ipv4, ipv6);
    let (region_id, region_code, region_name) = region(reader, defaults);
    let stun_listen_addr = stun(reader, listener);
    RelayConfig {
        region_id,
        region_code,
        region_name,
        ipv4: ipv4.or_else(|| host_name.parse().ok()),
        ipv6: ipv6.or_else(|| host_name.parse().ok()),
        host_name,
        listener,
        stun_listen_addr,
        advertise_port: NonZeroU16::new(reader.number(key::DERP_SERVER_ADVERTISE_PORT)),
        advertise_stun_port: advertise_stun_port(reader, stun_listen_addr),
        verify_clients: reader.get(key::DERP_SERVER_VERIFY_CLIENTS),
        private_key_path: private_key_path(reader, defaults.data_dir),
        in_map: reader.get(key::DERP_SERVER_AUTOMATICALLY_ADD_EMBEDDED_DERP_REGION),
        insecure_for_tests: insecure_for_tests(reader),
    }
}

/// Chooses the relay's listener. Defaults to the main listener if TLS is available there, and to a dedicated one
/// otherwise.
fn listener(reader: &mut Reader, defaults: &RelayDefaults<'_>) -> RelayListener {
    const KEY: &str = "derp.server.listen_addr";
    let tls_in_front = defaults.tls || defaults.server_url.is_https();
    match reader.listen_addr(KEY) {
        Some(Some(addr)) if addr == defaults.listen_addr => {
            reader.problem(
                KEY,
                &addr.to_string(),
                "must differ from listen_addr: choose another port, or leave it empty",
            );
            RelayListener::Main
        }
        Some(Some(addr)) => RelayListener::Own(addr),
        Some(None) if !tls_in_front => {
            let reason = "must be set, because a relay needs TLS and server_url is plain HTTP: use an address such as \
                       0.0.0.0:8443";
            reader.problem(KEY, "", reason);
            RelayListener::Main
        }
        _ if tls_in_front => RelayListener::Main,
        _ => RelayListener::Own(SocketAddr::new(defaults.listen_addr.ip(), 8443)),
    }
}

/// Returns the relay's IP addresses, which default to the replica's client addresses. A host name shared by all
/// replicas would send clients to the wrong relay.
fn addresses(
    reader: &mut Reader,
    defaults: &RelayDefaults<'_>,
    listener: RelayListener,
) -> (Option<Ipv4Addr>, Option<Ipv6Addr>) {
    let ipv4: Option<Ipv4Addr> = own_address(reader, "derp.server.ipv4", "must be an IPv4 address");
    let ipv6: Option<Ipv6Addr> = own_address(reader, "derp.server.ipv6", "must be an IPv6 address");
    let known = defaults.client_addresses;
    if !defaults.is_single_replica {
        // This mistake is typical when all replicas share one file.
        let given = [("derp.server.ipv4", ipv4.map(IpAddr::V4)), ("derp.server.ipv6", ipv6.map(IpAddr::V6))];
        for (key, address) in given.into_iter().filter_map(|(key, address)| Some((key, address?))) {
            if known.iter().any(|known| known.is_ipv4() == address.is_ipv4()) && !known.contains(&address) {
                reader.warn(format!(
                    "{key} {address} is not in cluster.client_addresses, but clients use it to reach this replica's \
                     relay. Remove it if it belongs to another server"
                ));
            }
        }
    }
    let is_one_address = matches!(listener, RelayListener::Own(addr) if !addr.ip().is_unspecified());
    if ipv4.is_some() || ipv6.is_some() || is_one_address || reader.is_set("derp.server.hostname") {
        return (ipv4, ipv6);
    }
    let v4 = known.iter().find_map(|address| if let IpAddr::V4(v4) = address { Some(*v4) } else { None });
    let v6 = known.iter().find_map(|address| if let IpAddr::V6(v6) = address { Some(*v6) } else { None });
    (v4, v6)
}

fn own_address<T: FromStr>(reader: &mut Reader, key: &str, remedy: &str) -> Option<T> {
    reader.parsed::<AddressOrNone<T>>(key, remedy)?.0
}

/// An IP address, or `none`, which a DERP map uses to disable an address family.
struct AddressOrNone<T>(Option<T>);

impl<T: FromStr> FromStr for AddressOrNone<T> {
    type Err = T::Err;
    fn from_str(text: &str) -> Result<Self, T::Err> {
        if text.eq_ignore_ascii_case("none") { Ok(Self(None)) } else { text.parse().map(|address| Self(Some(address))) }
    }
}

fn host_name(
    reader: &mut Reader,
    defaults: &RelayDefaults<'_>,
    listener: RelayListener,
    ipv4: Option<Ipv4Addr>,
    ipv6: Option<Ipv6Addr>,
) -> String {
    const KEY: &str = "derp.server.hostname";
    if let Some(name) = reader.non_empty(KEY) {
        if name.contains(['/', ' ', '[']) || (name.contains(':') && name.parse::<IpAddr>().is_err()) {
            reader.problem(KEY, &name, "must be a host name or an IP address, without a port");
        }
        return name;
    }
    let RelayListener::Own(addr) = listener else {
        if !defaults.is_single_replica && ipv4.is_none() && ipv6.is_none() && defaults.server_url.ip().is_none() {
            reader.warn(
                "all relays share the host name in server_url, so clients may reach the wrong relay. Set \
                 cluster.client_addresses. Behind a proxy, set derp.server.listen_addr to a dedicated port, such as \
                 0.0.0.0:8443, and derp.server.ipv4 to this replica's own address"
                    .into(),
            );
        }
        return defaults.server_url.host().into();
    };
    if let Some(address) = ipv4.map(IpAddr::V4).or(ipv6.map(IpAddr::V6)) {
        return address.to_string();
    }
    if !addr.ip().is_unspecified() {
        return addr.ip().to_string();
    }
    if !defaults.is_single_replica && defaults.server_url.ip().is_none() {
        reader.warn(
            "derp.server.hostname and derp.server.ipv4 are not set: all relays share the host name in server_url, so \
             clients may reach the wrong relay. Set derp.server.ipv4 to this replica's own address"
                .into(),
        );
    }
    defaults.server_url.host().into()
}

fn region(reader: &mut Reader, defaults: &RelayDefaults<'_>) -> (u32, String, String) {
    const KEY: &str = "derp.server.region_id";
    let region_id = match reader.parsed::<u32>(KEY, "must be a positive integer") {
        Some(0) | None => own_region(defaults.replica),
        // Replicas that share a file get the same ID. They resolve the conflict in `server/region.rs`.
        Some(id) => id,
    };
    // Headscale and release 0.5.0 start with such an ID.
    if u16::try_from(region_id).is_err() && reader.is_set(KEY) {
        reader
            .warn(format!("{KEY} {region_id}: must be between 1 and 65535, or clients may be unable to use the relay"));
    }
    let code = reader.non_empty("derp.server.region_code").unwrap_or_else(|| format!("replica-{}", defaults.replica));
    let name = reader.non_empty("derp.server.region_name").unwrap_or_else(|| format!("Replica {}", defaults.replica));
    (region_id, code, name)
}

fn stun(reader: &mut Reader, listener: RelayListener) -> Option<SocketAddr> {
    let ip = match listener {
        RelayListener::Own(addr) => addr.ip(),
        RelayListener::Main => IpAddr::from([0, 0, 0, 0]),
    };
    reader.listen_addr("derp.server.stun_listen_addr").unwrap_or(Some(SocketAddr::new(ip, 3478)))
}

fn advertise_stun_port(reader: &mut Reader, listen_addr: Option<SocketAddr>) -> Option<NonZeroU16> {
    const KEY: &str = "derp.server.advertise_stun_port";
    let port = NonZeroU16::new(reader.number(key::DERP_SERVER_ADVERTISE_STUN_PORT))?;
    if listen_addr.is_none() {
        reader.warn(format!("{KEY} has no effect: derp.server.stun_listen_addr is empty, which disables STUN"));
    }
    listen_addr.and(Some(port))
}

fn private_key_path(reader: &mut Reader, data_dir: &Path) -> std::path::PathBuf {
    const KEY: &str = "derp.server.private_key_path";
    let path = reader.path(KEY).unwrap_or_else(|| data_dir.join("derp_server_private.key"));
    if reader.path("noise.private_key_path").as_ref() == Some(&path) {
        reader.problem(KEY, &path.display().to_string(), "must differ from noise.private_key_path");
    }
    path
}

fn insecure_for_tests(reader: &mut Reader) -> bool {
    let insecure = reader.boolean("derp.server.insecure_for_tests").unwrap_or(false);
    if insecure {
        reader.warn("derp.server.insecure_for_tests makes clients skip verification of the relay's certificate".into());
    }
    insecure
}
