//! `setup --restore` turns a fresh machine into a working cluster, from a file or from S3.

mod archive;
mod confirmation;
mod generations;
mod succession;

pub use confirmation::replace_with_copy;

use super::setup::{JOIN_TIMEOUT, Machines};
use crate::support::minio::{ACCESS_KEY_ID, BUCKET, Minio, SECRET_ACCESS_KEY};
use crate::support::{Cluster, Process, Settings, Tailscaled, eventually, eventually_some};
use serde_json::{Value, json};
use std::time::Duration;

/// Covers a backup interval of one minute, and a client's maximum backoff.
const TIMEOUT: Duration = Duration::from_secs(180);
const KEY: &str = "0707070707070707070707070707070707070707070707070707070707070707";
/// The end of the output of `setup`.
const READY: &str = "cluster invite";

/// Logs a stock client in as the node `desk`.
fn log_in(machines: &Machines, client: &Tailscaled, url: &str) {
    machines.ok(1, "users create alice");
    client.join(url, "desk", &machines.ok(1, "preauthkeys create --user 1"), &[]);
}

/// Waits until `desk` is connected to the machine. Its auth key is used up, so it cannot have logged in again.
async fn reconnects(machines: &Machines, machine: u64, client: &Tailscaled) {
    let is_connected = || machines.status(machine)["members"][0]["clients"] == 1;
    eventually("the client reconnects", TIMEOUT, is_connected).await;
    machines.ok(machine, "nodes rename --identifier 1 restored");
    client.prints(&["status"], "restored").await;
}

/// Kills the servers, and deletes the configuration and data of machine 1.
fn lose_everything(machines: &Machines, servers: Vec<Process>) {
    drop(servers);
    std::fs::remove_dir_all(machines.dir(1)).expect("the directory can be removed");
}

fn is_untouched(machines: &Machines, machine: u64) -> bool {
    std::fs::read_dir(machines.dir(machine)).expect("a directory").next().is_none()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn restore_keeps_virtual_ip_and_settings() {
    let machines = Machines::on_a_subnet().await;
    let virtual_ip = machines.address(200);
    let url = format!("http://{virtual_ip}:8080");
    let old = machines.set_up(1, &format!("setup --virtual-ip {virtual_ip}"), READY).await;
    let client = machines.client(9).await;
    log_in(&machines, &client, &url);
    machines.ok(1, "settings set devices.approval true");
    let (file, key) = (machines.file("backup", None), machines.file("key", Some(KEY)));
    machines.ok(1, &format!("cluster snapshot save {file} --key-file {key}"));

    let restore = format!("setup --restore {file} --key-file {key} --production");
    let conflict = machines.fails(2, &format!("{restore} --address {}", machines.address(2)));
    assert!(conflict.contains(&format!("another host already uses {virtual_ip}")), "{conflict}");
    assert!(is_untouched(&machines, 2));
    lose_everything(&machines, vec![old]);
    eventually("the address expires", JOIN_TIMEOUT, || !machines.has_address(1, virtual_ip)).await;

    let new = machines.set_up(2, &restore, READY).await;
    let output = new.output();
    assert!(output.contains(&format!("Existing clients will reconnect at {url}")), "{output}");
    assert!(output.contains("(users: 1, nodes: 1)") && !output.contains("users create"), "{output}");
    reconnects(&machines, 2, &client).await;
    assert!(machines.ok(2, "settings get devices.approval").contains("true"));
    let _second = machines.set_up(3, &machines.invite(2), "is one of 2 voters").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_verifies_backup_first() {
    let machines = Machines::new().await;
    let shared = machines.url(50);
    let old = machines.set_up(1, &format!("setup --load-balancer --server-url {shared}"), READY).await;
    machines.ok(1, "users create alice");
    let (file, key) = (machines.file("backup", None), machines.file("key", Some(KEY)));
    machines.ok(1, &format!("cluster snapshot save {file} --key-file {key}"));
    let to_bucket = machines.fails(1, &format!("cluster snapshot save s3://backups/vpn --key-file {key}"));
    assert!(to_bucket.contains("must be a local path"), "{to_bucket}");
    machines.ok(1, "users create bob");
    let (bytes, cut) = (std::fs::read(&file).expect("a backup"), machines.file("cut", None));
    std::fs::write(&cut, &bytes[..bytes.len() - 1]).expect("a truncated copy");
    let wrong = machines.file("wrong", Some(&"08".repeat(32)));
    drop(old);

    let config = std::fs::read(machines.dir(1).join("config.yaml")).expect("a configuration");
    for (file, key, error) in [(&file, &wrong, "the key is wrong"), (&cut, &key, "is damaged")] {
        for (machine, force) in [(1, "--force"), (2, "")] {
            let line =
                format!("setup --restore {file} --key-file {key} --address {} {force}", machines.address(machine));
            let printed = machines.fails(machine, &line);
            assert!(printed.contains(error), "{printed}");
        }
    }
    assert!(is_untouched(&machines, 2) && machines.dir(1).join("data/store").exists());
    assert_eq!(std::fs::read(machines.dir(1).join("config.yaml")).expect("a configuration"), config);

    let own = machines.url(1);
    let line = format!("setup --restore {file} --key-file {key} --server-url {own} --force");
    let restored = machines.set_up(1, &line, &format!("The server is running at {own}")).await;
    let output = restored.output();
    assert!(output.contains(&format!("will look for the cluster at {shared}, not at {own}")), "{output}");
    assert!(output.contains("Moved the existing data to"), "{output}");
    let users = machines.ok(1, "users list");
    assert!(users.contains("alice") && !users.contains("bob"), "{users}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_reads_older_backups() {
    let machines = Machines::new().await;
    let key = machines.file("key", Some(KEY));
    for (machine, release) in [(1, "0.1.0"), (2, "0.2.0")] {
        let file = format!("{}/tests/fixtures/backups/{release}.snapshot", env!("CARGO_MANIFEST_DIR"));
        std::fs::copy(file, machines.file("backup", None)).expect("a copy");
        let line = format!("setup --restore {} --key-file {key}", machines.file("backup", None));
        let server = machines.set_up(machine, &line, READY).await;
        let output = server.output();
        assert!(output.contains(&format!("from release {release}")), "{output}");
        assert!(output.contains("Warning: the old replicas were also reached at 127.0.0.8."), "{output}");
        assert!(machines.ok(machine, "nodes list").contains("desk"));
        machines.ok(machine, "users create bob");
        machines.ok(machine, "cluster confirm --force");
        assert_eq!(machines.status(machine)["unconfirmed"], false);
        if release == "0.2.0" {
            assert!(
                machines.ok(machine, "settings get devices.approval").contains("true"),
                "the setting was enabled in the old configuration file"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_settings_apply_without_restart() {
    let machines = Machines::new().await;
    let _server = machines.set_up(1, "setup", READY).await;
    let directory = machines.file("backups", None);
    // Nothing listens at this endpoint.
    let bucket = s3_settings(&machines.url(40), "s3://backups");
    machines.ok(1, &format!("settings set cluster.backup.directory {directory} {bucket}"));
    fails_with(&machines, 1, "check the endpoint").await;
    let saved = || std::fs::read_dir(&directory).into_iter().flatten().flatten().count();
    eventually("a backup is still saved to the directory", TIMEOUT, || saved() > 0).await;

    machines.ok(1, "settings unset cluster.backup.s3.url");
    let last = next_backup(&machines, 1, &Value::Null).await;
    assert!(last["path"].as_str().is_some_and(|path| path.starts_with(&directory)), "{last}");
    machines.ok(1, "settings unset cluster.backup.directory");
    eventually("backups stay on the replica", JOIN_TIMEOUT, || machines.status(1)["backup"]["is_local_only"] == true)
        .await;
    machines.ok(1, "settings set cluster.backup.enabled false");
    eventually("backups are off", JOIN_TIMEOUT, || machines.status(1).get("backup") == Some(&Value::Null)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_server_saves_backups_without_configuration() {
    let cluster = Cluster::start(1).await;
    let last = || {
        let status = cluster.status(1).filter(|status| status["archive"].is_object())?;
        Some(status["backup"]["last"]["path"].as_str()?.to_owned())
    };
    let path = eventually_some("a backup and the archive are saved", TIMEOUT, last).await;
    assert!(cluster.cli(1, "cluster status").contains("Backup key: not saved yet"));
    let secret = cluster.replica_dir(1).join("secret");
    cluster.cli(1, &format!("backup inspect {path} --key-file {}", secret.display()));
}

#[tokio::test(flavor = "multi_thread")]
async fn default_backups_are_restored_with_the_secret_after_a_rotation() {
    let (mut cluster, machines) = (Cluster::start(1).await, Machines::new().await);
    cluster.create_user(1, "alice");
    let created = jiff::Timestamp::now();
    let last = || {
        let status = cluster.status(1)?;
        let archived: jiff::Timestamp = status["archive"]["recoverable_time"].as_str()?.parse().ok()?;
        status["backup"]["last"]["path"].as_str().filter(|_| archived > created).map(str::to_owned)
    };
    let file = eventually_some("a backup and the archive are saved", TIMEOUT, last).await;
    let directory = std::path::Path::new(&file).parent().expect("a directory").display().to_string();
    let secret = std::fs::read_to_string(cluster.replica_dir(1).join("secret")).expect("the secret");
    let (old, new) = (machines.file("old", Some(secret.as_str())), machines.file("new", Some(KEY)));
    cluster.stop(1).await;
    let stopped = jiff::Timestamp::now();
    // The names of backups have whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;

    cluster.reconfigure(1, "secret_path: secret\n", &format!("secret_path: {new}\n  previous_secret_path: secret\n"));
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.cli(1, "cluster rotate-secret");
    cluster.stop(1).await;
    std::fs::remove_file(cluster.replica_dir(1).join("secret")).expect("the old secret can be deleted");

    machines.ok(1, &format!("backup inspect {file} --key-file {new}"));
    for (machine, key) in [(1, old), (2, new)] {
        let url = machines.url(machine);
        let line = format!("setup --restore {directory} --key-file {key} --until {stopped} --server-url {url}");
        let _server = machines.set_up(machine, &line, READY).await;
        assert!(machines.ok(machine, "users list").contains("alice"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_resume_without_old_key_file() {
    let mut machines = Machines::new().await;
    let key = machines.file("key", Some(KEY));
    machines.environment = vec![("QUORUMSCALE_CLUSTER_BACKUP_KEY_PATH", key.clone())];
    let old = machines.set_up(1, "setup", READY).await;
    machines.ok(1, &format!("settings set cluster.backup.directory {}", machines.file("backups", None)));
    let last = next_backup(&machines, 1, &Value::Null).await;
    lose_everything(&machines, vec![old]);

    machines.environment.clear();
    let file = last["path"].as_str().expect("a path");
    let _restored = machines.set_up(2, &format!("setup --restore {file} --key-file {key} --production"), READY).await;
    let next = next_backup(&machines, 2, &last).await;
    machines.ok(2, &format!("cluster snapshot inspect {} --key-file {key}", next["path"].as_str().expect("a path")));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_scheduled_backups() {
    let release = crate::support::previous_release();
    let cluster_config = "  backup: { directory: ../backups, key_path: secret, interval: 1h }\n".to_owned();
    let settings = Settings { release: Some(release), cluster_config, ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    let last = |cluster: &Cluster, id| Some(cluster.status(id)?["backup"]["last"]["path"].as_str()?.to_owned());
    let first = eventually_some("the old release saves a backup", TIMEOUT, || last(&cluster, 1)).await;
    for id in 1..=3 {
        cluster.upgrade(id).await;
        eventually("the upgraded replica reports the existing backup", TIMEOUT, || {
            last(&cluster, id).as_ref() == Some(&first)
        })
        .await;
    }
    let moved = cluster.dir().join("moved").display().to_string();
    let set = ["settings", "set", "cluster.backup.directory", &moved];
    eventually("all replicas support settings", TIMEOUT, || cluster.run(1, &set).status.success()).await;
    let is_moved = || last(&cluster, 2).is_some_and(|path| path.starts_with(&moved));
    eventually("the stored directory overrides the files", TIMEOUT, is_moved).await;
}

fn credentials() -> Vec<(&'static str, String)> {
    vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY_ID.into()), ("AWS_SECRET_ACCESS_KEY", SECRET_ACCESS_KEY.into())]
}

/// Returns the arguments of `settings set` that turn on backups to S3.
fn s3_settings(endpoint: &str, url: &str) -> String {
    format!(
        "cluster.backup.key {KEY} cluster.backup.interval 1m cluster.backup.keep 2 cluster.backup.s3.url {url} \
         cluster.backup.s3.endpoint {endpoint} cluster.backup.s3.access_key_id {ACCESS_KEY_ID} \
         cluster.backup.s3.secret_access_key {SECRET_ACCESS_KEY}"
    )
}

/// Waits for a backup that is newer than `previous`, with no failures left.
async fn next_backup(machines: &Machines, machine: u64, previous: &Value) -> Value {
    eventually_some("a new backup", TIMEOUT, || {
        let backup = machines.status(machine)["backup"].take();
        let is_new = backup["last"]["time"].as_str() > previous["time"].as_str();
        (is_new && backup["failures"] == json!([])).then(|| backup["last"].clone())
    })
    .await
}

/// Waits until `cluster status` reports a failure with this text.
async fn fails_with(machines: &Machines, machine: u64, text: &str) {
    let is_reported = || machines.status(machine)["backup"]["failures"].to_string().contains(text);
    eventually(&format!("a failure with {text:?}"), TIMEOUT, is_reported).await;
    // The archive may report the same failure first.
    let status = || Some(machines.ok(machine, "cluster status")).filter(|it| it.contains("scheduled backups: cannot "));
    let shown = eventually_some("a failed scheduled backup", TIMEOUT, status).await;
    assert!(!shown.contains(SECRET_ACCESS_KEY), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn minio_backups_survive_an_outage_a_killed_leader_and_the_loss_of_all_replicas() {
    let mut machines = Machines::new().await;
    let mut minio = Minio::start(machines.address(40)).await;
    let mut servers = vec![machines.set_up(1, "setup", READY).await];
    for machine in [2, 3] {
        servers.push(machines.set_up(machine, &machines.invite(1), "voters").await);
    }
    let client = Tailscaled::start().await;
    log_in(&machines, &client, &machines.url(1));
    let url = format!("s3://{BUCKET}/vpn/prod");
    machines.ok(2, &format!("settings set {}", s3_settings(&minio.endpoint(), &url)));
    let first = next_backup(&machines, 2, &Value::Null).await;
    assert!(machines.ok(3, "cluster status").contains(&format!("ago, in {url}/quorumscale-")));

    minio.kill();
    fails_with(&machines, 2, "that the storage is running").await;
    machines.ok(2, "users create bob");
    let outage = || machines.status(2)["backup"]["last"]["age_seconds"].as_u64() > Some(70);
    eventually("a backup is overdue", TIMEOUT, outage).await;
    minio.restart();
    let second = next_backup(&machines, 2, &first).await;

    let leader = machines.status(2)["leader"].as_u64().expect("a leader");
    servers[leader as usize - 1].kill();
    let survivor = leader % 3 + 1;
    machines.ok(survivor, "users create carol");
    next_backup(&machines, survivor, &second).await;
    // Another replica may report the new backup before the one that saved it has deleted the oldest.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let mut keys = minio.keys().await;
    keys.retain(|key| !key.contains("/changes/"));
    assert_eq!(keys.len(), 2, "{keys:?}");
    assert!(!keys.iter().any(|key| first["path"] == format!("s3://{BUCKET}/{key}")), "{keys:?}");
    assert!(servers.iter().all(|server| !server.output().contains(SECRET_ACCESS_KEY)));

    lose_everything(&machines, servers);
    machines.environment = credentials();
    let key = machines.file("key", Some(KEY));
    let line = format!("setup --restore {url} --s3-endpoint {} --key-file {key} --production", minio.endpoint());
    let _restored = machines.set_up(1, &line, READY).await;
    assert!(machines.ok(1, "users list").contains("carol"));
    reconnects(&machines, 1, &client).await;
    next_backup(&machines, 1, &Value::Null).await;
    let now = minio.keys().await;
    assert!(
        now.len() > 2 && keys.iter().all(|key| now.contains(key)),
        "the old cluster's backups should be kept: {now:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn minio_errors_name_the_fix() {
    let mut machines = Machines::new().await;
    let minio = Minio::start(machines.address(40)).await;
    let server = machines.set_up(1, "setup", READY).await;
    let url = format!("s3://{BUCKET}");
    machines.ok(1, &format!("settings set {}", s3_settings(&minio.endpoint(), &url)));
    let last = next_backup(&machines, 1, &Value::Null).await;
    for (key, wrong, right, remedy) in [
        ("secret_access_key", "wrong-secret", SECRET_ACCESS_KEY, "check the secret access key"),
        ("access_key_id", "wrong-id", ACCESS_KEY_ID, "check the access key ID"),
        ("url", "s3://missing", url.as_str(), "create the bucket"),
    ] {
        machines.ok(1, &format!("settings set cluster.backup.s3.{key} {wrong}"));
        fails_with(&machines, 1, remedy).await;
        machines.ok(1, &format!("settings set cluster.backup.s3.{key} {right}"));
        next_backup(&machines, 1, &Value::Null).await;
    }
    minio.signal("STOP");
    fails_with(&machines, 1, "no response in 20 s").await;
    minio.signal("CONT");
    next_backup(&machines, 1, &Value::Null).await;
    assert!(!server.output().contains("wrong-secret"));
    drop(server);

    machines.environment = credentials();
    let flags = format!("--s3-endpoint {} --key-file {}", minio.endpoint(), machines.file("key", Some(KEY)));
    // This must be the newest backup, but one with a time in the future would be passed over.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let now = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
    let id = last["path"].as_str().and_then(|path| path.rsplit('-').nth(1)).expect("the cluster's ID");
    minio.put(&format!("quorumscale-{id}-{now}.snapshot"), b"not a backup").await;
    for (source, error) in
        [(url.clone(), "To use the data from before it"), (format!("{url}/empty"), "there is no backup at")]
    {
        let printed = machines.fails(2, &format!("setup --restore {source} {flags} --address {}", machines.address(2)));
        assert!(printed.contains(error) && is_untouched(&machines, 2), "{printed}");
    }
    let object = last["path"].as_str().expect("a URL");
    machines.set_up(2, &format!("setup --restore {object} {flags}"), READY).await;
}
