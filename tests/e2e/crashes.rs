//! Injects panics that the same data causes on every replica.

use crate::support::{Cluster, Settings, Tailscaled, eventually, eventually_some};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

async fn start(replicas: u64, faults: &str) -> (Cluster, [Tailscaled; 2]) {
    let environment = vec![("INJECTED_PANICS".into(), faults.into())];
    let cluster = Cluster::start_with(replicas, Settings { environment, ..Settings::default() }).await;
    let user = cluster.create_user(1, "alice");
    let join = async |name| {
        let client = Tailscaled::start_with(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]).await;
        client.join(&cluster.url(1), name, &cluster.cli(1, &format!("preauthkeys create --user {user}")), &[]);
        client
    };
    let clients = [join("desk").await, join("laptop").await];
    (cluster, clients)
}

/// Returns the word that follows `text` in the status.
async fn status_names(cluster: &Cluster, text: &str) -> String {
    let word = || {
        Some(
            String::from_utf8_lossy(&cluster.run(1, &["cluster", "status"]).stdout)
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
                .split_once(text)?
                .1
                .chars()
                .take_while(char::is_ascii_alphanumeric)
                .collect(),
        )
    };
    eventually_some(text, TIMEOUT, word).await
}

async fn reaches(client: &Tailscaled, peer: &str) {
    eventually("a relayed ping", TIMEOUT, || client.tailscale(&["ping", "--tsmp", "-c", "1", peer]).status.success())
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_skips_a_write_that_crashes_every_replica() {
    let (mut cluster, [desk, _laptop]) = start(3, "apply:poison").await;
    reaches(&desk, "laptop").await;
    cluster.stop(3).await;
    cluster.fails(1, &["users", "create", "poison"]);
    let entry = status_names(&cluster, "skip-entry ").await;
    assert_eq!(status_names(&cluster, "NO ").await, "WRITES");
    cluster.refuses(2, "users create bob", &format!("skip-entry {entry}"));
    assert!(cluster.cli(1, "nodes list --stale").contains("laptop"));
    for id in [1, 2] {
        cluster.kill(id);
        cluster.start_replica(id);
    }
    assert_eq!(status_names(&cluster, "skip-entry ").await, entry);
    reaches(&desk, "laptop").await;
    cluster.refuses(1, "cluster skip-entry 1 --force", "not waiting");
    eventually("both replicas wait", TIMEOUT, || {
        cluster.run(2, &["cluster", "skip-entry", &entry, "--same-kind", "--force"]).status.success()
    })
    .await;
    cluster.create_user(1, "bob");
    for id in [1, 2] {
        cluster.refuses(id, "users create poison2", "was skipped");
    }
    cluster.create_user(1, "carol");
    cluster.start_replica(3);
    cluster.healthy().await;
    eventually("the audit entries", TIMEOUT, || cluster.cli(2, "audit list -o json").contains("\"cluster.skip\""))
        .await;
    cluster.cli(3, "cluster verify");
    assert!(!cluster.cli(3, "users list").contains("poison"));
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_crashes_a_map_or_a_task_affects_nothing_else() {
    let (mut cluster, [desk, _laptop]) = start(1, "map:cursed,task:jinx").await;
    cluster.cli(1, "nodes rename -i 2 cursed");
    cluster.kill(1);
    cluster.start_replica(1);
    assert_eq!(status_names(&cluster, "the map of node ").await, "2");
    cluster.cli(1, "tailnets create lab");
    cluster.cli(1, "--tailnet lab users create jinx");
    assert_eq!(status_names(&cluster, "the delivery of maps in tailnet ").await, "lab");
    cluster.create_user(1, "jinx");
    cluster.cli(1, "nodes rename -i 2 cured");
    reaches(&desk, "cured").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn last_survivor_recovers_past_a_write_that_crashes() {
    let environment = vec![("INJECTED_PANICS".into(), "apply:poison".into())];
    let mut cluster = Cluster::start_with(3, Settings { environment, ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    cluster.fails(1, &["users", "create", "poison"]);
    status_names(&cluster, "skip-entry ").await;
    (1..=3).for_each(|id| cluster.kill(id));
    let config = cluster.dir().join("node1/config.yaml");
    let recover = ["-c", config.to_str().unwrap(), "cluster", "recover", "--production", "--force"];
    let output = cluster.run_without_config(&[("INJECTED_PANICS", "apply:poison")], &recover);
    assert!(output.status.success(), "{output:?}");
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.create_user(1, "bob");
    let users = cluster.cli(1, "users list");
    assert!(users.contains("alice") && !users.contains("poison"), "{users}");
}

#[tokio::test(flavor = "multi_thread")]
async fn fixed_release_does_not_apply_a_skipped_write() {
    let environment = vec![("INJECTED_PANICS".into(), "apply:poison".into())];
    let mut cluster = Cluster::start_with(3, Settings { environment, ..Settings::default() }).await;
    cluster.stop(3).await;
    cluster.fails(1, &["users", "create", "poison"]);
    let entry = status_names(&cluster, "skip-entry ").await;
    eventually("the skip", TIMEOUT, || cluster.run(2, &["cluster", "skip-entry", &entry, "--force"]).status.success())
        .await;
    cluster.create_user(1, "bob");
    eventually("the snapshots", TIMEOUT, || {
        [1, 2].iter().all(|id| cluster.log(*id).contains("is no longer in the log"))
    })
    .await;
    cluster.clear_environment();
    cluster.start_replica(3);
    cluster.healthy().await;
    let users = cluster.cli(3, "users list");
    assert!(users.contains("bob") && !users.contains("poison"), "{users}");
}
