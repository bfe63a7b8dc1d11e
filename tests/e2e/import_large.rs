//! A large Headscale database is imported atomically.

use super::import::SCHEMA;
use crate::support::Cluster;
use quorumscale_tailcfg::PrivateKey;
use rusqlite::{Connection, params};
use serde_json::{Value, json};
use std::path::Path;

const NODES: u32 = 10_000;
/// Each node joined with a single-use key, and Headscale keeps all of them.
const KEYS: u32 = NODES;

#[tokio::test(flavor = "multi_thread")]
async fn imports_10k_nodes_atomically() {
    let cluster = Cluster::start(3).await;
    let config = headscale(cluster.dir());
    let import = ["import", "headscale", "--force", "--headscale-config", &config];
    let started = std::time::Instant::now();
    let done = cluster.json(1, &import);
    eprintln!("imported {NODES} nodes in {:.1?}", started.elapsed());
    assert_eq!((&done["result"], &done["counts"]["nodes"]), (&"Imported".into(), &NODES.into()), "{done}");
    assert_eq!(cluster.json(3, &import)["result"], "Nothing to do: the same was imported before");
    cluster.ok(2, &["cluster", "verify"]);
    assert_eq!(cluster.nodes(2).len(), NODES as usize);
}

/// Writes a large Headscale database and its configuration file, and returns the configuration file's path.
fn headscale(dir: &Path) -> String {
    std::fs::write(dir.join("noise_private.key"), PrivateKey::generate().reveal()).expect("a key");
    let config = "server_url: https://hs.example.com\n\
        prefixes: { v4: 100.64.0.0/10, v6: fd7a:115c:a1e0::/48 }\n\
        dns: { base_domain: tail.example.com }\n\
        noise: { private_key_path: noise_private.key }\n\
        database: { type: sqlite, sqlite: { path: large.sqlite } }\n";
    std::fs::write(dir.join("large.yaml"), config).expect("a configuration");
    let mut db = Connection::open(dir.join("large.sqlite")).expect("a database");
    db.execute_batch(SCHEMA).expect("the schema is created");
    let rows = db.transaction().expect("a transaction");
    fill(&rows).expect("the rows are inserted");
    rows.commit().expect("the commit succeeds");
    dir.join("large.yaml").display().to_string()
}

fn fill(db: &Connection) -> rusqlite::Result<()> {
    let now = "2026-01-02 03:04:05.678901234+00:00";
    db.execute("INSERT INTO users(id, name, created_at) VALUES (1, 'alice', ?1)", [now])?;
    let mut key = db.prepare(
        "INSERT INTO pre_auth_keys(id, prefix, hash, user_id, used, tags, expiration, created_at)
         VALUES (?1, ?2, ?3, 1, true, 'null', ?4, ?4)",
    )?;
    for id in 1..=KEYS {
        // Only the format of a hash is checked until the key is used.
        let hash = format!("$2a$10${}", &digits(27)[..53]);
        key.execute(params![id, format!("{id:012x}"), hash.into_bytes(), now])?;
    }
    let mut node = db.prepare(
        "INSERT INTO nodes(id, machine_key, node_key, disco_key, endpoints, host_info, ipv4, ipv6, hostname, given_name,
            user_id, register_method, tags, auth_key_id, last_seen, approved_routes, created_at)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?9, 1, 'authkey', '[]', ?1, ?10, '[]', ?10)",
    )?;
    for id in 1..=NODES {
        let name = format!("machine-{id}");
        let (high, low) = (id >> 8, id & 0xff);
        node.execute(params![
            id,
            format!("mkey:{}", digits(32)),
            format!("nodekey:{}", digits(32)),
            format!("discokey:{}", digits(32)),
            json!([format!("203.0.{high}.{low}:41641"), format!("192.168.{high}.{low}:41641")]).to_string(),
            hostinfo(&name).to_string(),
            format!("100.64.{high}.{low}"),
            format!("fd7a:115c:a1e0::{id:x}"),
            name,
            now,
        ])?;
    }
    Ok(())
}

/// Returns the largest typical `Hostinfo`: a server with SSH host keys and latencies to all of Tailscale's relays.
fn hostinfo(name: &str) -> Value {
    let latencies = (1..=28).flat_map(|region| ["v4", "v6"].map(|family| (format!("{region}-{family}"), latency())));
    json!({
        "IPNVersion": "1.102.5-t0123456789-g0123456789", "BackendLogID": digits(32), "OS": "linux",
        "OSVersion": "6.1.0-28-amd64", "Container": false, "Distro": "debian", "DistroVersion": "12.8",
        "DistroCodeName": "bookworm", "Desktop": false, "Hostname": name, "Machine": "x86_64", "GoArch": "amd64",
        "GoArchVar": "v1", "GoVersion": "go1.26.8", "Userspace": false, "UserspaceRouter": false, "StateEncrypted": true,
        "Services": [{"Proto": "peerapi4", "Port": 41234}, {"Proto": "peerapi6", "Port": 41234},
            {"Proto": "peerapi-dns-proxy", "Port": 1}],
        "sshHostKeys": [format!("ssh-ed25519 {}", digits(34)), format!("ecdsa-sha2-nistp256 {}", digits(70)),
            format!("ssh-rsa {}", digits(200))],
        "NetInfo": {
            "MappingVariesByDestIP": false, "WorkingIPv6": true, "OSHasIPv6": true, "WorkingUDP": true,
            "WorkingICMPv4": false, "UPnP": false, "PMP": false, "PCP": false, "PreferredDERP": 4,
            "DERPLatency": latencies.collect::<serde_json::Map<_, _>>(), "FirewallMode": "nft-default",
        },
    })
}

fn latency() -> Value {
    json!(f64::from(rand::random_range(5_000_000..300_000_000)) / 1e9)
}

/// Returns random bytes in hex.
fn digits(bytes: usize) -> String {
    let bytes: Vec<u8> = (0..bytes).map(|_| rand::random()).collect();
    hex::encode(bytes)
}
