//! Tailnet lock works while releases are mixed, and after the upgrade.

use crate::support::{Cluster, Settings, eventually};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);

fn status(cluster: &Cluster, replica: u64) -> Value {
    cluster.json(replica, &["lock", "status"])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_tailnet_lock() {
    let release = crate::support::previous_release();
    let settings = Settings { release: Some(release), network: true, ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let laptop = cluster.lock_client(20, 1, "laptop", &key).await;

    // Both releases must store the same record for a node that sends its lock key to the new one.
    cluster.upgrade(1).await;
    let web = cluster.lock_client(21, 1, "web", &key).await;
    cluster.cli(1, "lock allow-init");
    laptop.init_lock(&cluster, 1, &[]).await;
    web.wait_until_signed().await;
    laptop.accepts_peer(&web).await;

    for (client, name) in [(&laptop, "laptop"), (&web, "web")] {
        let old_key = client.node_key();
        client.join(&cluster.url(1), name, &key, &["--force-reauth"]);
        eventually("the node key changes", TIMEOUT, || client.node_key() != old_key).await;
        client.wait_until_signed().await;
    }

    let before = status(&cluster, 1);
    assert_eq!([&before["signed"], &before["withoutRotationKey"]["total"]], [2, 0]);
    for replica in [2, 3] {
        cluster.cli(1, "cluster verify");
        cluster.upgrade(replica).await;
        assert_eq!(status(&cluster, replica), before);
    }
    let newcomer = cluster.lock_client(22, 3, "newcomer", &key).await;
    laptop.rejects_peer(&newcomer).await;
    laptop.sign_node(&newcomer).await;
    web.accepts_peer(&newcomer).await;
    cluster.cli(2, "cluster verify");
}
