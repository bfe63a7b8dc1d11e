//! Parses the `cluster` section.

use crate::reader::Reader;
use crate::tree::Value;
use crate::{ClusterConfig, Peer, ServerUrl, key};
use quorumscale_cluster_types::stateful_set::is_host_port;
use quorumscale_cluster_types::{Autopilot, InitialState};
use quorumscale_state::ReplicaId;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

/// The placeholder peer address of a single-replica cluster. It is never dialed.
const PLACEHOLDER_ADDRESS: &str = "127.0.0.1:7946";

/// Additional voters would slow down every write without making the cluster safer.
const MAX_PEERS: usize = 9;

pub(super) fn cluster(
    reader: &mut Reader,
    data_dir: &Path,
    main_listener: SocketAddr,
    server_url: &ServerUrl,
    tls: bool,
) -> ClusterConfig {
    let stateful_set = super::stateful_set::stateful_set(reader);
    let servers = super::servers::servers(reader);
    let (assigned_id, found_address) = reader.identity.clone().unzip();
    let pod_id = stateful_set.as_ref().map(|set| ReplicaId::next_of_pod(set.ordinal, None).0);
    let default_id = assigned_id.or(pod_id).unwrap_or(1);
    let id = reader.find(key::CLUSTER_ID).unwrap_or(default_id);
    let peers = peers(reader);
    let own = match &stateful_set {
        Some(set) => Some(set.peer_address.of(set.ordinal)),
        None => peers.iter().find(|peer| peer.id == id).map(|peer| peer.address.clone()),
    };
    let default_listener = servers.as_ref().map(super::servers::default_listener);
    let listen_addr = listen_addr(reader, &peers, default_listener.as_deref().or(own.as_deref()));
    let known_address = match servers.as_ref().is_some_and(|servers| servers.finds_own_address) {
        true => found_address,
        false => Some(advertise_addr(reader, listen_addr, own)),
    };
    let peer_ip = known_address.as_ref().and_then(|address| address.parse().ok()).map(|own: SocketAddr| own.ip());
    let timing = super::timing::configured(reader);
    let (heartbeat_interval, election_timeout) = super::timing::timing(reader, timing);
    // Behind a TLS-terminating proxy, clients cannot dial the listen address directly.
    let clients_dial = (tls || !server_url.is_https()).then_some(main_listener.ip());
    let client_access = super::client_access::client_access(reader, main_listener.ip());
    // The virtual IP moves between replicas, so it is not this replica's address.
    let own_address = match server_url.ip() {
        Some(ip) if client_access.virtual_ip == Some(ip) => peer_ip,
        // The servers share server_url, so an address in it may belong to another one.
        _ if servers.is_some() => clients_dial.and_then(|ip| if ip.is_unspecified() { peer_ip } else { Some(ip) }),
        in_url => in_url.or(clients_dial.filter(|ip| !ip.is_unspecified())),
    };
    let has_peers = peers.len() > 1 || stateful_set.is_some() || assigned_id.is_some();
    let secret_path = reader.path("cluster.secret_path").unwrap_or_else(|| data_dir.join("secret"));
    ClusterConfig {
        id,
        listen_addr,
        secret_path: secret_path.clone(),
        previous_secret_path: reader.path("cluster.previous_secret_path"),
        client_addresses: client_addresses(reader, own_address, has_peers),
        advertise_addr: known_address.unwrap_or_else(|| PLACEHOLDER_ADDRESS.into()),
        peers,
        initial_state: initial_state(reader),
        stateful_set,
        servers,
        heartbeat_interval,
        election_timeout,
        timing,
        preferred_leader: reader.find(key::CLUSTER_PREFERRED_LEADER),
        client_access,
        snapshot_every: reader.get(key::CLUSTER_SNAPSHOT_EVERY),
        autopilot: Autopilot {
            cleanup_dead_servers: reader.get(key::CLUSTER_AUTOPILOT_CLEANUP_DEAD_SERVERS),
            dead_server_last_contact_threshold: reader.get(key::CLUSTER_AUTOPILOT_DEAD_SERVER_LAST_CONTACT_THRESHOLD),
            min_quorum: reader.number(key::CLUSTER_AUTOPILOT_MIN_QUORUM),
        },
        backup: super::backup::backup(reader, data_dir, &secret_path),
        keep_log: reader.get(key::CLUSTER_KEEP_LOG),
        scrub_interval: reader.get(key::CLUSTER_SCRUB_INTERVAL),
        disk_reserve: bytes(reader, "cluster.disk_reserve"),
        slow_sync: reader.get(key::CLUSTER_SLOW_SYNC),
    }
}

fn initial_state(reader: &mut Reader) -> InitialState {
    const KEY: &str = "cluster.initial_state";
    match reader.text_or_default(KEY).to_ascii_lowercase().as_str() {
        "new" => InitialState::New,
        "existing" => InitialState::Existing,
        other => {
            reader.problem(KEY, other, "must be new or existing");
            InitialState::New
        }
    }
}

/// Parses a size in bytes, with an optional unit.
fn bytes(reader: &mut Reader, key: &str) -> u64 {
    let text = reader.text_or_default(key);
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let shift = match unit.trim() {
        "" | "B" => Some(0),
        "KiB" | "K" => Some(10),
        "MiB" | "M" => Some(20),
        "GiB" | "G" => Some(30),
        _ => None,
    };
    let bytes = shift.and_then(|shift| number.parse::<u64>().ok()?.checked_mul(1 << shift));
    bytes.unwrap_or_else(|| {
        reader.problem(key, &text, "must be a size in bytes, KiB, MiB or GiB, such as 256MiB");
        0
    })
}

/// Parses a list of `{id, address}` or `ID=ADDRESS` items, or a map from ID to address.
fn peers(reader: &mut Reader) -> Vec<Peer> {
    const KEY: &str = "cluster.peers";
    let pairs: Vec<Option<(String, String)>> = match reader.any(KEY) {
        None => Vec::new(),
        Some(Value::Map(entries)) => {
            entries.iter().map(|(id, address)| Some((id.clone(), address.display()))).collect()
        }
        Some(Value::List(items)) => items.iter().map(pair).collect(),
        Some(text) => text.display().split_whitespace().map(|text| pair(&Value::Text(text.into()))).collect(),
    };
    let mut peers: Vec<Peer> = Vec::new();
    for pair in pairs {
        let Some((id, address)) = pair else {
            reader.problem(
                KEY,
                "",
                "each entry must have an id and an address, such as {id: 1, address: \"192.0.2.1:7946\"}",
            );
            continue;
        };
        match id.parse() {
            Ok(id) if id > 0 => peers.push(Peer { id, address: address.clone() }),
            _ => reader.problem(KEY, &id, "the ID must be a positive integer"),
        }
        if !is_host_port(&address) {
            reader.problem(KEY, &address, "the address must be HOST:PORT");
        }
    }
    let ids: BTreeSet<_> = peers.iter().map(|peer| peer.id).collect();
    let addresses: BTreeSet<_> = peers.iter().map(|peer| &peer.address).collect();
    if ids.len() < peers.len() || addresses.len() < peers.len() {
        let all: Vec<_> = peers.iter().map(|peer| format!("{}={}", peer.id, peer.address)).collect();
        reader.problem(KEY, &all.join(" "), "IDs and addresses must be unique");
    }
    if peers.len() > MAX_PEERS {
        let reason = format!("must list at most {MAX_PEERS} replicas, because more voters only slow down writes");
        reader.problem(KEY, &peers.len().to_string(), reason);
    }
    if peers.len() > 1 && peers.len().is_multiple_of(2) {
        reader.warn(format!(
            "cluster.peers has {} replicas, which tolerate no more failures than {}: use an odd number",
            peers.len(),
            peers.len() - 1
        ));
    }
    peers
}

fn pair(value: &Value) -> Option<(String, String)> {
    match value {
        Value::Text(text) => text.split_once('=').map(|(id, address)| (id.trim().into(), address.trim().into())),
        Value::Map(entries) => {
            let get = |key| entries.iter().find(|(name, _)| name.eq_ignore_ascii_case(key)).map(|(_, v)| v.display());
            Some((get("id")?, get("address")?))
        }
        _ => None,
    }
}

/// Returns the peer listen address. Defaults to this replica's address in `peers` if that is an IP address, and
/// otherwise to the wildcard address on the same port.
fn listen_addr(reader: &mut Reader, peers: &[Peer], own: Option<&str>) -> Option<SocketAddr> {
    let is_alone = peers.is_empty() && own.is_none();
    if let Some(given) = reader.listen_addr("cluster.listen_addr") {
        if given.is_none() && !is_alone {
            let automatic = if reader.is_set("cluster.servers") { "cluster.servers" } else { "cluster.stateful_set" };
            let key = if peers.is_empty() { automatic } else { "cluster.peers" };
            let reason = format!("must be an address such as 0.0.0.0:7946 when {key} is set");
            reader.problem("cluster.listen_addr", "", reason);
        }
        return given;
    }
    if is_alone {
        return None;
    }
    let from_own = own.and_then(|own| {
        own.parse().ok().or_else(|| Some(SocketAddr::from(([0, 0, 0, 0], own.rsplit_once(':')?.1.parse().ok()?))))
    });
    Some(from_own.unwrap_or(SocketAddr::from(([0, 0, 0, 0], 7946))))
}

/// Returns the advertised address. Defaults to this replica's address in `peers`, and then to `cluster.listen_addr`
/// unless that is a wildcard address.
fn advertise_addr(reader: &mut Reader, listen_addr: Option<SocketAddr>, own: Option<String>) -> String {
    const KEY: &str = "cluster.advertise_addr";
    let given = reader.non_empty(KEY);
    if let Some(text) = &given
        && !is_host_port(text)
    {
        reader.problem(KEY, text, "must be HOST:PORT, the address at which other replicas reach this one");
    }
    if let (Some(given), Some(own)) = (&given, &own)
        && given != own
    {
        reader.problem(KEY, given, format_args!("must match this replica's address in cluster.peers, {own:?}"));
    }
    match (given.or(own), listen_addr) {
        (Some(address), _) => address,
        (None, None) => PLACEHOLDER_ADDRESS.into(),
        (None, Some(listen)) if listen.ip().is_unspecified() => {
            let reason = "must be set to HOST:PORT, the address at which other replicas reach this one, because \
                       cluster.listen_addr is a wildcard address";
            reader.problem(KEY, "", reason);
            PLACEHOLDER_ADDRESS.into()
        }
        (None, Some(listen)) => listen.to_string(),
    }
}

/// Returns the configured addresses, or else `default`. A witness has none.
fn client_addresses(reader: &mut Reader, default: Option<IpAddr>, has_peers: bool) -> Vec<IpAddr> {
    const KEY: &str = "cluster.client_addresses";
    if reader.get(key::CLUSTER_WITNESS) {
        return Vec::new();
    }
    let mut addresses = Vec::new();
    for text in reader.list(KEY) {
        match text.parse() {
            Ok(address) => addresses.push(address),
            Err(_) => reader.problem(KEY, &text, "must be an IP address at which clients reach this replica"),
        }
    }
    if !reader.is_set(KEY) {
        addresses.extend(default);
        if has_peers && addresses.is_empty() {
            reader.warn(
                "cluster.client_addresses is not set: clients can reconnect to this replica only through the host \
                 name in server_url"
                    .into(),
            );
        }
    }
    addresses
}
