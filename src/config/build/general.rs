//! Parses the top-level keys and the smaller sections.

use crate::reader::{Reader, default_of};
use crate::{
    CliConfig, Config, LogConfig, LogLevel, NodeRules, PolicySource, Prefixes, RouterProbing, ServerUrl, duration, key,
    package_paths,
};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use quorumscale_state::Allocation;
use quorumscale_state::setting_rules::{self, MIN_EPHEMERAL_TIMEOUT, Violation};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The maximum length of a Unix socket path, excluding the NUL terminator.
const MAX_SOCKET_PATH: usize = 107;

/// Returns `data_dir`. Defaults to the Noise key's directory if that key is set, so that a Headscale configuration
/// keeps its data in place. Otherwise uses the directory of the package or container image, Headscale's directory when
/// running as root, or a local one.
pub(crate) fn data_dir(reader: &mut Reader, root: bool) -> PathBuf {
    let key_directory = |reader: &mut Reader| {
        let key = reader.path("noise.private_key_path")?;
        key.parent().map(Path::to_owned)
    };
    let is_installed = reader.is_packaged || reader.has_container_defaults;
    reader.path("data_dir").or_else(|| key_directory(reader)).unwrap_or_else(|| match (is_installed, root) {
        (true, _) => package_paths::DATA.into(),
        (false, true) => "/var/lib/headscale".into(),
        (false, false) => reader.absolute("quorumscale-data"),
    })
}

/// Returns `unix_socket`. Defaults to the package's path, Headscale's path when running as root, or a path in the data
/// directory.
pub(crate) fn unix_socket(reader: &mut Reader, data_dir: &Path, root: bool) -> PathBuf {
    let default = match (reader.is_packaged, root) {
        (true, _) => Path::new(package_paths::SOCKETS).join(package_paths::SOCKET),
        (false, true) => "/var/run/headscale/headscale.sock".into(),
        (false, false) => data_dir.join(package_paths::SOCKET),
    };
    let path = reader.path("unix_socket").unwrap_or(default);
    if path.as_os_str().len() > MAX_SOCKET_PATH {
        let reason = format!("exceeds the limit of {MAX_SOCKET_PATH} bytes for a socket path: choose a shorter one");
        reader.problem("unix_socket", &path.display().to_string(), reason);
    }
    path
}

/// Parses `unix_socket_permission` as an octal mode.
pub(super) fn unix_socket_permission(reader: &mut Reader) -> u32 {
    let text = reader.text_or_default("unix_socket_permission");
    let digits = text.trim_start_matches("0o");
    // Without these bits the server's own user could not connect.
    let is_mode = |mode: &u32| *mode <= 0o777 && *mode & 0o600 == 0o600;
    let octal = u32::from_str_radix(digits, 8).ok().filter(is_mode);
    // YAML parses an unquoted 0o770 as 504. Read as octal, that mode would lock out the owner, so try decimal.
    octal.or_else(|| digits.parse().ok().filter(is_mode)).unwrap_or_else(|| {
        let reason = "must be a quoted octal mode that lets the owner read and write, such as \"0770\"";
        reader.problem("unix_socket_permission", &text, reason);
        0
    })
}

pub(super) fn listen_addr(reader: &mut Reader) -> SocketAddr {
    // A container's published ports don't reach its loopback interface.
    let ip: IpAddr =
        if reader.has_container_defaults { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::LOCALHOST.into() };
    reader.listen_addr("listen_addr").flatten().unwrap_or(SocketAddr::new(ip, 8080))
}

pub(super) fn metrics_listen_addr(reader: &mut Reader) -> Option<SocketAddr> {
    let default = (!reader.has_file).then(|| SocketAddr::from(([127, 0, 0, 1], 9090)));
    reader.listen_addr("metrics_listen_addr").unwrap_or(default)
}

/// Returns `server_url`. Defaults to a URL built from `listen_addr`, unless that is a wildcard address.
pub(super) fn server_url(reader: &mut Reader, listen_addr: SocketAddr, tls: bool) -> ServerUrl {
    let scheme = if tls { "https" } else { "http" };
    let url_for = |addr: SocketAddr| format!("{scheme}://{addr}").parse().expect("a socket address forms a valid URL");
    match reader.non_empty("server_url") {
        Some(text) => match text.parse::<ServerUrl>() {
            Ok(url) => url,
            Err(error) => {
                reader.problem("server_url", &text, error);
                url_for(SocketAddr::from(([127, 0, 0, 1], 8080)))
            }
        },
        None if listen_addr.ip().is_unspecified() || listen_addr.port() == 0 => {
            let reason = if reader.has_container_defaults {
                "must be set to the URL that clients connect to: set QUORUMSCALE_SERVER_URL, or mount a configuration \
                 file at /etc/quorumscale/config.yaml"
            } else {
                "must be set to the URL that clients connect to, because listen_addr has a wildcard address or port"
            };
            reader.problem("server_url", "", reason);
            url_for(SocketAddr::from(([127, 0, 0, 1], 8080)))
        }
        None => url_for(listen_addr),
    }
}

pub(super) fn fallback_listen_addr(
    reader: &mut Reader,
    listen_addr: SocketAddr,
    url: &ServerUrl,
) -> Option<SocketAddr> {
    let address = reader.listen_addr("fallback_listen_addr").unwrap_or(Some(SocketAddr::new(listen_addr.ip(), 443)));
    if address.is_none() && !url.reconnects() {
        reader.warn(format!(
            "fallback_listen_addr is off, and server_url {:?} uses plain HTTP with a host name or a public address. \
             Tailscale clients that reconnect within two minutes try only TLS on port 443, so they stay offline unless \
             a proxy forwards that port. Remove the key, or use https://",
            url.as_str()
        ));
    }
    address
}

pub(super) fn trusted_proxies(reader: &mut Reader) -> Vec<IpNet> {
    let mut nets = Vec::new();
    for (i, text) in reader.list("trusted_proxies").into_iter().enumerate() {
        let reason = match text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            Ok(net) if net.prefix_len() == 0 => "would trust every address: list only the proxies' networks",
            Ok(net) => {
                nets.push(net.trunc());
                continue;
            }
            Err(_) => "must be a network or an address, such as 10.0.0.0/8 or 192.0.2.1",
        };
        reader.problem("trusted_proxies", &text, format_args!("entry {i} {reason}"));
    }
    nets
}

/// Warns if the configuration implies a reverse proxy but `trusted_proxies` is empty.
pub(super) fn check_proxies(reader: &mut Reader, config: &Config) {
    if config.server_url.is_https() && config.tls.is_none() && config.trusted_proxies.is_empty() {
        reader.warn(
            "trusted_proxies is empty, but server_url uses HTTPS and listen_addr has no certificate, which implies a \
             reverse proxy. All clients will share the proxy's rate limits, so one client can block logins for \
             everyone. Add the proxy's address, such as 127.0.0.1/32"
                .into(),
        );
    }
}

pub(crate) fn prefixes(reader: &mut Reader) -> Prefixes {
    let default_v4: Ipv4Net = default_of("prefixes.v4").parse().expect("the prefix is valid");
    let default_v6: Ipv6Net = default_of("prefixes.v6").parse().expect("the prefix is valid");
    let (has_v4, has_v6) = (reader.is_set("prefixes.v4"), reader.is_set("prefixes.v6"));
    let v4 = reader.parsed::<Ipv4Net>("prefixes.v4", "must be an IPv4 network, such as 100.64.0.0/10");
    let v6 = reader.parsed::<Ipv6Net>("prefixes.v6", "must be an IPv6 network, such as fd7a:115c:a1e0::/48");
    let (v4, v6) = (v4.map(|net| net.trunc()), v6.map(|net| net.trunc()));
    let both_empty = reader.text("prefixes.v4").unwrap_or_default().is_empty()
        && reader.text("prefixes.v6").unwrap_or_default().is_empty();
    if has_v4 && has_v6 && both_empty {
        reader.problem("prefixes", "", Violation::NoPrefix);
    }
    for (key, outside, default_range) in [
        ("prefixes.v4", v4.is_some_and(|net| !default_v4.contains(&net)), default_v4.to_string()),
        ("prefixes.v6", v6.is_some_and(|net| !default_v6.contains(&net)), default_v6.to_string()),
    ] {
        if outside {
            reader.warn(format!(
                "{key} is not within {default_range}: Tailscale clients only route and filter addresses in that range"
            ));
        }
    }
    for (key, net) in [("prefixes.v4", v4.map(IpNet::V4)), ("prefixes.v6", v6.map(IpNet::V6))] {
        if let Some(violation) = net.and_then(|net| setting_rules::check_room(key, net)) {
            reader.ignore_value(violation.to_string());
        }
    }
    let allocation = match reader.text_or_default("prefixes.allocation").as_str() {
        "sequential" => Allocation::Sequential,
        "random" => Allocation::Random,
        other => {
            let reason = "invalid prefix allocation strategy, allowed options: sequential, random";
            reader.problem("prefixes.allocation", other, reason);
            Allocation::Sequential
        }
    };
    if both_empty {
        return Prefixes { v4: (!has_v4).then_some(default_v4), v6: (!has_v6).then_some(default_v6), allocation };
    }
    Prefixes { v4, v6, allocation }
}

pub(crate) fn node(reader: &mut Reader) -> NodeRules {
    let text = reader.text_or_default("node.expiry");
    let expiry = duration::any(&text).unwrap_or_else(|error| {
        reader.problem("node.expiry", &text, format_args!("{error}: use a value such as 90d, or 0 to disable expiry"));
        Duration::ZERO
    });
    const NEW: &str = "node.ephemeral.inactivity_timeout";
    let key = if reader.is_set(NEW) { NEW } else { "ephemeral_node_inactivity_timeout" };
    let timeout = reader.duration(key).unwrap_or_else(|| key::NODE_EPHEMERAL_INACTIVITY_TIMEOUT.default());
    if setting_rules::check_ephemeral_timeout(timeout).is_some() {
        let reason = format!("must be more than {}", duration::display(MIN_EPHEMERAL_TIMEOUT));
        reader.problem(key, &duration::display(timeout), reason);
    }
    NodeRules { expiry, ephemeral_inactivity_timeout: timeout }
}

/// Reads the router probe settings and enforces the same bounds as Headscale.
pub(super) fn probing(reader: &mut Reader) -> Option<RouterProbing> {
    const INTERVAL: &str = "node.routes.ha.probe_interval";
    const TIMEOUT: &str = "node.routes.ha.probe_timeout";
    let timeout = reader.get(key::NODE_ROUTES_HA_PROBE_TIMEOUT);
    // Configurations that set only a long timeout rely on Headscale's interval.
    let default = Duration::from_secs(if timeout < Duration::from_secs(3) { 3 } else { 10 });
    let interval = reader.duration(INTERVAL).unwrap_or(default);
    if interval.is_zero() {
        return None;
    }
    if interval < Duration::from_secs(2) {
        reader.problem(INTERVAL, &duration::display(interval), "must be at least 2s, or 0 to disable probing");
    }
    if timeout < Duration::from_secs(1) || timeout >= interval {
        let reason = format!("must be at least 1s, and less than {INTERVAL} ({})", duration::display(interval));
        reader.problem(TIMEOUT, &duration::display(timeout), reason);
    }
    Some(RouterProbing { interval, timeout })
}

/// Returns the policy source. If `policy.mode` is unset, setting `policy.path` selects file mode.
pub(super) fn policy(reader: &mut Reader) -> PolicySource {
    let path = reader.path("policy.path");
    match reader.non_empty("policy.mode").as_deref() {
        Some("file") => PolicySource::File(path),
        Some("database" | "db") => {
            if path.is_some() {
                reader.info("policy.path has no effect: policy.mode is database".into());
            }
            PolicySource::Database
        }
        Some(other) => {
            reader.problem("policy.mode", other, "must be database or file");
            PolicySource::Database
        }
        None if path.is_some() => PolicySource::File(path),
        None => PolicySource::Database,
    }
}

pub(super) fn log(reader: &mut Reader) -> LogConfig {
    let level = match reader.text_or_default("log.level").to_lowercase().as_str() {
        "info" => LogLevel::Info,
        "trace" => LogLevel::Trace,
        "debug" => LogLevel::Debug,
        "warn" | "warning" => LogLevel::Warn,
        "error" | "fatal" | "panic" => LogLevel::Error,
        "disabled" | "off" => LogLevel::Off,
        other => {
            // Headscale starts despite an unknown level, so only warn.
            reader.warn(format!(
                "log.level {other:?} is not one of trace, debug, info, warn, error, disabled: using debug"
            ));
            LogLevel::Debug
        }
    };
    let json = match reader.text_or_default("log.format").to_lowercase().as_str() {
        "text" => false,
        "json" => true,
        other => {
            // Headscale also tolerates an unknown format.
            reader.warn(format!("log.format {other:?} is neither text nor json: using text"));
            false
        }
    };
    LogConfig { level, json }
}

fn older_json(reader: &mut Reader) -> bool {
    const KEY: &str = "cli.json_as_of";
    match reader.text_or_default(KEY).as_str() {
        // YAML reads an unquoted 0.30 as a number.
        "0.30" | "0.3" => false,
        "0.29" => true,
        other => {
            reader.problem(KEY, other, "must be a Headscale version: 0.29 or 0.30");
            false
        }
    }
}

pub(crate) fn cli(reader: &mut Reader) -> CliConfig {
    let timeout = reader.get(key::CLI_TIMEOUT);
    if timeout.is_zero() {
        reader.problem("cli.timeout", "0", "must be greater than zero, such as 5s");
    }
    CliConfig {
        address: reader.text("cli.address").unwrap_or_default(),
        api_key: reader.get(key::CLI_API_KEY),
        timeout,
        insecure: reader.get(key::CLI_INSECURE),
        older_json: older_json(reader),
    }
}
