//! Reverted disks, wrong clocks, cloned nodes and a changed `server_url` are handled, and `cluster status` reports them.

use crate::support::{Cluster, Replica, Settings, Tailscaled, eventually, request};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

async fn join(cluster: &Cluster, name: &str) -> Tailscaled {
    let certificate = cluster.dir().join("tls.crt").display().to_string();
    let client = Tailscaled::start_with(&[("SSL_CERT_FILE", &certificate)]).await;
    client.join(&cluster.url(1), name, &cluster.cli(1, "preauthkeys create --user 1"), &[]);
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_with_a_reverted_disk_catches_up() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    let reverted = leader % 3 + 1;
    cluster.revert_disk(reverted).await;
    cluster.healthy().await;
    assert!(cluster.log(reverted).contains("replaced by an older copy"));
    assert!(cluster.cli(leader, "cluster verify").starts_with("equal: 3 of 3"));
    cluster.kill(leader);
    cluster.create_user(reverted, "alice");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_server_recovers_from_a_clock_jump() {
    assert!(Replica::supports_fake_clock(), "libfaketime is missing: run \"tools/check test\"");
    let mut cluster = Cluster::start_with(
        1,
        Settings { clocks: true, config: "node:\n  expiry: 90d\n".into(), ..Settings::default() },
    )
    .await;
    let key = cluster.file("backup.key", &hex::encode(rand::random::<[u8; 32]>()));
    cluster.stop(1).await;
    cluster.reconfigure(
        1,
        "  peers:",
        &format!("  backup: {{interval: 1h, directory: backups, key_path: {key}}}\n  peers:"),
    );
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.create_user(1, "alice");
    let (kept, revoked) = (join(&cluster, "kept").await, join(&cluster, "revoked").await);
    let backup_age = |cluster: &Cluster| {
        let time: jiff::Timestamp = cluster.status(1)?["backup"]["last"]["time"].as_str()?.parse().ok()?;
        Some(jiff::Timestamp::now().duration_since(time).as_hours())
    };

    cluster.set_clock(1, 365 * 24 * 3600);
    eventually("a backup is saved in the future", TIMEOUT, || backup_age(&cluster).is_some_and(|age| age < 0)).await;
    cluster.cli(1, "nodes expire -i revoked --force");
    eventually("the jump is logged", TIMEOUT, || cluster.log(1).contains("jumped ahead")).await;
    let backup = cluster.dir().join("future.backup").display().to_string();
    cluster.cli(1, &format!("cluster snapshot save {backup} --key-file {key}"));
    cluster.kill(1);
    cluster.set_clock(1, 0);
    cluster.start_replica(1);
    cluster.healthy().await;
    eventually("the time is corrected", TIMEOUT, || cluster.cli(1, "cluster events").contains("1 node is no longer"))
        .await;

    let newcomer = join(&cluster, "newcomer").await;
    let address = String::from_utf8_lossy(&kept.tailscale(&["ip", "-4"]).stdout).trim().to_owned();
    newcomer.prints(&["ping", "--tsmp", "--c=1", &address], "pong").await;
    assert_eq!(cluster.json(1, &["nodes", "get", "-i", "revoked", "--details"])["expired"], true);
    drop(revoked);
    assert!(cluster.cli(1, "console").contains("http"));
    eventually("the newest backup is a current one", TIMEOUT, || backup_age(&cluster) == Some(0)).await;

    cluster.stop(1).await;
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).unwrap();
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --key-file {key} --force"));
    cluster.start_replica(1);
    cluster.healthy().await;
    let is_expired = |name| cluster.json(1, &["nodes", "get", "-i", name, "--details"])["expired"] == true;
    eventually("the restored time is corrected", TIMEOUT, || !is_expired("kept")).await;
    assert!(is_expired("revoked"));
    join(&cluster, "latecomer").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cloned_node_is_flagged_and_does_not_loop() {
    let mut cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let (original, peer) = (join(&cluster, "web").await, join(&cluster, "peer").await);
    let copy = original.start_clone().await;
    cluster.status_contains(2, "share the identity of web", true).await;
    assert!(cluster.cli(2, "nodes get -i web").contains("delete its state"));
    assert!(cluster.cli(2, "nodes list --details").contains("several clients share the identity of web"));
    let authorization = format!("Bearer {}", cluster.cli(1, "apikeys create"));
    let device =
        request("GET", &format!("{}/api/v2/device/1", cluster.url(3)), &[("Authorization", &authorization)], b"").await;
    assert_eq!(device.unwrap().json()["multipleConnections"], true);

    let applied = || cluster.status(1).unwrap()["members"][0]["applied"].as_u64().unwrap();
    let before = applied();
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(applied() - before < 20, "{} entries", applied() - before);

    assert!(!cluster.log(3).contains("path=\"/key\""), "probes are logged");

    // The copy ends up on another replica than the original.
    drop(copy);
    cluster.stop(1).await;
    cluster.status_contains(2, "share the identity", false).await;
    cluster.start_replica(1);
    cluster.healthy().await;
    let copy = original.start_clone().await;
    cluster.status_contains(2, "share the identity of web", true).await;
    drop(copy);
    cluster.status_contains(2, "share the identity", false).await;
    peer.prints(&["ping", "--tsmp", "--c=1", "web"], "pong").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn http_url_is_served_until_its_nodes_have_moved_to_https() {
    for (port, is_stored) in [(8080, false), (8444, false), (8444, true)] {
        let mut cluster = Cluster::start(1).await;
        let (address, old) = (cluster.address(1), cluster.url(1));
        let (new, (_, tls)) = (format!("https://{address}:{port}"), cluster.certificate(&[address.to_string()]));
        cluster.create_user(1, "alice");
        let (mut laptop, offline) = (join(&cluster, "laptop").await, join(&cluster, "phone").await);
        drop(offline);
        if is_stored {
            cluster.cli(1, &format!("settings set server_url {old}"));
        }
        cluster.stop(1).await;
        cluster.reconfigure(
            1,
            &format!("server_url: {old}\nlisten_addr: {address}:8080"),
            &format!("{tls}server_url: {new}\nlisten_addr: {address}:{port}"),
        );
        cluster.start_replica(1);
        if is_stored {
            let next_step = format!("settings set server_url {new}");
            cluster.status_contains(1, &next_step, true).await;
            assert_eq!(request("GET", &format!("{old}/key?v=130"), &[], b"").await.unwrap().status, 200);
            cluster.cli(1, &next_step);
        }
        cluster.status_contains(1, &format!("{old} is still used by laptop, phone."), true).await;

        laptop.restart().await;
        cluster.cli(1, "nodes rename -i phone tablet");
        laptop.prints(&["status"], "tablet").await;
        let api = request("GET", &format!("{old}/api/v1/user"), &[], b"").await.unwrap();
        assert_eq!(api.header("location"), format!("{new}/api/v1/user"));

        laptop.join(&new, "laptop", &cluster.cli(1, "preauthkeys create --user 1"), &["--force-reauth"]);
        cluster.status_contains(1, "is still used by tablet.", true).await;
        assert_eq!(cluster.nodes(1).len(), 2);
        cluster.cli(1, "nodes delete -i tablet --force");
        cluster.status_contains(1, "former server_url", false).await;
        assert!(!request("GET", &format!("{old}/key?v=130"), &[], b"").await.is_ok_and(|reply| reply.status == 200));
    }
}
