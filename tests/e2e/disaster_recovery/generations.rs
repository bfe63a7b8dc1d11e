//! Old replicas that return find the newest copy of their cluster, and step aside.

use super::*;
use crate::support::powerdns::{PowerDns, TOKEN};
use crate::support::{Machine, server_key};

/// Returns the generations in the owner records of a replica's backup directory, in ascending order.
fn generations(cluster: &Cluster, id: u64) -> Vec<u64> {
    let entries =
        std::fs::read_dir(cluster.replica_dir(id).join("data/backups/owners")).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok()).filter(|name| !name.ends_with(".tmp"));
    let mut numbers: Vec<u64> = names.filter_map(|name| name.split('-').nth(1)?.parse().ok()).collect();
    numbers.sort_unstable();
    numbers
}

/// Saves a backup of replica 1, and returns the command that restores it as production.
fn back_up(cluster: &Cluster) -> String {
    let flags = format!("{} --key-file {}", cluster.dir().join("backup").display(), cluster.file("key", KEY));
    cluster.cli(1, &format!("cluster snapshot save {flags}"));
    format!("cluster snapshot restore {flags} --force --production")
}

/// Stops a running replica, and replaces its data.
fn replace_data(cluster: &mut Cluster, id: u64, restore: &str) {
    cluster.kill(id);
    for part in ["store", "snapshots"] {
        std::fs::remove_dir_all(cluster.replica_dir(id).join("data").join(part)).expect("the data can be removed");
    }
    cluster.cli(id, restore);
}

/// Replaces a running replica's data, confirms the new cluster if necessary, and returns its generation.
async fn restore_on(cluster: &mut Cluster, id: u64, restore: &str) -> u64 {
    let before = generations(cluster, id);
    replace_data(cluster, id, restore);
    cluster.start_replica(id);
    cluster.healthy().await;
    if !restore.contains("--production") {
        cluster.cli(id, "cluster confirm --force");
    }
    let added = || generations(cluster, id).into_iter().find(|number| !before.contains(number));
    eventually_some("the copy records its generation", TIMEOUT, added).await
}

async fn refuses_key(address: std::net::Ipv4Addr, server: &[u8; 32], revoked: &str) {
    let result = Machine::new("intruder").register(address, server, revoked).await;
    assert!(!result.is_ok_and(|registered| registered.accepted()), "{address} accepts the revoked key");
}

/// Starts replicas 2 and 3, which are a majority of an old cluster, and checks that they refuse `revoked`.
async fn old_replicas_step_aside(cluster: &mut Cluster, server: &[u8; 32], revoked: &str, resource: &str) {
    cluster.start_replica(2);
    cluster.start_replica(3);
    let notice = format!("a restored cluster has taken over {resource}");
    // Replica 2 can always read a record, so it must not serve at any time.
    let deadline = std::time::Instant::now() + TIMEOUT;
    while !cluster.log(2).contains(&notice) {
        refuses_key(cluster.address(2), server, revoked).await;
        assert!(std::time::Instant::now() < deadline, "expected {notice:?}: {}", cluster.log(2));
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    for id in [2, 3] {
        eventually("the old replica steps aside", TIMEOUT, || cluster.log(id).contains(&notice)).await;
        refuses_key(cluster.address(id), server, revoked).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_replicas_that_reach_only_the_dns_api_leave_the_name_alone() {
    const NAME: &str = "vpn.example.com";
    let dns = PowerDns::start().await;
    let config = format!(
        "dns:\n  base_domain: net.example.com\n  challenge:\n    resolvers: ['{}']\n    \
         provider: {{name: powerdns, server_url: '{}', api_token: {TOKEN}}}\n",
        dns.address,
        dns.url()
    );
    let environment = vec![("QUORUMSCALE_SERVER_URL".into(), format!("http://{NAME}:8080"))];
    let mut cluster = Cluster::start_with(3, Settings { config, environment, ..Settings::default() }).await;
    let (key, server) = (cluster.key_of_new_user("alice"), server_key(&cluster.url(1)).await);
    cluster.cli(1, "settings set cluster.manage_dns_records true");
    eventually("all replicas are listed", TIMEOUT, || dns.records(NAME, "A").len() == 3).await;

    cluster.kill(2);
    cluster.kill(3);
    cluster.kill(1);
    cluster.cli(1, "cluster recover --force --production");
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.cli(1, "preauthkeys expire --id 1");
    let survivor = [cluster.address(1).to_string()];
    eventually("only the survivor is listed", TIMEOUT, || dns.records(NAME, "A") == survivor).await;

    cluster.stop(1).await;
    old_replicas_step_aside(&mut cluster, &server, &key, "the DNS name").await;
    // A leader that had not stepped aside would have published its addresses by now.
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(dns.records(NAME, "A"), survivor);
}

#[tokio::test(flavor = "multi_thread")]
async fn older_sibling_steps_aside_when_one_replica_finds_the_newer_one() {
    let mut cluster = Cluster::start(1).await;
    let (key, server) = (cluster.key_of_new_user("alice"), server_key(&cluster.url(1)).await);
    let restore = back_up(&cluster);
    let older = restore_on(&mut cluster, 1, &restore).await;
    for _ in 0..2 {
        let id = cluster.start_spare().await;
        cluster.add(1, id).await;
        cluster.promote(1, id).await;
    }
    cluster.healthy().await;
    let other = cluster.start_spare().await;
    for id in 1..=3 {
        cluster.kill(id);
    }

    // The siblings share no storage, so their clocks order them.
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(restore_on(&mut cluster, other, &restore).await > older);
    cluster.cli(other, "preauthkeys expire --id 1");
    let server_url = |id| format!("server_url: {}", cluster.url(id));
    cluster.reconfigure(2, &server_url(2), &server_url(other));
    old_replicas_step_aside(&mut cluster, &server, &key, "the clients' address").await;
    cluster.create_user(other, "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn later_restore_outranks_one_whose_clock_was_ahead() {
    const DAY: u64 = 24 * 3600;
    let mut cluster = Cluster::start_with(1, Settings { clocks: true, ..Settings::default() }).await;
    let restore = back_up(&cluster);
    cluster.set_clock(1, DAY as i64);
    // The server's clock is the one that is ahead.
    let ahead = restore_on(&mut cluster, 1, &restore.replace(" --production", "")).await;
    assert!(ahead > jiff::Timestamp::now().as_second() as u64 + DAY / 2);
    cluster.set_clock(1, 0);
    assert_eq!(restore_on(&mut cluster, 1, &restore).await, ahead + 1);
    cluster.create_user(1, "alice");
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_that_starts_late_steps_aside_for_a_later_restore() {
    let mut cluster = Cluster::start(1).await;
    let restore = back_up(&cluster);
    let other = cluster.start_spare().await;
    replace_data(&mut cluster, 1, &restore);
    // Generations count whole seconds.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let newer = restore_on(&mut cluster, other, &restore).await;
    let server_url = |id| format!("server_url: {}", cluster.url(id));
    cluster.reconfigure(1, &server_url(1), &server_url(other));
    cluster.start_replica(1);
    let has_stepped_aside = || cluster.log(1).contains("a restored cluster has taken over");
    eventually("the earlier restore steps aside", TIMEOUT, has_stepped_aside).await;
    cluster.create_user(other, "alice");
    assert_eq!(cluster.status(other).expect("a status")["generation"], newer);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_to_storage_whose_owner_is_unknown() {
    let (cluster, shared) = (Cluster::start(1).await, tempfile::tempdir().expect("a directory"));
    let owners = shared.path().join("owners");
    std::fs::write(&owners, "").expect("a file in place of the directory");
    let directory = shared.path().display();
    cluster.cli(1, &format!("settings set cluster.backup.key {KEY} cluster.backup.directory {directory}"));
    let is_reported = || cluster.status(1).is_some_and(|it| it["backup"]["failures"].to_string().contains("owners"));
    eventually("the status reports the failure", TIMEOUT, is_reported).await;
    assert_eq!(std::fs::read_dir(shared.path()).expect("a directory").count(), 1);
    std::fs::remove_file(owners).expect("the file can be removed");
    eventually("the archive starts", TIMEOUT, || shared.path().join("changes").exists()).await;
}
