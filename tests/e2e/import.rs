//! Importing a tailnet from Headscale is transparent to its clients.

mod in_place;
mod unit;

use crate::support::{Cluster, Fleet, Settings, Tailscaled, Up, eventually, server_key};
use quorumscale_tailcfg::PrivateKey;
use serde_json::Value;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A disconnected client retries at least every 30 seconds.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(120);

const POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["alice@"]},
  "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}],
}"#;

/// The SQLite schema of Headscale 0.29.
pub const SCHEMA: &str = include_str!("../fixtures/headscale-schema.sql");

/// Made-up keys in Headscale 0.29's URL-safe base64 format: the visible prefix, and a pattern that is repeated 32 times
/// to form the secret.
const API_KEY: (&str, &str) = ("aG-ha_Zm-8Q2", "b-");
const AUTH_KEY: (&str, &str) = ("-2c2_2Xc-c2_", "_D");

#[tokio::test(flavor = "multi_thread")]
async fn import_keeps_logins_and_addresses() {
    let keys = tempfile::tempdir().expect("a directory");
    let noise_path = keys.path().join("noise_private.key");
    std::fs::write(&noise_path, PrivateKey::generate().reveal()).expect("a key");
    // As in Headscale, keys don't expire.
    let noise_line = format!("noise: {{ private_key_path: {noise_path:?} }}\nnode: {{ expiry: 0 }}\n");
    let settings = Settings { config: noise_line.clone(), ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    let (url, old_key) = (cluster.url(1), server_key(&cluster.url(1)).await);

    // Build the original tailnet. This cluster stands in for the Headscale server.
    let alice = cluster.create_user(1, "alice");
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, POLICY).expect("a policy");
    cluster.ok(1, &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    let personal = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let tagged = cluster.ok(1, &["preauthkeys", "create", "--tags", "tag:server"]);
    let fleet = Fleet::start(&[]);
    let router = Tailscaled::start().await;
    router
        .up(&url, &["--auth-key", &personal, "--advertise-routes=10.9.0.0/24", "--hostname=router"])
        .expect("tailscale up succeeds");
    let laptop = fleet.up("laptop", Up::at(url.clone()).key(&personal)).await;
    let server = fleet.up("server", Up::at(url.clone()).key(&tagged)).await;
    let laptop_addresses = laptop.running().await;
    let server_addresses = server.running().await;
    let id = |name: &str| id_of(&cluster.nodes(1), name);
    cluster.ok(1, &["nodes", "rename", "-i", &id("laptop"), "desk"]);
    cluster.ok(1, &["nodes", "approve-routes", "-i", &id("router"), "-r", "10.9.0.0/24"]);
    let before = cluster.nodes(1);
    let headscale = headscale(&cluster, &noise_path, &before);

    // Migrate. One client is stopped during the downtime, and the others keep retrying.
    laptop.close().await;
    for id in 1..=3 {
        cluster.stop(id).await;
        std::fs::remove_dir_all(cluster.replica_dir(id).join("data")).expect("the data can be removed");
        cluster.reconfigure(id, &noise_line, "");
    }
    for id in 1..=3 {
        cluster.start_replica(id);
    }
    cluster.healthy().await;
    assert_ne!(server_key(&url).await, old_key, "a new cluster should have a new key");

    let config = headscale.join("config.yaml");
    let arguments = ["import", "headscale", "--headscale-config", config.to_str().expect("a UTF-8 path")];
    let plan = cluster.run(1, &[&arguments[..], &["--dry-run"]].concat());
    let output = String::from_utf8_lossy(&plan.stderr).into_owned();
    assert!(plan.status.success(), "{output}");
    for expected in ["Headscale 0.29.2", "Nodes", "remain valid", "dns.base_domain"] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    assert!(cluster.nodes(2).is_empty());
    let done = cluster.json(1, &[&arguments[..], &["--force"]].concat());
    assert_eq!((&done["result"], &done["counts"]["nodes"]), (&Value::from("Imported"), &Value::from(3)), "{done}");
    let again = cluster.json(2, &[&arguments[..], &["--force"]].concat());
    assert_eq!(again["result"], "Nothing to do: the same was imported before");

    for id in 1..=3 {
        assert_same_nodes(&before, &cluster.nodes(id));
        assert_eq!(server_key(&cluster.url(id)).await, old_key, "replica {id} should use the imported key");
    }

    // All clients reconnect without logging in again, including the restarted one.
    let laptop = fleet.up("laptop", Up::at(url.clone())).await;
    assert_eq!(laptop.running().await, laptop_addresses);
    for name in ["desk", "server", "router"] {
        cluster.shows_online(2, name, true, RECONNECT_TIMEOUT).await;
    }
    laptop.reaches(server_addresses[0], "server").await;
    server.reaches(laptop_addresses[0], "laptop").await;
    assert_same_nodes(&before, &cluster.nodes(3));
    let routes = |nodes: &[Value]| nodes.iter().find(|n| n["givenName"] == "router").map(|n| n["subnetRoutes"].clone());
    eventually("the router serves its subnet", RECONNECT_TIMEOUT, || routes(&cluster.nodes(1)) == routes(&before))
        .await;

    assert_imported_keys_work(&cluster, &fleet, &url).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_start_imports_or_explains_why_not() {
    let keys = tempfile::tempdir().expect("a directory");
    let (noise, database) = (keys.path().join("noise_private.key"), keys.path().join("db.sqlite"));
    std::fs::write(&noise, PrivateKey::generate().reveal()).expect("a key");
    let config =
        format!("noise: {{ private_key_path: {noise:?} }}\ndatabase: {{ sqlite: {{ path: {database:?} }} }}\n");
    let config = format!("{config}policy: {{ mode: database }}\nnode: {{ expiry: 0 }}\n");
    let mut cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    let mut laptop = Tailscaled::start().await;
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    let before = cluster.nodes(1);
    let original = headscale(&cluster, &noise, &before).join("db.sqlite");
    cluster.stop(1).await;
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");

    std::fs::write(&database, "not a database, but long enough to be taken for one").unwrap();
    cluster.start_replica(1);
    let error = cluster.wait_for_failure(1).await;
    assert!(error.contains("import headscale --headscale-config"), "{error}");
    for name in ["store", "snapshots"] {
        assert!(!cluster.replica_dir(1).join("data").join(name).exists(), "{name} would block a restore");
    }

    // This start fails after it has imported the database and stored the initial settings.
    std::fs::copy(original, &database).unwrap();
    let initial = cluster.replica_dir(1).join("data/initial-settings.json");
    std::fs::write(&initial, r#"{"node.expiry": "9d"}"#).unwrap();
    let relay = "derp:\n  server:\n    enabled: true";
    let no_relay = format!("derp:\n  urls: [\"https://{}:1/map\"]\n  server:\n    enabled: false", cluster.address(1));
    cluster.reconfigure(1, relay, &no_relay);
    cluster.start_replica(1);
    let error = cluster.wait_for_failure(1).await;
    assert!(error.contains("imported from") && error.contains("no relay is available"), "{error}");
    assert!(!cluster.replica_dir(1).join("data/store").exists() && !keys.path().join("db.sqlite.imported").exists());
    assert_eq!(std::fs::read_to_string(&initial).unwrap(), r#"{"node.expiry": "9d"}"#);
    std::fs::remove_file(initial).unwrap();
    cluster.reconfigure(1, &no_relay, relay);

    // Headscale 0.30 holds this lock while it runs.
    let running = std::fs::File::create(keys.path().join("db.sqlite.lock")).unwrap();
    running.lock().unwrap();
    cluster.start_replica(1);
    let error = cluster.wait_for_failure(1).await;
    assert!(error.contains("Headscale is still running"), "{error}");
    drop(running);

    let bytes = std::fs::read(&database).unwrap();
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_same_nodes(&before, &cluster.nodes(1));
    assert!(cluster.cli(1, "policy get").contains("tag:server"));
    laptop.restart().await;
    cluster.shows_online(1, "laptop", true, RECONNECT_TIMEOUT).await;
    let config = cluster.replica_dir(1).join("config.yaml");
    let again = cluster.cli(1, &format!("import headscale --headscale-config {} --force", config.display()));
    assert!(again.contains("Nothing to do"), "{again}");

    cluster.cli(1, "nodes delete -i 1 --force");
    cluster.stop(1).await;
    cluster.start_replica(1);
    cluster.healthy().await;
    assert!(cluster.nodes(1).is_empty() && std::fs::read(&database).unwrap() == bytes);

    // Headscale runs again during a rollback.
    cluster.stop(1).await;
    rusqlite::Connection::open(&database).unwrap().execute("UPDATE nodes SET given_name = 'desk'", []).unwrap();
    cluster.start_replica(1);
    cluster.status_contains(1, "has changed since its import", true).await;
    cluster.stop(1).await;
    for name in ["store", "snapshots"] {
        std::fs::remove_dir_all(cluster.replica_dir(1).join("data").join(name)).unwrap();
    }
    // A lost data directory looks the same, and must not bring the deleted node back.
    for _ in 0..2 {
        cluster.start_replica(1);
        let error = cluster.wait_for_failure(1).await;
        assert!(error.contains("was already imported") && error.contains("db.sqlite.imported"), "{error}");
        assert!(!cluster.replica_dir(1).join("data/store").exists(), "a restore needs an empty directory");
    }
    std::fs::remove_file(keys.path().join("db.sqlite.imported")).unwrap();
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_eq!(cluster.nodes(1)[0]["givenName"], "desk");
}

/// Checks that imported keys still work and that a wrong key is rejected.
async fn assert_imported_keys_work(cluster: &Cluster, fleet: &Fleet, url: &str) {
    let api_key = |end: &str| format!("hskey-api-{}-{}{end}", API_KEY.0, &API_KEY.1.repeat(32)[..62]);
    let list = |key: &str| {
        cluster.run_without_config(&[], &["--server", url, "--api-key", key, "users", "list", "-o", "json"])
    };
    assert!(!list(&api_key("00")).status.success());
    for _ in 0..2 {
        let listed = list(&api_key(API_KEY.1));
        assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
        assert!(String::from_utf8_lossy(&listed.stdout).contains("alice"));
    }
    let auth_key = format!("hskey-auth-{}-{}", AUTH_KEY.0, AUTH_KEY.1.repeat(32));
    let newcomer = fleet.up("newcomer", Up::at(url.into()).key(&auth_key)).await;
    let addresses: Vec<IpAddr> = newcomer.running().await;
    let taken = cluster.nodes(1).iter().filter(|node| node["ipAddresses"][0] == addresses[0].to_string()).count();
    assert_eq!(taken, 1, "the new node's address should be unique");
}

/// Creates a directory with the files that a Headscale server would have for these nodes.
pub(super) fn headscale(cluster: &Cluster, noise: &Path, nodes: &[Value]) -> PathBuf {
    let dir = cluster.dir().join("headscale");
    std::fs::create_dir(&dir).expect("a directory");
    std::fs::copy(noise, dir.join("noise_private.key")).expect("the key");
    // The key path is from the old server's package layout, as it would be in a copied configuration.
    let config = "server_url: https://hs.example.com\n\
        noise: { private_key_path: /var/lib/headscale-of-old/noise_private.key }\n\
        prefixes: { v4: 100.64.0.0/10, v6: fd7a:115c:a1e0::/48 }\n\
        dns: { base_domain: tail.example.com }\n\
        policy: { mode: database }\n\
        oidc: { issuer: \"https://id.example.com\" }\n\
        database: { type: sqlite, sqlite: { path: db.sqlite } }\n";
    std::fs::write(dir.join("config.yaml"), config).expect("a configuration");
    let db = rusqlite::Connection::open(dir.join("db.sqlite")).expect("a database");
    db.execute_batch(SCHEMA).expect("the schema is created");
    let now = "2026-01-02 03:04:05.678901234+00:00";
    db.execute("INSERT INTO users(id, name, created_at) VALUES (1, 'alice', ?1)", [now]).expect("a user");
    db.execute("INSERT INTO policies(data, created_at) VALUES (?1, ?2)", [POLICY, now]).expect("a policy");
    let hash = |secret: &str| {
        let hash = bcrypt::hash_with_salt(secret, 4, *b"0123456789abcdef").expect("a hash");
        hash.format_for_version(bcrypt::Version::TwoA)
    };
    db.execute(
        "INSERT INTO api_keys(prefix, hash, created_at) VALUES (?1, cast(?2 AS blob), ?3)",
        [API_KEY.0, &hash(&API_KEY.1.repeat(32)), now],
    )
    .expect("an API key");
    db.execute(
        "INSERT INTO pre_auth_keys(id, prefix, hash, user_id, reusable, created_at) VALUES (1, ?1, cast(?2 AS blob), 1, 1, ?3)",
        [AUTH_KEY.0, &hash(&AUTH_KEY.1.repeat(32)), now],
    )
    .expect("an auth key");
    for node in nodes {
        insert(&db, node, now);
    }
    dir
}

fn insert(db: &rusqlite::Connection, node: &Value, now: &str) {
    let text = |name: &str| node[name].as_str().unwrap_or_default().to_owned();
    let address = |index: usize| node["ipAddresses"][index].as_str().expect("an address").to_owned();
    let routes = serde_json::json!({ "Hostname": node["name"], "RoutableIPs": node["availableRoutes"] });
    let tags = &node["tags"];
    let is_tagged = tags.as_array().is_some_and(|tags| !tags.is_empty());
    db.execute(
        "INSERT INTO nodes(id, machine_key, node_key, disco_key, endpoints, host_info, ipv4, ipv6, hostname, given_name,
            user_id, register_method, tags, approved_routes, created_at)
         VALUES (?1, ?2, ?3, ?4, '[]', ?5, ?6, ?7, ?8, ?9, ?10, 'authkey', ?11, ?12, ?13)",
        rusqlite::params![
            text("id").parse::<i64>().expect("a number"),
            text("machineKey"),
            text("nodeKey"),
            text("discoKey"),
            routes.to_string(),
            address(0),
            address(1),
            text("name"),
            text("givenName"),
            (!is_tagged).then_some(1),
            tags.to_string(),
            node["approvedRoutes"].to_string(),
            now,
        ],
    )
    .expect("a node");
}

fn id_of(nodes: &[Value], name: &str) -> String {
    let node = nodes
        .iter()
        .find(|node| node["givenName"] == name)
        .unwrap_or_else(|| panic!("node {name} not found in {nodes:?}"));
    node["id"].as_str().expect("an id").to_owned()
}

/// Compares the fields that clients and administrators rely on.
fn assert_same_nodes(before: &[Value], after: &[Value]) {
    assert_eq!(before.len(), after.len(), "{after:#?}");
    for (old, new) in before.iter().zip(after) {
        for name in
            ["id", "machineKey", "nodeKey", "ipAddresses", "givenName", "name", "tags", "approvedRoutes", "expiry"]
        {
            assert_eq!(old[name], new[name], "{name} of {}", old["givenName"]);
        }
        assert_eq!(old["user"]["name"], new["user"]["name"]);
    }
}
