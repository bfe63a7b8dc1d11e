//! A server with Headscale's configuration imports its data, or admits no one while there is evidence of that data.

use super::{RECONNECT_TIMEOUT, SCHEMA, assert_same_nodes, headscale};
use crate::support::{Cluster, Machine, Postgres, Session, Settings, Tailscaled, postgres, preload, server_key};
use quorumscale_tailcfg::PrivateKey;
use rusqlite::Connection;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

const CLOSED: &str = "must first import Headscale's data";
/// Litestream keeps the database open, and writes to tables of its own.
const LITESTREAM: &str = "PRAGMA journal_mode = wal;
    CREATE TABLE IF NOT EXISTS _litestream_seq(id integer PRIMARY KEY, seq integer);
    INSERT INTO _litestream_seq VALUES (1, 1) ON CONFLICT(id) DO UPDATE SET seq = seq + 1;";

/// Headscale's data directory.
struct Directory(tempfile::TempDir);

impl Directory {
    fn with_key() -> Self {
        let dir = Self(tempfile::tempdir().unwrap());
        fs::write(dir.key(), PrivateKey::generate().reveal()).unwrap();
        dir
    }

    fn key(&self) -> PathBuf {
        self.0.path().join("noise_private.key")
    }

    fn database(&self) -> PathBuf {
        self.0.path().join("db.sqlite")
    }

    fn add_database(&self) -> Connection {
        let database = Connection::open(self.database()).unwrap();
        database.execute_batch(&format!("{SCHEMA}; INSERT INTO users(id, name) VALUES (1, 'alice')")).unwrap();
        database
    }

    async fn start(&self, more: &str) -> Cluster {
        Cluster::start_with(1, self.settings(more)).await
    }

    fn settings(&self, more: &str) -> Settings {
        let (key, database) = (self.key(), self.database());
        let config = format!(
            "noise: {{ private_key_path: {key:?} }}\ndatabase: {{ sqlite: {{ path: {database:?} }} }}\n\
             policy: {{ mode: database }}\nnode: {{ expiry: 0 }}\n{more}"
        );
        Settings { config, ..Settings::default() }
    }
}

fn insert_old_node() -> String {
    format!(
        r#"INSERT INTO nodes(machine_key, node_key, host_info, ipv4, given_name, user_id)
           VALUES ('mkey:{0}', 'nodekey:{0}', '{{"IPNVersion": "1.76.1-t0123"}}', '100.64.0.1', 'attic', 1)"#,
        "11".repeat(32)
    )
}

async fn restart(cluster: &mut Cluster) {
    cluster.stop(1).await;
    cluster.start_replica(1);
    cluster.healthy().await;
}

async fn connect(cluster: &Cluster, machine: &Machine) -> Session {
    Session::open(cluster.address(1), &server_key(&cluster.url(1)).await, machine).await.unwrap()
}

async fn can_start_login(cluster: &Cluster) -> bool {
    let machine = Machine::new("newcomer");
    let login = connect(cluster, &machine).await.register(&machine.registration()).await;
    login.is_ok_and(|login| !login.auth_url().is_empty())
}

async fn wait_until_closed(cluster: &Cluster) {
    let closes = async {
        while can_start_login(cluster).await {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(RECONNECT_TIMEOUT, closes).await.expect("replica 1 refuses logins");
}

async fn assert_refuses_logins(cluster: &Cluster) {
    let machine = Machine::new("newcomer");
    let error = connect(cluster, &machine).await.register(&machine.registration()).await.unwrap_err();
    assert!(error.contains("503") && error.contains(CLOSED), "{error}");
}

async fn assert_closed(cluster: &Cluster) {
    cluster.status_contains(1, "no one can join", true).await;
    for line in ["users create bob", "preauthkeys create --tags tag:ci", "tailnets create lab"] {
        cluster.refuses(1, line, CLOSED);
    }
    assert_refuses_logins(cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_neither_prevents_the_import_nor_counts_as_a_change() {
    let dir = Directory::with_key();
    let litestream = dir.add_database();
    litestream.execute_batch(LITESTREAM).unwrap();
    let old = insert_old_node();
    litestream.execute_batch(&format!("{old}; BEGIN; SELECT count(*) FROM nodes")).unwrap();
    let mut cluster = dir.start("").await;
    assert_eq!(cluster.nodes(1).len(), 1);
    assert!(cluster.log(1).contains("runs Tailscale 1.76.1"), "{}", cluster.log(1));
    cluster.status_contains(1, "too old to connect on attic", true).await;
    cluster.cli(1, "nodes delete -i 1 --force");
    cluster.status_contains(1, "too old", false).await;

    let marker = dir.0.path().join("db.sqlite.imported");
    litestream.execute_batch("COMMIT").unwrap();
    // The marker of a manual import has no digest.
    for text in [fs::read_to_string(&marker).unwrap(), String::new()] {
        fs::write(&marker, text).unwrap();
        litestream.execute_batch(&format!("{LITESTREAM} VACUUM; PRAGMA wal_checkpoint(TRUNCATE)")).unwrap();
        restart(&mut cluster).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        cluster.status_contains(1, "Headscale", false).await;
    }
    litestream.execute_batch("UPDATE nodes SET last_seen = '2999-01-01 00:00:00+00:00'").unwrap();
    restart(&mut cluster).await;
    cluster.status_contains(1, "has changed since its import", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn import_survives_a_filter_that_forbids_fchown() {
    let dir = Directory::with_key();
    dir.add_database().execute_batch(LITESTREAM).unwrap();
    let filter = preload::compile("hardened_unit").display().to_string();
    let settings = Settings { environment: vec![("LD_PRELOAD".into(), filter)], ..dir.settings("") };
    let cluster = Cluster::start_with(1, settings).await;
    assert!(cluster.cli(1, "users list").contains("alice"));
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_client_closes_a_server_that_has_only_the_key() {
    let dir = Directory::with_key();
    let mut cluster = dir.start("").await;
    let laptop = Tailscaled::start().await;
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    let before = cluster.nodes(1);
    let original = headscale(&cluster, &dir.key(), &before).join("db.sqlite");
    cluster.stop(1).await;
    fs::remove_dir_all(cluster.replica_dir(1).join("data")).unwrap();

    cluster.start_replica(1);
    cluster.healthy().await;
    // A new client that comes first must not spoil the evidence.
    assert_refuses_logins(&cluster).await;
    assert_closed(&cluster).await;
    laptop.freeze();
    restart(&mut cluster).await;
    assert_closed(&cluster).await;
    laptop.thaw();

    fs::copy(original, dir.database()).unwrap();
    restart(&mut cluster).await;
    assert_same_nodes(&before, &cluster.nodes(1));
    cluster.shows_online(1, "laptop", true, RECONNECT_TIMEOUT).await;
    cluster.status_contains(1, "Headscale", false).await;
    cluster.create_user(1, "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_client_cannot_close_a_new_installation() {
    let dir = Directory::with_key();
    fs::write(dir.database(), "").unwrap();
    let mut cluster = dir.start("").await;
    cluster.create_user(1, "alice");
    let provisioned: PrivateKey = fs::read_to_string(dir.key()).unwrap().parse().unwrap();
    let (key, unknown) = (server_key(&cluster.url(1)).await, Machine::new("unknown"));
    assert_eq!(key, provisioned.public());
    for _ in 0..2 {
        let mut session = Session::open(cluster.address(1), &key, &unknown).await.unwrap();
        assert!(session.map(&unknown).await.is_err_and(|error| error.contains("404")));
        assert!(!session.register(&unknown.registration()).await.unwrap().auth_url().is_empty());
        restart(&mut cluster).await;
    }
    let auth_key = cluster.key_of_new_user("bob");
    assert!(Machine::new("first").register(cluster.address(1), &key, &auth_key).await.unwrap().accepted());
    cluster.status_contains(1, "Headscale", false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_wait_for_an_admin_if_the_key_is_older_than_the_server() {
    let dir = Directory::with_key();
    fs::File::open(dir.key()).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(1_700_000_000)).unwrap();
    let cluster = Cluster::start_with(3, dir.settings("")).await;
    cluster.status_contains(1, "the Noise key is older than this server", true).await;
    assert_refuses_logins(&cluster).await;
    cluster.create_user(1, "bob");
    assert!(can_start_login(&cluster).await);
    cluster.status_contains(1, "Headscale", false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn database_on_one_replica_closes_all_until_the_import() {
    let (dir, other) = (Directory::with_key(), Directory::with_key());
    let mut cluster = Cluster::start_with(3, dir.settings("")).await;
    assert!(can_start_login(&cluster).await);
    drop(other.add_database());
    cluster.reconfigure(2, dir.database().to_str().unwrap(), other.database().to_str().unwrap());
    cluster.stop(2).await;
    cluster.start_replica(2);
    cluster.healthy().await;
    wait_until_closed(&cluster).await;
    assert_closed(&cluster).await;

    cluster.stop(2).await;
    cluster.status_contains(1, "replica 2 last reported data of Headscale", true).await;
    cluster.start_replica(2);
    cluster.healthy().await;

    cluster.cli(2, "import headscale --headscale-config config.yaml --force");
    assert!(cluster.cli(1, "users list").contains("alice"));
    assert!(can_start_login(&cluster).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn database_closes_a_cluster_that_got_a_user_before_its_replica_joined() {
    let (dir, other) = (Directory::with_key(), Directory::with_key());
    let mut cluster = Cluster::start_with(3, dir.settings("")).await;
    cluster.create_user(1, "bob");
    drop(other.add_database());
    let id = cluster.create_spare();
    cluster.reconfigure(id, dir.database().to_str().unwrap(), other.database().to_str().unwrap());
    cluster.start_replica(id);
    cluster.wait_until_listening(id).await;
    cluster.add(1, id).await;
    assert!(!can_start_login(&cluster).await, "a login started before the new replica's report");
    cluster.status_contains(1, "Delete this cluster's users and auth keys", true).await;
    cluster.refuses(1, "preauthkeys create --user bob", CLOSED);

    cluster.stop(id).await;
    cluster.start_replica(id);
    cluster.healthy().await;
    cluster.status_contains(id, "Delete this cluster's users and auth keys", true).await;
    cluster.refuses(id, "preauthkeys create --user bob", CLOSED);

    cluster.cli(1, "users destroy --name bob --force");
    cluster.status_contains(1, "Stop Headscale, and run", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn placeholders_start_a_new_installation() {
    let [files, directories] = [(); 2].map(|()| Directory(tempfile::tempdir().unwrap()));
    [files.key(), files.database()].iter().for_each(|path| fs::write(path, "").unwrap());
    [directories.key(), directories.database()].iter().for_each(|path| fs::create_dir(path).unwrap());
    for dir in [files, directories] {
        let cluster = dir.start("").await;
        let (key, auth_key) = (server_key(&cluster.url(1)).await, cluster.key_of_new_user("alice"));
        assert!(Machine::new("first").register(cluster.address(1), &key, &auth_key).await.unwrap().accepted());
        cluster.status_contains(1, "Headscale", false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn trace_closes_the_server_until_it_is_declined() {
    let dir = Directory::with_key();
    drop(dir.add_database());
    fs::rename(dir.database(), dir.0.path().join("headscale.db")).unwrap();
    let mut cluster = dir.start("import_on_start: true\n").await;
    assert_closed(&cluster).await;
    cluster.status_contains(1, "headscale.db", true).await;
    cluster.reconfigure(1, "import_on_start: true", "import_on_start: false");
    restart(&mut cluster).await;
    cluster.create_user(1, "bob");
    cluster.status_contains(1, "Headscale", false).await;

    fs::rename(dir.0.path().join("headscale.db"), dir.database()).unwrap();
    cluster.reconfigure(1, "import_on_start: false", "import_on_start: true");
    restart(&mut cluster).await;
    cluster.status_contains(1, "was never imported", true).await;
    cluster.create_user(1, "carol");
}

#[tokio::test(flavor = "multi_thread")]
async fn database_that_is_restored_late_closes_the_server() {
    let dir = Directory(tempfile::tempdir().unwrap());
    let cluster = dir.start("").await;
    drop(dir.add_database());
    assert_closed(&cluster).await;
    cluster.status_contains(1, "Restart this server", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_wait_for_a_manual_import() {
    let dir = Directory::with_key();
    drop(dir.add_database());
    for decision in ["import headscale --headscale-config config.yaml --force", "users create bob"] {
        let cluster = dir.start("import_on_start: false\n").await;
        assert_refuses_logins(&cluster).await;
        cluster.cli(1, decision);
        let machine = Machine::new("newcomer");
        let login = connect(&cluster, &machine).await.register(&machine.registration()).await.unwrap();
        assert!(!login.auth_url().is_empty());
        cluster.status_contains(1, "Headscale", false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn postgres_counts_only_if_it_has_records() {
    let server = Postgres::start().await;
    let config = format!(
        "database: {{ type: postgres, postgres: {{ host: {:?}, port: {}, name: {}, user: {}, pass: {} }} }}\n",
        server.socket(),
        server.port,
        postgres::DATABASE,
        postgres::USER,
        postgres::PASSWORD
    );
    let start = || Cluster::start_with(1, Settings { config: config.clone(), ..Settings::default() });
    start().await.create_user(1, "bob");
    server.psql("CREATE TABLE users(id bigserial, name text); INSERT INTO users(name) VALUES ('alice')").unwrap();
    let cluster = start().await;
    assert_closed(&cluster).await;
    cluster.status_contains(1, "has no table", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rehearsal_names_clients_that_are_too_old() {
    let dir = Directory::with_key();
    dir.add_database().execute_batch(&insert_old_node()).unwrap();
    let cluster = dir.start("import_on_start: false\n").await;
    let output = cluster.run(1, &["import", "headscale", "--headscale-config", "config.yaml", "--dry-run"]);
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && printed.contains("runs Tailscale 1.76.1"), "{printed}");
}
