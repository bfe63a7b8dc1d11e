//! Replicas in different regions, as real processes behind delaying proxies. The simulation asserts on durations
//! (`src/testing/simulation/world/regions.rs`); the benchmarks here measure them for docs/concepts/performance.md.

mod benchmark;

use crate::support::distance::Distance;
use crate::support::{Cluster, Machine, Process, Replica, Settings, eventually, request, server_key};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);

async fn start(distance: Distance) -> Cluster {
    Cluster::start_with(3, Settings { distance: Some(distance), ..Settings::default() }).await
}

fn status(cluster: &Cluster, id: u64) -> Value {
    cluster.status(id).expect("a status")
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_works_at_300_ms() {
    let mut cluster = start(Distance::millis(300).with_jitter_and_loss()).await;
    let leader = cluster.leader(1).await;
    let (follower, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let user = cluster.create_user(follower, "alice");
    let auth_key = cluster.ok(follower, &["preauthkeys", "create", "--user", &user]);
    let server_key = server_key(&cluster.url(other)).await;
    let registered = Machine::new("laptop").register(cluster.address(other), &server_key, &auth_key).await;
    assert!(registered.expect("a response").accepted());

    let key = cluster.ok(follower, &["apikeys", "create"]);
    let (url, bearer) = (format!("{}/api/v1/user", cluster.url(other)), format!("Bearer {key}"));
    let list_users =
        async || request("GET", &url, &[("authorization", &bearer)], b"").await.expect("a response").status;
    assert_eq!(list_users().await, 200);
    cluster.cli(follower, "apikeys expire --id 1");
    assert_eq!(list_users().await, 401, "the revocation should reach every replica before the command returns");

    let trips = status(&cluster, follower)["members"][0]["round_trips"].clone();
    assert_eq!((trips[0]["to"].as_u64(), trips[1]["to"].as_u64()), (Some(2), Some(3)), "{trips}");
    assert!(trips[0]["microseconds"].as_u64() >= Some(240_000), "{trips}");

    let survivor = cluster.kill_leader().await;
    cluster.create_user(survivor, "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_moves_to_the_close_pair() {
    let cluster = start(Distance::millis(160)).await;
    let far = cluster.leader(1).await;
    let pair = [far % 3 + 1, (far + 1) % 3 + 1];
    cluster.distances().set(pair[0], pair[1], Distance::millis(2));
    let moved = || cluster.log(far).contains("which is closer to a quorum");
    let pair_leads = || pair.iter().any(|id| status(&cluster, far)["leader"] == *id);
    eventually("leadership moves to the close pair", TIMEOUT, || moved() && pair_leads()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn replica_joins_from_a_snapshot_at_300_ms() {
    let cluster_config = "  snapshot_every: 10\n  keep_log: 1\n".into();
    let settings = Settings { distance: Some(Distance::default()), cluster_config, ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    for n in 0..30 {
        cluster.create_user(1, &format!("user{n}"));
    }
    cluster.distances().set_all(Distance::millis(300).with_jitter_and_loss());

    let added = cluster.start_spare().await;
    cluster.add(1, added).await;
    cluster.promote(1, added).await;
    cluster.healthy().await;
    assert_eq!(cluster.json(added, &["users", "list"]).as_array().map(Vec::len), Some(30));

    // A machine with an invitation advertises its own port, so only the connections that it opens are delayed.
    let dir = cluster.dir().join("invited");
    std::fs::create_dir(&dir).expect("a directory");
    let mut join = Replica::command(&dir);
    join.args(cluster.cli(2, "cluster invite").split_whitespace().skip(1)).arg("-c").arg(dir.join("config.yaml"));
    let mut invited = Process::start(join.args(["--address", &cluster.address_of(9).to_string()]), &dir.join("log"));
    eventually("the invited replica becomes a voter", TIMEOUT, || {
        assert!(invited.exit_status().is_none(), "{}", invited.output());
        invited.output().contains("one of 5 voters")
    })
    .await;
    cluster.cli(1, "cluster verify");
}

/// `tests/e2e/run-upgrade` builds the previous release and runs this test.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_elections_working() {
    let release = Some(crate::support::previous_release());
    let settings = Settings { release, distance: Some(Distance::millis(40)), ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    let mut users = 0;
    for upgraded in 1..=3 {
        cluster.upgrade(upgraded).await;
        for leader in 1..=3 {
            let transfer =
                || cluster.run(leader, &["cluster", "transfer-leader", &leader.to_string()]).status.success();
            eventually("the transfer succeeds", TIMEOUT, transfer).await;
            for id in 1..=3 {
                cluster.create_user(id, &format!("user{users}"));
                users += 1;
                assert_eq!(cluster.json(id % 3 + 1, &["users", "list"]).as_array().map(Vec::len), Some(users));
            }
            let killed = cluster.leader(1).await;
            cluster.fail_over(killed).await;
            cluster.start_replica(killed);
            cluster.healthy().await;
        }
    }
}
