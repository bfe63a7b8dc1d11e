//! Tailnet lock waits for the last replica's upgrade, and then covers the nodes that joined earlier.

use crate::support::{Cluster, Settings, Tailscaled, eventually};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);

fn status(cluster: &Cluster, replica: u64) -> Value {
    cluster.json(replica, &["lock", "status"])
}

async fn wait_until_connected(client: &Tailscaled) {
    eventually("the client reconnects", TIMEOUT, || client.is_connected()).await;
}

/// Restarts a client, which makes it report its lock key, and returns the node's details.
async fn report_lock_key(cluster: &Cluster, client: &mut Tailscaled, name: &str) -> Value {
    client.restart().await;
    wait_until_connected(client).await;
    let details = || cluster.json(1, &["nodes", "get", "--details", "-i", name]);
    eventually("the lock key is stored", TIMEOUT, || details()["lockKey"] == client.lock_key()).await;
    details()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_enables_tailnet_lock() {
    let release = std::env::var_os("QUORUMSCALE_PREVIOUS").expect("QUORUMSCALE_PREVIOUS is set");
    let settings = Settings { release: Some(release.into()), network: true, ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let mut laptop = cluster.lock_client(20, 1, "laptop", &key).await;

    // Both releases must store the same record for a node that sends its lock key to the new one.
    cluster.upgrade(1).await;
    let mut web = cluster.lock_client(21, 1, "web", &key).await;
    assert!(web.try_lock(&format!("init --confirm {}", web.lock_key())).is_err());
    cluster.upgrade(2).await;
    cluster.refuses(2, "lock allow-init", "upgrade it first");
    cluster.refuses(3, "lock status", "upgrade all replicas");
    assert_eq!(status(&cluster, 1)["enabled"], false);
    cluster.cli(1, "cluster verify");

    cluster.upgrade(3).await;
    let is_allowed = || cluster.run(1, &["lock", "allow-init"]).status.success();
    eventually("all replicas support the lock", TIMEOUT, is_allowed).await;
    assert!(cluster.cli(1, "lock status").contains("have not reported a lock key: laptop, web."));
    report_lock_key(&cluster, &mut laptop, "laptop").await;
    laptop.init_lock(&cluster, 1, &[]).await;
    web.wait_until_signed().await;
    laptop.accepts_peer(&web).await;

    // The node that was not restarted in time needs a second signature before it logs in again.
    assert!(cluster.cli(1, "lock status").contains("locked out at their next login: web."));
    let details = report_lock_key(&cluster, &mut web, "web").await;
    laptop.lock(details["signCommand"].as_str().expect("a command").trim_start_matches("tailscale lock"));
    for (client, name) in [(&laptop, "laptop"), (&web, "web")] {
        let old_key = client.node_key();
        client.join(&cluster.url(1), name, &key, &["--force-reauth"]);
        eventually("the node key changes", TIMEOUT, || client.node_key() != old_key).await;
        client.wait_until_signed().await;
    }

    let before = status(&cluster, 1);
    assert_eq!([&before["signed"], &before["withoutRotationKey"]["total"]], [2, 0]);
    for replica in 1..=3 {
        cluster.upgrade(replica).await;
        assert_eq!(status(&cluster, replica), before);
    }
    let newcomer = cluster.lock_client(22, 3, "newcomer", &key).await;
    laptop.rejects_peer(&newcomer).await;
    laptop.sign_node(&newcomer).await;
    web.accepts_peer(&newcomer).await;
    cluster.cli(2, "cluster verify");
}
