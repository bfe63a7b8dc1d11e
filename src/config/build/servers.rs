//! Parses `cluster.servers`.

use crate::key;
use crate::reader::Reader;
use quorumscale_cluster_types::servers::{PEER_PORT, Servers};
use quorumscale_cluster_types::stateful_set::{MAX_REPLICAS, is_host_port};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

const KEY: &str = "cluster.servers";

/// How many servers a DNS name must have by default. Its first addresses may appear before the others.
const DEFAULT_EXPECTED: usize = 3;

pub(super) fn servers(reader: &mut Reader) -> Option<Servers> {
    let expected: Option<u64> = reader.find(key::CLUSTER_BOOTSTRAP_EXPECT);
    let texts = reader.list(KEY);
    if texts.is_empty() {
        return None;
    }
    let mut entries: Vec<String> = texts.iter().map(|text| with_port(text)).collect();
    if let Some((text, _)) = texts.iter().zip(&entries).find(|(_, entry)| !is_host_port(entry)) {
        reader.problem(KEY, text, "must be HOST or HOST:PORT");
    }
    entries.sort_unstable();
    entries.dedup();
    if entries.len() < texts.len() || entries.len() as u64 > MAX_REPLICAS {
        reader.problem(KEY, &texts.join(" "), format_args!("must list at most {MAX_REPLICAS} servers, each only once"));
    }
    if entries.len().is_multiple_of(2) {
        let (count, fewer) = (entries.len(), entries.len() - 1);
        reader.warn(format!(
            "{KEY} has {count} servers, which tolerate no more failures than {fewer}: use an odd number"
        ));
    }
    for other in ["cluster.id", "cluster.peers", "cluster.stateful_set.pod_name"] {
        if super::stateful_set::has_value(reader, other) {
            reader.problem(other, "", "must not be set together with cluster.servers, which replaces it");
        }
    }
    let finds_own_address = !super::stateful_set::has_value(reader, "cluster.advertise_addr");
    let servers = Servers { expected: entries.len(), entries, finds_own_address };
    let default = if servers.dns_name().is_some() { DEFAULT_EXPECTED } else { servers.expected };
    Some(Servers { expected: expected.and_then(|count| count.try_into().ok()).unwrap_or(default), ..servers })
}

/// Returns an entry as `HOST:PORT`, with an IP address in its canonical form.
fn with_port(text: &str) -> String {
    match (text.parse::<SocketAddr>(), text.parse::<IpAddr>()) {
        (Ok(address), _) => address.to_string(),
        (_, Ok(ip)) => SocketAddr::new(ip, PEER_PORT).to_string(),
        _ if text.contains(':') => text.to_owned(),
        _ => format!("{text}:{PEER_PORT}"),
    }
}

/// Returns the default for `cluster.listen_addr`: the wildcard address, with the port and family of the first entry.
pub(super) fn default_listener(servers: &Servers) -> String {
    let first = servers.entries.first().map_or("", String::as_str);
    let port = first.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or(PEER_PORT);
    let ip = if first.starts_with('[') { IpAddr::V6(Ipv6Addr::UNSPECIFIED) } else { IpAddr::V4(Ipv4Addr::UNSPECIFIED) };
    SocketAddr::new(ip, port).to_string()
}

/// Returns true if a server's peer address is likely to work for its clients too. With HTTPS, they may come from the
/// internet.
pub(super) fn suits_clients(address: IpAddr, is_https: bool) -> bool {
    !is_https
        || match address {
            IpAddr::V4(ip) => !ip.is_private() && !ip.is_loopback(),
            IpAddr::V6(ip) => !ip.is_unique_local() && !ip.is_loopback(),
        }
}
