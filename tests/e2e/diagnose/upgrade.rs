//! Diagnoses, debug bundles and deletions while releases are mixed.

use crate::support::{Cluster, Settings, Tailscaled, eventually};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the replicas that have a report in a bundle.
fn reporting(cluster: &Cluster) -> Vec<u64> {
    let bundle: Value = serde_json::from_str(&cluster.cli(1, "debug bundle -")).expect("JSON");
    let replicas = bundle["replicas"].as_array().expect("replicas").iter();
    replicas.filter(|replica| replica["error"].is_null()).filter_map(|replica| replica["id"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_diagnoses_bundles_and_the_trash() {
    let release = crate::support::previous_release();
    let mut cluster = Cluster::start_with(3, Settings { release: Some(release), ..Settings::default() }).await;
    cluster.upgrade(1).await;
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(3), "laptop", &cluster.key_of_new_user("alice"), &[]);
    server.join(&cluster.url(3), "server", &cluster.key_of_new_user("bob"), &[]);
    let verdict = |cluster: &Cluster| cluster.json(1, &["diagnose", "laptop", "server"])["verdict"].clone();
    eventually("an old replica holds the source's stream", TIMEOUT, || verdict(&cluster) == "reachable").await;
    assert_eq!(reporting(&cluster), [1, 2, 3]);
    cluster.create_user(1, "carol");
    cluster.cli(1, "users destroy carol --force");
    cluster.cli(1, "cluster verify");

    cluster.upgrade(2).await;
    cluster.upgrade(3).await;
    eventually("the source responds", TIMEOUT, || verdict(&cluster) == "reachable").await;
    assert_eq!(reporting(&cluster), [1, 2, 3]);
    cluster.cli(1, "nodes delete server --force");
    assert!(cluster.cli(2, "trash list").contains("carol"));
    cluster.cli(2, "nodes restore server");
    eventually("the restored node responds", TIMEOUT, || verdict(&cluster) == "reachable").await;
    cluster.cli(3, "cluster verify");
}
