//! Builds a [`Config`] from raw keys and values.
//!
//! A key needs code here only if it depends on other keys, or becomes a type that its declaration cannot express. Each
//! function reads one section and records any problems. After an error it continues with a placeholder, so that all
//! problems are reported together. Placeholders are never shown to the user.

mod backup;
mod client_access;
mod cluster;
mod derp;
mod dns;
mod funnel;
pub(super) mod general;
mod https;
mod limits;
mod oidc;
mod outbound;
mod recordings;
pub(super) mod rfc2136;
mod servers;
mod smtp;
mod stateful_set;
mod timing;
mod tls;

pub use derp::own_region;
pub(super) use general::{cli, data_dir, unix_socket};

use super::reader::Reader;
use super::settings::Source;
use super::{ClusterConfig, Config, PolicySource, RelayListener, key};
use quorumscale_policy::client_messages::MessageSettings;

/// Builds the full configuration.
pub(super) fn config(reader: &mut Reader, source: Source, root: bool) -> Config {
    let data_dir = general::data_dir(reader, root);
    let listen_addr = general::listen_addr(reader);
    let ca = tls::authority(reader);
    check_release_url(reader);
    let tls = tls::tls(reader, listen_addr, &ca);
    let server_url = general::server_url(reader, listen_addr, tls.is_some());
    tls::check_name(reader, tls.as_ref(), &server_url);
    let cluster = cluster::cluster(reader, &data_dir, listen_addr, &server_url, tls.is_some());
    let is_usable = |address: &std::net::IpAddr| servers::suits_clients(*address, server_url.is_https());
    let has_listed_address = cluster.servers.is_some() && cluster.client_addresses.iter().all(is_usable);
    // Until a server in `cluster.servers` has found its address, there is nothing to warn about.
    let has_identity = reader.identity.is_some();
    let derp = derp::derp(
        reader,
        &derp::RelayDefaults {
            data_dir: &data_dir,
            listen_addr,
            server_url: &server_url,
            tls: tls.is_some(),
            replica: cluster.id,
            is_single_replica: cluster.peers.len() < 2 && cluster.stateful_set.is_none() && !has_identity,
            // Don't pass on a guessed address, because clients would have no other way to reach the relay.
            client_addresses: match reader.is_set("cluster.client_addresses")
                || cluster.client_access.virtual_ip.is_some()
                || has_listed_address
            {
                true => &cluster.client_addresses,
                false => &[],
            },
        },
    );
    let funnel = funnel::funnel(
        reader,
        &funnel::FunnelDefaults {
            listen_addr,
            tls_port: tls.is_some().then(|| server_url.port()),
            derp: &derp,
            client_addresses: &cluster.client_addresses,
        },
    );
    let mut config = Config {
        file: None,
        source,
        values: Default::default(),
        fallback_listen_addr: general::fallback_listen_addr(reader, listen_addr, &server_url),
        metrics_listen_addr: general::metrics_listen_addr(reader),
        trusted_proxies: general::trusted_proxies(reader),
        unix_socket: general::unix_socket(reader, &data_dir, root),
        unix_socket_permission: general::unix_socket_permission(reader),
        noise_private_key_path: reader.path("noise.private_key_path"),
        prefixes: general::prefixes(reader),
        node: general::node(reader),
        messages: MessageSettings {
            enabled: reader.get(key::DEVICES_MESSAGES),
            latest_version: reader.parsed("devices.latest_version", "must be a version such as 1.102.5"),
        },
        probing: general::probing(reader),
        dns: dns::dns(reader, &server_url),
        https: Default::default(),
        policy: general::policy(reader),
        oidc: oidc::providers(reader),
        outbound_allowed_networks: outbound::allowed_networks(reader),
        log: general::log(reader),
        cli: general::cli(reader),
        server_url,
        listen_addr,
        limits: limits::limits(reader),
        tls,
        ca,
        data_dir,
        derp,
        funnel,
        cluster,
    };
    config.https = https::https(reader, &config);
    general::check_proxies(reader, &config);
    smtp::check(reader);
    recordings::check(reader);
    config.values = reader.validate_all();
    config
}

/// Summarizes the main values, one per line, for an operator who has no configuration file.
pub(super) fn summary(config: &Config) -> Vec<String> {
    let prefixes = [config.prefixes.v4.map(|p| p.to_string()), config.prefixes.v6.map(|p| p.to_string())];
    let prefixes: Vec<String> = prefixes.into_iter().flatten().collect();
    let relay = match config.derp.server.as_ref().map(|relay| relay.listener) {
        None => "none".into(),
        Some(RelayListener::Main) => config.listen_addr.to_string(),
        Some(RelayListener::Own(addr)) => addr.to_string(),
    };
    let stun = config.derp.server.as_ref().and_then(|relay| relay.stun_listen_addr);
    vec![
        format!("data_dir: {}", config.data_dir.display()),
        format!("server_url: {} (the URL that clients connect to)", config.server_url),
        format!("listen_addr: {}", config.listen_addr),
        format!("metrics_listen_addr: {}", config.metrics_listen_addr.map_or("none".into(), |a| a.to_string())),
        format!("unix_socket: {}", config.unix_socket.display()),
        format!("prefixes: {}", prefixes.join(", ")),
        format!("dns.base_domain: {}", config.dns.base_domain),
        format!("derp.server: relay on {relay}, STUN on {}", stun.map_or("none".into(), |a| a.to_string())),
        format!(
            "policy.mode: {}",
            if config.policy == PolicySource::Database { "database (see \"policy set\")" } else { "file" }
        ),
        format!("cluster: {}, secret in {}", membership(&config.cluster), config.cluster.secret_path.display()),
    ]
}

fn membership(cluster: &ClusterConfig) -> String {
    if let Some(set) = &cluster.stateful_set {
        return format!("pod {} of a StatefulSet", set.ordinal);
    }
    if let Some(servers) = &cluster.servers {
        return format!("one of the servers at {}", servers.entries.join(", "));
    }
    let (id, count) = (cluster.id, cluster.peers.len());
    let is_listed = cluster.peers.iter().any(|peer| peer.id == id);
    match count {
        0 if cluster.listen_addr.is_none() => format!("one replica, id {id}"),
        // Other replicas may have been added since the first start.
        0 => format!("replica {id}"),
        _ if is_listed => format!("replica {id} of {count} in cluster.peers"),
        _ => format!("replica {id}, which joins the {count} in cluster.peers"),
    }
}

/// Reports a URL that the HTTP client cannot request. The cluster refuses it as a new value, but a file or a stored
/// setting still loads, because release 0.5.0 accepted it.
fn check_url(reader: &mut Reader, key: &str, url: &str) {
    if let Err(error) = quorumscale_util::address::url(url) {
        reader.ignore_value(format!("{key} {:?}: {error}", quorumscale_util::redact::text(url)));
    }
}

/// Like [`check_url`], with the rules of `cluster upgrade start`.
fn check_release_url(reader: &mut Reader) {
    let Some(url) = reader.find(crate::key::UPGRADE_RELEASE_URL) else { return };
    let reason = match quorumscale_util::outbound::parse_url(&url) {
        Ok(parsed) if parsed.query().is_none() => return,
        Ok(_) => "must be the URL of a directory, without a query".to_owned(),
        Err(error) => error.to_string(),
    };
    reader.ignore_value(format!("upgrade.release_url {:?}: {reason}", quorumscale_util::redact::endpoint(&url)));
}
