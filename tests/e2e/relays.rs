//! Clients move to another replica and relay when theirs fails.

use crate::support::{Cluster, Fleet, Settings, Tsnet, Up, eventually_some};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn clients_recover_from_relay_failure() {
    let mut cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let fleet = Fleet::start(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]);
    let one = fleet.up("one", Up::at(cluster.url(1)).key(&key)).await;
    // Wait here so that the node IDs are 1 and 2.
    one.running().await;
    let two = fleet.up("two", Up::at(cluster.url(1)).key(&key)).await;
    let address = two.running().await[0];
    let relay = cluster.address(1).to_string();
    one.home(&relay).await;
    two.home(&relay).await;
    one.reaches(address, "two").await;

    cluster.kill(1);
    eventually_some("a leader without replica 1", Duration::from_secs(30), || {
        cluster.status(2)?["leader"].as_u64().filter(|leader| *leader != 1)
    })
    .await;
    for name in ["one", "two"] {
        cluster.shows_online(3, name, true, Duration::from_secs(90)).await;
    }
    // Any further update must come from another replica.
    cluster.ok(2, &["nodes", "rename", "-i", "2", "renamed"]);
    let deadline = std::time::Instant::now() + Duration::from_secs(90);
    loop {
        let status = one.status().await;
        if status["peers"].to_string().contains("renamed") {
            break;
        }
        assert!(std::time::Instant::now() < deadline, "the peer did not see the rename: {status}");
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
}

/// Starts a node that can only use relays, with its control connection and its home relay on these replicas.
async fn relayed<'f>(cluster: &Cluster, fleet: &'f Fleet, name: &str, control: u64, home: u64) -> Tsnet<'f> {
    let key = cluster.cli(control, "preauthkeys create --user 1");
    let node = fleet.up(name, Up::at(cluster.url(control)).key(&key)).await;
    node.running().await;
    node.home(&cluster.address(home).to_string()).await;
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn relayed_traffic_continues_without_a_quorum() {
    let mut cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let fleet = Fleet::start(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]);
    let (one, two) = (relayed(&cluster, &fleet, "one", 1, 1).await, relayed(&cluster, &fleet, "two", 1, 2).await);
    let address = two.running().await[0];
    one.reaches(address, "two").await;
    cluster.kill(1);
    cluster.kill(2);
    one.reaches(address, "two").await;

    // The first two stay on the third relay, so a new node's packets have to be forwarded.
    cluster.start_replica(1);
    cluster.start_replica(2);
    cluster.healthy().await;
    relayed(&cluster, &fleet, "three", 1, 2).await.reaches(address, "two").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_relayed_traffic() {
    let release = crate::support::previous_release();
    let mut cluster = Cluster::start_with(3, Settings { release: Some(release), ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let fleet = Fleet::start(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]);
    let (one, two) = (relayed(&cluster, &fleet, "one", 1, 3).await, relayed(&cluster, &fleet, "two", 3, 1).await);
    let address = two.running().await[0];

    for id in 1..=3 {
        cluster.upgrade(id).await;
        one.reaches(address, "two").await;
        assert!(cluster.cli(id, "cluster verify").starts_with("equal: 3 of 3"));
    }
    // A node that sees this one has also received the final relay map.
    let three = relayed(&cluster, &fleet, "three", 2, 2).await.running().await[0];
    one.reaches(three, "three").await;
    two.reaches(three, "three").await;
    cluster.kill(1);
    cluster.kill(3);
    one.reaches(address, "two").await;
}
